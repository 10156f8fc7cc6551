//! Checks that the members have committed the same log. Raft guarantees this only if no disk loses data. A majority that
//! is restored from old disk snapshots can commit different entries at the same log indexes.
//!
//! ```text
//!  applied entries --> hashes --> exchange with each member --+--> differences --> Raft messages are refused;
//!  a leader's entries contradict the applied entries ---------+                    status; cluster choose
//! ```
//!
//! Nodes that differ keep their states and keep answering, like the two sides after a takeover. The same exchange
//! reveals two processes with one identity (`clones`).

mod clones;
mod hashes;

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::extract::State;
use bytes::Bytes;
use futures::future::join_all;
use openraft::raft::AppendEntriesRequest;
use reqwest::{Method, StatusCode};
use serde::{Deserialize, Serialize};

use super::core::Core;
use super::takeover::Branch;
use super::transport::client::Lane;
use super::{Acceptance, Cluster, Origin};
use crate::raft::types::{LogId, Raft, TypeConfig};
use clones::Clones;
use gslb_identity::Peer;
use gslb_identity::crypto::unique_number;
use gslb_state::command::PassTime;
use gslb_state::{Command, LogHash, Revision};
pub(super) use hashes::RecentHashes;

pub(super) const PATH: &str = "/cluster/v1/log-hash";

const EXCHANGE_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) struct Agreement {
    /// A random number that identifies this process.
    process: u64,
    /// The log index at which each member is known to differ from this node, by the branch that both were on.
    differences: Mutex<BTreeMap<(Branch, u64), u64>>,
    pub(super) clones: Clones,
}

/// The message that two members send each other.
#[derive(Serialize, Deserialize)]
struct Checkpoint {
    process: u64,
    branch: Branch,
    newest: Option<(Revision, LogHash)>,
    /// The log index at which the sender knows the receiver to differ. Often only one of them can compare the hashes.
    differs_at: Option<u64>,
}

impl Default for Agreement {
    fn default() -> Self {
        let process = unique_number();
        Self { process, differences: Mutex::default(), clones: Clones::default() }
    }
}

impl Agreement {
    pub(super) fn differs(&self, branch: Branch, node: u64) -> bool {
        self.differs_at(branch, node).is_some()
    }

    fn differs_at(&self, branch: Branch, node: u64) -> Option<u64> {
        self.differences.lock().get(&(branch, node)).copied()
    }

    fn record(&self, branch: Branch, node: u64, index: u64) {
        self.differences.lock().entry((branch, node)).or_insert_with(|| {
            tracing::error!(
                node,
                index,
                "another member has committed a different log, and an admin must choose a side"
            );
            index
        });
    }
}

impl Core {
    /// Returns the members on this node's branch that have committed a different log.
    pub(super) fn diverged_members(&self) -> BTreeSet<u64> {
        let state = self.view.state();
        let differences = self.agreement.differences.lock();
        let current = differences.keys().filter(|(branch, _)| *branch == Branch::of(&state));
        current.map(|(_, node)| *node).filter(|node| !state.has_removed(*node)).collect()
    }

    /// Returns whether Raft would accept a request although it contradicts the applied entries. If so, records the
    /// difference.
    pub(super) async fn would_undo_commit(
        &self,
        raft: &Raft,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> bool {
        let (Some(applied), state) = self.view.last_applied() else { return false };
        let entries = request.entries.iter().map(|entry| entry.log_id);
        let mut ids = request.prev_log_id.into_iter().chain(entries);
        if !ids.any(|id| contradicts(id, applied)) {
            return false;
        }
        // A deposed leader may have any entries. Raft refuses it by its vote.
        let own = raft.with_raft_state(|state| *state.vote_ref()).await;
        let is_current = own.is_ok_and(|own| request.vote >= own);
        if is_current {
            self.agreement.record(Branch::of(&state), request.vote.leader_id.node_id, state.index);
        }
        is_current
    }

    /// Returns whether this node's log is worth comparing. That of a founder without data differs, but is no side to
    /// choose.
    fn is_a_side(&self) -> bool {
        self.acceptance() == Acceptance::Accepted && !self.is_forming()
    }

    fn checkpoint_for(&self, node: u64) -> Vec<u8> {
        let (process, branch) = (self.agreement.process, Branch::of(&self.view.state()));
        let (newest, differs_at) =
            (self.view.hashes.newest(), self.agreement.differs_at(branch, node));
        postcard::to_vec(&Checkpoint { process, branch, newest, differs_at }).unwrap_or_default()
    }

    /// Processes the checkpoint of a member. Returns its newest revision, if it is on this node's branch.
    fn compare(&self, node: u64, message: &[u8]) -> Option<Revision> {
        let theirs: Checkpoint = postcard::from_bytes(message).ok()?;
        let (agreement, branch) = (&self.agreement, Branch::of(&self.view.state()));
        agreement.clones.record(node, theirs.process);
        if theirs.branch != branch {
            return None;
        }
        let known = agreement.differs_at(branch, node).or(theirs.differs_at);
        let compared = theirs.newest.and_then(|(revision, hash)| {
            Some((revision.index, self.view.hashes.at(revision)?.matches(hash)?))
        });
        match compared {
            Some((index, false)) => agreement.record(branch, node, index),
            // Equal hashes before the difference do not refute it.
            Some((index, true)) if Some(index) >= known => {
                agreement.differences.lock().remove(&(branch, node));
            }
            _ => known.into_iter().for_each(|index| agreement.record(branch, node, index)),
        }
        theirs.newest.map(|(revision, _)| revision)
    }

    /// Exchanges checkpoints with a member. Returns its newest revision, if it is on this node's branch.
    async fn exchange_hashes(&self, node: u64) -> Option<Revision> {
        let (own, ttl) = (self.checkpoint_for(node), self.timers.ping_timeout());
        let response = self.messenger.call(Lane::Request, Method::POST, PATH, node, own, ttl).await;
        let (StatusCode::OK, theirs) = response.ok()? else { return None };
        self.compare(node, &theirs)
    }

    async fn check_member(self: &Arc<Self>, node: u64) -> Option<()> {
        if self.observer.is_some() || self.view.state().log_hash.is_none() || !self.is_a_side() {
            return None;
        }
        let theirs = self.exchange_hashes(node).await?;
        // A restored leader may have written no command yet, so that its hashes match those of a member that is ahead.
        // A command makes the difference visible to all members.
        let state = self.view.state();
        let is_known = self.diverged_members().contains(&node);
        let own = if is_known { state.index } else { self.metrics()?.last_log_index? };
        if theirs.history == state.history && theirs.index > own {
            drop(state);
            let (command, origin) = (Command::PassTime(PassTime {}), Origin::new(self.actor()));
            self.propose_automatic(command, origin, self.timers.election()).await.ok()?;
            self.exchange_hashes(node).await?;
        }
        Some(())
    }
}

impl Cluster {
    /// Compares the logs of this node and another member now, so that [`Self::takeover_status`] is up to date.
    pub async fn compare_logs(&self, node: u64) {
        let core = Arc::clone(&self.core);
        let _ = self.core.runtime.spawn(async move { core.check_member(node).await }).await;
    }
}

/// Returns whether two log IDs cannot belong to one log, in which terms never fall and each index occurs once.
fn contradicts(id: LogId, other: LogId) -> bool {
    id.leader_id != other.leader_id
        && id.leader_id.cmp(&other.leader_id) != id.index.cmp(&other.index)
}

pub(super) async fn respond(
    State(core): State<Arc<Core>>,
    Extension(peer): Extension<Peer>,
    theirs: Bytes,
) -> Result<Vec<u8>, StatusCode> {
    let Peer::Node(node) = peer else { return Err(StatusCode::FORBIDDEN) };
    if !core.is_a_side() {
        return Err(StatusCode::SERVICE_UNAVAILABLE);
    }
    core.compare(node, &theirs);
    Ok(core.checkpoint_for(node))
}

/// Compares hashes with the other members until the node shuts down.
pub(super) async fn run(core: Arc<Core>) {
    while !*core.closing.borrow() {
        let mut others = BTreeSet::from_iter(core.view.state().nodes.keys().copied());
        others.remove(&core.identity.node_id);
        tokio::select! {
            _ = join_all(others.into_iter().map(|node| core.check_member(node))) => {}
            () = core.closed() => {}
        }
        core.sleep_unless_closed(EXCHANGE_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::LeaderId;

    #[test]
    fn log_ids_contradict_if_a_term_would_fall() {
        let id = |term, index| LogId { leader_id: LeaderId { term, node_id: 1 }, index };
        for (term, index) in [(3, 1), (3, 30), (3, 99), (2, 29), (4, 31)] {
            assert!(!contradicts(id(term, index), id(3, 30)), "{term} {index}");
        }
        for (term, index) in [(4, 21), (4, 30), (2, 30), (2, 31)] {
            assert!(contradicts(id(term, index), id(3, 30)), "{term} {index}");
        }
    }
}
