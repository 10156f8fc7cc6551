//! The final phase of a run. After all faults are repaired, the nodes must converge and accept writes within a time
//! limit.

use crate::endpoints::{Behavior, Phase};
use crate::lab::Lab;
use gslb_consensus::raft::{Origin, Role};
use gslb_state::command::PassTime;
use gslb_state::{Command, Degradation, ProbingNodes, Reply};
use std::time::Duration;

const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(60);

/// Time for which an outdated health verdict may persist. An endpoint may still be degraded after it has recovered, or
/// the old vote of a silent node may still count.
const STALE_VERDICT_TIMEOUT: Duration = Duration::from_secs(40);

/// Time within which an endpoint that fails for all nodes must be marked down.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(6);

/// Repairs all faults, and waits until all nodes have converged.
///
/// A node that refuses to open its data directory stays down. That is allowed only for the node whose disk ignored
/// syncs.
pub(crate) async fn converge(lab: &Lab) -> Result<(), String> {
    lab.network.repair_all();
    for node in lab.all() {
        node.disk.set_fails(false);
        node.disk.set_extra_delay(0);
        node.set_clock_offset(0);
        node.start().await;
        if let Some(reason) = node.fatal_error()
            && lab.plan.liar != Some(node.id)
        {
            return Err(format!("node {} does not start: {reason}", node.id));
        }
    }
    stop_non_members(lab).await?;
    write_everywhere(lab).await?;
    lab.until("all nodes have applied the same entries", CONVERGENCE_TIMEOUT, || has_converged(lab))
        .await
}

/// Stops the nodes that were removed, or whose addition was never committed. They would never converge.
pub(crate) async fn stop_non_members(lab: &Lab) -> Result<(), String> {
    lab.until("a leader is elected", CONVERGENCE_TIMEOUT, || lab.leader().is_some()).await?;
    // Commit an entry, so that the leader's state shows which nodes were removed or never added.
    lab.apply_with_retries(Command::PassTime(PassTime {})).await?;
    for id in lab.nodes.keys() {
        lab.stop_if_removed(*id).await;
    }
    Ok(())
}

async fn write_everywhere(lab: &Lab) -> Result<(), String> {
    for (id, cluster) in lab.clusters() {
        let mut last = String::new();
        let mut done = false;
        for _ in 0..6 {
            let command = Command::PassTime(PassTime {});
            match cluster.propose(command, Origin::new("lab")).await {
                Ok(Reply::Done { .. }) => {
                    done = true;
                    break;
                }
                other => last = format!("{other:?}"),
            }
        }
        if !done {
            return Err(format!(
                "node {id} accepts no write within a minute after all faults were repaired: {last}"
            ));
        }
    }
    Ok(())
}

/// Waits until the committed health matches the endpoints' real health. Then fails one more endpoint, whose failure
/// must be committed promptly.
pub(crate) async fn check_endpoint_health(lab: &Lab) {
    let label = "committed health matches the endpoints";
    // Use a shorter timeout in runs with a planted (deliberate) fault, to detect the fault sooner. These runs have no
    // silent nodes whose votes could delay a verdict.
    let stale_timeout =
        if lab.plan.plant.is_some() { STALE_VERDICT_TIMEOUT / 3 } else { STALE_VERDICT_TIMEOUT };
    for (invariant, within) in [("true health", stale_timeout), ("prompt fall", DETECTION_TIMEOUT)]
    {
        if lab.until(label, within, || health_mismatch(lab).is_none()).await.is_err() {
            let reason = health_mismatch(lab).unwrap_or_default();
            lab.journal
                .report_violation(invariant, &format!("not within {within:?}: {label}: {reason}"));
        }
        lab.enter(Phase::Last);
    }
}

/// Compares each endpoint's real health with its committed health and with the votes of its probing nodes. Describes
/// the first mismatch, or returns `None` if there is none.
fn health_mismatch(lab: &Lab) -> Option<String> {
    let Some((_, leader)) = lab.leader() else { return Some("there is no leader".to_owned()) };
    let (state, act) = (leader.state(), lab.phase());
    let probing_nodes = ProbingNodes::from_state(&state);
    for (pool, endpoint) in state.config.endpoints() {
        let (id, monitor) = (&endpoint.id, &state.config.monitors[pool.monitor.as_ref()?]);
        let is_up = lab.plan.endpoints.is_up(id.as_str(), act);
        let votes = state.health.votes.get(id);

        // The short outages of the flapping endpoint are occasional errors, which count for up to 128 probes.
        let has_flapped = id.as_str() == lab.plan.endpoints.id_of(Behavior::Flaps);
        let is_true = |cause: Degradation| has_flapped && cause == Degradation::RareErrors;
        let votes_correctly = |node: &u64| {
            let vote = votes.and_then(|votes| votes.get(node));
            vote.is_some_and(|vote| {
                vote.up == is_up
                    && vote.degraded.is_none_or(|cause| cause.degradation().is_some_and(is_true))
            })
        };
        let mut assigned = lab.clusters().map(|(node, _)| node).filter(|node| {
            state.nodes.contains_key(node) && probing_nodes.probes(*node, id, monitor)
        });
        if let Some(node) = assigned.find(|node| !votes_correctly(node)) {
            return Some(format!(
                "node {node} has the wrong vote on {id} (really up: {is_up}); {votes:?}"
            ));
        }
        let degradation = state.degraded(pool, endpoint).map(|degraded| degraded.cause);
        if state.health.is_up(id) != is_up || !degradation.is_none_or(is_true) {
            return Some(format!(
                "the committed health of {id} is wrong (really up: {is_up}); {votes:?}"
            ));
        }
    }
    let is_counted = |node: &u64| state.health.probing_nodes.get(node).is_some_and(|v| v.live);
    let mut running = lab.clusters().map(|(node, _)| node);
    let left_out = running.find(|node| state.nodes.contains_key(node) && !is_counted(node));
    left_out.map(|node| format!("node {node} is running but does not count as a probing node"))
}

/// Returns whether all running members follow one leader, and whether they and the observer have applied the leader's
/// whole log.
pub(crate) fn has_converged(lab: &Lab) -> bool {
    let status: Vec<_> = lab.clusters().map(|(_, cluster)| cluster.status()).collect();
    let leaders = status.iter().filter(|status| status.role == Role::Leader).count();
    let Some(first) = status.first() else { return false };
    let wanted = lab.leader().map(|(_, cluster)| cluster.state().revision());
    let observer = lab.observer.running().map(|(_, cluster)| cluster.state().revision());
    leaders == 1
        && observer == wanted
        && status.iter().all(|other| {
            other.leader == first.leader
                && other.applied_index == first.last_log_index
                && other.last_log_index == first.last_log_index
        })
}
