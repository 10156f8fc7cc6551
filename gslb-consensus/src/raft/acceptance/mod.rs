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

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use super::cluster::Cluster;
use super::core::Core;
use super::types::StoredMembership;
use crate::background::in_place;
use gslb_identity::write_atomic;
use gslb_state::{KnownNode, State};

/// The standing of this node's data directory, as far as the other nodes have reported it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acceptance {
    /// No other node has objected.
    Accepted,
    /// No majority of the initial members has joined this cluster yet. The real cluster may exist elsewhere.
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

/// The file in a retired data directory that holds its UUID, so that a restart without peers does not revive it.
pub(super) const RETIRED_FILE: &str = "retired";

/// The other nodes' objections to this node's data directory.
pub(crate) struct Objections {
    is_unexpected: AtomicBool,
    is_retired: AtomicBool,
}

impl Objections {
    pub(super) fn load(data_dir: &Path, data_uuid: &str) -> Self {
        let is_retired =
            fs::read(data_dir.join(RETIRED_FILE)).is_ok_and(|it| it == data_uuid.as_bytes());
        Self { is_unexpected: false.into(), is_retired: is_retired.into() }
    }

    /// Returns whether this node must send no Raft messages. Several nodes without data may have formed a cluster of
    /// their own, which must not disturb the first of them that is readmitted.
    pub(super) fn silence(&self, state: &State) -> bool {
        self.is_retired.load(Ordering::Relaxed)
            || (self.is_unexpected.load(Ordering::Relaxed) && state.config_index == 0)
    }
}

impl Core {
    pub(super) fn acceptance(&self) -> Acceptance {
        let state = self.view.state();
        let is_minority = self.is_minority_of_initial_members(&state);
        if self.objections.is_retired.load(Ordering::Relaxed) {
            Acceptance::Retired
        } else if self.has_unexpected_directory()
            && (state.config_index == 0 || is_minority || self.is_alone())
        {
            Acceptance::Stranger
        } else if is_minority {
            Acceptance::Unconfirmed
        } else {
            Acceptance::Accepted
        }
    }

    fn is_alone(&self) -> bool {
        self.read_membership(|it| it.nodes().count() <= 1)
    }

    /// Returns whether the cluster consists of at most half of its initial members, and never had more.
    fn is_minority_of_initial_members(&self, state: &State) -> bool {
        // A restore or a takeover starts another history.
        if state.history > 0 || !state.retired_directories.is_empty() {
            return false;
        }
        let initial = self.identity.founders.iter().chain(&self.identity.members);
        let initial =
            BTreeSet::from_iter(initial.map(|it| it.id).filter(|id| !state.has_removed(*id)));
        self.read_membership(|it| {
            let joined = it.nodes().count();
            let is_part = it.nodes().all(|(id, _)| initial.contains(id));
            is_part && joined.max(1) * 2 <= initial.len() && (joined > 0 || self.identity.founder)
        })
    }

    /// Returns whether the cluster has no configuration and still lacks an initial member. Its log may then be that of
    /// nodes that have lost their data, which a readmission replaces.
    pub(super) fn is_forming(&self) -> bool {
        let state = self.view.state();
        let is_missing =
            |it: &KnownNode| !state.has_removed(it.id) && self.recorded_directory(it.id).is_none();
        let mut initial = self.identity.founders.iter().chain(&self.identity.members);
        state.config_index == 0 && state.history == 0 && initial.any(is_missing)
    }

    /// Passes the Raft membership to `read`. While Raft is stopped, this is the last applied membership.
    fn read_membership<T>(&self, read: impl Fn(&StoredMembership) -> T) -> T {
        self.read_metrics(|metrics| read(&metrics.membership_config))
            .unwrap_or_else(|| read(&self.view.committed().0.last_membership))
    }

    pub(super) fn has_unexpected_directory(&self) -> bool {
        let Objections { is_unexpected, is_retired } = &*self.objections;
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
            let path = self.data_dir.join(RETIRED_FILE);
            if let Err(error) = in_place(|| write_atomic(&path, self.data_uuid.as_bytes(), 0o644)) {
                tracing::warn!(%error, "cannot mark the data directory as replaced");
            }
            self.refresh_status();
        }
    }

    /// Returns the directory that the Raft membership records for a node.
    pub(super) fn recorded_directory(&self, id: u64) -> Option<String> {
        self.read_membership(|it| Some(it.membership().get_node(&id)?.data_uuid.clone()))
    }

    /// Checks the directory that a Raft message expects. Returns whether it is this node's directory.
    pub(super) fn check_expected_directory(&self, expected: &str) -> bool {
        let (is_own, state) = (expected == self.data_uuid, self.view.state());
        let counts = match is_own {
            // Another node without data proves nothing.
            true => {
                state.history > 0
                    || !self.has_unexpected_directory()
                    || !self.acceptance().is_refused()
            }
            // A member that lags behind a readmission still expects the lost directory.
            false => !state.has_retired(self.identity.node_id, expected),
        };
        if counts {
            self.set_unexpected_directory(!is_own);
        }
        is_own
    }
}

impl Cluster {
    pub fn acceptance(&self) -> Acceptance {
        self.core.acceptance()
    }

    /// Returns whether a readmission may still replace this node's log.
    pub fn may_be_replaced(&self) -> bool {
        self.core.is_forming() || self.acceptance().is_refused()
    }

    /// Returns whether this node's cluster has no configuration, and too few members to rule out lost volumes.
    pub fn may_have_lost_volumes(&self) -> bool {
        let is_lone_founder = self.acceptance() == Acceptance::Unconfirmed
            && self.core.is_alone()
            && self.state().config_index == 0;

        // A copied identity loses the record of the founding with its volume, so any missing member may have the data.
        let is_copy = self.core.identity.is_copy() && !self.is_observer();
        is_lone_founder || (is_copy && self.core.is_forming())
    }

    /// Returns whether this node takes part in a new cluster that answers only once it has more members or a
    /// configuration.
    pub fn is_founding(&self) -> bool {
        let takes_part = match self.acceptance() {
            Acceptance::Unconfirmed => true,
            Acceptance::Accepted => !self.state().nodes.is_empty(),
            Acceptance::Stranger | Acceptance::Retired => false,
        };
        takes_part && self.may_have_lost_volumes()
    }
}
