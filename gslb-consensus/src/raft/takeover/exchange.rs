//! Polls the members that are absent from this node's Raft log, because they may be on another branch. A cluster whose
//! members all respond sends nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use openraft::ServerState;
use tokio::time::{sleep, timeout};

use super::routes::STANDING;
use super::standing::Standing;
use crate::raft::cluster::Cluster;
use crate::raft::core::Core;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Polls the absent members until the node shuts down.
pub(in crate::raft) async fn run(core: Arc<Core>) {
    while !*core.closing.borrow() {
        core.sleep_unless_closed(POLL_INTERVAL).await;
        let absent = core.absent_members();
        tokio::select! {
            _ = core.exchange_with(absent) => {}
            () = core.closed() => {}
        }
    }
}

impl Cluster {
    /// Returns whether another member reports within `limit` that it has a leader which this node can follow.
    pub async fn hears_of_leader(&self, limit: Duration) -> bool {
        let core = Arc::clone(&self.core);
        let polling = async move {
            let polls = core.other_members().into_iter().map(|node| core.wait_for_leader_at(node));
            let mut polls = FuturesUnordered::from_iter(polls);
            let first = async {
                if polls.next().await.is_none() {
                    std::future::pending::<()>().await;
                }
            };
            timeout(limit, first).await.is_ok()
        };
        self.core.runtime.spawn(polling).await.unwrap_or(false)
    }
}

impl Core {
    async fn wait_for_leader_at(&self, node: u64) {
        let leads_this_node = |(_, theirs): (u64, Standing)| {
            let has_same_log =
                theirs.branch == self.branch() && !theirs.diverged.contains(&self.identity.node_id);
            theirs.has_quorum && has_same_log && self.view.halted().is_none()
        };
        while self.observer.is_some() || !self.exchange(node).await.is_some_and(leads_this_node) {
            sleep(POLL_INTERVAL / 2).await;
        }
    }

    fn absent_members(&self) -> BTreeSet<u64> {
        let present: BTreeSet<u64> = match self.metrics().filter(|_| self.has_fresh_quorum()) {
            Some(metrics) if metrics.state == ServerState::Leader => self.alive(&metrics),
            Some(metrics) => metrics.membership_config.nodes().map(|(id, _)| *id).collect(),
            None => BTreeSet::new(),
        };
        self.other_members().difference(&present).copied().collect()
    }

    /// Returns the IDs of the other members, and makes sure that their addresses are known.
    pub(super) fn other_members(&self) -> BTreeSet<u64> {
        let others = self.others();
        for (id, address) in &others {
            self.addresses.set_if_unknown(*id, address);
        }
        others.into_iter().map(|(id, _)| id).collect()
    }

    /// Exchanges standings with the given nodes concurrently. Returns the standings of the nodes that responded.
    pub(super) async fn exchange_with(&self, nodes: BTreeSet<u64>) -> BTreeMap<u64, Standing> {
        let responses = join_all(nodes.into_iter().map(|node| self.exchange(node))).await;
        responses.into_iter().flatten().collect()
    }

    async fn exchange(&self, node: u64) -> Option<(u64, Standing)> {
        let own = self.standing_for(node);
        let theirs: Standing =
            self.request(node, STANDING, &own, self.timers.election() * 2).await.ok()?;
        if let Err(error) = self.record_standing(node, &theirs).await {
            tracing::debug!(node, %error, "cannot judge the history of another node");
        }
        Some((node, theirs))
    }
}
