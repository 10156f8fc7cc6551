//! Runs the product's code for scheduling probes, collecting their results and reporting them. It runs on a simulated
//! node, against simulated endpoints.

use crate::lab::Lab;
use crate::node::Node;
use gslb_consensus::raft::Cluster;
use gslb_node::node::report_sink;
use gslb_node::probe::{
    Board, Checker, Evidence, Failure, Outlets, Passed, PeerCheck, ReferenceCheck, Reporter,
    Scheduler,
};
use gslb_node::telemetry::Metrics;
use std::future::pending;
use std::sync::Arc;

/// Probes endpoints and reports the results across all restarts of a node, until the future is dropped.
pub(crate) async fn run(lab: Arc<Lab>, node: Arc<Node>) {
    // The references always respond, because a node without a network cannot report anything anyway.
    let references: ReferenceCheck = Arc::new(|| Box::pin(async { Some(true) }));
    node.while_running(|cluster| {
        probe(&node, cluster, Arc::default(), checker(&lab, node.id), Arc::clone(&references))
    })
    .await;
}

pub(crate) async fn probe(
    node: &Node,
    cluster: Cluster,
    board: Arc<Board>,
    checker: Checker,
    references: ReferenceCheck,
) {
    let outlets = Outlets { board: Arc::clone(&board), ..Outlets::default() };
    let scheduler = Scheduler::simulated(node.id, outlets, checker, node.wall_ms());
    let sink = report_sink(&cluster, &Metrics::default());
    // As in the product, the health reporter is initialised with the node's wall clock, which may be wrong.
    let hears: PeerCheck = Arc::new(|_| Box::pin(async { false }));
    let states = cluster.watch();
    let reporter = Reporter::new(node.id, node.wall_ms(), board, states, sink, references, hears);
    tokio::join!(scheduler.run(cluster.watch()), reporter.run());
}

fn checker(lab: &Arc<Lab>, node: u64) -> Checker {
    let lab = Arc::clone(lab);
    Arc::new(move |target| {
        let (endpoints, phase) = (&lab.plan.endpoints, lab.phase());
        let is_up = endpoints.is_up(target.endpoint.as_str(), phase);
        let is_unreachable = endpoints.is_unreachable_from(target.endpoint.as_str(), node, phase);
        Box::pin(async move {
            if is_unreachable {
                // The endpoint never responds, so the probe times out.
                pending::<()>().await;
            }
            let refused = Failure { reason: "refused".to_owned(), evidence: Evidence::Refusal };
            if is_up { Ok(Passed::with_reason("answers")) } else { Err(refused) }
        })
    })
}
