//! Starts the local console and defines its routes.

use super::cache::Cache;
use super::delta::{SentPages, send_differences};
use super::failure::{Failure, add_navigation};
use super::guard::{Guard, enter, guard as check};
use super::pages::apps;
use super::pages::{
    audit, change, drills, emergency, explain, names, nodes, overview, paths, region, runbook,
    undo, zones,
};
use super::polled::PolledStatus;
use crate::client::Client;
use crate::{CtlError, Result};
use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::middleware::from_fn_with_state;
use axum::response::IntoResponse;
use axum::routing::{get, post};
use gslb_api::operations::{GetHealth, GetIdentity, GetLastHour, GetLoad};
use gslb_api::{EmergencyDelivery, WhoReply};
use gslb_state::Role;
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;
use tokio::net::TcpListener;

/// The state that all page handlers share.
pub(super) struct Console {
    pub(super) client: Client,
    pub(super) who: WhoReply,
    pub(super) last_loads: Cache<GetLoad>,
    pub(super) last_probes: Cache<GetHealth>,
    pub(super) last_hours: Cache<GetLastHour>,
    pub(super) polled: PolledStatus,
    pub(super) sent: SentPages,
    /// The result of the user's last emergency change. The overview does not request it again, because the request
    /// waits for unreachable nodes.
    pub(super) last_emergency: Mutex<Option<EmergencyDelivery>>,
    /// The expiry time of a team console session. `None` for the local single-user console.
    pub(super) until: Option<Instant>,
}

impl Console {
    pub(super) fn new(client: Client, who: WhoReply, until: Option<Instant>) -> Self {
        let (last_loads, last_probes, last_hours, polled, sent, last_emergency) =
            Default::default();
        Self {
            client,
            who,
            last_loads,
            last_probes,
            last_hours,
            polled,
            sent,
            last_emergency,
            until,
        }
    }

    /// Returns whether the user's role allows any changes. The cluster authorizes each individual change.
    pub(super) fn may_change(&self) -> bool {
        !self.who.grant.has_role(Role::Viewer)
    }
}

/// Returns the page on which a user starts. A team starts at its apps.
pub(super) fn home(who: &WhoReply) -> String {
    match who.grant.apps.as_slice() {
        [] => "/".to_owned(),
        [only] => format!("/apps/{only}"),
        _ => "/apps".to_owned(),
    }
}

/// A local console that is bound to its port but not yet serving.
pub struct ConsoleSite {
    listener: TcpListener,
    console: Arc<Console>,
    guard: Arc<Guard>,
}

impl ConsoleSite {
    /// Binds the console to `address`, with any free port if its port is 0. The console uses the identity of `client`.
    pub async fn open(client: Client, address: SocketAddr) -> Result<Self> {
        let who: WhoReply = client.get(GetIdentity).await?;
        let failed = |error: std::io::Error| {
            let (port, ip) = (address.port(), address.ip());
            CtlError::File(format!("cannot listen on port {port} of {ip}: {error}"))
        };
        let listener = TcpListener::bind(address).await.map_err(failed)?;
        let guard = Guard::new(listener.local_addr().map_err(failed)?)?;
        let console = Console::new(client, who, None);
        Ok(Self { listener, console: Arc::new(console), guard: Arc::new(guard) })
    }

    /// Returns the one-time URL that signs a browser in.
    pub fn address(&self) -> String {
        self.guard.address()
    }

    /// Serves the pages until the future is dropped.
    pub async fn serve(self) -> Result<()> {
        let served = axum::serve(self.listener, routes(self.console, self.guard)).await;
        served.map_err(|error| CtlError::File(format!("the console has ended: {error}")))
    }
}

/// Builds the router of the local single-user console.
fn routes(console: Arc<Console>, guard: Arc<Guard>) -> Router {
    let entry = (Arc::clone(&guard), home(&console.who));
    pages(console)
        .merge(Router::new().route("/enter", get(enter)).with_state(entry))
        .merge(assets())
        .layer(from_fn_with_state(guard, check))
}

pub(super) fn pages(console: Arc<Console>) -> Router {
    Router::new()
        .route("/", get(overview::overview))
        .route("/apps", get(apps::list))
        .route("/apps/{app}", get(apps::app))
        .route("/regions", get(region::first))
        .route("/regions/{region}", get(region::region))
        .route("/explain", get(explain::explain))
        .route("/names", get(names::list::names))
        .route("/names/{name}", get(names::name::name))
        .route("/pools/{pool}", get(names::pool_and_policy::pool))
        .route("/policies/{policy}", get(names::pool_and_policy::policy))
        .route("/zones", get(zones::zones))
        .route("/zones/{zone}", get(zones::zone))
        .route("/change", get(change::plan).post(change::submit))
        .route("/drills", get(drills::drills))
        .route("/drills/{id}", get(drills::drill))
        .route("/drills/{id}/stop", post(drills::stop))
        .route("/nodes", get(nodes::nodes))
        .route("/paths", get(paths::paths))
        .route("/audit", get(audit::audit))
        .route("/undo/{revision}", get(undo::preview).post(undo::undo))
        .route("/confirm/{revision}", post(undo::confirm))
        .route("/emergency/{id}/acknowledge", post(emergency::acknowledge))
        .route("/runbooks/{name}", get(runbook::runbook))
        .fallback(async || Failure::not_found("there is no such page"))
        .layer(from_fn_with_state(Arc::clone(&console), send_differences))
        .layer(from_fn_with_state(Arc::clone(&console), add_navigation))
        .with_state(console)
}

pub(super) fn assets<S: Clone + Send + Sync + 'static>() -> Router<S> {
    let asset = |kind: &'static str, text: &'static str| {
        get(async move || ([(CONTENT_TYPE, kind)], text).into_response())
    };
    let style = asset("text/css; charset=utf-8", include_str!("../../assets/style.css"));
    let script = |text| asset("text/javascript; charset=utf-8", text);
    Router::new()
        .route("/style.css", style)
        .route("/console.js", script(include_str!("../../assets/console.js")))
        .route("/map.js", script(include_str!("../../assets/map.js")))
        .route("/map-layout.js", script(include_str!("../../assets/map-layout.js")))
        .route("/icon.svg", asset("image/svg+xml", include_str!("../../assets/icon.svg")))
        .route("/land.svg", asset("image/svg+xml", include_str!("../../assets/land.svg")))
}
