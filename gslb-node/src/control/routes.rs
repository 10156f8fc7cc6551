//! The route tables, which map each path to its handler.

use super::Control;
use super::changes::{drill, make, plan, routes, safety_rule};
use super::cluster::{access, joining, nodes, upgrade};
use super::config::{apply, apps, export, history};
use super::state::{ControlSlot, Starting};
use super::status::{endpoints, explain, flows, names, overview, ready, wait};
use crate::capacity::Capacity;
use crate::context::{ApiError, Context};
use crate::control::http::authenticate::{identify, limit_anonymous, wait_for_dns};
use crate::control::http::removed::mark_removed;
use crate::control::http::repeats::assign_change_id;
use crate::health::Probes;
use crate::hosts::HostNames;
use crate::latency::LatencyTables;
use crate::zones::{NOTIFIED_PATH, SENT_PATH, Zones};
use crate::{
    anycast, audit, backups, capacity, certificates, dns, dnssec, drills, emergency, geoip, health,
    hosts, incidents, latency, probe_first, query_log, sso, takeover, tsig, webhooks, zones,
};
use axum::extract::{DefaultBodyLimit, Request};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, post, put};
use axum::{Extension, Json, Router};
use gslb_api::released_text::NO_SUCH_PATH;
use gslb_api::{ErrorCode, STAYS_PATH};
use gslb_identity::Peer;
use gslb_model::limits::{APP_BYTES_MAX, DOCUMENT_BYTES_MAX};
use std::sync::Arc;

/// Maximum size of a request body other than a configuration, in bytes.
const BODY_MAX: usize = 64 << 10;
/// Maximum size of the body of a request to join or sign in, in bytes.
const JOIN_BODY_MAX: usize = 8 << 10;

/// Builds all routes of the operator API. Except for `/livez`, `/readyz`, `/join` and `/sign-in`, they require a caller that is
/// authenticated by a token or by the `Peer` that [`super::serve_tls`] adds.
pub(crate) fn operator_routes(control: Control) -> Router {
    let large = Router::new()
        .route("/v1/config", get(export::export).put(apply::apply))
        .layer(from_fn_with_state(control.clone(), assign_change_id))
        .layer(DefaultBodyLimit::max(DOCUMENT_BYTES_MAX));
    let apps = Router::new()
        .route("/v1/apps/{app}", get(apps::get).put(apps::put).delete(apps::remove))
        .layer(from_fn_with_state(control.clone(), assign_change_id))
        .layer(DefaultBodyLimit::max(APP_BYTES_MAX));
    let files = Router::new()
        .route("/v1/place-data/files/{name}", put(geoip::routes::upload))
        .route("/v1/place-data/diff", post(geoip::lookup::diff))
        .layer(DefaultBodyLimit::disable());
    let small = small_body_routes()
        .merge(routes::routes())
        .layer(from_fn_with_state(control.clone(), assign_change_id))
        .layer(DefaultBodyLimit::max(BODY_MAX));
    for_known_callers(large.merge(apps).merge(files).merge(small), &control)
        .with_state(control.clone())
        .merge(anonymous_routes(control.clone()))
        .merge(liveness_routes(control))
        .fallback(async || ApiError::not_found(format!("{NO_SUCH_PATH}; the API is under /v1")))
        .method_not_allowed_fallback(async || {
            let message = "this path does not support that method";
            ApiError::new(StatusCode::METHOD_NOT_ALLOWED, ErrorCode::MethodNotAllowed, message)
        })
}

/// Builds the routes whose requests have a small body or none, except for the routes of the table of changes.
fn small_body_routes() -> Router<Control> {
    Router::new()
        .route("/v1/config/sums", get(apply::sums))
        .route("/v1/config/probing", get(probe_first::progress::list))
        .route("/v1/apps", get(apps::list))
        .route("/v1/history", get(history::list))
        .route("/v1/history/diff", get(history::compare))
        .route("/v1/history/{revision}/undo", post(history::undo))
        .route("/v1/history/{revision}/restore", post(history::restore))
        .route("/v1/weights", get(overview::weights))
        .route("/v1/overrides", get(endpoints::overrides))
        .route("/v1/emergency-changes", get(emergency::routes::list))
        .route("/v1/emergency-changes/{id}", get(emergency::routes::nodes))
        .route("/v1/drills", get(drills::reports::list).post(drill::start))
        .route("/v1/drill-schedules", get(drills::schedules::list))
        .route("/v1/rules", get(safety_rule::list))
        .route("/v1/anycast", get(anycast::status::sites))
        .route("/v1/dnssec", get(dnssec::routes::signed_zones))
        .route("/v1/changes", post(make::make))
        .route("/v1/plan", post(plan::plan))
        .route("/v1/status", get(overview::status))
        .route("/v1/names", get(names::names))
        .route("/v1/pools", get(names::pools))
        .route("/v1/policies/{policy}", get(export::policy))
        .route("/v1/traffic", get(flows::traffic_flows))
        .route("/v1/load", get(capacity::history::load))
        .route("/v1/region-loss", get(capacity::region_loss::report::region_loss))
        .route("/v1/openapi.json", get(ready::openapi))
        .route("/v1/node", get(wait::node))
        .route("/v1/node/xdp", put(dns::xdp::switch_xdp))
        .route("/v1/wait", get(wait::wait))
        .route("/v1/health", get(endpoints::health))
        .route("/v1/turns", get(health::routes::transitions))
        .route("/v1/pulses/{endpoint}", post(health::routes::heartbeat))
        .route("/v1/events", get(incidents::history::routes::events))
        .route("/v1/report", get(incidents::history::routes::report))
        .route("/v1/webhooks", get(webhooks::routes::list))
        .route("/v1/webhooks/{name}/test", post(webhooks::routes::test))
        .route("/v1/explain", get(explain::explain))
        .route("/v1/queries", get(query_log::routes::queries))
        .route("/v1/latency", get(latency::routes::latency))
        .route("/v1/latency/reports", post(latency::routes::report))
        .route("/v1/place-data", get(geoip::routes::place_data))
        .route("/v1/place-data/lookup", get(geoip::lookup::lookup))
        .route("/v1/records", get(zones::routes::records))
        .route("/v1/keys", get(tsig::routes::keys))
        .route("/v1/zones", get(zones::routes::zones))
        .route("/v1/zones/export", get(zones::secondary::export::export_zone))
        .route("/v1/secondaries", get(zones::routes::secondaries))
        .route("/v1/nodes", get(nodes::list).post(nodes::add))
        .route("/v1/nodes/{node}", delete(nodes::remove))
        .route("/v1/takeovers", get(takeover::routes::list_takeovers))
        .route("/v1/takeovers", post(takeover::routes::take_over))
        .route("/v1/takeovers/choice", post(takeover::routes::choose_side))
        .route("/v1/upgrade/finish", post(upgrade::finish_upgrade))
        .route("/v1/audit", get(audit::routes::audit))
        .route("/v1/audit/retention", get(audit::routes::retention))
        .route("/v1/audit/verify", get(audit::routes::verify))
        .route("/v1/whoami", get(access::whoami))
        .route("/v1/users", get(access::users))
        .route("/v1/providers", get(sso::settings::list))
        .route("/v1/tokens", get(access::tokens))
        .route("/v1/invites", get(joining::list).post(joining::put))
        .route("/v1/issuer", put(joining::put_issuer))
        .route("/metrics", get(ready::metrics))
        .route("/v1/snapshot", get(backups::archive::save))
}

/// Adds the middleware for authenticated routes. The check for a removed node runs before authentication, because a
/// removed node's users and tokens are out of date.
fn for_known_callers(routes: Router<Control>, control: &Control) -> Router<Control> {
    let routes = routes.layer(from_fn_with_state(control.clone(), wait_for_dns));
    let routes = routes.layer(from_fn_with_state(control.clone(), identify));
    routes.layer(from_fn_with_state(control.clone(), mark_removed))
}

/// Builds the routes for a node that has a token but no certificate yet, and for people who sign in. They are
/// unauthenticated and rate-limited.
fn anonymous_routes(control: Control) -> Router {
    Router::new()
        .route("/join", post(joining::join))
        .route("/sign-in", get(sso::sign_in::providers))
        .route("/sign-in/browser", post(sso::sign_in::browser))
        .route("/sign-in/device", post(sso::sign_in::device))
        .route("/sign-in/finish", post(sso::sign_in::finish))
        .layer(DefaultBodyLimit::max(JOIN_BODY_MAX))
        .layer(from_fn_with_state(control.clone(), limit_anonymous))
        .with_state(control)
}

/// Builds the unauthenticated liveness and readiness routes.
fn liveness_routes(control: Control) -> Router {
    Router::new()
        .route("/livez", get(ready::live))
        .route("/readyz", get(ready::ready))
        .with_state(control)
}

/// Builds `/livez`, `/readyz` and `/metrics` for the plain HTTP listener on loopback, which load balancers and
/// Prometheus use.
pub(crate) fn probe_routes(control: Control) -> Router {
    let metrics = Router::new().route("/metrics", get(ready::metrics)).with_state(control.clone());
    metrics.merge(liveness_routes(control))
}

/// Builds the routes that other nodes call in addition to Raft. They return 503 until the node has started and `slot`
/// is filled.
pub(crate) fn peer_routes(slot: ControlSlot) -> Router {
    let for_members = Router::new()
        .route("/v1/observers", get(async |context: Arc<Context>| Json(context.observer_reports())))
        .route(
            capacity::demand::PEER_PATH,
            get(async |capacity: Arc<Capacity>| capacity.encoded_demand_reports().await),
        )
        .route(
            latency::rtt::PEER_PATH,
            get(async |tables: Arc<LatencyTables>| tables.encoded_samples()),
        )
        .route(
            hosts::peers::PEER_PATH,
            get(async |own: Arc<HostNames>| hosts::peers::encode_lookups(&own))
                .post(hosts::peers::look_up_for_peer),
        )
        .route(&format!("{}{{sha256}}", geoip::routes::PEER_PATH), get(geoip::routes::piece))
        .route(incidents::history::fill::PEER_PATH, get(incidents::history::fill::page))
        .route(NOTIFIED_PATH, post(zones::secondary::notify::from_peer))
        .route(SENT_PATH, get(async |zones: Arc<Zones>| Json(zones.transfers_sent())))
        .route(
            probe_first::round::PEER_PATH,
            post(probe_first::round::probe_for_peer)
                .layer(DefaultBodyLimit::max(DOCUMENT_BYTES_MAX)),
        )
        .route("/v1/probes", get(async |probes: Arc<Probes>| Json(probes.lines())))
        .route("/v1/pulses/{endpoint}", post(health::routes::peer_heartbeat))
        .route(health::hints::PEER_PATH, post(health::hints::receive))
        .layer(from_fn(only_members));
    Router::new()
        .route("/v1/node", get(wait::node))
        .route("/v1/certificate", post(certificates::issuing::certificate))
        .route("/v1/audit/records", get(audit::routes::records))
        .route(&format!("{STAYS_PATH}{{family}}"), post(anycast::status::peer_stays))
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
