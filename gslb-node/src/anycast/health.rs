//! Tracks whether the node answers at the anycast addresses of one address family. Applies rise, fall and flap damping
//! to the self-check results.

use super::levels::ByFamily;
use super::own_answers::SelfCheckResult;
use crate::config::{AnycastCheck, Family};
use gslb_state::anycast::Condition;
use std::collections::{BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// How long a failure counts towards flap damping. Routers suppress routes that change several times within such a
/// period (RFC 7196).
const FLAP_WINDOW: Duration = Duration::from_secs(15 * 60);
/// Hold-down time after the third failure. It doubles with each further failure.
const HOLD_DOWN: Duration = Duration::from_secs(60);
const HOLD_DOWN_MAX: Duration = Duration::from_secs(15 * 60);

/// The health of one address family, derived from the self-check results. The family becomes `Well` after `rise`
/// consecutive successes, and `Failing` after `fall` consecutive failures. A flapping family must also wait for a
/// hold-down time before it becomes `Well` again.
///
/// ```text
/// Gone (not checked yet) --rise--> Well --fall--> Failing --rise, plus hold-down after flapping--> Well
///   ^                               |               |
///   '-- the machine no longer has an address -------'
/// ```
#[derive(Debug)]
pub(super) struct Health {
    config: AnycastCheck,
    condition: Condition,
    /// Number of consecutive self-check results that contradict the current condition, such as failures while the
    /// condition is `Well`.
    contrary_results: usize,
    /// Number of consecutive checks that got no answer at all.
    unanswered_checks: usize,
    /// Times of the recent transitions to `Failing`.
    failures: VecDeque<Instant>,
    /// The error of the last check, or a message that a hold-down is in progress.
    problem: Option<String>,
}

impl Health {
    pub(super) fn new(config: AnycastCheck) -> Self {
        Self {
            config,
            condition: Condition::Gone,
            contrary_results: 0,
            unanswered_checks: 0,
            failures: VecDeque::new(),
            problem: None,
        }
    }

    pub(super) fn problem(&self) -> Option<&String> {
        self.problem.as_ref()
    }

    fn answers(&self) -> bool {
        self.condition != Condition::Gone && self.unanswered_checks < self.config.fall
    }

    pub(super) fn family_health(&self) -> FamilyHealth {
        FamilyHealth { condition: self.condition.clone(), answers: self.answers() }
    }

    /// Records a check result. Returns the time to wait until the next check.
    pub(super) fn add(&mut self, found: SelfCheckResult, now: Instant) -> Duration {
        let result = match found {
            SelfCheckResult::Answers => Ok(()),
            SelfCheckResult::Fails { reason, answers } => {
                self.unanswered_checks = if answers { 0 } else { self.unanswered_checks + 1 };
                Err(reason)
            }
            SelfCheckResult::Absent => {
                (self.condition, self.contrary_results, self.problem) = (Condition::Gone, 0, None);
                return self.config.interval;
            }
        };
        if result.is_ok() {
            self.unanswered_checks = 0;
        }
        self.problem = result.as_ref().err().cloned();
        let is_well = self.condition == Condition::Well;
        if result.is_ok() == is_well {
            self.contrary_results = 0;
            return self.config.interval;
        }
        self.contrary_results += 1;
        match result {
            Err(reason) if self.contrary_results >= self.config.fall => {
                self.failures.push_back(now);
                (self.condition, self.contrary_results) = (Condition::Failing(reason), 0);
            }
            Ok(()) if self.contrary_results >= self.config.rise => {
                let left = self.hold_down_left(now);
                if !left.is_zero() {
                    let (times, left_s) = (self.failures.len(), left.as_secs() + 1);
                    self.problem = Some(format!(
                        "it answers again, but failed {times} times within 15 min: announced in {left_s} s"
                    ));
                    return left.min(self.config.interval);
                }
                (self.condition, self.contrary_results) = (Condition::Well, 0);
            }
            _ => return self.config.fast_interval,
        }
        self.config.interval
    }

    /// Returns the remaining hold-down time, which is zero unless the node is flapping.
    fn hold_down_left(&mut self, now: Instant) -> Duration {
        while self.failures.front().is_some_and(|at| now.duration_since(*at) > FLAP_WINDOW) {
            self.failures.pop_front();
        }
        let Some(last) = self.failures.back() else { return Duration::ZERO };
        let doublings = self.failures.len().saturating_sub(3).min(8) as u32;
        let hold_down =
            if self.failures.len() < 3 { Duration::ZERO } else { HOLD_DOWN * 2_u32.pow(doublings) };
        (*last + hold_down.min(HOLD_DOWN_MAX)).saturating_duration_since(now)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FamilyHealth {
    pub(super) condition: Condition,
    /// Whether the node still answers some queries, even if its checks fail.
    pub(super) answers: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnHealth {
    pub(super) families: ByFamily<FamilyHealth>,
    /// Anycast addresses that are currently not assigned to this machine.
    pub(super) absent: BTreeSet<IpAddr>,
}

impl OwnHealth {
    /// Returns the health before the first check.
    pub(super) fn unknown() -> Self {
        let none = |_| FamilyHealth { condition: Condition::Gone, answers: false };
        Self { families: ByFamily::from_fn(none), absent: BTreeSet::new() }
    }

    /// Returns the condition of the node as a whole, which the cluster records. The node fails only if no address
    /// family is healthy.
    pub(super) fn condition(&self) -> Condition {
        let both = Family::ALL.map(|family| &self.families.get(family).condition);
        let failing = both.iter().find(|condition| matches!(condition, Condition::Failing(_)));
        match failing {
            _ if both.contains(&&Condition::Well) => Condition::Well,
            Some(failing) => (*failing).clone(),
            None => Condition::Gone,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn config() -> AnycastCheck {
        let [interval, fast_interval] = [1_000, 100].map(Duration::from_millis);
        AnycastCheck { interval, fast_interval, timeout: fast_interval, rise: 3, fall: 2 }
    }

    fn fails(reason: &str, answers: bool) -> SelfCheckResult {
        SelfCheckResult::Fails { reason: reason.to_owned(), answers }
    }

    /// Adds one result per second until the condition changes. Returns the number of seconds that this took.
    fn until_changed(health: &mut Health, now: &mut Instant, is_well: bool) -> u64 {
        let (before, begun) = (health.condition.clone(), *now);
        while health.condition == before {
            let found = if is_well { SelfCheckResult::Answers } else { fails("no answer", false) };
            let pause = health.add(found, *now);
            assert!(pause <= config().interval && !pause.is_zero());
            *now += Duration::from_secs(1);
        }
        now.duration_since(begun).as_secs()
    }

    #[test]
    fn rise_fall_and_growing_hold_down() {
        let (mut health, mut now) = (Health::new(config()), Instant::now());
        // Failed checks leave a node that has never answered in the condition `Gone`, because it has no routes to
        // withdraw.
        assert_eq!(health.add(fails("refused", false), now), config().interval);
        health.add(fails("refused", false), now);
        assert_eq!(health.condition, Condition::Gone);
        assert_eq!(until_changed(&mut health, &mut now, true), 3);
        for hold_down in [3, 3, 61, 121, 241] {
            assert_eq!(until_changed(&mut health, &mut now, false), 2);
            assert_eq!(health.condition, Condition::Failing("no answer".to_owned()));
            let took = until_changed(&mut health, &mut now, true);
            assert!((hold_down - 1..=hold_down + 1).contains(&took), "{took} of {hold_down}");
        }
        // After 15 minutes without failures, the hold-down no longer applies.
        now += FLAP_WINDOW + HOLD_DOWN;
        until_changed(&mut health, &mut now, false);
        assert_eq!(until_changed(&mut health, &mut now, true), 3);
    }

    #[test]
    fn single_failure_only_triggers_fast_recheck() {
        let (mut health, mut now) = (Health::new(config()), Instant::now());
        until_changed(&mut health, &mut now, true);
        for _ in 0..5 {
            assert_eq!(health.add(fails("lost", false), now), config().fast_interval);
            assert_eq!(health.add(SelfCheckResult::Answers, now), config().interval);
        }
        assert_eq!(health.condition, Condition::Well);
    }

    #[test]
    fn udp_only_node_fails_but_still_answers() {
        let (mut health, mut now) = (Health::new(config()), Instant::now());
        assert!(!health.answers(), "not checked yet");
        until_changed(&mut health, &mut now, true);
        // While TCP is broken, one lost UDP packet must not make the node count as answering no queries at all.
        for (found, answers) in [
            (fails("no TCP", true), true),
            (fails("no TCP", true), true),
            (fails("nothing", false), true),
            (fails("nothing", false), false),
            (fails("no TCP", true), true),
        ] {
            health.add(found, now);
            assert_eq!(health.answers(), answers);
        }
        assert_matches!(health.condition, Condition::Failing(_));
    }

    #[test]
    fn absent_addresses_withdraw_without_counting_as_failure() {
        let (mut health, mut now) = (Health::new(config()), Instant::now());
        for _ in 0..5 {
            assert_eq!(until_changed(&mut health, &mut now, true), 3);
            assert_eq!(health.add(SelfCheckResult::Absent, now), config().interval);
            assert_eq!((&health.condition, health.answers()), (&Condition::Gone, false));
        }
    }
}
