//! All is mended: within a bound the nodes must agree again, and take writes.

use crate::endpoints::Act;
use crate::lab::Lab;
use gslb_consensus::raft::{Origin, Role};
use gslb_state::command::PassTime;
use gslb_state::{Command, ProbingNodes, Reply};
use std::time::Duration;

const BOUND: Duration = Duration::from_secs(60);

/// How long verdicts of before may stand: held down, or of a node that fell silent.
const HELD: Duration = Duration::from_secs(40);

/// How long an endpoint that is down for everybody may be given out.
const FALLEN: Duration = Duration::from_secs(6);

/// Mends everything and waits until all nodes agree.
///
/// A node that refuses its data folder stays out: only one whose disk lied may do so.
pub(crate) async fn converge(lab: &Lab) -> Result<(), String> {
    lab.network.calm();
    for node in lab.all() {
        node.disk.set_fails(false);
        node.disk.set_slower(0);
        node.set_ahead(0);
        node.start().await;
        if let Some(why) = node.shut_out()
            && lab.plan.liar != Some(node.id)
        {
            return Err(format!("node {} does not start: {why}", node.id));
        }
    }
    lab.until("one leads", BOUND, || lab.leader().is_some()).await?;
    // So that the leader knows who was removed, and who never came to be added.
    lab.operate(Command::PassTime(PassTime {})).await?;
    for id in lab.nodes.keys() {
        lab.part_with(*id).await;
    }
    write_everywhere(lab).await?;
    lab.until("all nodes have applied the same", BOUND, || agree(lab)).await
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
                "node {id} takes no write in a minute after all was mended: {last}"
            ));
        }
    }
    Ok(())
}

/// Waits until agreed health is what the endpoints are; then one more falls, which must soon be agreed.
pub(crate) async fn follow_endpoints(lab: &Lab) {
    let what = "health is what the endpoints are";
    // No node was silent there, and what is planted is to be noticed soon.
    let held = if lab.plan.plant.is_some() { HELD / 3 } else { HELD };
    for (promise, within) in [("true health", held), ("prompt fall", FALLEN)] {
        if lab.until(what, within, || misjudged(lab).is_none()).await.is_err() {
            let why = misjudged(lab).unwrap_or_default();
            lab.journal.break_with(promise, &format!("not within {within:?}: {what}: {why}"));
        }
        lab.enter(Act::Last);
    }
}

/// An endpoint of which the leader has not agreed what is true, or that a node judges wrongly that is to
/// probe it; none: all is well.
fn misjudged(lab: &Lab) -> Option<String> {
    let Some((_, leader)) = lab.leader() else { return Some("nobody leads".to_owned()) };
    let (state, act) = (leader.state(), lab.act());
    let probing_nodes = ProbingNodes::of(&state);
    for (pool, endpoint) in state.config.endpoints() {
        let (id, monitor) = (&endpoint.id, &state.config.monitors[pool.monitor.as_ref()?]);
        let is_up = lab.plan.endpoints.is_up(id.as_str(), act);
        let votes = state.health.votes.get(id);
        let judges_well =
            |node: &u64| votes.and_then(|votes| votes.get(node)).is_some_and(|v| v.up == is_up);
        let mut asked = lab.clusters().map(|(node, _)| node).filter(|node| {
            state.nodes.contains_key(node) && probing_nodes.probes(*node, id, monitor)
        });
        if let Some(node) = asked.find(|node| !judges_well(node)) {
            return Some(format!("node {node} does not see that {id} is up: {is_up}; {votes:?}"));
        }
        if state.health.is_up(id) != is_up {
            return Some(format!("{id} is up: {is_up}, which is not agreed; {votes:?}"));
        }
    }
    let is_counted = |node: &u64| state.health.probing_nodes.get(node).is_some_and(|v| v.live);
    let mut running = lab.clusters().map(|(node, _)| node);
    let left_out = running.find(|node| state.nodes.contains_key(node) && !is_counted(node));
    left_out.map(|node| format!("node {node} runs and does not count as one that probes"))
}

/// Whether all members that run follow one leader and have applied all that it has, and the observer too.
pub(crate) fn agree(lab: &Lab) -> bool {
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
