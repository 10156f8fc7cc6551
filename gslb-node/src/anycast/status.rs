//! API handlers that report which sites announce the anycast addresses.

use super::Anycast;
use crate::context::reports::{Reports, known_nodes};
use crate::context::text::node_name;
use crate::context::{ApiError, Params, Result, now_ms};
use axum::extract::Path;
use axum::{Extension, Json};
use gslb_api::{AnycastReply, NodeStatus, ReadParams, RouteState, SiteLine, SiteNode};
use gslb_clock as clock;
use gslb_identity::Peer;
use gslb_state::State;
use gslb_state::anycast::{Condition, Route};
use std::sync::Arc;

/// Handles the operation `GetAnycast`.
pub(crate) async fn sites(
    reports: Arc<Reports>,
    Params(params): Params<ReadParams>,
) -> Result<Json<AnycastReply>> {
    reports.context.poll_all("/v1/node").await;
    let (state, read) = reports.context.read(params.consistency).await?;
    let raft = reports.context.cluster.status();
    let (mut nodes, observers) = known_nodes(&reports, &state, &raft).await;
    nodes.extend(observers);
    Ok(Json(AnycastReply {
        revision: state.revision(),
        read,
        now_ms: now_ms(&state),
        min_sites: state.anycast.min_sites,
        least: state.anycast.required_sites() as u64,
        sites: site_lines(&state, &nodes),
    }))
}

pub(crate) fn site_lines(state: &State, nodes: &[NodeStatus]) -> Vec<SiteLine> {
    let anycast = &state.anycast;
    let line = |(name, site): (&String, &gslb_state::anycast::Site)| {
        let at_site = anycast.announcers.iter().filter(|(_, announcer)| announcer.site == *name);
        let nodes = at_site.map(|(id, _)| {
            let status = nodes.iter().find(|node| node.node.id == *id);
            let node = status.map_or_else(|| id.to_string(), |node| node.node.name.clone());
            let current = status.filter(|node| node.heard).and_then(|node| node.report.as_ref());
            let ago = status.filter(|node| !node.heard).and_then(|node| node.heard_ms_ago);
            SiteNode {
                node,
                report: current.and_then(|report| report.anycast.clone()),
                unknown_since_ms: ago.map(|ago| clock::unix_ms().saturating_sub(ago)),
            }
        });
        let nodes: Vec<SiteNode> = nodes.collect();
        let is_draining = |node: &SiteNode| {
            node.report.as_ref().is_some_and(|report| report.route == RouteState::Draining)
        };
        let is_draining = site.route == Route::Drained && nodes.iter().any(is_draining);
        SiteLine {
            site: name.clone(),
            route: if is_draining { RouteState::Draining } else { site.route.into() },
            since_ms: site.since_ms,
            why: withdrawal_reason(state, name, site.route, &nodes),
            ends_ms: anycast.overrides.get(name).and_then(|site_override| site_override.expires_ms),
            nodes,
        }
    };
    anycast.sites.iter().map(line).collect()
}

/// Returns the reason why a site is withdrawn. For a site that is kept announced as a last resort, returns the reason
/// why it would otherwise be withdrawn.
fn withdrawal_reason(state: &State, site: &str, route: Route, nodes: &[SiteNode]) -> String {
    if route == Route::Announced {
        return String::new();
    }
    if route == Route::Gone {
        let problems = nodes.iter().map(|node| {
            let problem = match &node.report {
                None => "does not answer",
                Some(report) => match &report.failing {
                    Some(reason) => return format!("node {}: {reason}", node.node),
                    None => "has no session with a router",
                },
            };
            format!("node {} {problem}", node.node)
        });
        return problems.collect::<Vec<_>>().join("; ");
    }
    let at_site = state.anycast.announcers.values().filter(|announcer| announcer.site == site);
    let failing = at_site.filter_map(|announcer| match &announcer.condition {
        Condition::Failing(reason) => Some(format!("no answer at {reason}")),
        Condition::Well | Condition::Gone => None,
    });
    let drained = state
        .anycast
        .announcers
        .iter()
        .filter(|(_, announcer)| announcer.site == site && announcer.is_drained);
    let drained = drained.map(|(id, _)| format!("node {} is drained", node_name(state, *id)));
    let set = state.anycast.overrides.get(site);
    let set = set.map(|site_override| {
        format!("{} by {}: {}", site_override.kind, site_override.owner, site_override.reason)
    });
    failing.chain(drained).chain(set).collect::<Vec<_>>().join("; ")
}

/// Handles another node's request for a promise to stay announced, which lets that node withdraw its routes. Returns
/// the duration of the promise in ms, or `None` if this node refuses.
pub(crate) async fn peer_stays(
    anycast: Arc<Anycast>,
    Extension(peer): Extension<Peer>,
    Path(family): Path<String>,
) -> Result<Json<Option<u64>>> {
    if !matches!(peer, Peer::Node(_) | Peer::Observer(_)) {
        return Err(ApiError::forbidden("only nodes may use this path"));
    }
    Ok(Json(family.parse().ok().and_then(|family| anycast.stay_announced(family))))
}
