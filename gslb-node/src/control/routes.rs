//! The route tables, which map each path to its handler.

use super::Control;
use super::changes::{drill, make, plan, routes, safety_rule};
use super::cluster::{access, joining, nodes, upgrade};
use super::config::{apply, apps, export, history};
use super::state::{ControlSlot, Starting};
use super::status::{endpoints, explain, flows, names, overview, ready, settings, wait};
use crate::capacity::Capacity;
use crate::context::{ApiError, Context};
use crate::control::http::authenticate::{Access, identify, limit_anonymous, wait_for_dns};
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
use axum::routing::{MethodRouter, delete, get, post, put};
use axum::{Extension, Json, Router};
use gslb_api::{ErrorCode, STAYS_PATH};
use gslb_identity::Peer;
use gslb_model::limits::{APP_BYTES_MAX, DOCUMENT_BYTES_MAX};
use gslb_state::access::Action;
use std::sync::Arc;

/// Maximum size of a request body other than a configuration, in bytes.
const BODY_MAX: usize = 64 << 10;
/// Maximum size of the body of a request to join or sign in, in bytes.
const JOIN_BODY_MAX: usize = 8 << 10;

const READ: Access = Access::to(Action::Read);
const CHANGE: Access = Access::to(Action::Change);

/// The routes for authenticated callers. A route cannot be added without its action.
struct Routes<'c> {
    router: Router<Control>,
    control: &'c Control,
    /// `None` for streamed bodies, which have no change ID.
    body_max: Option<usize>,
}

impl<'c> Routes<'c> {
    fn new(control: &'c Control, body_max: Option<usize>) -> Self {
        Self { router: Router::new(), control, body_max }
    }

    fn route(self, path: &str, access: Access, handler: MethodRouter<Control>) -> Self {
        let handler = match self.body_max {
            Some(bytes) => handler.route_layer((
                DefaultBodyLimit::max(bytes),
                from_fn_with_state(self.control.clone(), assign_change_id),
            )),
            None => handler.route_layer(DefaultBodyLimit::disable()),
        };
        let checks = (
            Extension(access),
            from_fn_with_state(self.control.clone(), identify),
            from_fn_with_state(self.control.clone(), wait_for_dns),
        );
        Self { router: self.router.route(path, handler.route_layer(checks)), ..self }
    }
}

/// Builds all routes of the operator API. Except for `/livez`, `/readyz`, `/join` and `/sign-in`, they require a caller that is
/// authenticated by a token or by the `Peer` that [`super::serve_tls`] adds.
pub(crate) fn operator_routes(control: Control) -> Router {
    let large = Routes::new(&control, Some(DOCUMENT_BYTES_MAX))
        .route("/v1/config", READ, get(export::export))
        .route("/v1/config", CHANGE, put(apply::apply));
    let apps = Routes::new(&control, Some(APP_BYTES_MAX))
        .route("/v1/apps/{app}", READ, get(apps::get))
        .route("/v1/apps/{app}", CHANGE, put(apps::put))
        .route("/v1/apps/{app}", CHANGE, delete(apps::remove));
    let files = Routes::new(&control, None)
        .route("/v1/place-data/files/{name}", CHANGE, put(geoip::routes::upload))
        .route("/v1/place-data/diff", READ.and_observers(), post(geoip::lookup::diff));
    let small = cluster_routes(traffic_routes(Routes::new(&control, Some(BODY_MAX))));
    let small =
        routes::routes().fold(small, |all, (path, handler)| all.route(path, CHANGE, handler));
    [large, apps, files, small]
        .into_iter()
        .fold(Router::new(), |all, part| all.merge(part.router))
        // This runs before authentication, because a removed node's users and tokens are out of date.
        .layer(from_fn_with_state(control.clone(), mark_removed))
        .with_state(control.clone())
        .merge(anonymous_routes(control.clone()))
        .merge(liveness_routes(control))
        .fallback(async || ApiError::not_found("there is no such path; the API is under /v1"))
        .method_not_allowed_fallback(async || {
            let message = "this path does not support that method";
            ApiError::new(StatusCode::METHOD_NOT_ALLOWED, ErrorCode::MethodNotAllowed, message)
        })
}

fn traffic_routes(routes: Routes<'_>) -> Routes<'_> {
    routes
        .route("/v1/config/sums", READ, get(apply::sums))
        .route("/v1/config/probing", READ, get(probe_first::progress::list))
        .route("/v1/apps", READ, get(apps::list))
        .route("/v1/history", READ, get(history::list))
        .route("/v1/history/diff", READ, get(history::compare))
        .route("/v1/history/{revision}/undo", CHANGE, post(history::undo))
        .route("/v1/history/{revision}/restore", CHANGE, post(history::restore))
        .route("/v1/settings", READ, get(settings::runtime_settings))
        .route("/v1/weights", READ.and_observers(), get(overview::weights))
        .route("/v1/overrides", READ.and_observers(), get(endpoints::overrides))
        .route("/v1/emergency-changes", READ.and_observers(), get(emergency::routes::list))
        .route("/v1/emergency-changes/{id}", READ, get(emergency::routes::nodes))
        .route("/v1/drills", READ, get(drills::reports::list))
        .route("/v1/drills", CHANGE, post(drill::start))
        .route("/v1/drill-schedules", READ, get(drills::schedules::list))
        .route("/v1/rules", READ, get(safety_rule::list))
        .route("/v1/anycast", READ, get(anycast::status::sites))
        .route("/v1/dnssec", READ, get(dnssec::routes::signed_zones))
        .route("/v1/changes", CHANGE, post(make::make))
        .route("/v1/plan", CHANGE, post(plan::plan))
        .route("/v1/status", READ.and_observers(), get(overview::status))
        .route("/v1/names", READ, get(names::names))
        .route("/v1/pools", READ, get(names::pools))
        .route("/v1/policies/{policy}", READ, get(export::policy))
        .route("/v1/traffic", READ, get(flows::traffic_flows))
        .route("/v1/load", READ, get(capacity::history::load))
        .route("/v1/last-hour", READ, get(capacity::last_hour::routes::last_hour))
        .route("/v1/region-loss", READ, get(capacity::region_loss::report::region_loss))
        .route("/v1/openapi.json", READ, get(ready::openapi))
        .route("/v1/node", READ.and_observers().and_witnesses(), get(wait::node))
        .route(
            "/v1/node/xdp",
            Access::to(Action::SwitchXdp).and_observers(),
            put(dns::xdp::switch_xdp),
        )
        .route("/v1/wait", READ.and_observers(), get(wait::wait))
        .route("/v1/health", READ, get(endpoints::health))
        .route("/v1/turns", READ, get(health::routes::transitions))
        .route(
            "/v1/pulses/{endpoint}",
            Access::to(Action::PushHealth(None)),
            post(health::routes::heartbeat),
        )
        .route("/v1/events", READ, get(incidents::history::routes::events))
        .route("/v1/report", READ, get(incidents::history::routes::report))
        .route("/v1/webhooks", READ, get(webhooks::routes::list))
        .route(
            "/v1/webhooks/{name}/test",
            Access::to(Action::TestWebhook),
            post(webhooks::routes::test),
        )
        .route("/v1/explain", READ.and_observers(), get(explain::explain))
        .route(
            "/v1/queries",
            Access::to(Action::ReadQueries(None)).and_observers(),
            get(query_log::routes::queries),
        )
        .route("/v1/latency", READ, get(latency::routes::latency))
        .route(
            "/v1/latency/reports",
            Access::to(Action::ReportRtts(None)),
            post(latency::routes::report),
        )
        .route("/v1/place-data", READ, get(geoip::routes::place_data))
        .route("/v1/place-data/lookup", READ, get(geoip::lookup::lookup))
}

fn cluster_routes(routes: Routes<'_>) -> Routes<'_> {
    routes
        .route("/v1/records", READ, get(zones::routes::records))
        .route("/v1/keys", READ, get(tsig::routes::keys))
        .route("/v1/zones", READ, get(zones::routes::zones))
        .route("/v1/zones/export", READ, get(zones::secondary::export::export_zone))
        .route("/v1/secondaries", READ, get(zones::routes::secondaries))
        .route("/v1/nodes", READ.and_observers().and_witnesses(), get(nodes::list))
        .route("/v1/nodes", CHANGE, post(nodes::add))
        .route("/v1/nodes/{node}", CHANGE, delete(nodes::remove))
        .route("/v1/takeovers", READ, get(takeover::routes::list_takeovers))
        .route("/v1/takeovers", Access::to(Action::TakeOver), post(takeover::routes::take_over))
        .route(
            "/v1/takeovers/choice",
            Access::to(Action::TakeOver),
            post(takeover::routes::choose_side),
        )
        .route("/v1/upgrade/finish", CHANGE, post(upgrade::finish_upgrade))
        .route("/v1/audit", READ, get(audit::routes::audit))
        .route("/v1/audit/retention", READ, get(audit::routes::retention))
        .route("/v1/audit/verify", READ.and_witnesses(), get(audit::routes::verify))
        .route("/v1/whoami", Access::to(Action::Identify).and_witnesses(), get(access::whoami))
        .route("/v1/users", READ, get(access::users))
        .route("/v1/providers", READ, get(sso::settings::list))
        .route("/v1/tokens", READ, get(access::tokens))
        .route("/v1/invites", READ, get(joining::list))
        .route("/v1/invites", CHANGE, post(joining::put))
        .route("/v1/issuer", CHANGE, put(joining::put_issuer))
        .route("/metrics", READ.and_observers().and_witnesses(), get(ready::metrics))
        .route("/v1/snapshot", Access::to(Action::SaveBackup), get(backups::archive::save))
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
        .route(capacity::last_hour::routes::PEER_PATH, get(capacity::last_hour::routes::for_peer))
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
