//! The steps of one move away from failed requests, judged by the site's own requests.
//!
//! Resolvers cache answers and clients keep their connections, so a step acts late and only in part. Each judgement
//! therefore compares the requests that the site has really had.

use super::meter::{CLEAR_ERRORS, Flow, Meter};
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
/// A site keeps enough traffic for this many errors per second, within `TRIAL_SHARES`, so that their end shows soon.
const TRIAL_ERRORS: f64 = 0.08;
const TRIAL_SHARES: (f64, f64) = (0.05, 0.25);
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
    /// The TTL of the answers before a move, and while it lasts.
    pub(super) ttls: [Duration; 2],
    pub(super) now: Instant,
}

impl Terms {
    /// Returns the time that a step needs to show its effect.
    pub(super) fn period(self) -> Duration {
        PERIOD_MAX.min(self.ttls[1] + REPORT_TIME)
    }
}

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

pub(super) struct Shedding {
    /// The share of its traffic that the site keeps, and the share before the last step.
    pub(super) kept: f64,
    previous: f64,
    direction: Direction,
    /// Whether the last step took back part of a harmful move.
    has_retreated: bool,
    /// The size of the next step away.
    next_step: f64,
    started_at: Instant,
    stepped_at: Instant,
    /// The site's requests per second with all of its traffic.
    pub(super) full: Flow,
    /// The error rate at the last step away, and the highest such rate.
    rate: f64,
    pub(super) peak_rate: f64,
    /// The meter's totals at the last step, and once the caches have followed it.
    stepped: Flow,
    settled: Option<Flow>,
    /// The start of the move, with which the later failures are compared.
    reference: Flow,
    /// Whether the failures have stayed behind once. Errors that rise while the clients leave look the same.
    has_stayed: bool,
}

impl Shedding {
    pub(super) fn start(meter: &mut Meter, terms: Terms) -> Self {
        let mut new = Self::continuing(1.0, meter.present.error_rate(), meter, terms);
        let step = (new.rate + MARGIN).max(FIRST_STEP_MIN);
        new.step_to((1.0 - step).max(new.trial_share()), Direction::Away, meter, terms);
        new
    }

    /// Continues a move that another leader has started.
    pub(super) fn continuing(kept: f64, rate: f64, meter: &Meter, terms: Terms) -> Self {
        Self {
            kept,
            previous: kept,
            direction: Direction::Away,
            has_retreated: false,
            next_step: FIRST_STEP_MIN,
            started_at: terms.now,
            stepped_at: terms.now,
            full: Flow { seconds: 1.0, ..meter.present.over(1.0 / kept) },
            rate: rate.max(terms.limit * 1.5),
            peak_rate: rate.max(terms.limit * 1.5),
            stepped: meter.total,
            settled: None,
            reference: meter.failing,
            has_stayed: false,
        }
    }

    fn trial_share(&self) -> f64 {
        (TRIAL_ERRORS / (self.rate * self.full.requests)).clamp(TRIAL_SHARES.0, TRIAL_SHARES.1)
    }

    /// Returns whether the site can shed more traffic, or its last step away has yet to show its effect.
    pub(super) fn can_pass_on(&self, terms: Terms) -> bool {
        !self.is_at_trial_share() || terms.now - self.stepped_at < self.period(terms)
    }

    pub(super) fn is_at_trial_share(&self) -> bool {
        self.kept <= self.trial_share() + 0.01
    }

    fn is_first_step(&self) -> bool {
        self.previous >= 1.0
    }

    /// Returns whether caches still send clients to the receivers, although the last step took these clients back.
    pub(super) fn is_retreating(&self, terms: Terms) -> bool {
        self.has_retreated && terms.now - self.stepped_at < terms.period().mul_f64(0.7)
    }

    /// Like [`Terms::period`], but also waits for the answers that were cached before the move.
    fn period(&self, terms: Terms) -> Duration {
        let cached = terms.ttls[0].saturating_sub(self.stepped_at - self.started_at);
        terms.period().max(cached + REPORT_TIME).min(PERIOD_MAX)
    }

    fn step_to(&mut self, kept: f64, direction: Direction, meter: &mut Meter, terms: Terms) {
        (self.previous, self.kept, self.direction) = (self.kept, kept, direction);
        self.next_step = ((self.previous - kept) * 2.0).max(STEP_MIN);
        (self.stepped_at, self.stepped, self.settled) = (terms.now, meter.total, None);
        (self.has_retreated, meter.calm, meter.failing) = Default::default();
    }

    /// Takes back part of a move that harms the receivers. `useful` is the part of the move that they can serve.
    pub(super) fn retreat(&mut self, useful: f64, meter: &mut Meter, terms: Terms) {
        // If half of the move does harm too, all of it ends.
        let away = if self.has_retreated {
            0.0
        } else {
            (1.0 - self.kept) * (useful - MARGIN).clamp(0.0, 0.5)
        };
        self.step_to(if away < STEP_MIN { 1.0 } else { 1.0 - away }, Direction::Away, meter, terms);
        // A later step stops well before the share that did the harm.
        self.next_step = ((self.kept - self.previous) / 4.0).max(STEP_MIN);
        (self.previous, self.has_retreated) = (self.kept, true);
    }

    /// Takes the next step if one is due. `may_leave` is false while no other site can take more traffic.
    pub(super) fn advance(
        &mut self,
        meter: &mut Meter,
        terms: Terms,
        relapses: &mut u32,
        may_leave: bool,
    ) -> Option<End> {
        let (age, period) = (terms.now - self.stepped_at, self.period(terms));
        if self.settled.is_none() && age >= period - REPORT_TIME {
            self.settled = Some(meter.total);
            if self.is_first_step() {
                // The errors before the move add evidence in a quiet site, but their start is not known exactly.
                let first = meter.total - self.stepped;
                let is_enough = first.errors >= 100.0 || first.fails_more_than(self.reference);
                self.reference = if is_enough { first } else { self.reference + first };
            }
        }
        if self.full.requests == 0.0 {
            self.full = Flow { seconds: 1.0, ..meter.present.over(1.0 / self.kept) };
        }
        if self.has_recovered(meter.calm, terms) {
            return self.step_back(meter, terms, *relapses);
        }
        let settled = self.settled.map(|mark| meter.total - mark).filter(|it| it.seconds >= 5.0);
        let settled = settled.filter(|_| age >= period);
        let old =
            if let Direction::Trial(before) = self.direction { before } else { self.reference };
        // A small share has too few requests to prove it again, so it is enough that the errors do not grow.
        let has_waited =
            self.has_stayed && matches!(self.direction, Direction::Trial(_)) && age >= period * 2;
        let stays = |it: &Flow| {
            self.stays_behind(old, *it, terms) || (has_waited && !it.fails_more_than(old))
        };
        if let Some(now) = settled.filter(stays) {
            return self.confirm_background(now, meter, terms, may_leave);
        }
        self.has_stayed &= settled.is_none_or(|it| !old.fails_more_than(it));
        let is_failing = meter.calm.seconds == 0.0 && meter.failing.excess(terms.limit) >= 2.0;
        match self.direction {
            Direction::Back(_) if meter.failing.excess(terms.limit) >= CLEAR_ERRORS => {
                *relapses = DOUBLINGS_MAX.min(*relapses + 1);
                self.step_to(self.previous, Direction::Away, meter, terms);
                self.next_step = self.kept * FIRST_STEP_MIN;
            }
            Direction::Trial(_)
                if settled.is_some_and(|it| it.fails_more_than(old) || age >= period * 3) =>
            {
                self.step_to(self.previous, Direction::Away, meter, terms);
            }
            Direction::Away if is_failing => self.step_away(settled, meter, terms, may_leave),
            _ => {}
        }
        self.peak_rate = self.peak_rate.max(self.rate);
        None
    }

    /// Ends the move once two steps have left the failures behind. A step back is evidence enough by itself.
    fn confirm_background(
        &mut self,
        now: Flow,
        meter: &mut Meter,
        terms: Terms,
        may_leave: bool,
    ) -> Option<End> {
        if self.has_stayed || matches!(self.direction, Direction::Trial(_)) {
            return Some(End::Background(now));
        }
        (self.has_stayed, self.reference) = (true, now);
        if may_leave && self.kept >= self.trial_share() * 2.0 {
            self.step_to(self.kept / 2.0, Direction::Away, meter, terms);
        } else {
            let kept = (self.kept * 2.0).clamp(FIRST_STEP_MIN, 1.0 - STEP_MIN);
            self.step_to(kept, Direction::Trial(now), meter, terms);
        }
        None
    }

    /// Returns whether the requests in `calm` would have shown the errors, if these had continued.
    fn has_recovered(&self, calm: Flow, terms: Terms) -> bool {
        let missing = -calm.excess(terms.limit) / terms.limit * self.rate;
        (calm.seconds >= 5.0 && missing >= LOG_ODDS)
            || (calm.errors == 0.0 && calm.seconds >= QUIET_S)
    }

    /// Returns traffic in growing steps. After a relapse, the steps are smaller and the waits longer.
    fn step_back(&mut self, meter: &mut Meter, terms: Terms, relapses: u32) -> Option<End> {
        let (age, served) = (terms.now - self.stepped_at, meter.calm.over(1.0).requests);
        let steps = if let Direction::Back(steps) = self.direction { steps } else { 0 };
        if self.is_first_step() && age < self.period(terms) {
            // The errors have ended during the first step. An overload ends when the requests fit the capacity.
            let capacity = self.full.requests * (1.0 - self.rate);
            if served >= capacity.midpoint(self.full.requests) && relapses < 2 {
                return Some(End::Recovered);
            }
        }
        let doublings = relapses.saturating_sub(steps).max(relapses.min(1));
        if age < terms.period() * (1 << doublings) {
            return None;
        }
        let step = match steps {
            0 => (1.0 - self.kept).max(0.4) / f64::from(4 << relapses),
            _ => (self.kept - self.previous) * if relapses == 0 { 2.0 } else { 1.5 },
        };
        if self.kept + step > 1.0 - STEP_MIN {
            return Some(End::Recovered);
        }
        self.step_to(self.kept + step, Direction::Back(steps + 1), meter, terms);
        None
    }

    /// Sheds more traffic while the errors continue. `settled` has the requests since the last step took effect.
    fn step_away(
        &mut self,
        settled: Option<Flow>,
        meter: &mut Meter,
        terms: Terms,
        may_leave: bool,
    ) {
        let (floor, rate) = (self.trial_share(), meter.present.error_rate());
        // The first error rate after a failure includes earlier requests, so a step grows with the rate.
        let by_rate = (self.previous * (1.0 - rate - MARGIN)).max(floor);
        let is_clear = meter.present.excess(terms.limit) >= CLEAR_ERRORS;
        let is_news =
            (settled.is_none() && self.is_first_step()) || rate >= self.rate * 2.0 + MARGIN;
        if is_clear
            && is_news
            && by_rate <= (self.kept - STEP_MIN).max(floor)
            && by_rate < self.kept
        {
            if may_leave {
                (self.kept, self.rate) = (by_rate, rate.max(self.rate));
                self.next_step = (self.previous - by_rate) * 2.0;
            }
            return;
        }
        let Some(settled) = settled.filter(|it| it.excess(terms.limit) > 0.0) else { return };
        let whole = meter.total - self.stepped;
        if !self.is_at_trial_share() {
            if may_leave {
                // Rising errors must not look like errors that stay behind, so the highest period counts.
                if whole.fails_more_than(self.reference) {
                    self.reference = whole;
                } else if self.is_first_step() {
                    self.reference = self.reference + settled;
                }
                // An error rate that falls with the traffic comes from load, so the failing share is enough.
                let expected = settled.requests * self.rate;
                if settled.errors < expected * 0.7 - 2.0 * expected.sqrt() {
                    self.next_step =
                        self.next_step.min(self.kept * (settled.error_rate() + MARGIN));
                }
                self.rate = whole.error_rate().max(terms.limit * 1.5);
                self.step_to(
                    (self.kept - self.next_step).max(floor),
                    Direction::Away,
                    meter,
                    terms,
                );
            }
        } else if terms.now - self.stepped_at >= terms.period() * 16 {
            // A few stray requests can exceed the limit at a small share, long after the first cause has ended.
            self.step_to(self.kept + FIRST_STEP_MIN, Direction::Trial(settled), meter, terms);
        }
    }

    /// Returns whether the successful requests have halved or doubled, while the failures neither fell nor rose.
    fn stays_behind(&self, old: Flow, now: Flow, terms: Terms) -> bool {
        let expected = old.over(now.seconds);
        if old.successes() < 5.0 || now.successes().max(expected.successes()) < 10.0 {
            return false;
        }
        // Clients that keep their connections can prevent a larger change.
        let is_last_step = self.has_stayed
            || self.is_at_trial_share()
            || matches!(self.direction, Direction::Trial(_));
        let least_change: f64 = if is_last_step { 1.4 } else { 2.0 };
        // Compares two explanations of the errors: they follow the time, or they follow the successful requests.
        let by_time = now.seconds / (now.seconds + old.seconds);
        let by_requests = (now.successes() + 0.5) / (now.successes() + old.successes() + 1.0);
        let log_odds = now.errors * (by_time / by_requests).ln()
            + old.errors * ((1.0 - by_time) / (1.0 - by_requests)).ln();
        (now.successes() / expected.successes()).ln().abs() >= least_change.ln()
            && log_odds >= LOG_ODDS_BACKGROUND
            && now.excess(terms.limit) > 0.0
            && !now.fails_more_than(old)
            && !old.fails_more_than(now)
    }
}
