//! Publishes changed verdicts and suspects. A few changes go out at once, and a stream of changes goes out in batches,
//! because each publication costs a log entry or a new serving set.
//!
//! The failure of an active site waits until its standbys have been probed again. A check that breaks everywhere is thus
//! reported for all sites together, and switches no name with manual failback.

use super::queue::Priority;
use super::{Scheduler, TaskId};
use crate::probe::board::OwnVerdict;
use crate::probe::pace::Pace;
use gslb_model::{Check, EndpointId};
use gslb_state::{Degradation, Subject};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The interval at which withheld failures are compared with the results of their standbys.
const STANDBY_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A batch with this many changes counts twice, which halves the number of batches during the failure of a site.
const LARGE_BATCH: usize = 8;

/// The timing of one kind of publication.
struct Batch {
    pace: Pace,
    due: Option<Instant>,
    changes: usize,
}

impl Batch {
    fn new(per_second: u32, burst: u32) -> Self {
        Self {
            pace: Pace::new(per_second, Duration::from_secs(1) * burst / per_second),
            due: None,
            changes: 0,
        }
    }

    fn open(&mut self) {
        self.changes += 1;
        self.due.get_or_insert_with(|| self.pace.reserve(Instant::now()));
    }

    fn close(&mut self, now: Instant) -> bool {
        let is_due = self.due.take_if(|at| *at <= now).is_some();
        if is_due && std::mem::take(&mut self.changes) >= LARGE_BATCH {
            self.pace.reserve(now);
        }
        is_due
    }
}

/// The probes of standbys that follow the first failed probe at an active site.
struct StandbyProbes {
    since: Instant,
    /// The time after which a standby without a result no longer delays the report.
    until: Instant,
    /// The tasks of each standby region, in the order in which the regions would take over.
    regions: Vec<Vec<TaskId>>,
}

pub(super) struct Outbox {
    verdicts: BTreeMap<TaskId, OwnVerdict>,
    standbys: BTreeMap<TaskId, Vec<StandbyProbes>>,
    suspects: BTreeSet<TaskId>,
    failures: Batch,
    recoveries: Batch,
    suspicions: Batch,
}

impl Outbox {
    pub(super) fn new() -> Self {
        let (failures, recoveries, suspicions) =
            (Batch::new(5, 8), Batch::new(2, 8), Batch::new(2, 8));
        let (verdicts, standbys, suspects) = Default::default();
        Self { verdicts, standbys, suspects, failures, recoveries, suspicions }
    }

    pub(super) fn add(&mut self, id: &TaskId, verdict: OwnVerdict) {
        let is_good = verdict.up
            && verdict.degraded.is_none_or(|cause| cause == Degradation::Cooldown.into());
        if is_good {
            self.recoveries.open()
        } else {
            self.failures.open()
        }
        self.verdicts.insert(id.clone(), verdict);
    }

    /// Returns whether the task has just become a suspect.
    pub(super) fn set_suspect(&mut self, id: &TaskId, is_suspect: bool) -> bool {
        let has_changed =
            if is_suspect { self.suspects.insert(id.clone()) } else { self.suspects.remove(id) };
        if has_changed {
            self.suspicions.open();
        }
        has_changed && is_suspect
    }

    /// Ends the wait of a task for its standbys.
    pub(super) fn release(&mut self, id: &TaskId) {
        self.standbys.remove(id);
    }

    pub(super) fn forget(&mut self, id: &TaskId) {
        self.verdicts.remove(id);
        self.release(id);
    }
}

impl Scheduler {
    /// Publishes the batches that are due. Returns the time of the next one.
    pub(super) fn flush(&mut self, now: Instant) -> Option<Instant> {
        if self.outbox.failures.close(now) | self.outbox.recoveries.close(now) {
            let is_withheld = |(id, verdict): &(TaskId, OwnVerdict)| {
                let mut all = self.outbox.standbys.get(id).into_iter().flatten();
                !verdict.up && all.any(|it| now < it.until && self.lacks_result(it))
            };
            let (withheld, ready): (BTreeMap<_, _>, _) =
                self.outbox.verdicts.clone().into_iter().partition(is_withheld);
            if !ready.is_empty() {
                self.outlets.board.set_verdicts(ready);
                if !withheld.is_empty() {
                    self.outbox.failures.open();
                }
            }
            if !withheld.is_empty() {
                self.outbox.failures.due.get_or_insert(now + STANDBY_POLL_INTERVAL);
            }
            self.outbox.verdicts = withheld;
        }
        let Outbox { suspects, failures, recoveries, suspicions, .. } = &mut self.outbox;
        if suspicions.close(now) {
            let endpoints = suspects.iter().map(|(subject, _)| subject.endpoint.clone());
            let up = Arc::new(endpoints.filter(|id| self.state.health.is_up(id)).collect());
            self.outlets
                .hints
                .suspects
                .send_if_modified(|known| std::mem::replace(known, up) != *known);
        }
        [failures.due, recoveries.due, suspicions.due].into_iter().flatten().min()
    }

    /// Returns whether the standby that would take over has neither passed a new probe nor gone down.
    fn lacks_result(&self, probes: &StandbyProbes) -> bool {
        let is_down = |id| self.task(id).is_some_and(|it| it.verdict.phase().up() == Some(false));
        let is_open = |id| {
            let check = self.tasks.get(id).and_then(|number| self.checks.get(number));
            check.is_some_and(|it| it.last_pass < Some(probes.since)) && !is_down(id)
        };
        let deciding =
            probes.regions.iter().find(|all| all.iter().any(is_open) || !all.iter().any(is_down));
        deciding.is_some_and(|all| all.iter().any(is_open))
    }

    /// Requests probes of the standbys, if a task that has failed a probe belongs to an active site.
    pub(super) fn probe_standbys(&mut self, id: &TaskId) {
        let Some(sites) = self.manual_sites.get(&id.0.endpoint) else { return };
        let (Some(target), since) = (self.task(id).map(|it| &it.target), Instant::now()) else {
            return;
        };
        let spread = Duration::from_millis(target.monitor.verdict_spread_ms());
        let until = since + spread + target.interval() * u32::from(target.monitor.fall);
        // A heartbeat cannot be requested, so only another heartbeat monitor waits for one.
        let is_push =
            |id: &TaskId| self.task(id).is_some_and(|it| it.target.monitor.check == Check::Push);
        let tasks = |all: &Vec<EndpointId>| {
            all.iter()
                .flat_map(|it| self.tasks_of(it))
                .filter(|it| !is_push(it) || is_push(id))
                .cloned()
                .collect()
        };
        let orders = sites.iter().flat_map(|(pool, region)| self.state.standbys_of(pool, region));
        let all = Vec::from_iter(orders.map(|it| StandbyProbes {
            since,
            until,
            regions: it.iter().map(tasks).collect(),
        }));
        for standby in all.iter().flat_map(|it| &it.regions).flatten() {
            let Some(&number) = self.tasks.get(standby) else { continue };
            self.checks.entry(number).and_modify(|check| check.wanted_since = Some(since));
            self.request(number, Priority::Confirmation);
        }
        self.outbox.standbys.insert(id.clone(), all);
    }

    fn tasks_of(&self, endpoint: &EndpointId) -> impl Iterator<Item = &TaskId> {
        let first = self
            .state
            .config
            .monitors
            .keys()
            .next()
            .map(|it| (Subject::from(endpoint), it.clone()));
        let from_first =
            first.into_iter().flat_map(|first| self.tasks.range(first..)).map(|(id, _)| id);
        from_first.take_while(move |(subject, _)| subject.endpoint == *endpoint)
    }
}
