//! Incidents: failures grouped by their cause. `status`, the history and the webhooks all use this grouping.
//!
//! ```text
//! state --> conditions of the names --> grouping --> describe, next step --> status
//!                    |                      `--> tracking: start, update, end --> webhooks
//!                    `--> history <------------------'
//! ```
//!
//! On each member, `watch` runs these steps after every change of the state. `leaders` adds the pools that have no
//! leader, or several, to the grouping.

pub(crate) mod conditions;
mod describe;
pub(crate) mod grouping;
pub(crate) mod history;
mod leaders;
mod next_step;
#[cfg(test)]
pub(crate) mod scene;
pub(crate) mod tracking;
pub(crate) mod watch;

use crate::context::Context;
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
}

impl Incidents {
    pub(crate) fn new(context: Arc<Context>, data: &Path) -> Self {
        let history = Arc::new(History::new(&data.join("events")));
        Self { context, history, sightings: channel::Sender::default() }
    }
}

/// The incidents that this node has seen while it had a quorum.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sightings {
    /// Each list of incidents with the revision at which it appeared, oldest first.
    pub(crate) lists: VecDeque<(Revision, Arc<[Incident]>)>,
    /// The revision up to which the last list is valid.
    pub(crate) checked: Revision,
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
