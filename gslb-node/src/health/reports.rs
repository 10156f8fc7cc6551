//! Sends the reports of the probes to the cluster.

use gslb_consensus::raft::{Cluster, Origin};
use gslb_state::{Caller, Command, Reply};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

use crate::probe::{PeerCheck, Sink};
use crate::telemetry::Metrics;

/// Timeout for a health report or a reachability check. A report that times out is dropped, because the next report
/// contains every verdict that is still uncommitted.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns a sink that proposes this node's health reports. The reports share one client ID, and their sequence numbers
/// make each report apply only once.
pub fn sink(cluster: &Cluster, metrics: &Metrics) -> Sink {
    let node = cluster.status().node_id;
    let client = Origin::new(format!("node {node}")).client;
    let cluster = cluster.clone();
    let metrics = metrics.clone();

    Arc::new(move |seq: u64, command: Command| {
        let cluster = cluster.clone();
        let metrics = metrics.clone();
        let origin =
            Origin { client, seq, actor: format!("node {node}"), caller: Caller::default() };
        Box::pin(async move {
            let reason = match cluster.propose_within(command, origin, REQUEST_TIMEOUT).await {
                Ok(Reply::Done { revision, .. }) => return Ok(revision),
                Ok(Reply::Refused { message, .. }) => message,
                Err(error) => error.to_string(),
            };
            metrics.report_failed();
            Err(reason)
        })
    })
}

pub(crate) fn reachability_check(cluster: &Cluster) -> PeerCheck {
    let cluster = cluster.clone();
    Arc::new(move |node| {
        let peer = cluster.peer(node);
        Box::pin(async move {
            matches!(timeout(REQUEST_TIMEOUT, peer.get("/v1/node")).await, Ok(Ok((200, _))))
        })
    })
}
