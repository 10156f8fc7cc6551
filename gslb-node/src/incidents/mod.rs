//! Incidents: failures grouped by their cause. `status`, the history and the webhooks all use this grouping.
//!
//! ```text
//! outcomes: conditions of the names --> grouping --> describe, next step --> status
//!                    |                      `--> tracking: start, update, end --> webhooks
//!                    `--> history <------------------'
//! ```
//!
//! On each member, `watch` runs these steps after every change of the state. `failures` finds the failed sites of
//! each pool for the grouping. `leaders` adds the pools that have no leader, or several, and `harm` adds failing
//! requests and any other harm that has no failed region.
//! `relapses` keeps the incident of a region open while that region keeps failing.

mod describe;
mod failures;
pub(crate) mod grouping;
mod harm;
#[cfg(test)]
mod harm_tests;
pub(crate) mod history;
mod leaders;
mod next_step;
pub(crate) mod planned;
pub(crate) mod relapses;
#[cfg(test)]
mod request_tests;
#[cfg(test)]
pub(crate) mod scene;
pub(crate) mod tracking;
pub(crate) mod watch;

use crate::context::Context;
use crate::outcomes::balancers::BalancerRates;
use crate::outcomes::requests::Requests;
use grouping::Incident;
use gslb_state::Revision;
use history::History;
use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::watch as channel;

/// The number of recent lists of incidents that a member keeps, in case no leader has announced them.
const SIGHTINGS_MAX: usize = 64;

pub(crate) struct Incidents {
    context: Arc<Context>,
    history: Arc<History>,
    pub(crate) sightings: channel::Sender<Sightings>,
    /// The requests of each load balancer, which `outcomes::balancers` measures.
    pub(crate) balancer_rates: channel::Sender<Arc<BalancerRates>>,
    /// The requests of each name at the last examination.
    requests: channel::Sender<Arc<Requests>>,
}

impl Incidents {
    pub(crate) fn new(context: Arc<Context>, data: &Path) -> Self {
        let history = Arc::new(History::new(&data.join("events")));
        Self {
            context,
            history,
            sightings: channel::Sender::default(),
            balancer_rates: channel::Sender::default(),
            requests: channel::Sender::default(),
        }
    }

    /// Returns the present requests of all names. An observer has none, because it reads no load balancers.
    pub(crate) fn requests(&self) -> Arc<Requests> {
        Arc::clone(&self.requests.borrow())
    }
}

/// The incidents that this node has seen while it had a quorum.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sightings {
    /// Each list of incidents with the revision at which it appeared, oldest first.
    pub(crate) lists: VecDeque<(Revision, Arc<[Incident]>)>,
    /// The revision up to which the last list is valid.
    pub(crate) checked: Revision,
    /// The cluster time at which this node began to record, or regained a quorum, in ms since 1970.
    pub(crate) watched_since_ms: u64,
}

impl Sightings {
    pub(crate) fn open(&self) -> Arc<[Incident]> {
        self.lists.back().map(|(_, list)| Arc::clone(list)).unwrap_or_default()
    }

    /// Notes the incidents at a revision, and returns whether they have changed.
    pub(crate) fn note(&mut self, revision: Revision, incidents: &Arc<[Incident]>) -> bool {
        self.checked = revision;
        let is_new = self.lists.back().is_none_or(|(_, last)| last != incidents);
        if is_new {
            self.lists.push_back((revision, Arc::clone(incidents)));
            self.lists.drain(..self.lists.len().saturating_sub(SIGHTINGS_MAX));
        }
        is_new
    }
}
