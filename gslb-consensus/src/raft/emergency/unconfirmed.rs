//! The ordinary changes of traffic that are in this node's log, but not known to be committed.
//!
//! A request that times out while the quorum is being lost leaves such a change behind. The node does not serve it, but
//! it can take effect in a takeover or when the quorum returns. Operators must therefore be able to see and reverse it.

use std::sync::Arc;

use crate::raft::cluster::Cluster;
use crate::raft::core::Core;
use gslb_state::emergency::EmergencyView;
use gslb_state::{Caller, Envelope, State};

impl Cluster {
    /// Returns the unconfirmed changes, oldest first. With a quorum, these are only the changes in progress.
    pub fn unconfirmed_changes(&self) -> Vec<Envelope> {
        self.core.unconfirmed_changes()
    }

    /// Returns the effective state with the overrides and weights of the unconfirmed changes.
    pub fn state_with_unconfirmed(&self) -> Arc<State> {
        let held = self.core.emergency.store.held();
        let assumed = with_settings_of(&self.state(), &self.unconfirmed_changes());
        EmergencyView::new(&assumed, held.iter(), held.now_ms).state
    }
}

impl Core {
    pub(super) fn unconfirmed_changes(&self) -> Vec<Envelope> {
        let mut changes = self.unapplied_commands();
        changes.retain(|change| {
            change.proposal.command.moves_traffic()
                && change.caller.as_ref().is_some_and(Caller::is_operator)
        });
        // Each retry of a request appends another entry.
        changes.dedup_by_key(|change| (change.client, change.seq));
        changes
    }
}

/// Returns `committed` with the overrides and weights that `changes` set, at an unchanged revision.
pub(super) fn with_settings_of(committed: &State, changes: &[Envelope]) -> Arc<State> {
    let mut after = committed.clone();
    for change in changes {
        let _ = after.apply(committed.index, change);
    }
    let mut assumed = committed.clone();
    (assumed.overrides, assumed.weights) = (after.overrides, after.weights);
    Arc::new(assumed)
}
