//! Decides whether this node's data directory is the one that the cluster expects. A directory has a random UUID, which
//! the Raft membership records. A node with another directory has lost its votes and its log, so it must not vote.
//!
//! ```text
//!  hello:    a node sends its UUID to its peers  --> accepted, another directory, or a retired directory
//!  Raft:     each message names the UUID that its sender expects
//!  readmit:  an admin retires the lost directory --> removal --> the node downloads the state --> learner --> voter
//! ```

pub(super) mod hello;
pub(super) mod readmit;

use std::sync::atomic::{AtomicBool, Ordering};

use super::cluster::Cluster;
use super::core::Core;
use super::types::StoredMembership;

/// The standing of this node's data directory, as far as the other nodes have reported it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acceptance {
    /// No other node has objected.
    Accepted,
    /// This node has founded an empty cluster, which no other initial member has joined. The real cluster may exist
    /// elsewhere.
    Unconfirmed,
    /// The cluster expects another directory. The node waits for an admin to readmit it.
    Stranger,
    /// An admin has replaced this directory. It stays refused.
    Retired,
}

impl Acceptance {
    /// Returns whether the node's state is not that of the cluster, so that the node must accept no changes.
    pub const fn is_refused(self) -> bool {
        matches!(self, Self::Stranger | Self::Retired)
    }
}

/// What the other nodes have reported about this node's data directory. None of it is stored.
#[derive(Default)]
pub(crate) struct Objections {
    is_unexpected: AtomicBool,
    is_retired: AtomicBool,
}

impl Core {
    pub(super) fn acceptance(&self) -> Acceptance {
        let (state, own) = (self.view.state(), self.identity.node_id);
        let is_alone =
            || self.read_metrics(|it| it.membership_config.nodes().count() <= 1) != Some(false);
        let is_empty = state.config_index == 0;
        let mut founders = self.identity.founders.iter();
        if self.objections.is_retired.load(Ordering::Relaxed) {
            Acceptance::Retired
        } else if self.has_unexpected_directory() && (is_empty || is_alone()) {
            Acceptance::Stranger
        } else if is_empty
            && founders.any(|it| it.id != own && !state.has_removed(it.id))
            && is_alone()
        {
            Acceptance::Unconfirmed
        } else {
            Acceptance::Accepted
        }
    }

    pub(super) fn has_unexpected_directory(&self) -> bool {
        let Objections { is_unexpected, is_retired } = &self.objections;
        is_unexpected.load(Ordering::Relaxed) || is_retired.load(Ordering::Relaxed)
    }

    pub(super) fn set_unexpected_directory(&self, is_unexpected: bool) {
        if self.objections.is_unexpected.swap(is_unexpected, Ordering::Relaxed) == is_unexpected {
            return;
        }
        if is_unexpected {
            tracing::error!(
                "this node joined the cluster with another data directory. Put that directory back; if it is lost, run \
                 gslbctl node readmit {}",
                self.identity.name
            );
        }
        self.refresh_status();
    }

    fn set_retired(&self) {
        if !self.objections.is_retired.swap(true, Ordering::Relaxed) {
            tracing::error!(
                "an admin has replaced this data directory (gslbctl node readmit), so it can never be used again. Stop \
                 this node; it can return only with its new or an empty data directory"
            );
            self.refresh_status();
        }
    }

    /// Returns the directory that the Raft membership records for a node, also while Raft is stopped.
    pub(super) fn recorded_directory(&self, id: u64) -> Option<String> {
        let recorded =
            |it: &StoredMembership| Some(it.membership().get_node(&id)?.data_uuid.clone());
        self.read_metrics(|metrics| recorded(&metrics.membership_config))
            .unwrap_or_else(|| recorded(&self.view.committed().0.last_membership))
    }

    /// Checks the directory that a Raft message expects. Returns whether it is this node's directory.
    pub(super) fn check_expected_directory(&self, expected: &str) -> bool {
        let is_own = expected == self.data_uuid;
        // A member that lags behind a readmission still expects the lost directory.
        if is_own || !self.view.state().has_retired(self.identity.node_id, expected) {
            self.set_unexpected_directory(!is_own);
        }
        is_own
    }
}

impl Cluster {
    pub fn acceptance(&self) -> Acceptance {
        self.core.acceptance()
    }
}
