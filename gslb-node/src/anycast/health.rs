//! Tracks whether the node answers at the anycast addresses of one address family. Applies rise, fall and flap damping
//! to the self-check results.

use super::levels::ByFamily;
use super::own_answers::Finding;
use crate::config::{AnycastCheck, Family};
use gslb_state::anycast::Condition;
use std::collections::{BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// How long a failure counts towards flap damping. Routers suppress routes that change several times within such a
/// period (RFC 7196).
const REMEMBERED: Duration = Duration::from_secs(15 * 60);
/// Hold-down time after the third failure. It doubles with each further failure.
const REST: Duration = Duration::from_secs(60);
const REST_MAX: Duration = Duration::from_secs(15 * 60);

/// The health of one address family, derived from the self-check results.
///
/// ```text
/// Gone (not checked yet) --rise--> Well --fall--> Failing --rise, plus hold-down after flapping--> Well
///   ^                               |               |
///   '-- the machine no longer has an address -------'
/// ```
#[derive(Debug)]
pub(super) struct Health {
    pace: AnycastCheck,
    condition: Condition,
    /// Number of consecutive results that contradict the current condition.
    against: usize,
    /// Number of consecutive checks that got no answer at all.
    silent: usize,
    /// Times of the recent transitions to `Failing`.
    failures: VecDeque<Instant>,
    /// The error of the last check, or a message that a hold-down is in progress.
    problem: Option<String>,
}

impl Health {
    pub(super) fn new(pace: AnycastCheck) -> Self {
        Self {
            pace,
            condition: Condition::Gone,
            against: 0,
            silent: 0,
            failures: VecDeque::new(),
            problem: None,
        }
    }

    pub(super) fn problem(&self) -> Option<&String> {
        self.problem.as_ref()
    }

    fn answers(&self) -> bool {
        self.condition != Condition::Gone && self.silent < self.pace.fall
    }

    pub(super) fn of_family(&self) -> FamilyHealth {
        FamilyHealth { condition: self.condition.clone(), answers: self.answers() }
    }

    /// Records a check result. Returns the time to wait until the next check.
    pub(super) fn add(&mut self, found: Finding, now: Instant) -> Duration {
        let result = match found {
            Finding::Answers => Ok(()),
            Finding::Fails { why, answers } => {
                self.silent = if answers { 0 } else { self.silent + 1 };
                Err(why)
            }
            Finding::Absent => {
                (self.condition, self.against, self.problem) = (Condition::Gone, 0, None);
                return self.pace.interval;
            }
        };
        if result.is_ok() {
            self.silent = 0;
        }
        self.problem = result.as_ref().err().cloned();
        let is_well = self.condition == Condition::Well;
        if result.is_ok() == is_well {
            self.against = 0;
            return self.pace.interval;
        }
        self.against += 1;
        match result {
            Err(why) if self.against >= self.pace.fall => {
                self.failures.push_back(now);
                (self.condition, self.against) = (Condition::Failing(why), 0);
            }
            Ok(()) if self.against >= self.pace.rise => {
                let left = self.rest_left(now);
                if !left.is_zero() {
                    let (times, left_s) = (self.failures.len(), left.as_secs() + 1);
                    self.problem = Some(format!(
                        "it answers again, but failed {times} times within 15 min: announced in {left_s} s"
                    ));
                    return left.min(self.pace.interval);
                }
                (self.condition, self.against) = (Condition::Well, 0);
            }
            _ => return self.pace.fast_interval,
        }
        self.pace.interval
    }

    /// Returns the remaining hold-down time, which is zero unless the node is flapping.
    fn rest_left(&mut self, now: Instant) -> Duration {
        while self.failures.front().is_some_and(|at| now.duration_since(*at) > REMEMBERED) {
            self.failures.pop_front();
        }
        let Some(last) = self.failures.back() else { return Duration::ZERO };
        let doublings = self.failures.len().saturating_sub(3).min(8) as u32;
        let rest =
            if self.failures.len() < 3 { Duration::ZERO } else { REST * 2_u32.pow(doublings) };
        (*last + rest.min(REST_MAX)).saturating_duration_since(now)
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
    pub(super) by: ByFamily<FamilyHealth>,
    /// Anycast addresses that are currently not assigned to this machine.
    pub(super) absent: BTreeSet<IpAddr>,
}

impl OwnHealth {
    /// Returns the health before the first check.
    pub(super) fn unknown() -> Self {
        let none = |_| FamilyHealth { condition: Condition::Gone, answers: false };
        Self { by: ByFamily::each(none), absent: BTreeSet::new() }
    }

    /// Returns the condition of the node as a whole, which the cluster records. The node fails only if no address
    /// family is healthy.
    pub(super) fn condition(&self) -> Condition {
        let both = Family::ALL.map(|family| &self.by.of(family).condition);
        let failing = both.iter().find(|of| matches!(of, Condition::Failing(_)));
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

    fn pace() -> AnycastCheck {
        let [interval, fast_interval] = [1_000, 100].map(Duration::from_millis);
        AnycastCheck { interval, fast_interval, timeout: fast_interval, rise: 3, fall: 2 }
    }

    fn fails(why: &str, answers: bool) -> Finding {
        Finding::Fails { why: why.to_owned(), answers }
    }

    /// Adds one result per second until the condition changes. Returns the number of seconds that this took.
    fn until_changed(health: &mut Health, now: &mut Instant, is_well: bool) -> u64 {
        let (before, begun) = (health.condition.clone(), *now);
        while health.condition == before {
            let found = if is_well { Finding::Answers } else { fails("no answer", false) };
            let pause = health.add(found, *now);
            assert!(pause <= pace().interval && !pause.is_zero());
            *now += Duration::from_secs(1);
        }
        now.duration_since(begun).as_secs()
    }

    #[test]
    fn it_turns_after_rise_and_fall_and_rests_longer_each_time_that_it_flaps() {
        let (mut health, mut now) = (Health::new(pace()), Instant::now());
        // A node that has never answered has no routes to withdraw.
        assert_eq!(health.add(fails("refused", false), now), pace().interval);
        health.add(fails("refused", false), now);
        assert_eq!(health.condition, Condition::Gone);
        assert_eq!(until_changed(&mut health, &mut now, true), 3);
        for rest in [3, 3, 61, 121, 241] {
            assert_eq!(until_changed(&mut health, &mut now, false), 2);
            assert_eq!(health.condition, Condition::Failing("no answer".to_owned()));
            let took = until_changed(&mut health, &mut now, true);
            assert!((rest - 1..=rest + 1).contains(&took), "{took} of {rest}");
        }
        // After 15 minutes without failures, the hold-down no longer applies.
        now += REMEMBERED + REST;
        until_changed(&mut health, &mut now, false);
        assert_eq!(until_changed(&mut health, &mut now, true), 3);
    }

    #[test]
    fn a_single_failure_is_checked_again_soon_and_changes_nothing() {
        let (mut health, mut now) = (Health::new(pace()), Instant::now());
        until_changed(&mut health, &mut now, true);
        for _ in 0..5 {
            assert_eq!(health.add(fails("lost", false), now), pace().fast_interval);
            assert_eq!(health.add(Finding::Answers, now), pace().interval);
        }
        assert_eq!(health.condition, Condition::Well);
    }

    #[test]
    fn one_that_answers_over_udp_alone_fails_and_still_answers() {
        let (mut health, mut now) = (Health::new(pace()), Instant::now());
        assert!(!health.answers(), "not checked yet");
        until_changed(&mut health, &mut now, true);
        // One lost UDP packet while TCP is broken does not mark the node as unresponsive.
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
        assert!(matches!(health.condition, Condition::Failing(_)));
    }

    #[test]
    fn one_without_its_addresses_is_out_at_once_and_has_not_failed() {
        let (mut health, mut now) = (Health::new(pace()), Instant::now());
        for _ in 0..5 {
            assert_eq!(until_changed(&mut health, &mut now, true), 3);
            assert_eq!(health.add(Finding::Absent, now), pace().interval);
            assert_eq!((&health.condition, health.answers()), (&Condition::Gone, false));
        }
    }
}
