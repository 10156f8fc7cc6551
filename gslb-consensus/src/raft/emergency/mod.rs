//! Accepts emergency changes without a quorum, passes them to the other nodes, and commits them when a quorum returns.
//!
//! ```text
//! submit --> store --offer--> every member and observer --> their store --offer--> ...
//!              |  `<--poll--- observers without a quorum, which members may be unable to dial
//!              `--> tasks: expiry, repeated offers, and on the leader one commit per change
//! ```
//!
//! An offer carries all unsettled changes of its sender, so a node never has a change without its predecessors. Observers
//! never send changes to members. A node without unsettled changes sends no offers.
//!
//! `failovers` adds the failovers that nodes have made by themselves to the same effective state.

mod exchange;
pub(super) mod failovers;
mod reserved_file;
mod routes;
mod served_alone;
mod served_apart;
mod submit;
mod tasks;
mod unconfirmed;

#[cfg(test)]
mod tests;

use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use tokio::sync::watch;

use super::cluster::ClusterConfig;
use super::core::Core;
use super::errors::StartError;
use super::transport::client::Messenger;
use crate::disk_watch::DiskWatch;
use crate::emergency::{Delivery, EmergencyStore, ServingReporter};
use crate::follow::Dialer;
use gslb_state::emergency::{EmergencyId, EmergencyView, RequestTag};

pub use submit::EmergencyRequest;

pub(super) use routes::router;
pub(super) use tasks::run;

/// The progress of each change that a node holds.
type Deliveries = BTreeMap<EmergencyId, Delivery>;

/// The part of a node that handles emergency changes.
pub(crate) struct EmergencyPart {
    store: EmergencyStore,
    failovers: Mutex<failovers::Memory>,
    reporter: ServingReporter,
    /// The client with which a member reaches observers. `None` on an observer and in a simulation.
    observer_dialer: Option<Dialer>,
    /// The last report of each observer that has polled this node.
    polled: watch::Sender<BTreeMap<u64, Deliveries>>,
    /// On an observer, the address of the node that last passed it unsettled changes or, if there are none, that last
    /// replied to a poll.
    source: Mutex<Option<String>>,
    /// The last ordinary requests that this node proposed to move traffic, oldest first.
    recent_requests: Mutex<VecDeque<RequestTag>>,
}

impl EmergencyPart {
    pub(super) fn open(
        config: &ClusterConfig,
        disk: DiskWatch,
        messenger: &Messenger,
    ) -> Result<Self, StartError> {
        let identity = &config.identity;
        let dials_observers = !identity.observer && !messenger.is_simulated();
        let now_ms = config.clock.voters_ms();
        let store = EmergencyStore::open(&config.data_dir, disk, &identity.cluster_uuid, now_ms);
        let failovers = failovers::Memory::load(&config.data_dir);
        store.set_local(failovers.all(), &failovers.local);
        config.feed.probes.send_replace(failovers.for_feed());
        Ok(Self {
            store,
            failovers: Mutex::new(failovers),
            reporter: ServingReporter::default(),
            observer_dialer: dials_observers.then(|| Dialer::new(identity)).transpose()?,
            polled: watch::Sender::default(),
            source: Mutex::default(),
            recent_requests: Mutex::default(),
        })
    }
}

impl Core {
    /// Returns the address of a node that signs the answers of this observer's unsettled changes, if there are any.
    /// Without a quorum, that node also signs the answers that follow the expiry of a committed change.
    pub(super) fn emergency_source(&self) -> Option<String> {
        let source = self.emergency.source.lock().clone();
        let (view, has_quorum) =
            (self.emergency_view(), self.has_recent_quorum(self.timers.quorum_timeout()));
        source.filter(|_| !view.changes.is_empty() || (view.is_overlaid && !has_quorum))
    }

    fn emergency_view(&self) -> Arc<EmergencyView> {
        self.emergency.store.held().view(&self.view.state())
    }
}
