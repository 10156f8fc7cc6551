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
    pub(super) wanted: BTreeSet<EndpointId>,
    /// The start of the last passed probe of each task that was woken.
    pub(super) passed: BTreeMap<TaskId, Instant>,
    pub(super) withheld: BTreeMap<Subject, Vec<Suspicion>>,
}

impl Standbys {
    /// Releases the failures whose standbys have a result. `tasks` lists the tasks of an endpoint, and whether each is up.
    pub(super) fn release(&mut self, tasks: impl Fn(&EndpointId) -> Vec<(TaskId, bool)>) {
        let is_open = |suspicion: &Suspicion| {
            for region in &suspicion.standbys {
                let all = Vec::from_iter(region.iter().flat_map(&tasks));
                if all.iter().any(|(id, up)| *up && self.passed.get(id) < Some(&suspicion.since)) {
                    return Instant::now() < suspicion.until;
                } else if all.iter().all(|(_, up)| *up) {
                    break;
                }
            }
            false
        };
        self.withheld.retain(|_, all| all.iter().any(is_open));
    }
}
