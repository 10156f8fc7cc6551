//! API handlers that report which sites announce the anycast addresses.

use super::Anycast;
use crate::context::reports::{Reports, known_nodes};
use crate::context::words::node_name;
use crate::context::{ApiError, Params, Result, now_ms};
use axum::extract::Path;
use axum::{Extension, Json};
use gslb_api::{AnycastReply, NodeStatus, ReadParams, RouteState, SiteLine, SiteNode};
use gslb_clock as clock;
use gslb_identity::Peer;
use gslb_state::State as Agreed;
use gslb_state::anycast::{Condition, Route};
use std::sync::Arc;

/// Handles `GET /v1/anycast`. Returns each site with its route state, its routers, and the time and reason of the last
/// change.
pub(crate) async fn sites(
    reports: Arc<Reports>,
    Params(ask): Params<ReadParams>,
) -> Result<Json<AnycastReply>> {
    reports.context.ask_all("/v1/node").await;
    let (state, read) = reports.context.read(ask.consistency).await?;
    let raft = reports.context.cluster.status();
    let (mut nodes, observers) = known_nodes(&reports, &state, &raft).await;
    nodes.extend(observers);
    Ok(Json(AnycastReply {
        revision: state.revision(),
        read,
        now_ms: now_ms(&state),
        min_sites: state.anycast.min_sites,
        least: state.anycast.least() as u64,
        sites: site_lines(&state, &nodes),
    }))
}

pub(crate) fn site_lines(state: &Agreed, nodes: &[NodeStatus]) -> Vec<SiteLine> {
    let anycast = &state.anycast;
    let line = |(name, site): (&String, &gslb_state::anycast::Site)| {
        let own = anycast.announcers.iter().filter(|(_, of)| of.site == *name);
        let nodes = own.map(|(id, _)| {
            let status = nodes.iter().find(|node| node.node.id == *id);
            let node = status.map_or_else(|| id.to_string(), |node| node.node.name.clone());
            let heard = status.filter(|node| node.heard).and_then(|node| node.report.as_ref());
            let ago = status.filter(|node| !node.heard).and_then(|node| node.heard_ms_ago);
            SiteNode {
                node,
                report: heard.and_then(|report| report.anycast.clone()),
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
            why: why(state, name, site.route, &nodes),
            ends_ms: anycast.overrides.get(name).and_then(|of| of.expires_ms),
            nodes,
        }
    };
    anycast.sites.iter().map(line).collect()
}

/// Returns the reason why a site is withdrawn, or why it should be although it is kept announced.
fn why(state: &Agreed, site: &str, route: Route, nodes: &[SiteNode]) -> String {
    if route == Route::Announced {
        return String::new();
    }
    if route == Route::Gone {
        let told = nodes.iter().map(|node| {
            let what = match &node.report {
                None => "does not answer",
                Some(report) => match &report.failing {
                    Some(why) => return format!("node {}: {why}", node.node),
                    None => "has no session with a router",
                },
            };
            format!("node {} {what}", node.node)
        });
        return told.collect::<Vec<_>>().join("; ");
    }
    let there = state.anycast.announcers.values().filter(|of| of.site == site);
    let failing = there.filter_map(|of| match &of.condition {
        Condition::Failing(why) => Some(format!("no answer at {why}")),
        Condition::Well | Condition::Gone => None,
    });
    let drained =
        state.anycast.announcers.iter().filter(|(_, of)| of.site == site && of.is_drained);
    let drained = drained.map(|(id, _)| format!("node {} is drained", node_name(state, *id)));
    let set = state.anycast.overrides.get(site);
    let set = set.map(|of| format!("{} by {}: {}", of.kind, of.owner, of.reason));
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
