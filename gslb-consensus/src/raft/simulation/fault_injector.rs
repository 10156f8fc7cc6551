//! Breaks nodes on purpose, because an invariant check that has never been seen to fail proves nothing.

use std::collections::BTreeSet;

use crate::raft::cluster::Cluster;
use gslb_state::State;

/// Corrupts a node's replicated state, to test that a simulation's invariant checks detect the corruption.
pub trait FaultInjector: Send + Sync {
    /// Modifies the state that a node has just reached by applying a log entry or following the feed.
    fn corrupt(&self, state: &mut State);
}

/// Makes the leader change the voter set without checking that the remaining voters are reachable.
pub async fn force_voters(cluster: &Cluster, voters: BTreeSet<u64>) -> Result<(), String> {
    let raft = cluster.core.raft().ok_or("Raft does not run")?;
    raft.change_membership(voters, true).await.map(drop).map_err(|error| error.to_string())
}
