//! Kills, freezes and isolates nodes according to the plan, and restores them.

use crate::board::Board;
use crate::plan::{NodeFault, Plan};
use crate::stage::{NAMES, Stage};
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::wait;

/// Maximum time since a node's last contact with a quorum for the node to count as connected, in ms.
const QUORUM_AGE_MS_MAX: u64 = 2_000;

/// Injects all node faults of the plan. All nodes are running when this function returns.
pub(crate) fn run(cluster: &mut Cluster, stage: &Stage, board: &Board, plan: &Plan) {
    let mut late_ms = 0;
    for node_fault in &plan.node_faults {
        // If a fault takes longer than planned, delay the following faults by the same time.
        if !board.wait_ms(node_fault.at_ms + late_ms) {
            return;
        }
        let (node, begin_ms) = (node_of(cluster, node_fault.event), board.elapsed_ms());
        board.log(&format!("begin {:?} at n{}", node_fault.event, node + 1));
        begin(cluster, stage, board, node, node_fault.event);
        board.wait_ms(begin_ms + node_fault.for_ms);
        end(cluster, stage, board, node, node_fault.event);
        wait_for_quorum_contact(stage, board);
        board.log(&format!("end   {:?} at n{}", node_fault.event, node + 1));
        board.tally.note(label(node_fault.event));
        let planned_ms = node_fault.at_ms + node_fault.for_ms;
        late_ms = board.elapsed_ms().saturating_sub(planned_ms);
    }
}

fn node_of(cluster: &Cluster, node_fault: NodeFault) -> usize {
    match node_fault {
        NodeFault::LeaderKilled => cluster.leader(),
        NodeFault::Killed(node) | NodeFault::Frozen(node) | NodeFault::CutOff(node) => node,
    }
}

fn begin(cluster: &mut Cluster, stage: &Stage, board: &Board, node: usize, node_fault: NodeFault) {
    match node_fault {
        NodeFault::LeaderKilled | NodeFault::Killed(_) => {
            board.set_live(node, false);
            cluster.nodes[node].kill();
        }
        NodeFault::Frozen(_) => {
            board.set_live(node, false);
            cluster.nodes[node].process().signal("STOP");
        }
        // An isolated node must keep answering queries, so it stays marked as live.
        NodeFault::CutOff(_) => stage.hosts.cut(node),
    }
}

fn end(cluster: &mut Cluster, stage: &Stage, board: &Board, node: usize, node_fault: NodeFault) {
    match node_fault {
        NodeFault::LeaderKilled | NodeFault::Killed(_) => {
            cluster.nodes[node].start();
            let query = Query::new(NAMES[0].name, "A");
            cluster.wait_for_answer(&[node], &query, |answer| !answer.answers.is_empty());
            board.set_live(node, true);
        }
        NodeFault::Frozen(_) => {
            cluster.nodes[node].process().signal("CONT");
            board.set_live(node, true);
        }
        NodeFault::CutOff(_) => stage.hosts.repair(),
    }
}

fn wait_for_quorum_contact(stage: &Stage, board: &Board) {
    for api in &stage.apis {
        wait::until("every node to be in contact with a quorum", || {
            if board.is_over() {
                return Ok(());
            }
            let report = api.get("/v1/node")?;
            match report["quorum_age_ms"].as_u64() {
                Some(age_ms) if age_ms < QUORUM_AGE_MS_MAX => Ok(()),
                _ => Err(report.to_string()),
            }
        });
    }
}

/// Returns the name of a node fault in the table of event counts.
pub(crate) fn label(node_fault: NodeFault) -> &'static str {
    match node_fault {
        NodeFault::LeaderKilled => "leader killed",
        NodeFault::Killed(_) => "node killed",
        NodeFault::Frozen(_) => "node frozen",
        NodeFault::CutOff(_) => "node cut off",
    }
}
