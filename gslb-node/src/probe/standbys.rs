//! Withholds a failure of an active site until the standbys have been probed again.
//!
//! ```text
//! first failed probe --> the tasks of the standbys probe at once --> each passes, or goes down
//! verdict down -------> withheld --------------------------------------^--> reported
//! ```
//!
//! A check that breaks everywhere is thus reported for all sites together, and switches no name with manual failback.

use super::scheduler::TaskId;
use gslb_model::EndpointId;
use gslb_state::Subject;
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::Instant;

/// A run of failed probes at an active site.
#[derive(Clone, Debug)]
pub(super) struct Suspicion {
    pub(super) since: Instant,
    /// The time after which a standby without a result no longer delays the report.
    pub(super) until: Instant,
    /// The endpoints of each standby region, in the order in which the regions would take over.
    pub(super) standbys: Vec<Vec<EndpointId>>,
}

#[derive(Debug, Default)]
pub(super) struct Standbys {
    /// The endpoints whose tasks the scheduler has yet to wake.
    wanted: BTreeSet<EndpointId>,
    /// The tasks that were woken, each with the start of its last passed probe.
    woken: BTreeMap<EndpointId, BTreeMap<TaskId, Option<Instant>>>,
    pub(super) withheld: BTreeMap<Subject, Vec<Suspicion>>,
}

impl Standbys {
    pub(super) fn want(&mut self, endpoints: Vec<EndpointId>) {
        self.wanted.extend(endpoints);
    }

    /// Calls `wake` for the tasks of the wanted endpoints.
    pub(super) fn wake<T>(&mut self, running: &BTreeMap<TaskId, T>, wake: impl Fn(&T)) {
        let wanted = std::mem::take(&mut self.wanted);
        for (id, task) in running.iter().filter(|(id, _)| wanted.contains(&id.0.endpoint)) {
            self.woken.entry(id.0.endpoint.clone()).or_default().entry(id.clone()).or_default();
            wake(task);
        }
    }

    pub(super) fn note_pass(&mut self, task: &TaskId, started: Instant) {
        if let Some(passed) = self.woken.get_mut(&task.0.endpoint).and_then(|all| all.get_mut(task))
        {
            *passed = Some(started);
        }
    }

    pub(super) fn forget(&mut self, task: &TaskId) {
        let Some(all) = self.woken.get_mut(&task.0.endpoint) else { return };
        all.remove(task);
        if all.is_empty() {
            self.woken.remove(&task.0.endpoint);
        }
    }

    /// Releases the failures whose standbys have a result.
    pub(super) fn release(&mut self, is_down: impl Fn(&TaskId) -> bool) {
        let is_open = |suspicion: &Suspicion| {
            for region in &suspicion.standbys {
                let tasks = || region.iter().filter_map(|id| self.woken.get(id)).flatten();
                let is_asleep = |id| self.wanted.contains(id) && !self.woken.contains_key(id);
                if region.iter().any(is_asleep)
                    || tasks().any(|(id, passed)| *passed < Some(suspicion.since) && !is_down(id))
                {
                    return Instant::now() < suspicion.until;
                } else if !tasks().any(|(id, _)| is_down(id)) {
                    break;
                }
            }
            false
        };
        self.withheld.retain(|_, all| all.iter().any(is_open));
    }
}
