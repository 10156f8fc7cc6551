//! Which path leads to which handler.

use super::api::{Api, ApiSlot, Starting};
use super::changes::{make, plan, routes, safety_rule};
use super::cluster::{access, joining, nodes};
use super::config::{apply, history};
use super::status::{endpoints, explain, overview, ready, wait};
use crate::control::http::authenticate::{after_dns, identify, slow_down};
use crate::control::http::removed::mark_removed;
use crate::control::http::repeats::tell_repeats;
use crate::control::{ApiError, Result};
use crate::zones::{NOTIFIED_PATH, SENT_PATH};
use crate::{
    anycast, audit, backups, capacity, dnssec, drills, geoip, health, hosts, latency, query_log,
    tsig, zones,
};
use axum::extract::{DefaultBodyLimit, Path, Request};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, post, put};
use axum::{Extension, Json, Router};
use gslb_api::released_text::NO_SUCH_PATH;
use gslb_api::{ErrorCode, PLACE_FILES_PATH, STAYS_PATH};
use gslb_identity::Peer;
use gslb_model::limits::DOCUMENT_BYTES_MAX;

/// Longest body of a request that is no configuration.
const BODY_MAX: usize = 64 << 10;
/// Longest body of a request to join.
const JOIN_BODY_MAX: usize = 8 << 10;

/// Every route of the operators' API. All but `/livez`, `/readyz` and `/join` need a caller that is known, by the
/// `Peer` that [`super::serve_tls`] adds or by a token.
pub fn operator_routes(api: Api) -> Router {
    let large = Router::new()
        .route("/v1/config", get(apply::export).put(apply::apply))
        .layer(from_fn_with_state(api.clone(), tell_repeats))
        .layer(DefaultBodyLimit::max(DOCUMENT_BYTES_MAX));
    let files = Router::new()
        .route(&format!("{PLACE_FILES_PATH}{{name}}"), put(geoip::routes::upload))
        .route("/v1/place-data/diff", post(geoip::lookup::diff))
        .layer(DefaultBodyLimit::disable());
    let small = Router::new()
        .route("/v1/config/sums", get(apply::sums))
        .route("/v1/history", get(history::list))
        .route("/v1/history/diff", get(history::compare))
        .route("/v1/history/{revision}/undo", post(history::undo))
        .route("/v1/history/{revision}/restore", post(history::restore))
        .route("/v1/weights", get(overview::weights))
        .route("/v1/overrides", get(endpoints::overrides))
        .route("/v1/drills", get(drills::reports::list).post(drills::reports::start))
        .route("/v1/drill-schedules", get(drills::schedules::list))
        .route("/v1/rules", get(safety_rule::list))
        .route("/v1/anycast", get(anycast::status::sites))
        .route("/v1/dnssec", get(dnssec::routes::signed_zones))
        .route("/v1/changes", post(make::make))
        .route("/v1/plan", post(plan::plan))
        .route("/v1/status", get(overview::status))
        .route("/v1/traffic", get(capacity::flows::traffic_flows))
        .route("/v1/load", get(capacity::history::load))
        .route("/v1/openapi.json", get(ready::openapi))
        .route("/v1/node", get(wait::node))
        .route("/v1/wait", get(wait::wait))
        .route("/v1/health", get(endpoints::health))
        .route("/v1/turns", get(health::routes::transitions))
        .route("/v1/pulses/{endpoint}", post(health::routes::heartbeat))
        .route("/v1/explain", get(explain::explain))
        .route("/v1/queries", get(query_log::routes::queries))
        .route("/v1/latency", get(latency::routes::latency))
        .route("/v1/latency/reports", post(latency::routes::report))
        .route("/v1/place-data", get(geoip::routes::place_data))
        .route("/v1/place-data/lookup", get(geoip::lookup::lookup))
        .route("/v1/records", get(zones::routes::records))
        .route("/v1/keys", get(tsig::routes::keys))
        .route("/v1/zones", get(zones::routes::zones))
        .route("/v1/secondaries", get(zones::routes::secondaries))
        .route("/v1/nodes", get(nodes::list).post(nodes::add))
        .route("/v1/nodes/{node}", delete(nodes::remove))
        .route("/v1/audit", get(audit::routes::audit))
        .route("/v1/audit/retention", get(audit::routes::retention))
        .route("/v1/audit/verify", get(audit::routes::verify))
        .route("/v1/whoami", get(access::whoami))
        .route("/v1/users", get(access::users))
        .route("/v1/tokens", get(access::tokens))
        .route("/v1/invites", get(joining::list).post(joining::put))
        .route("/v1/issuer", put(joining::put_issuer))
        .route("/metrics", get(ready::metrics))
        .route("/v1/snapshot", get(backups::archive::save))
        .merge(routes::routes())
        .layer(from_fn_with_state(api.clone(), tell_repeats))
        .layer(DefaultBodyLimit::max(BODY_MAX));
    for_known_callers(large.merge(files).merge(small), &api)
        .with_state(api.clone())
        .merge(join_route(api.clone()))
        .merge(liveness_routes(api))
        .fallback(async || ApiError::not_found(format!("{NO_SUCH_PATH}; the API is under /v1")))
        .method_not_allowed_fallback(async || {
            let what = "this path does not support that method";
            ApiError::new(StatusCode::METHOD_NOT_ALLOWED, ErrorCode::MethodNotAllowed, what)
        })
}

/// Whether this node is the one to ask comes first: one that was removed does not know everybody. Then, who asks.
fn for_known_callers(routes: Router<Api>, api: &Api) -> Router<Api> {
    let routes = routes.layer(from_fn_with_state(api.clone(), after_dns));
    let routes = routes.layer(from_fn_with_state(api.clone(), identify));
    routes.layer(from_fn_with_state(api.clone(), mark_removed))
}

/// `/join`: for a node that has a token and no certificate yet. Open to all, and rate-limited.
fn join_route(api: Api) -> Router {
    Router::new()
        .route("/join", post(joining::join))
        .layer(DefaultBodyLimit::max(JOIN_BODY_MAX))
        .layer(from_fn_with_state(api.clone(), slow_down))
        .with_state(api)
}

/// `/livez`, `/readyz` and `/metrics` for the plain listener on loopback: what load balancers and
/// Prometheus ask.
pub fn probe_routes(api: Api) -> Router {
    let metrics = Router::new().route("/metrics", get(ready::metrics)).with_state(api.clone());
    metrics.merge(liveness_routes(api))
}

/// What everybody may ask: whether the node lives, and whether it should be sent queries.
fn liveness_routes(api: Api) -> Router {
    Router::new()
        .route("/livez", get(ready::live))
        .route("/readyz", get(ready::ready))
        .with_state(api)
}

/// What the other nodes ask this one, beside Raft; 503 until the slot is filled.
pub fn peer_routes(slot: ApiSlot) -> Router {
    let for_members = Router::new()
        .route("/v1/observers", get(async |api: Api| Json(api.observer_reports())))
        .route(capacity::demand::PEER_PATH, get(async |api: Api| api.told_demands().await))
        .route(latency::rtt::PEER_PATH, get(async |api: Api| api.told_round_trips()))
        .route(hosts::peers::PEER_PATH, get(async |api: Api| api.told_hosts()))
        .route(&format!("{}{{sha256}}", geoip::routes::PEER_PATH), get(geoip::routes::piece))
        .route(NOTIFIED_PATH, post(async |api: Api, zone: String| api.note_notify(&zone)))
        .route(SENT_PATH, get(async |api: Api| Json(api.transfers_sent())))
        .route("/v1/probes", get(async |api: Api| Json(api.parts.local.probes())))
        .route("/v1/pulses/{endpoint}", post(peer_heartbeat))
        .layer(from_fn(only_members));
    Router::new()
        .route("/v1/node", get(wait::node))
        .route("/v1/certificate", post(joining::certificate))
        .route("/v1/audit/records", get(audit::routes::records))
        .route(&format!("{STAYS_PATH}{{family}}"), post(peer_stays))
        .route(zones::update::forward::PEER_PATH, post(zones::update::forward::from_observer))
        .merge(for_members)
        .layer(DefaultBodyLimit::max(BODY_MAX))
        .with_state(Starting(slot))
}

async fn only_members(Extension(peer): Extension<Peer>, request: Request, next: Next) -> Response {
    match peer {
        Peer::Node(_) => next.run(request).await,
        _ => ApiError::forbidden("only members may use this path").into_response(),
    }
}

async fn peer_heartbeat(api: Api, Path(endpoint): Path<String>) -> StatusCode {
    let heard = endpoint.parse().is_ok_and(|id| api.parts.local.heartbeat(&id));
    if heard { StatusCode::OK } else { StatusCode::NOT_FOUND }
}

/// For how long this node stays announced, ms, so that another one may withdraw its routes; none: it may not stay.
async fn peer_stays(
    api: Api,
    Extension(peer): Extension<Peer>,
    Path(family): Path<String>,
) -> Result<Json<Option<u64>>> {
    if !matches!(peer, Peer::Node(_) | Peer::Observer(_)) {
        return Err(ApiError::forbidden("only nodes may use this path"));
    }
    Ok(Json(family.parse().ok().and_then(|family| api.parts.local.stay_announced(family))))
}
