//! The steps of one move away from failed requests, judged by the site's own requests.
//!
//! Resolvers cache answers and clients keep their connections, so a step acts late and only in part. Each judgement
//! therefore compares the requests that the site has really had.
//!
//! | evidence | step | function |
//! |---|---|---|
//! | The errors continue. | More traffic leaves, down to the trial share. | `step_away` |
//! | The errors have ended. | Traffic returns. | `step_back` |
//! | The errors come back, or grow in a trial. | The last step is undone. | `advance` |
//! | The failures stay when the clients leave. | After a second such step, all traffic returns. | `confirm_background` |
//! | The receivers fail the moved requests. | At least half of the moved traffic returns. | `retreat` |
//!
//! Shares and error rates are fractions of 1.

use super::flow::{CLEAR_ERRORS, Flow};
use super::meter::Meter;
use crate::capacity::leader::ttls::Ttls;
use std::time::Duration;
use tokio::time::Instant;

/// The time after the TTL until the reports show the effect of a step.
const REPORT_TIME: Duration = Duration::from_secs(15);
const PERIOD_MAX: Duration = Duration::from_secs(600);
/// The share that a site sheds beyond its failing share, so that its queues can drain.
const MARGIN: f64 = 0.1;
pub(super) const FIRST_STEP_MIN: f64 = 0.2;
/// A smaller change is not worth a log entry.
const STEP_MIN: f64 = 0.05;
/// The trial share is enough traffic for this many errors per second, so that their end shows soon.
const TRIAL_ERRORS: f64 = 0.08;
const TRIAL_SHARE_MIN: f64 = 0.05;
const TRIAL_SHARE_MAX: f64 = 0.25;
/// The number of periods at the trial share after which a site briefly gets more traffic.
const PERIODS_BETWEEN_TRIALS: u32 = 16;
/// The shortest span of requests that counts as evidence, in seconds.
const EVIDENCE_MIN_S: f64 = 5.0;
/// The time without any error that shows the end of the errors in a quiet site, in seconds.
const QUIET_S: f64 = 60.0;
/// The natural logarithm of the odds that count as evidence: about 250 to 1.
const LOG_ODDS: f64 = 5.5;
/// The odds for failures that stay behind are only about 50 to 1, because two steps must show them.
const LOG_ODDS_BACKGROUND: f64 = 4.0;
/// The number of times that a wait can double.
pub(super) const DOUBLINGS_MAX: u32 = 3;

/// The settings of a site, and the time.
#[derive(Clone, Copy)]
pub(super) struct Terms {
    /// The highest acceptable error rate.
    pub(super) limit: f64,
    pub(super) ttls: Ttls,
    pub(super) now: Instant,
}

impl Terms {
    /// Returns the time that a step needs to show its effect.
    pub(super) fn period(self) -> Duration {
        PERIOD_MAX.min(self.ttls.during_move + REPORT_TIME)
    }

    /// Returns the error rate that a move assumes for a measured `rate`. It is always clearly above the limit.
    fn assumed_rate(self, rate: f64) -> f64 {
        rate.max(self.limit * 1.5)
    }
}

/// The kind of a step.
#[derive(Clone, Copy, Debug)]
enum Direction {
    Away,
    /// Traffic returns, for the given number of steps in a row.
    Back(u32),
    /// Some traffic returns although the errors continue, to show whether they grow with it. The value has the requests
    /// before the trial.
    Trial(Flow),
}

/// The reason for which all traffic returns.
pub(super) enum End {
    Recovered,
    /// The failures do not depend on the clients that DNS moves.
    Background(Flow),
}

/// The progress of one move.
pub(super) struct Shedding {
    /// The share of its traffic that the site keeps.
    pub(super) kept: f64,
    /// The share before the last step.
    previous: f64,
    /// The kind of the last step.
    direction: Direction,
    /// Whether the last step took back part of a harmful move.
    has_retreated: bool,
    /// The size of the next step away.
    next_step: f64,
    started_at: Instant,
    stepped_at: Instant,
    /// The site's requests per second with all of its traffic.
    pub(super) full_traffic: Flow,
    /// The error rate at the last step away.
    rate: f64,
    /// The highest value of `rate`.
    pub(super) peak_rate: f64,
    /// The meter's totals at the last step.
    total_at_step: Flow,
    /// The meter's totals once the last step has *settled*, which means that the caches have followed it.
    total_at_settling: Option<Flow>,
    /// The requests earlier in the move, with which the later failures are compared.
    reference: Flow,
    /// Whether the failures have stayed behind once. Errors that rise while the clients leave look the same.
    has_stayed_behind: bool,
}

/// Estimates on any node whether the share `kept` is a site's trial share, which only the leader computes exactly.
/// `errors_per_second` is the site's present traffic times the error rate that has caused the move.
pub(crate) fn is_trial_share(kept: f64, errors_per_second: f64) -> bool {
    // So little traffic is measured only roughly.
    let has_few_errors = errors_per_second <= 2.0 * TRIAL_ERRORS;
    kept <= 0.01 + if has_few_errors { TRIAL_SHARE_MAX } else { TRIAL_SHARE_MIN }
}

impl Shedding {
    /// Starts a move. The first step sheds the failing share plus a margin.
    pub(super) fn start(meter: &mut Meter, terms: Terms) -> Self {
        let mut shedding = Self::continuing(1.0, meter.present.error_rate(), meter, terms);
        let step = (shedding.rate + MARGIN).max(FIRST_STEP_MIN);
        let kept = (1.0 - step).max(shedding.trial_share());
        shedding.step_to(kept, Direction::Away, meter, terms);
        shedding
    }

    /// Creates a move at the share `kept` and the error `rate`, without taking a step. It continues the move of another
    /// leader, or is the start of a new move with a share of 1. Its timers start now, and its rate is at least 1.5
    /// times the limit.
    pub(super) fn continuing(kept: f64, rate: f64, meter: &Meter, terms: Terms) -> Self {
        let rate = terms.assumed_rate(rate);
        Self {
            kept,
            previous: kept,
            direction: Direction::Away,
            has_retreated: false,
            next_step: FIRST_STEP_MIN,
            started_at: terms.now,
            stepped_at: terms.now,
            full_traffic: estimate_full_traffic(meter, kept),
            rate,
            peak_rate: rate,
            total_at_step: meter.total,
            total_at_settling: None,
            reference: meter.failing,
            has_stayed_behind: false,
        }
    }

    /// Returns the smallest share that the site keeps. It is larger in a site that would otherwise see few errors.
    fn trial_share(&self) -> f64 {
        let errors_per_second = self.rate * self.full_traffic.requests;
        (TRIAL_ERRORS / errors_per_second).clamp(TRIAL_SHARE_MIN, TRIAL_SHARE_MAX)
    }

    pub(super) fn is_at_trial_share(&self) -> bool {
        self.kept <= self.trial_share() + 0.01
    }

    fn is_first_step(&self) -> bool {
        self.previous >= 1.0
    }

    fn is_in_trial(&self) -> bool {
        matches!(self.direction, Direction::Trial(_))
    }

    /// Returns whether the site can shed more traffic, or its last step away has yet to show its effect.
    pub(super) fn can_pass_on(&self, terms: Terms) -> bool {
        !self.is_at_trial_share() || self.step_age(terms) < self.step_period(terms)
    }

    /// Returns whether caches still send clients to the receivers, although the last step took these clients back.
    pub(super) fn is_retreating(&self, terms: Terms) -> bool {
        self.has_retreated && self.step_age(terms) < terms.period().mul_f64(0.7)
    }

    /// Returns the time since the last step.
    fn step_age(&self, terms: Terms) -> Duration {
        terms.now - self.stepped_at
    }

    /// Returns the time that the last step needs to show its effect. Unlike [`Terms::period`], it also waits for the
    /// answers that were cached before the move.
    fn step_period(&self, terms: Terms) -> Duration {
        let cached = terms.ttls.before_move.saturating_sub(self.stepped_at - self.started_at);
        terms.period().max(cached + REPORT_TIME).min(PERIOD_MAX)
    }

    /// Takes a step, and starts to collect the evidence for the next one.
    fn step_to(&mut self, kept: f64, direction: Direction, meter: &mut Meter, terms: Terms) {
        self.previous = self.kept;
        self.kept = kept;
        self.direction = direction;
        self.has_retreated = false;
        self.next_step = ((self.previous - kept) * 2.0).max(STEP_MIN);

        self.stepped_at = terms.now;
        self.total_at_step = meter.total;
        self.total_at_settling = None;
        meter.calm = Flow::default();
        meter.failing = Flow::default();
    }

    /// Takes back part of a move that harms the receivers. `served_part` is the part of the move that they can serve.
    /// At least half of the moved traffic returns, and all of it in a second retreat in a row. The caller must end the
    /// move if `kept` is then 1.
    pub(super) fn retreat(&mut self, served_part: f64, meter: &mut Meter, terms: Terms) {
        // If half of the move does harm too, all of it ends.
        let still_away = if self.has_retreated {
            0.0
        } else {
            (1.0 - self.kept) * (served_part - MARGIN).clamp(0.0, 0.5)
        };
        let kept = if still_away < STEP_MIN { 1.0 } else { 1.0 - still_away };
        self.step_to(kept, Direction::Away, meter, terms);

        // A later step stops well before the share that did the harm.
        self.next_step = ((self.kept - self.previous) / 4.0).max(STEP_MIN);
        self.previous = self.kept;
        self.has_retreated = true;
    }

    /// Takes the next step if one is due, and returns the end of the move if all traffic returns. `may_shed_more` is
    /// false while no other site can take more traffic. A step back that is undone is counted in `relapses`.
    pub(super) fn advance(
        &mut self,
        meter: &mut Meter,
        terms: Terms,
        relapses: &mut u32,
        may_shed_more: bool,
    ) -> Option<End> {
        self.record_settling(meter, terms);
        // A move that was continued without reports has no estimate yet.
        if self.full_traffic.requests == 0.0 {
            self.full_traffic = estimate_full_traffic(meter, self.kept);
        }

        if self.has_recovered(meter.calm, terms) {
            return self.step_back(meter, terms, *relapses);
        }

        // A move does not help if the failures stay when the clients leave.
        let settled = self.settled_requests(meter, terms);
        if let Some(settled) = settled {
            if self.looks_like_background(settled, terms) {
                return self.confirm_background(settled, meter, terms, may_shed_more);
            }
            if self.earlier_requests().fails_more_than(settled) {
                self.has_stayed_behind = false;
            }
        }

        let excess = meter.failing.excess(terms.limit);
        match self.direction {
            Direction::Back(_) if excess >= CLEAR_ERRORS => {
                *relapses = DOUBLINGS_MAX.min(*relapses + 1);
                self.step_to(self.previous, Direction::Away, meter, terms);
                self.next_step = self.kept * FIRST_STEP_MIN;
            }
            Direction::Trial(before) if self.is_trial_over(before, settled, terms) => {
                self.step_to(self.previous, Direction::Away, meter, terms);
            }
            Direction::Away if meter.calm.seconds == 0.0 && excess >= 2.0 => {
                self.step_away(settled, meter, terms, may_shed_more);
            }
            _ => {}
        }
        self.peak_rate = self.peak_rate.max(self.rate);
        None
    }

    /// Records the meter's totals once the caches have followed the last step. The requests during the first step
    /// become the reference.
    fn record_settling(&mut self, meter: &Meter, terms: Terms) {
        let settling_time = self.step_period(terms) - REPORT_TIME;
        if self.total_at_settling.is_some() || self.step_age(terms) < settling_time {
            return;
        }
        self.total_at_settling = Some(meter.total);

        if self.is_first_step() {
            // The errors before the move add evidence in a quiet site, but their start is not known exactly.
            let first = meter.total - self.total_at_step;
            let is_enough = first.errors >= 100.0 || first.fails_more_than(self.reference);
            self.reference = if is_enough { first } else { self.reference + first };
        }
    }

    /// Returns the requests since the last step has settled, or `None` if it is too early to judge the step.
    fn settled_requests(&self, meter: &Meter, terms: Terms) -> Option<Flow> {
        let settled = meter.total - self.total_at_settling?;
        let is_enough =
            settled.seconds >= EVIDENCE_MIN_S && self.step_age(terms) >= self.step_period(terms);
        is_enough.then_some(settled)
    }

    /// Returns the requests with which the effect of the last step is compared.
    fn earlier_requests(&self) -> Flow {
        match self.direction {
            Direction::Trial(before) => before,
            Direction::Away | Direction::Back(_) => self.reference,
        }
    }

    /// Returns whether a trial has raised the failures, or has shown nothing for three periods.
    fn is_trial_over(&self, before: Flow, settled: Option<Flow>, terms: Terms) -> bool {
        let Some(settled) = settled else { return false };
        settled.fails_more_than(before) || self.step_age(terms) >= self.step_period(terms) * 3
    }

    /// Returns whether the `settled` requests suggest that the failures do not depend on the clients that DNS moves.
    fn looks_like_background(&self, settled: Flow, terms: Terms) -> bool {
        let earlier = self.earlier_requests();
        if self.failures_stay_behind(earlier, settled, terms) {
            return true;
        }

        // A small share has too few requests to prove it again, so it is enough that the errors do not grow.
        self.has_stayed_behind
            && self.is_in_trial()
            && self.step_age(terms) >= self.step_period(terms) * 2
            && !settled.fails_more_than(earlier)
    }

    /// Returns whether the successful requests have halved or doubled, while the failures neither fell nor rose and
    /// still exceed the limit. A factor of 1.4 is enough for the second such step, at the trial share and in a trial.
    fn failures_stay_behind(&self, earlier: Flow, settled: Flow, terms: Terms) -> bool {
        let expected = earlier.over(settled.seconds);
        let has_too_few_successes =
            earlier.successes() < 5.0 || settled.successes().max(expected.successes()) < 10.0;
        if has_too_few_successes {
            return false;
        }

        // Clients that keep their connections can prevent a larger change.
        let is_last_step = self.has_stayed_behind || self.is_at_trial_share() || self.is_in_trial();
        let factor_min: f64 = if is_last_step { 1.4 } else { 2.0 };
        let factor = settled.successes() / expected.successes();
        let has_traffic_changed = factor.ln().abs() >= factor_min.ln();

        has_traffic_changed
            && settled.log_odds_of_steady_errors(earlier) >= LOG_ODDS_BACKGROUND
            && settled.excess(terms.limit) > 0.0
            && !settled.fails_more_than(earlier)
            && !earlier.fails_more_than(settled)
    }

    /// Ends the move once two steps have left the failures behind, and otherwise takes the second step. A trial is
    /// evidence enough by itself.
    fn confirm_background(
        &mut self,
        settled: Flow,
        meter: &mut Meter,
        terms: Terms,
        may_shed_more: bool,
    ) -> Option<End> {
        if self.has_stayed_behind || self.is_in_trial() {
            return Some(End::Background(settled));
        }
        self.has_stayed_behind = true;
        self.reference = settled;

        // The share halves once more. If it cannot, it doubles as a trial.
        if may_shed_more && self.kept >= self.trial_share() * 2.0 {
            self.step_to(self.kept / 2.0, Direction::Away, meter, terms);
        } else {
            let kept = (self.kept * 2.0).clamp(FIRST_STEP_MIN, 1.0 - STEP_MIN);
            self.step_to(kept, Direction::Trial(settled), meter, terms);
        }
        None
    }

    /// Returns whether the requests in `calm` would have shown the errors, if these had continued. `QUIET_S` without
    /// any error is enough too.
    fn has_recovered(&self, calm: Flow, terms: Terms) -> bool {
        let missing_errors = -calm.excess(terms.limit) / terms.limit * self.rate;
        let has_evidence = calm.seconds >= EVIDENCE_MIN_S && missing_errors >= LOG_ODDS;
        let is_quiet = calm.errors == 0.0 && calm.seconds >= QUIET_S;
        has_evidence || is_quiet
    }

    /// Gives traffic back in growing steps, and returns the end of the move instead of the last one. After a relapse,
    /// the steps are smaller and the waits longer. After a short burst, all traffic returns at once, unless there were
    /// several relapses. Returns `None` while the move continues, whether or not a step was due.
    fn step_back(&mut self, meter: &mut Meter, terms: Terms, relapses: u32) -> Option<End> {
        if relapses < 2 && self.was_short_burst(meter.calm, terms) {
            return Some(End::Recovered);
        }

        // Each step back takes one doubling off the wait, but one doubling remains after any relapse.
        let steps_back = match self.direction {
            Direction::Back(steps) => steps,
            Direction::Away | Direction::Trial(_) => 0,
        };
        let doublings = relapses.saturating_sub(steps_back).max(relapses.min(1));
        if self.step_age(terms) < terms.period() * (1 << doublings) {
            return None;
        }

        // Without a relapse, a quarter, a half and the rest of the moved traffic return.
        let step = if steps_back == 0 {
            (1.0 - self.kept).max(0.4) / f64::from(4 << relapses)
        } else {
            let growth = if relapses == 0 { 2.0 } else { 1.5 };
            (self.kept - self.previous) * growth
        };
        let kept = self.kept + step;
        if kept > 1.0 - STEP_MIN {
            return Some(End::Recovered);
        }
        self.step_to(kept, Direction::Back(steps_back + 1), meter, terms);
        None
    }

    /// Returns whether the errors have ended during the first step, while the site still had most of its traffic.
    fn was_short_burst(&self, calm: Flow, terms: Terms) -> bool {
        if !self.is_first_step() || self.step_age(terms) >= self.step_period(terms) {
            return false;
        }

        // An overload also ends during the first step, but only when the requests fit the capacity.
        let full = self.full_traffic.requests;
        let capacity = full * (1.0 - self.rate);
        calm.per_second().requests >= capacity.midpoint(full)
    }

    /// Reacts to errors that continue. `settled` has the requests since the last step took effect.
    ///
    /// If `may_shed_more` is set, enlarges a step that was too small, or else takes the next one once `settled` exceeds
    /// the limit. At the trial share, it instead gives some traffic back as a trial, every `PERIODS_BETWEEN_TRIALS`
    /// periods.
    fn step_away(
        &mut self,
        settled: Option<Flow>,
        meter: &mut Meter,
        terms: Terms,
        may_shed_more: bool,
    ) {
        // A correction enlarges the last step, and does not restart its period.
        if let Some(kept) = self.corrected_share(meter.present, settled.is_some(), terms) {
            if may_shed_more {
                self.kept = kept;
                self.rate = meter.present.error_rate().max(self.rate);
                self.next_step = (self.previous - kept) * 2.0;
            }
            return;
        }

        let Some(settled) = settled else { return };
        let is_above_limit = settled.excess(terms.limit) > 0.0;
        if !is_above_limit {
            return;
        }

        if self.is_at_trial_share() {
            // A few stray requests can exceed the limit at a small share, long after the first cause has ended.
            if self.step_age(terms) >= terms.period() * PERIODS_BETWEEN_TRIALS {
                self.step_to(self.kept + FIRST_STEP_MIN, Direction::Trial(settled), meter, terms);
            }
        } else if may_shed_more {
            self.take_next_step_away(settled, meter, terms);
        }
    }

    /// Returns the share to which the last step should have led at the `present` error rate, or `None` if the step was
    /// large enough. The first error rate after a failure includes earlier requests, so it can be too low. Only a first
    /// step that has not settled is corrected, or a step after which the error rate has more than doubled.
    fn corrected_share(&self, present: Flow, has_settled: bool, terms: Terms) -> Option<f64> {
        let rate = present.error_rate();
        let is_clear = present.excess(terms.limit) >= CLEAR_ERRORS;
        let is_early = !has_settled && self.is_first_step();
        let has_doubled = rate >= self.rate * 2.0 + MARGIN;

        let trial_share = self.trial_share();
        let corrected = (self.previous * (1.0 - rate - MARGIN)).max(trial_share);
        let is_worth_a_change =
            corrected <= (self.kept - STEP_MIN).max(trial_share) && corrected < self.kept;

        (is_clear && (is_early || has_doubled) && is_worth_a_change).then_some(corrected)
    }

    /// Takes another step away, because the `settled` requests of the last step still exceed the limit. The step is
    /// usually twice the last one, and stops at the trial share. Also updates `reference` and `rate`.
    fn take_next_step_away(&mut self, settled: Flow, meter: &mut Meter, terms: Terms) {
        // Rising errors must not look like errors that stay behind, so the highest period counts.
        let since_step = meter.total - self.total_at_step;
        if since_step.fails_more_than(self.reference) {
            self.reference = since_step;
        } else if self.is_first_step() {
            self.reference = self.reference + settled;
        }

        // An error rate that falls with the traffic comes from load, so the failing share is enough.
        let expected_errors = settled.requests * self.rate;
        if settled.errors < expected_errors * 0.7 - 2.0 * expected_errors.sqrt() {
            self.next_step = self.next_step.min(self.kept * (settled.error_rate() + MARGIN));
        }

        // The trial share depends on the error rate. This step still uses the rate of the last one.
        let kept = (self.kept - self.next_step).max(self.trial_share());
        self.rate = terms.assumed_rate(since_step.error_rate());
        self.step_to(kept, Direction::Away, meter, terms);
    }
}

/// Estimates the requests per second of a site with all of its traffic, from those that it has with the share `kept`.
fn estimate_full_traffic(meter: &Meter, kept: f64) -> Flow {
    Flow { seconds: 1.0, ..meter.present.over(1.0 / kept) }
}
