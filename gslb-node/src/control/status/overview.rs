//! The whole cluster at a glance.

use super::endpoints::{down_endpoints, override_lines};
use super::regions::{regions, runtime};
use super::summary::Known;
use crate::context::peers::SILENT_AFTER;
use crate::context::words::{heard_reports, span_words};
use crate::control::changes::staying::staying;
use crate::control::cluster::nodes;
use crate::control::config::apply::config_revision;
use crate::control::warnings::Seen;
use crate::control::{Api, Params, Result, now_ms};
use crate::{drills, latency};
use axum::Json;
use gslb_api::{
    ClientsNow, ClientsState, NodeLine, NodeStatus, ReadParams, StatusReply, WeightLine,
    WeightsReply,
};
use gslb_consensus::raft::RaftStatus;
use gslb_model::RegionId;
use gslb_state::{Revision, RuntimeWeight, State as Agreed};
use std::time::Duration;
use tokio::time::timeout;

/// How long a node that is just serving a change is waited for, ms.
const CATCH_UP_MS: u64 = 500;

/// `GET /v1/status`: warnings, regions and nodes; asks every node first.
pub(crate) async fn status(api: Api, Params(ask): Params<ReadParams>) -> Result<Json<StatusReply>> {
    let at = hear_all(&api).await;
    let (agreed, read) = api.read(ask.consistency).await?;
    let raft = api.parts.cluster.status();
    let (members, observers) = known_nodes(&api, &agreed, &raft).await;
    let nodes = [&*members, &*observers].concat();
    let now = api.answers_now(agreed).await;
    let balancers = api.balancer_loads(&now.state).await;
    let (state, regions) = (&*now.state, regions(&now, &nodes, &balancers));
    let (now_ms, stays) = (now_ms(state), staying(state));
    let seen = Seen {
        state,
        at,
        now_ms,
        regions: &regions,
        members: &members,
        observers: &observers,
        nodes: &nodes,
        stays: &stays,
    };
    let (is_lost, told) = seen.warnings(&api, &raft);
    let (codes, warnings): (Vec<_>, Vec<_>) = told.into_iter().unzip();
    let down = down_endpoints(&now, &api.parts.local.probes());
    let known = Known {
        now: &now,
        now_ms,
        regions: &regions,
        down: &down,
        nodes: &nodes,
        warnings: &warnings,
        codes: &codes,
        blind: blind(&api, &raft),
        lost: is_lost.then_some((&raft, api.parts.when_stale)),
    };
    let unknown = |clients| ClientsNow { state: ClientsState::Unknown, ..clients };
    Ok(Json(StatusReply {
        summary: known.summary(),
        clients: match known.blind {
            Some(_) => now.clients.clone().map(unknown),
            None => now.clients.clone(),
        },
        cluster: api.parts.identity.cluster.clone(),
        asked: api.node_id(),
        revision: state.revision(),
        read,
        time_ms: state.time_ms,
        now_ms,
        leader: raft.leader,
        config: config_revision(state),
        generation: state.generation,
        nodes,
        regions,
        down,
        overrides: override_lines(state),
        drills: drills::reports::running(state),
        latency: (!state.latency.measured.is_empty())
            .then(|| latency::routes::told(&state.latency.measured)),
        stays,
        warnings,
        codes,
    }))
}

/// The members, this node too if it is an observer, and the other observers, as they were last heard.
pub(crate) async fn known_nodes(
    api: &Api,
    state: &Agreed,
    raft: &RaftStatus,
) -> (Vec<NodeStatus>, Vec<NodeStatus>) {
    let lines = nodes::lines(state, raft);
    let mut nodes: Vec<NodeStatus> = lines.into_iter().map(|line| node(api, line)).collect();
    let observed = api.observers(state).await;
    let is_observer = api.parts.cluster.is_observer();
    if is_observer {
        mark_reported_leader(&mut nodes);
        nodes.push(node(api, nodes::own_line(api)));
    }
    (nodes, observed)
}

/// Marks the leader of the latest term that the members report. An observer is not in Raft, and has no other source.
fn mark_reported_leader(members: &mut [NodeStatus]) {
    let latest = heard_reports(members).map(|report| (report.term, report.leader)).max();
    let leader = latest.and_then(|(_, leader)| leader);
    for member in members {
        member.node.leads = leader == Some(member.node.id);
    }
}

/// Has every node tell how it is; gives the agreed state that they were asked about.
pub(crate) async fn hear_all(api: &Api) -> Revision {
    // A change that is on its way is no difference between the nodes: they get a moment to serve it.
    let at = api.parts.cluster.state().revision();
    let mut own = api.parts.served.clone();
    let own = timeout(Duration::from_millis(CATCH_UP_MS), own.wait_for(|served| *served >= at));
    let path = format!("/v1/node?at_least={at}&wait_ms={CATCH_UP_MS}");
    tokio::join!(async { drop(own.await) }, api.ask_all(&path));
    at
}

/// `GET /v1/weights`: the weights that are set at run time.
pub(crate) async fn weights(
    api: Api,
    Params(ask): Params<ReadParams>,
) -> Result<Json<WeightsReply>> {
    let (state, read) = api.read(ask.consistency).await?;
    let line = |region: &RegionId, pool: Option<String>, of: &RuntimeWeight| WeightLine {
        region: region.to_string(),
        pool,
        declared: of.declared,
        runtime: runtime(of),
    };
    let of_regions = state.weights.regions.iter().map(|(region, of)| line(region, None, of));
    let pools = state.weights.pools.iter();
    let of_pools = pools.map(|((pool, region), of)| line(region, Some(pool.to_string()), of));
    Ok(Json(WeightsReply {
        revision: state.revision(),
        read,
        now_ms: now_ms(&state),
        weights: of_regions.chain(of_pools).collect(),
    }))
}

fn node(api: &Api, line: NodeLine) -> NodeStatus {
    if line.id == api.node_id() {
        let report = Some(api.report());
        return NodeStatus { node: line, heard: true, heard_ms_ago: Some(0), report };
    }
    let last = api.roll.last(line.id);
    let ago = last.as_ref().map(|last_heard| last_heard.at.elapsed());
    NodeStatus {
        node: line,
        heard: ago.is_some_and(|ago| ago < SILENT_AFTER),
        heard_ms_ago: ago.and_then(|ago| u64::try_from(ago.as_millis()).ok()),
        report: last.map(|last_heard| last_heard.report),
    }
}

/// Why this node cannot know what clients get, if it cannot.
fn blind(api: &Api, raft: &RaftStatus) -> Option<String> {
    if api.was_removed() {
        let what = "This node was removed from the cluster, so this status is outdated.";
        return Some(what.to_owned());
    }
    if raft.applied_index == 0 && raft.leader.is_none() {
        let what = "This node has not joined the cluster: it has no data to answer DNS queries.";
        return Some(what.to_owned());
    }
    api.feed_line().filter(|feed| feed.upstream.is_none())?;
    let since = raft.quorum_age_ms.map(|ms| format!(" for {}", span_words(ms / 1_000)));
    Some(format!(
        "This observer has had no contact with the cluster{}: it answers from revision {}, and \
         cannot know what changed since.",
        since.unwrap_or_default(),
        api.served()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::NodeReport;

    #[test]
    fn an_observer_takes_the_leader_from_the_latest_term() {
        let mut members =
            [(1, 4, Some(1)), (2, 5, Some(2)), (3, 5, None)].map(|(id, term, leader)| NodeStatus {
                node: NodeLine { id, ..NodeLine::default() },
                heard: true,
                heard_ms_ago: Some(0),
                report: Some(NodeReport { term, leader, ..NodeReport::default() }),
            });
        mark_reported_leader(&mut members);
        assert_eq!(members.map(|member| member.node.leads), [false, true, false]);
    }
}
