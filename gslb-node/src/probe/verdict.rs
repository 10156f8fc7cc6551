//! One node's verdict on one endpoint, after applying the rise and fall thresholds and the cooldown.

use super::alternatives::Alternatives;
use super::failure::Evidence;
use super::observation::Observation;
use super::symptoms::Symptoms;
use super::usual_time::UsualTime;
use gslb_api::ProbePhase;
use gslb_model::{Check, Monitor};
use gslb_state::health::SETTLING_MS;
use gslb_state::{Degradation, State, Subject};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

/// The state of a verdict. In the diagram, `ok` is a successful probe, `fail` is a failed probe, and `fail * fall`
/// means `fall` consecutive failures.
///
/// ```text
///            ok                          fail * fall
///  Unknown ------> Up                    Unknown ------> Down
///
///        fail          fail * fall          ok           ok * rise
///  Up -------> Falling -----------> Down -------> Rising ---------> Up
///  ^              |                   ^              |
///  +------ ok ----+                   +---- fail ----+
/// ```
///
/// An endpoint goes down after `fall` consecutive failures, and comes back up after `rise` consecutive successes. If
/// `fall` or `rise` is 1, the state `Falling` or `Rising` is skipped. An endpoint without a verdict is up after one
/// success.
///
/// A failure or degradation starts a cooldown, which doubles each time that the endpoint fails again soon after it
/// became healthy. An endpoint that recovers during the cooldown is `Up` but degraded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// No verdict yet, with the number of consecutive failures. The endpoint keeps its previously committed state.
    Unknown(u8),
    Up,
    /// Still up, with the number of consecutive failures so far.
    Falling(u8),
    Down,
    /// Still down, with the number of consecutive successes so far.
    Rising(u8),
}

/// The facts about the cluster on which a verdict depends.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Surroundings {
    /// Whether the endpoint is down, and its region has been up without it.
    pub(super) has_region_stayed_up: bool,
    /// Whether the endpoint is slow, and clients get it all the same.
    pub(super) keeps_clients: bool,
    /// Whether the endpoint's region keeps at most a quarter of its traffic because of failed requests.
    pub(super) sheds_most: bool,
    pub(super) alternatives: Alternatives,
}

impl Surroundings {
    /// Collects the facts that the next probe of a verdict can need. Most probes need none.
    pub(super) fn new(
        state: &State,
        subject: &Subject,
        verdict: &Verdict,
        passes: bool,
        alternatives: Option<Alternatives>,
    ) -> Self {
        let is_rising = passes && verdict.phase.up() == Some(false);
        let share = || {
            let (pool, endpoint) = state.config.endpoint(&subject.endpoint)?;
            state.error_share(&pool.id, &endpoint.region)
        };
        Self {
            has_region_stayed_up: is_rising && state.has_region_stayed_up(subject),
            keeps_clients: matches!(verdict.degradation, Some(Degradation::SlowerThanUsual { .. }))
                && state.keeps_clients_while_slow(subject),
            sheds_most: !state.error_shares.is_empty() && share().is_some_and(|it| it.kept <= 250),
            alternatives: alternatives.unwrap_or_default(),
        }
    }
}

/// The part of a verdict that survives a restart of the node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Learned {
    pub(super) times: UsualTime,
    pub(super) flaps: u32,
}

#[derive(Clone, Debug)]
pub struct Verdict {
    phase: Phase,
    /// Set only while the verdict is up.
    degradation: Option<Degradation>,
    since: Instant,
    /// Number of times that the verdict stopped being healthy since it was last stable.
    flaps: u32,
    /// End of the cooldown. `None` if there has been no failure.
    held_until: Option<Instant>,
    /// End of the frequent probes that follow a failure.
    watched_until: Option<Instant>,
    /// Whether the endpoint has answered HTTP 429 since its last bad probe.
    is_rate_limited: bool,
    symptoms: Symptoms,
}

impl Verdict {
    pub fn new(now: Instant) -> Self {
        Self {
            phase: Phase::default(),
            degradation: None,
            since: now,
            flaps: 0,
            held_until: None,
            watched_until: None,
            is_rate_limited: false,
            symptoms: Symptoms::default(),
        }
    }

    /// Returns a verdict that starts with what this node had learned before it started.
    pub(super) fn with_history(learned: Option<Learned>, now: Instant) -> Self {
        let flaps = learned.as_ref().map_or(0, |it| it.flaps);
        Self {
            flaps,
            symptoms: Symptoms::with_history(learned.map(|it| it.times)),
            ..Self::new(now)
        }
    }

    pub(super) fn learned(&self) -> Option<Learned> {
        Some(Learned { times: self.history()?.clone(), flaps: self.flaps })
    }

    /// Returns a value that changes whenever [`Self::learned`] is worth storing again.
    pub(super) fn milestone(&self) -> Option<[u8; 3]> {
        let (scale, thousands) = self.history()?.milestone()?;
        Some([scale, thousands, self.flaps.min(16) as u8])
    }

    /// Records a probe result. Returns `Some(up)` if this changed the verdict or its degradation, or produced the first
    /// verdict.
    pub(super) fn observe(
        &mut self,
        probe: &Observation,
        monitor: &Monitor,
        around: Surroundings,
        now: Instant,
    ) -> Option<bool> {
        self.reset_flaps_if_stable(monitor, now);
        let (was_up, was_degraded) = (self.phase.up(), self.degradation);
        let had_symptoms = self.symptoms.degradation().is_some();
        if probe.ok || self.phase != Phase::Down {
            // The probes during an outage are left out, because they show nothing about the time after it.
            self.symptoms.record(probe, monitor, around, now);
        }
        if !probe.ok {
            self.is_rate_limited = probe.evidence == Evidence::TooSoon;
        }
        // A restarted server must be back before the next server of its region restarts.
        if around.has_region_stayed_up
            && self.flaps == 1
            && monitor.cooldown_ms == Monitor::COOLDOWN_MS
        {
            self.held_until = None;
        }
        let held = self.held_until.is_some_and(|until| now < until);
        self.phase = self.phase.after(probe.ok, monitor.rise, monitor.fall);
        let (up, symptom) = (self.phase.up(), self.symptoms.degradation());
        let has_fallen = up == Some(false) && was_up != up;
        let was_healthy = was_up != Some(false) && was_degraded.is_none();
        if has_fallen || (symptom.is_some() && !had_symptoms) {
            self.flaps = self.flaps.saturating_add(was_healthy.into());
            self.held_until = now.checked_add(self.hold(monitor));
        }
        if has_fallen {
            // A flapping endpoint waits for the next interval, which limits the rate of log entries.
            self.watched_until =
                now.checked_add(Duration::from_millis(SETTLING_MS)).filter(|_| was_healthy);
        }
        let cooldown = held.then_some(was_degraded.unwrap_or(Degradation::Cooldown));
        self.degradation = symptom.or(cooldown).filter(|_| up == Some(true));
        if (was_up, was_degraded) == (up, self.degradation) {
            return None;
        }
        self.since = now;
        up
    }

    /// Ends the extra probes until the next failure, after the endpoint has answered one with HTTP 429.
    pub(super) fn respect_rate_limit(&mut self) {
        self.is_rate_limited = true;
    }

    /// Returns a verdict that starts again, but keeps the findings of `degrade = "auto"`.
    pub(super) fn restarted(&self, now: Instant) -> Self {
        Self { symptoms: self.symptoms.clone().without_failures(), ..Self::new(now) }
    }

    /// Accepts slowness and occasional errors. Returns whether that has ended a degradation.
    pub(super) fn relearn(&mut self) -> bool {
        self.symptoms.relearn();
        let has_ended = self.degradation.take_if(|it| it.is_mild()).is_some();
        if has_ended {
            (self.held_until, self.flaps) = (None, 0);
        }
        has_ended
    }

    /// Continues the degradation that the endpoint had before this node started.
    pub(super) fn restore(&mut self, cause: Degradation, monitor: &Monitor, now: Instant) {
        self.symptoms = self.symptoms.restored(cause, monitor);
        if cause == Degradation::Cooldown {
            self.held_until = now.checked_add(self.hold(monitor));
        }
    }

    /// Returns whether a few more probes like the last one would change the verdict.
    pub(super) fn needs_confirmation(&self) -> bool {
        matches!(self.phase, Phase::Unknown(1..) | Phase::Falling(_) | Phase::Rising(_))
            || (self.takes_hints() && self.has_new_symptom())
    }

    /// Returns the time until an extra probe, if one could shorten a degradation or an outage.
    pub(super) fn extra_pause(&self, monitor: &Monitor, now: Instant) -> Option<Duration> {
        let is_watched = self.watched_until.is_some_and(|until| now < until);
        // After a relapse, only the regular probes end occasional errors.
        let may_have_ended = self.flaps <= 1 && self.symptoms.may_have_ended();
        let is_suspect = self.phase == Phase::Up && (self.symptoms.is_suspect() || may_have_ended);
        let is_wanted = matches!(self.phase, Phase::Up | Phase::Down)
            && !self.is_rate_limited
            && (is_watched || is_suspect);
        // A statistics page is costly to render, so only a changing error rate justifies the full rate.
        let is_costly = matches!(monitor.check, Check::Balancer(_)) && !self.symptoms.is_changing;
        is_wanted.then(|| {
            Duration::from_millis(monitor.recheck_ms.max(if is_costly {
                monitor.interval_ms / 2
            } else {
                0
            }))
        })
    }

    pub(super) fn is_healthy(&self) -> bool {
        self.phase.up() == Some(true) && self.degradation.is_none()
    }

    /// Returns whether the verdict is up again after a recent failure.
    pub(super) fn has_recovered(&self) -> bool {
        self.flaps > 0 && self.phase == Phase::Up && self.symptoms.degradation().is_none()
    }

    pub(super) fn takes_hints(&self) -> bool {
        self.is_healthy() && !self.is_rate_limited
    }

    /// Returns whether the last probe was slow, or showed too many failed requests.
    pub(super) fn has_new_symptom(&self) -> bool {
        self.symptoms.is_growing()
    }

    pub(super) fn was_slow(&self) -> bool {
        self.symptoms.was_slow()
    }

    pub(super) fn was_late(&self) -> bool {
        self.symptoms.was_late()
    }

    pub(super) fn history(&self) -> Option<&UsualTime> {
        self.symptoms.history()
    }

    pub(super) fn occasional_errors(&self) -> u32 {
        self.symptoms.occasional_errors()
    }

    pub(super) fn is_degraded_by_probes(&self) -> bool {
        self.degradation.is_some() && self.symptoms.has_bad_probes()
    }

    pub(super) fn slow_above_ms(&self, monitor: &Monitor) -> Option<u32> {
        self.symptoms.slow_above_ms(monitor)
    }

    pub(super) fn degradation(&self) -> Option<Degradation> {
        self.degradation
    }

    /// Returns the reason for a verdict that `probe` has just changed.
    pub(super) fn reason(&self, probe: &Observation) -> String {
        match (self.degradation, self.symptoms.reason()) {
            (None, _) => probe.reason.clone(),
            (Some(_), Some(reason)) => reason.clone(),
            (Some(_), None) => "has recovered, and is in its cooldown".to_owned(),
        }
    }

    /// Returns the cooldown for a verdict that has just gone down.
    fn hold(&self, monitor: &Monitor) -> Duration {
        let doubled = 1_u64.checked_shl(self.flaps.saturating_sub(1)).unwrap_or(u64::MAX);
        Duration::from_millis(monitor.cooldown_ms.saturating_mul(doubled).min(monitor.hold_ms))
    }

    /// Resets the flap count once the endpoint has been healthy for the maximum cooldown.
    fn reset_flaps_if_stable(&mut self, monitor: &Monitor, now: Instant) {
        if self.is_healthy()
            && now.saturating_duration_since(self.since) >= Duration::from_millis(monitor.hold_ms)
        {
            self.flaps = 0;
        }
    }

    pub fn phase(&self) -> Phase {
        self.phase
    }

    pub fn flaps(&self) -> u32 {
        self.flaps
    }
}

impl Default for Phase {
    fn default() -> Self {
        Self::Unknown(0)
    }
}

impl Phase {
    /// Returns whether the verdict is up, or `None` before the first verdict.
    pub fn up(self) -> Option<bool> {
        match self {
            Self::Unknown(_) => None,
            Self::Up | Self::Falling(_) => Some(true),
            Self::Down | Self::Rising(_) => Some(false),
        }
    }

    fn after(self, ok: bool, rise: u8, fall: u8) -> Self {
        let failed = |failures: u8, short: fn(u8) -> Self| match failures.saturating_add(1) {
            failures if failures >= fall => Self::Down,
            failures => short(failures),
        };
        let passed = |successes: u8| match successes.saturating_add(1) {
            successes if successes >= rise => Self::Up,
            successes => Self::Rising(successes),
        };
        match (self, ok) {
            (Self::Unknown(_) | Self::Up | Self::Falling(_), true) => Self::Up,
            (Self::Unknown(failures), false) => failed(failures, Self::Unknown),
            (Self::Up, false) => failed(0, Self::Falling),
            (Self::Falling(failures), false) => failed(failures, Self::Falling),
            (Self::Down | Self::Rising(_), false) => Self::Down,
            (Self::Down, true) => passed(0),
            (Self::Rising(successes), true) => passed(successes),
        }
    }
}

impl From<Phase> for ProbePhase {
    fn from(phase: Phase) -> Self {
        match phase {
            Phase::Unknown(_) => Self::Unknown,
            Phase::Up => Self::Up,
            Phase::Falling(_) => Self::Falling,
            Phase::Down => Self::Down,
            Phase::Rising(_) => Self::Rising,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_model::Check;

    const INTERVAL: Duration = Duration::from_secs(10);
    const RECHECK: Duration = Duration::from_secs(1);
    const COOLDOWN: Duration = Duration::from_secs(30);
    const HOLD: Duration = Duration::from_secs(300);

    /// One transition: the initial phase, the probe result, whether the cooldown is active, the new phase, the reported
    /// change and the delay until the next probe.
    type Transition = (Phase, bool, bool, Phase, Option<bool>, Duration);

    /// Every transition of the state diagram, with rise 2 and fall 3.
    const TABLE: &[Transition] = &[
        (Phase::Unknown(0), true, false, Phase::Up, Some(true), INTERVAL),
        (Phase::Unknown(0), false, false, Phase::Unknown(1), None, RECHECK),
        (Phase::Unknown(1), true, false, Phase::Up, Some(true), INTERVAL),
        (Phase::Unknown(1), false, false, Phase::Unknown(2), None, RECHECK),
        (Phase::Unknown(2), true, false, Phase::Up, Some(true), INTERVAL),
        (Phase::Unknown(2), false, false, Phase::Down, Some(false), INTERVAL),
        (Phase::Up, true, false, Phase::Up, None, INTERVAL),
        (Phase::Up, false, false, Phase::Falling(1), None, RECHECK),
        (Phase::Up, false, true, Phase::Falling(1), None, RECHECK),
        (Phase::Falling(1), true, false, Phase::Up, None, INTERVAL),
        (Phase::Falling(1), false, false, Phase::Falling(2), None, RECHECK),
        (Phase::Falling(2), true, false, Phase::Up, None, INTERVAL),
        (Phase::Falling(2), false, false, Phase::Down, Some(false), INTERVAL),
        (Phase::Falling(2), false, true, Phase::Down, Some(false), INTERVAL),
        (Phase::Down, true, false, Phase::Rising(1), None, RECHECK),
        (Phase::Down, true, true, Phase::Rising(1), None, RECHECK),
        (Phase::Down, false, false, Phase::Down, None, INTERVAL),
        (Phase::Down, false, true, Phase::Down, None, INTERVAL),
        (Phase::Rising(1), true, false, Phase::Up, Some(true), INTERVAL),
        (Phase::Rising(1), true, true, Phase::Up, Some(true), INTERVAL),
        (Phase::Rising(1), false, false, Phase::Down, None, INTERVAL),
        (Phase::Rising(1), false, true, Phase::Down, None, INTERVAL),
    ];

    impl Verdict {
        fn step(&mut self, ok: bool, monitor: &Monitor, now: Instant) -> Option<bool> {
            let probe = Observation { ok, ..Observation::failed("x", Duration::ZERO) };
            self.observe(&probe, monitor, Surroundings::default(), now)
        }
    }

    /// Builds a monitor with the given thresholds, and the test's interval, recheck, cooldown and hold times.
    fn monitor(rise: u8, fall: u8) -> Monitor {
        let mut monitor = Monitor::new("m".parse().unwrap(), Check::Icmp);
        (monitor.rise, monitor.fall) = (rise, fall);
        let times = [INTERVAL, RECHECK, COOLDOWN, HOLD].map(|time| time.as_millis() as u64);
        [monitor.interval_ms, monitor.recheck_ms, monitor.cooldown_ms, monitor.hold_ms] = times;
        // The symptoms have their own tests.
        monitor.degrade.bad_probes = None;
        monitor
    }

    #[test]
    fn transitions_match_state_diagram() {
        let start = gslb_clock::now();
        let later = start + RECHECK;
        for (before, ok, held, after, edge, pause) in TABLE {
            let held_until = Some(if *held { later + RECHECK } else { later });
            let is_cooling = *held && before.up() == Some(true);
            let degradation = is_cooling.then_some(Degradation::Cooldown);
            let mut verdict = Verdict {
                phase: *before,
                flaps: 1,
                held_until,
                degradation,
                ..Verdict::new(start)
            };
            let cell = format!("{before:?}, {ok} and held {held}");
            assert_eq!(verdict.step(*ok, &monitor(2, 3), later), *edge, "{cell}");
            assert_eq!(verdict.phase(), *after, "{cell}");
            assert_eq!(verdict.needs_confirmation(), *pause == RECHECK, "{cell}");
            let since = if edge.is_some() { later } else { start };
            assert_eq!(verdict.since, since, "{cell}");
            assert_eq!(
                verdict.flaps(),
                1 + u32::from(*edge == Some(false) && !is_cooling),
                "{cell}"
            );
        }
    }

    #[test]
    fn thresholds_of_one_switch_immediately() {
        let now = gslb_clock::now();
        let mut verdict = Verdict::new(now);
        let at_once = Monitor { cooldown_ms: 0, ..monitor(1, 1) };
        assert!(!verdict.needs_confirmation());
        assert_eq!(verdict.step(false, &at_once, now), Some(false));
        assert_eq!(verdict.step(true, &at_once, now), Some(true));
        assert_eq!(verdict.step(false, &at_once, now), Some(false));
    }

    #[test]
    fn lowered_threshold_applies_at_next_result() {
        let now = gslb_clock::now();
        let mut verdict = Verdict { phase: Phase::Falling(5), ..Verdict::new(now) };
        assert_eq!(verdict.step(false, &monitor(2, 2), now), Some(false));
    }

    /// Takes the verdict down at `now`, and returns the time until it is healthy again.
    fn hold_after_a_fall(verdict: &mut Verdict, now: &mut Instant) -> Duration {
        let one = monitor(1, 1);
        assert_eq!(verdict.step(false, &one, *now), Some(false));
        let down = *now;
        loop {
            verdict.step(true, &one, *now);
            if verdict.is_healthy() {
                return *now - down;
            }
            *now += RECHECK;
        }
    }

    #[test]
    fn cooldown_doubles_per_flap_up_to_limit() {
        let mut now = gslb_clock::now();
        let mut verdict = Verdict::new(now);
        verdict.step(true, &monitor(1, 1), now);
        let held: Vec<u64> =
            (0..6).map(|_| hold_after_a_fall(&mut verdict, &mut now).as_secs()).collect();
        assert_eq!(held, [30, 60, 120, 240, 300, 300]);
        assert_eq!(verdict.flaps(), 6);
        // After the endpoint has been up for the maximum cooldown, the cooldown is back at its initial value.
        now += HOLD;
        assert_eq!(verdict.step(true, &monitor(1, 1), now), None);
        assert_eq!(hold_after_a_fall(&mut verdict, &mut now), COOLDOWN);
    }

    #[test]
    fn going_down_is_never_delayed() {
        let now = gslb_clock::now();
        let one = monitor(1, 1);
        let mut verdict = Verdict { phase: Phase::Up, flaps: 40, ..Verdict::new(now) };
        assert_eq!(verdict.step(false, &one, now), Some(false));
        assert_eq!(verdict.held_until, Some(now + HOLD));
    }
}
