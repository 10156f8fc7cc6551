//! One site: whether it fails, whether it can take traffic, and how long it waits after a move that did not help.

use super::flow::Flow;
use super::meter::Meter;
use super::receivers::{Harm, Receivers};
use super::shedding::{DOUBLINGS_MAX, End, FIRST_STEP_MIN, Shedding, Terms};
use crate::capacity::balancers::ProbeResult;
use crate::capacity::leader::ttls::Ttls;
use crate::probe::error_rate::{Count, clearly_exceeds_limit};
use gslb_data_path::steer::blend::WHOLE;
use std::time::Duration;
use tokio::time::Instant;

/// The time for which errors must last. A reload can cause a shorter burst.
const CONFIRM_TIME: Duration = Duration::from_secs(3);
/// The number of periods for which no more traffic leaves after the first harmful move.
const WAIT_PERIODS: u32 = 8;
/// The number of periods without a move after which a site's relapses and harmful moves are forgotten.
const QUIET_PERIODS: u32 = 32;
/// The time within the limit after which a site's background failures are forgotten, in seconds.
const BACKGROUND_S: f64 = 120.0;

/// The current facts about a site.
pub(super) struct Facts<'p> {
    /// The highest acceptable error rate, per mille. A site without one only receives traffic.
    pub(super) limit: Option<u16>,
    pub(super) ttls: Ttls,
    /// The results of all nodes for each of its load balancers.
    pub(super) balancers: Vec<Vec<&'p ProbeResult>>,
    /// The committed share, if the site sheds traffic.
    pub(super) committed: Option<Share>,
}

impl Facts<'_> {
    /// Returns the site's settings in the form in which a move uses them.
    pub(super) fn terms(&self, now: Instant) -> Terms {
        let limit = fraction(self.limit.unwrap_or(WHOLE).max(1));
        Terms { limit, ttls: self.ttls, now }
    }
}

/// The share of its traffic that a site keeps, and the error rate that led to it.
#[derive(Clone, Copy)]
pub(super) struct Share {
    /// The share, per mille.
    pub(super) kept: u16,
    pub(super) errors_per_mille: u16,
}

/// The measurements and moves of one site. `K` identifies the other sites.
pub(super) struct Site<K> {
    pub(super) meter: Meter,
    /// The current move.
    pub(super) shedding: Option<Shedding>,
    /// The sites that may be getting the requests of the current move.
    pub(super) receivers: Receivers<K>,
    failing_since: Option<Instant>,
    memory: Memory,
}

/// The lessons of a site's earlier moves.
#[derive(Clone, Copy, Default)]
struct Memory {
    /// The end of the last move.
    ended_at: Option<Instant>,
    /// The number of times that the errors have come back, up to `DOUBLINGS_MAX`.
    relapses: u32,
    harmful_moves: u32,
    wait: Option<Wait>,
    /// The failures that stayed behind when the clients left.
    background: Option<Flow>,
}

/// The time after a harmful move in which no more traffic leaves.
#[derive(Clone, Copy)]
struct Wait {
    until: Instant,
    /// The highest error rate at which the wait applies.
    rate_max: f64,
}

impl<K> Site<K> {
    pub(super) fn new() -> Self {
        Self {
            meter: Meter::default(),
            shedding: None,
            receivers: Receivers::default(),
            failing_since: None,
            memory: Memory::default(),
        }
    }

    /// Returns the site's share, or `None` if it sheds no traffic.
    pub(super) fn share(&self) -> Option<Share> {
        let shedding = self.shedding.as_ref()?;
        Some(Share {
            kept: per_mille(shedding.kept).min(WHOLE - 1),
            errors_per_mille: per_mille(shedding.peak_rate),
        })
    }

    /// Returns whether the site neither sheds traffic nor remembers a move.
    pub(super) fn is_idle(&self) -> bool {
        self.shedding.is_none() && self.memory.ended_at.is_none()
    }

    /// Returns whether the site had too many errors at the last reading.
    pub(super) fn is_failing(&self) -> bool {
        self.failing_since.is_some()
    }

    /// Returns whether the site has been failing for longer than a short burst.
    pub(super) fn is_failure_confirmed(&self, now: Instant) -> bool {
        self.failing_since.is_some_and(|since| now - since >= CONFIRM_TIME)
    }

    /// Returns whether no more traffic may leave, because an earlier move did harm. The wait does not apply while the
    /// error rate is far above that of the harmful move.
    pub(super) fn is_waiting(&self, now: Instant) -> bool {
        let Some(wait) = self.memory.wait else { return false };
        now < wait.until && self.meter.present.error_rate() <= wait.rate_max
    }

    /// Updates the meter, and records whether the site fails. A site that `is_new` to this leader continues from its
    /// committed share. A site without a limit drops its move, and never counts as failing.
    pub(super) fn read(&mut self, facts: &Facts<'_>, is_new: bool, now: Instant) {
        let terms = facts.terms(now);
        self.meter.read(&facts.balancers, terms.limit);
        if is_new && let Some(committed) = facts.committed {
            self.continue_move(committed, terms);
        }

        let Some(limit) = facts.limit else {
            self.shedding = None;
            self.failing_since = None;
            return;
        };
        if self.has_too_many_errors(limit) {
            self.failing_since.get_or_insert(now);
        } else {
            self.failing_since = None;
        }
    }

    /// Returns whether the site has more errors than its background and its `limit` allow. The limit is per mille.
    fn has_too_many_errors(&self, limit: u16) -> bool {
        let Meter { latest, present, calm, .. } = &self.meter;
        let exceeds_background =
            self.memory.background.is_none_or(|background| present.fails_more_than(background));
        // The error rate of a quiet site can still include the errors before its last move.
        let is_rate_current = self.memory.ended_at.is_none() || calm.seconds == 0.0;
        clearly_exceeds_limit(latest, limit) && exceeds_background && is_rate_current
    }

    /// Returns whether the site would fail the requests of `source` at most half as often. `terms` are the source's.
    /// Returns `false` while the site sheds traffic itself, or while its error rate is changing, outdated or too
    /// uncertain.
    pub(super) fn can_take_traffic_from(&self, source: &Meter, terms: Terms) -> bool {
        let Meter { latest, present, failing, .. } = &self.meter;
        let is_steady = latest.changed_ms_ago.is_none();
        if self.shedding.is_some() || !is_steady {
            return false;
        }

        // A failure that all sites share starts at different times in their reports.
        let is_report_current =
            latest.is_idle || source.latest.changed_ms_ago.is_none_or(|ago| latest.age_ms <= ago);
        if !is_report_current {
            return false;
        }

        // Near the limit, chance must not explain the difference between the sites.
        let source_rate = source.present.error_rate();
        let expected_rate = rate_after_move(*present, source);
        let is_sure = expected_rate < terms.limit * 0.9
            || present.error_rate() > source_rate
            || Count::of(&source.latest).clearly_exceeds(Count::of(latest));

        // The newest errors count separately, because the present rate may not show them yet.
        let rate_max = source_rate / 2.0;
        let are_newest_errors_few =
            failing.errors < 3.0 || rate_after_move(*failing, source) <= rate_max;
        is_sure && expected_rate <= rate_max && are_newest_errors_few
    }

    /// Forgets background failures that have stopped, and all other lessons after a long time without a move. These
    /// lessons stay as long as the background failures do.
    pub(super) fn forget_old_lessons(&mut self, terms: Terms) {
        if self.meter.calm.seconds >= BACKGROUND_S {
            self.memory.background = None;
        }
        if self.memory.background.is_some() {
            return;
        }

        let wait_end = self.memory.wait.map(|wait| wait.until);
        if let Some(quiet_since) = self.memory.ended_at.max(wait_end)
            && terms.now >= quiet_since + terms.period() * QUIET_PERIODS
        {
            self.memory = Memory::default();
        }
    }

    /// Starts a move. It counts as a relapse if the last move ended with a recovery, and none has done harm.
    pub(super) fn start_move(&mut self, receivers: Receivers<K>, terms: Terms) {
        let memory = &mut self.memory;
        let is_relapse =
            memory.ended_at.is_some() && memory.background.is_none() && memory.harmful_moves == 0;
        if is_relapse {
            memory.relapses = DOUBLINGS_MAX.min(memory.relapses + 1);
        }

        self.receivers = receivers;
        self.shedding = Some(Shedding::start(&mut self.meter, terms));
    }

    /// Continues a move that another leader has started.
    fn continue_move(&mut self, committed: Share, terms: Terms) {
        let kept = fraction(committed.kept);
        let rate = fraction(committed.errors_per_mille);
        let shedding = Shedding::continuing(kept, rate, &self.meter, terms);

        // A move that has stopped above its trial share probably relieves an overload.
        self.memory.relapses = if shedding.is_at_trial_share() { 0 } else { 1 };
        self.shedding = Some(shedding);
    }

    /// Takes the next step of the current move, if one is due.
    pub(super) fn advance_move(&mut self, terms: Terms, may_shed_more: bool) {
        let Some(shedding) = &mut self.shedding else { return };
        let relapses = &mut self.memory.relapses;
        if let Some(end) = shedding.advance(&mut self.meter, terms, relapses, may_shed_more) {
            self.end_move(end, terms.now);
        }
    }

    /// Takes back all or part of a harmful move, and starts a wait that doubles with each such move.
    pub(super) fn retreat(&mut self, harm: Harm, terms: Terms) {
        let Some(shedding) = &mut self.shedding else { return };
        let periods = WAIT_PERIODS << self.memory.harmful_moves.min(DOUBLINGS_MAX);
        self.memory.wait = Some(Wait {
            until: terms.now + terms.period() * periods,
            rate_max: shedding.peak_rate * 2.0 + 0.05,
        });
        self.memory.harmful_moves += 1;

        shedding.retreat(harm.served_part, &mut self.meter, terms);
        if shedding.kept >= 1.0 {
            self.end_move(End::Recovered, terms.now);
        }
    }

    /// Gives all traffic back to the site, and remembers how the move ended.
    pub(super) fn end_move(&mut self, end: End, now: Instant) {
        self.memory.ended_at = Some(now);
        self.memory.background = match end {
            End::Background(failures) => Some(failures),
            End::Recovered => None,
        };
        self.shedding = None;
        self.failing_since = None;
        self.receivers = Receivers::default();
    }
}

/// Estimates a site's error rate after the smallest first step of `source`. The failures in `own` are spread over the
/// site's own requests and the moved ones, because a scanner can be the only client of a standby.
fn rate_after_move(own: Flow, source: &Meter) -> f64 {
    let own = own.per_second();
    let moved = source.present.per_second().requests * FIRST_STEP_MIN;
    own.errors / (own.requests + moved)
}

fn fraction(per_mille: u16) -> f64 {
    f64::from(per_mille) / f64::from(WHOLE)
}

fn per_mille(fraction: f64) -> u16 {
    (fraction * f64::from(WHOLE)).round() as u16
}
