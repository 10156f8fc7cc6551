//! Nodes that are broken on purpose: an invariant that was never seen to fail proves nothing.

use std::collections::BTreeSet;

use crate::raft::cluster::Cluster;
use gslb_state::State;

/// Breaks what a node agreed to, so that it is seen whether the judges of a simulation notice.
pub trait FaultInjector: Send + Sync {
    /// Changes the state that a node has come to, by an entry or by the feed.
    fn spoil(&self, state: &mut State);
}

/// Has the node that leads change the voters without asking whether those that are left were heard.
pub async fn force_voters(cluster: &Cluster, voters: BTreeSet<u64>) -> Result<(), String> {
    let raft = cluster.core.raft().ok_or("Raft does not run")?;
    raft.change_membership(voters, true).await.map(drop).map_err(|error| error.to_string())
}
