//! Decides from observations whether one secondary server follows its zones, and when to check each zone again.

use crate::zones::primary::remote::{Response, SoaAnswer};
use crate::zones::schedule::Schedule;
use gslb_data_path::wire::code::rcode;
use gslb_model::DnsName;
use gslb_model::zone::is_newer;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Delay of the first check after a change, and the shortest interval between checks.
const FIRST_CHECK: Duration = Duration::from_secs(1);
/// The longest interval between checks of a zone that is not up to date, unless there are many such zones.
const RETRY_MAX: Duration = Duration::from_secs(30);
/// With many zones that are not up to date, each of them adds this time to the longest interval.
const RETRY_PER_ZONE: Duration = Duration::from_millis(100);
/// Interval between checks of a zone that is up to date.
const ROUTINE_INTERVAL: Duration = Duration::from_secs(600);

/// The reason for a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trigger {
    /// The node has started, the settings have changed, or the routine check is due. The members may have no record of
    /// the last transfer.
    Routine,
    NewSerial,
    /// The secondary or the zone was added, and the secondary has not answered a query since.
    Added,
}

/// The evidence about one zone at one secondary.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Observation {
    /// `None` if the secondary has no NOTIFY address.
    pub(super) soa: Option<SoaAnswer>,
    /// The serial of the last transfer from any member.
    pub(super) transferred: Option<u32>,
    /// The response to a repeated NOTIFY, if one was sent.
    pub(super) notify: Option<Response>,
}

impl Observation {
    pub(super) fn answered_serial(&self) -> Option<u32> {
        self.soa?.serial
    }

    pub(super) fn serial(&self) -> Option<u32> {
        self.answered_serial().or(self.transferred)
    }

    /// Returns whether the secondary is observed in a bad state, as opposed to not being observable.
    fn shows_failure(&self) -> bool {
        let has_no_copy = |soa: SoaAnswer| soa.response == Response::Error(rcode::SERVFAIL);
        self.answered_serial().is_some()
            || self.soa.is_some_and(has_no_copy)
            || self.notify.is_some_and(|response| response != Response::Accepted)
    }
}

/// The kinds of problems, the most specific first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ProblemKind {
    Key,
    Ahead,
    Behind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Problem {
    pub(super) kind: ProblemKind,
    pub(super) zone: DnsName,
    pub(super) own: u32,
    pub(super) theirs: Option<u32>,
    pub(super) notify: Option<Response>,
    pub(super) since: Instant,
}

/// A zone that the secondary did not follow at its last check.
pub(super) struct Lag {
    pub(super) zone: DnsName,
    pub(super) theirs: Option<u32>,
    pub(super) since: Instant,
    /// `None` during the grace period.
    pub(super) problem: Option<ProblemKind>,
}

/// A zone that the secondary has not been seen to have at its current serial.
struct Pending {
    /// The serial that the secondary has had to reach since `since`. Later changes do not restart the grace period.
    wanted: u32,
    since: Instant,
    due: Instant,
    trigger: Trigger,
    /// `None` until the first check.
    seen: Option<Observation>,
    problem: Option<Problem>,
}

impl Pending {
    fn new(wanted: u32, trigger: Trigger, now: Instant) -> Self {
        Self { wanted, since: now, due: now + FIRST_CHECK, trigger, seen: None, problem: None }
    }
}

#[derive(Default)]
pub(super) struct Progress {
    pending: BTreeMap<DnsName, Pending>,
    pub(super) schedule: Schedule,
}

impl Progress {
    /// Schedules an early check that the secondary has `serial`.
    pub(super) fn expect(&mut self, apex: &DnsName, serial: u32, trigger: Trigger, now: Instant) {
        let pending =
            self.pending.entry(apex.clone()).or_insert_with(|| Pending::new(serial, trigger, now));
        pending.trigger = pending.trigger.max(trigger);
        pending.due = pending.due.min(now + FIRST_CHECK);
        self.schedule.set(apex, pending.due);
    }

    /// Removes the pending zones that `keep` rejects.
    pub(super) fn retain(&mut self, keep: impl Fn(&DnsName) -> bool) {
        self.pending.retain(|apex, _| keep(apex));
    }

    pub(super) fn forget(&mut self, apex: &DnsName) {
        self.pending.remove(apex);
    }

    pub(super) fn is_first_contact(&self, apex: &DnsName) -> bool {
        self.pending.get(apex).is_some_and(|pending| pending.trigger == Trigger::Added)
    }

    /// Records a check of a zone whose serial is `own`, and schedules the next check. Another serial becomes a problem
    /// after `grace`, and a rejected key immediately.
    pub(super) fn observe(
        &mut self,
        apex: &DnsName,
        own: u32,
        seen: Observation,
        grace: Duration,
        now: Instant,
    ) {
        let mut pending =
            self.pending.remove(apex).unwrap_or_else(|| Pending::new(own, Trigger::Routine, now));
        if seen.answered_serial().is_some() {
            pending.trigger = pending.trigger.min(Trigger::NewSerial);
        }
        let theirs = seen.serial();
        let is_unknown = pending.trigger == Trigger::Routine && !seen.shows_failure();
        let kind = if seen.notify.is_some_and(Response::rejects_key) {
            ProblemKind::Key
        } else if theirs == Some(own) || is_unknown {
            self.schedule.set(apex, now + ROUTINE_INTERVAL);
            return;
        } else if theirs.is_some_and(|theirs| is_newer(theirs, own)) {
            ProblemKind::Ahead
        } else {
            if theirs.is_some_and(|at| at == pending.wanted || is_newer(at, pending.wanted)) {
                (pending.wanted, pending.since) = (own, now);
            }
            ProblemKind::Behind
        };
        let (since, waited) = (pending.since, now.duration_since(pending.since));
        pending.seen = Some(seen);
        pending.problem = (kind == ProblemKind::Key || waited >= grace).then(|| Problem {
            kind,
            zone: apex.clone(),
            own,
            theirs,
            notify: seen.notify,
            since,
        });
        let longest = RETRY_MAX.max(RETRY_PER_ZONE * self.pending.len() as u32);
        pending.due = now + (waited / 2).clamp(FIRST_CHECK, longest);
        self.schedule.set(apex, pending.due);
        self.pending.insert(apex.clone(), pending);
    }

    pub(super) fn lags(&self) -> Vec<Lag> {
        let lag = |(zone, pending): (&DnsName, &Pending)| {
            let theirs = pending.seen?.serial();
            let problem = pending.problem.as_ref().map(|problem| problem.kind);
            Some(Lag { zone: zone.clone(), theirs, since: pending.since, problem })
        };
        self.pending.iter().filter_map(lag).collect()
    }

    /// Returns the most specific problem, and the number of other zones with a problem.
    pub(super) fn worst(&self) -> Option<(Problem, usize)> {
        let problems = || self.pending.values().filter_map(|pending| pending.problem.as_ref());
        let worst = problems().min_by_key(|problem| (problem.kind, problem.since))?;
        Some((worst.clone(), problems().count() - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ProblemKind::{Ahead, Behind, Key};

    const GRACE: Duration = Duration::from_secs(20);

    fn apex() -> DnsName {
        "a.example.".parse().unwrap()
    }

    fn answer(serial: u32, notify: Response) -> Observation {
        let soa = Some(SoaAnswer { response: Response::Accepted, serial: Some(serial) });
        Observation { soa, transferred: None, notify: Some(notify) }
    }

    fn no_answer(response: Response, transferred: Option<u32>, notify: Response) -> Observation {
        let soa = Some(SoaAnswer { response, serial: None });
        Observation { soa, transferred, notify: Some(notify) }
    }

    /// Returns the problems just before and at the end of the grace period, for a zone with serial 1.
    fn problems(trigger: Trigger, seen: Observation) -> [Option<ProblemKind>; 2] {
        let (mut progress, start) = (Progress::default(), Instant::now());
        progress.expect(&apex(), 1, trigger, start);
        [GRACE - Duration::from_millis(1), GRACE].map(|waited| {
            progress.observe(&apex(), 1, seen, GRACE, start + waited);
            progress.worst().map(|(problem, _)| problem.kind)
        })
    }

    #[test]
    fn key_errors_count_immediately_and_other_serials_after_the_grace_period() {
        for (seen, expected) in [
            (answer(1, Response::Accepted), [None, None]),
            // The secondary accepts NOTIFY only from other nodes.
            (answer(1, Response::Refused), [None, None]),
            (answer(1, Response::BadSignature), [Some(Key), Some(Key)]),
            (answer(0, Response::BadKey), [Some(Key), Some(Key)]),
            (answer(0, Response::BadTime), [Some(Key), Some(Key)]),
            (answer(u32::MAX, Response::Accepted), [None, Some(Behind)]),
            (answer(2, Response::Accepted), [None, Some(Ahead)]),
            (no_answer(Response::Refused, None, Response::NotAuth), [None, Some(Behind)]),
            (no_answer(Response::Refused, Some(1), Response::Refused), [None, None]),
            (no_answer(Response::Silent, None, Response::Silent), [None, Some(Behind)]),
            (no_answer(Response::Error(2), None, Response::Accepted), [None, Some(Behind)]),
        ] {
            for trigger in [Trigger::Routine, Trigger::NewSerial] {
                assert_eq!(problems(trigger, seen), expected, "{trigger:?}: {seen:?}");
            }
        }
    }

    #[test]
    fn missing_transfer_counts_only_if_the_serial_changed_while_the_node_ran() {
        let old = no_answer(Response::Refused, Some(0), Response::Accepted);
        for seen in [Observation::default(), old] {
            assert_eq!(problems(Trigger::Routine, seen), [None, None]);
            assert_eq!(problems(Trigger::NewSerial, seen), [None, Some(Behind)]);
        }
    }

    #[test]
    fn constant_changes_neither_hide_a_stuck_secondary_nor_blame_a_following_one() {
        for is_stuck in [false, true] {
            let (mut progress, start) = (Progress::default(), Instant::now());
            for own in 1..60 {
                let now = start + Duration::from_secs(own.into());
                progress.expect(&apex(), own, Trigger::NewSerial, now);
                if progress.schedule.pop_due(now).is_some() {
                    let seen = answer(if is_stuck { 0 } else { own - 1 }, Response::Accepted);
                    progress.observe(&apex(), own, seen, GRACE, now);
                }
            }
            assert_eq!(progress.worst().is_some(), is_stuck);
            progress.observe(&apex(), 59, answer(59, Response::Accepted), GRACE, start);
            assert_eq!(progress.worst(), None);
            assert_eq!(progress.schedule.next_due(), Some(start + ROUTINE_INTERVAL));
        }
    }

    #[test]
    fn first_contact_ends_with_the_first_serial() {
        let (mut progress, now) = (Progress::default(), Instant::now());
        progress.expect(&apex(), 5, Trigger::Added, now);
        progress.expect(&apex(), 6, Trigger::NewSerial, now);
        let silent = no_answer(Response::Silent, None, Response::Silent);
        progress.observe(&apex(), 6, silent, GRACE, now);
        assert!(progress.is_first_contact(&apex()));
        progress.observe(&apex(), 6, answer(4, Response::Accepted), GRACE, now);
        assert!(!progress.is_first_contact(&apex()));
    }
}
