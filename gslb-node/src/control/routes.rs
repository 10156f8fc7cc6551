//! The route tables, which map each operation of the API, and each path for other nodes, to its handler.

use super::Control;
use super::changes::{drill, make, plan, routes, safety_rule};
use super::cluster::{access, joining, nodes, upgrade};
use super::config::{apply, apps, export, history};
use super::state::{ControlSlot, Starting};
use super::status::{endpoints, explain, flows, names, overview, ready, settings, wait};
use crate::capacity::Capacity;
use crate::context::{ApiError, Context};
use crate::control::http::authenticate::{Access, identify, limit_anonymous, wait_for_dns};
use crate::control::http::contract::{Handles, serve};
use crate::control::http::removed::mark_removed;
use crate::control::http::repeats::assign_change_id;
use crate::hosts::HostNames;
use crate::latency::LatencyTables;
use crate::zones::{NOTIFIED_PATH, SENT_PATH, Zones};
use crate::{
    anycast, audit, backups, capacity, certificates, dns, dnssec, drills, emergency, geoip, health,
    hosts, incidents, latency, probe_first, query_log, sso, takeover, tsig, webhooks, zones,
};
use axum::extract::{DefaultBodyLimit, Request};
use axum::handler::Handler;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get, post};
use axum::{Extension, Json, Router};
use gslb_api::operations::{self as api, Operation};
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

    fn route<O: Operation, H, T: 'static>(self, operation: O, access: Access, handler: H) -> Self
    where
        H: Handler<T, Control> + Handles<O, T>,
    {
        self.add(O::PATH, access, serve(operation, handler))
    }

    fn add(self, path: &str, access: Access, handler: MethodRouter<Control>) -> Self {
        let handler = match self.body_max {
            Some(bytes) => {
                handler.route_layer((DefaultBodyLimit::max(bytes), from_fn(assign_change_id)))
            }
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
        .route(api::ExportConfig, READ, export::export)
        .route(api::PutConfig, CHANGE, apply::apply);
    let apps = Routes::new(&control, Some(APP_BYTES_MAX))
        .route(api::GetApp, READ, apps::get)
        .route(api::PutApp, CHANGE, apps::put)
        .route(api::RemoveApp, CHANGE, apps::remove);
    let files = Routes::new(&control, None)
        .route(api::UploadGeoIp, CHANGE, geoip::routes::upload)
        .route(api::CompareGeoIp, READ.and_observers(), geoip::lookup::diff);
    let small = cluster_routes(traffic_routes(Routes::new(&control, Some(BODY_MAX))));
    let small = routes::routes().fold(small, |all, (path, handler)| all.add(path, CHANGE, handler));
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
        .route(api::GetConfigSums, READ, apply::sums)
        .route(api::ListProbeRounds, READ, probe_first::progress::list)
        .route(api::ListApps, READ, apps::list)
        .route(api::ListHistory, READ, history::list)
        .route(api::CompareRevisions, READ, history::compare)
        .route(api::UndoRevision, CHANGE, history::undo)
        .route(api::RestoreRevision, CHANGE, history::restore)
        .route(api::ListSettings, READ, settings::runtime_settings)
        .route(api::ListWeights, READ.and_observers(), overview::weights)
        .route(api::ListOverrides, READ.and_observers(), endpoints::overrides)
        .route(api::ListEmergencyChanges, READ.and_observers(), emergency::routes::list)
        .route(api::GetEmergencyDelivery, READ, emergency::routes::nodes)
        .route(api::ListDrills, READ, drills::reports::list)
        .route(api::StartDrill, CHANGE, drill::start)
        .route(api::ListSchedules, READ, drills::schedules::list)
        .route(api::ListRules, READ, safety_rule::list)
        .route(api::GetAnycast, READ, anycast::status::sites)
        .route(api::GetDnssec, READ, dnssec::routes::signed_zones)
        .route(api::MakeChange, CHANGE, make::make)
        .route(api::PlanChange, CHANGE, plan::plan)
        .route(api::GetStatus, READ.and_observers(), overview::status)
        .route(api::ListNames, READ, names::names)
        .route(api::ListPools, READ, names::pools)
        .route(api::GetPolicy, READ, export::policy)
        .route(api::GetTraffic, READ, flows::traffic_flows)
        .route(api::GetLoad, READ, capacity::history::load)
        .route(api::GetLastHour, READ, capacity::last_hour::routes::last_hour)
        .route(api::GetRegionLoss, READ, capacity::region_loss::report::region_loss)
        .route(api::GetOpenApi, READ, ready::openapi)
        .route(api::GetNode, READ.and_observers().and_witnesses(), wait::node)
        .route(api::SwitchXdp, Access::to(Action::SwitchXdp).and_observers(), dns::xdp::switch_xdp)
        .route(api::WaitForRevision, READ.and_observers(), wait::wait)
        .route(api::GetHealth, READ, endpoints::health)
        .route(api::ListTransitions, READ, health::routes::transitions)
        .route(api::SendHeartbeat, Access::to(Action::PushHealth(None)), health::routes::heartbeat)
        .route(api::ListEvents, READ, incidents::history::routes::events)
        .route(api::GetAvailability, READ, incidents::history::routes::report)
        .route(api::ListWebhooks, READ, webhooks::routes::list)
        .route(api::TestWebhook, Access::to(Action::TestWebhook), webhooks::routes::test)
        .route(api::ExplainAnswer, READ.and_observers(), explain::explain)
        .route(
            api::SearchQueries,
            Access::to(Action::ReadQueries(None)).and_observers(),
            query_log::routes::queries,
        )
        .route(api::GetLatency, READ, latency::routes::latency)
        .route(api::ReportRtts, Access::to(Action::ReportRtts(None)), latency::routes::report)
        .route(api::GetGeoIp, READ, geoip::routes::place_data)
        .route(api::LookUpAddress, READ, geoip::lookup::lookup)
}

fn cluster_routes(routes: Routes<'_>) -> Routes<'_> {
    routes
        .route(api::ListRecords, READ, zones::routes::records)
        .route(api::ListKeys, READ, tsig::routes::keys)
        .route(api::ListZones, READ, zones::routes::zones)
        .route(api::ExportZone, READ, zones::secondary::export::export_zone)
        .route(api::ListSecondaries, READ, zones::routes::secondaries)
        .route(api::ListNodes, READ.and_observers().and_witnesses(), nodes::list)
        .route(api::AddNode, CHANGE, nodes::add)
        .route(api::RemoveNode, CHANGE, nodes::remove)
        .route(api::ListTakeovers, READ, takeover::routes::list_takeovers)
        .route(api::TakeOverCluster, Access::to(Action::TakeOver), takeover::routes::take_over)
        .route(api::ChooseSplitSide, Access::to(Action::TakeOver), takeover::routes::choose_side)
        .route(api::FinishClusterUpgrade, CHANGE, upgrade::finish_upgrade)
        .route(api::ListAudit, READ, audit::routes::audit)
        .route(api::GetAuditRetention, READ, audit::routes::retention)
        .route(api::VerifyAudit, READ.and_witnesses(), audit::routes::verify)
        .route(api::GetIdentity, Access::to(Action::Identify).and_witnesses(), access::whoami)
        .route(api::SignOut, Access::to(Action::Identify), sso::session::sign_out)
        .route(api::ListUsers, READ, access::users)
        .route(api::ListProviders, READ, sso::settings::list)
        .route(api::ListTokens, READ, access::tokens)
        .route(api::ListInvites, READ, joining::list)
        .route(api::InviteNode, CHANGE, joining::put)
        .route(api::PutIssuer, CHANGE, joining::put_issuer)
        .route(api::GetMetrics, READ.and_observers().and_witnesses(), ready::metrics)
        .route(api::SaveBackup, Access::to(Action::SaveBackup), backups::archive::save)
}

/// Builds the routes for a node that has a token but no certificate yet, and for people who sign in. They are
/// unauthenticated and rate-limited.
fn anonymous_routes(control: Control) -> Router {
    Router::new()
        .route(api::JoinCluster::PATH, serve(api::JoinCluster, joining::join))
        .route(
            api::ListSignInProviders::PATH,
            serve(api::ListSignInProviders, sso::sign_in::providers),
        )
        .route(api::StartBrowserSignIn::PATH, serve(api::StartBrowserSignIn, sso::sign_in::browser))
        .route(api::StartDeviceSignIn::PATH, serve(api::StartDeviceSignIn, sso::sign_in::device))
        .route(api::FinishSignIn::PATH, serve(api::FinishSignIn, sso::sign_in::finish))
        .layer(DefaultBodyLimit::max(JOIN_BODY_MAX))
        .layer(from_fn_with_state(control.clone(), limit_anonymous))
        .with_state(control)
}

/// Builds the unauthenticated liveness and readiness routes.
fn liveness_routes(control: Control) -> Router {
    Router::new()
        .route(api::GetLiveness::PATH, serve(api::GetLiveness, ready::live))
        .route(api::GetReadiness::PATH, serve(api::GetReadiness, ready::ready))
        .with_state(control)
}

/// Builds `/livez`, `/readyz` and `/metrics` for the plain HTTP listener on loopback, which load balancers and
/// Prometheus use.
pub(crate) fn probe_routes(control: Control) -> Router {
    let metrics = Router::new()
        .route(api::GetMetrics::PATH, serve(api::GetMetrics, ready::metrics))
        .with_state(control.clone());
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
            capacity::regrouped::PEER_PATH,
            post(capacity::regrouped::for_peer).layer(DefaultBodyLimit::max(DOCUMENT_BYTES_MAX)),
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
        .route("/v1/probes", get(health::routes::for_peer))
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
