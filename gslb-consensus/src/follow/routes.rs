//! The HTTP routes that a node serves to observers.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{DefaultBodyLimit, FromRequest, Path, Query, Request};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use futures::StreamExt;
use futures::stream::iter;
use serde::Deserialize;
use tokio::sync::watch;

use super::blocks;
use super::broadcast::FeedBroadcast;
use super::geoip_files::PlaceFileStore;
use super::observer_reports::{ObserverReport, ObserverReports, RefusedObserver};
use super::preferred::HEARTBEAT_PATH;
use super::signature_store::SignatureStore;
use super::stream::stream;
use super::traffic::TrafficFeeds;
use crate::pieces::ENCODED;
use gslb_identity::Peer;
use gslb_model::digest::unhex_hash;
use gslb_state::feed::{Mark, Versions};

/// Maximum size of a request with status reports. An observer sends its own report and those of its downstream
/// observers.
const REPORT_MAX_BYTES: usize = 8 << 20;

/// Maximum size of one observer's report. Larger reports are dropped, because there may be hundreds of observers.
const PAYLOAD_MAX_BYTES: usize = 256 << 10;

#[derive(Clone)]
pub(crate) struct FeedServer {
    pub(crate) broadcast: Arc<FeedBroadcast>,
    pub(crate) traffic: Arc<TrafficFeeds>,
    pub(crate) observer_reports: Arc<ObserverReports>,
    pub(crate) demands: Arc<ObserverReports>,
    pub(crate) geoip_files: Arc<PlaceFileStore>,
    pub(crate) signatures: Arc<SignatureStore>,
    pub(crate) cookies: Arc<watch::Sender<Bytes>>,
}

type Refusal = (StatusCode, String);

pub(crate) fn router(server: FeedServer) -> Router {
    Router::new()
        .route("/feed/v1/follow", get(main_feed))
        .route("/feed/v1/traffic/{config}", get(traffic_feed))
        .route(HEARTBEAT_PATH, get(heartbeat))
        .route("/feed/v1/report", post(report))
        .route("/feed/v1/demand", post(demand))
        .route("/feed/v1/place/{sha256}", get(place))
        .route("/feed/v1/signed-zones", get(signed_zones))
        .route("/feed/v1/signatures", post(signatures))
        .route("/feed/v1/cookie-secrets", get(cookie_secrets))
        .layer(DefaultBodyLimit::max(REPORT_MAX_BYTES))
        .with_state(server)
}

#[derive(Deserialize)]
struct FollowQuery {
    versions: String,
    revision: Option<String>,
    sum: Option<String>,
    /// Whether the follower reads blocks. The request body then lists the pieces that it has.
    #[serde(default)]
    blocks: bool,
}

impl FollowQuery {
    fn follower_mark(&self) -> Option<Mark> {
        let revision = self.revision.as_ref()?.parse().ok()?;
        let sum = self.sum.as_ref()?.parse().ok()?;
        Some(Mark { revision, sum, ..Mark::default() })
    }
}

/// A request from an observer that is recorded in the cluster state.
struct ObserverRequest {
    server: FeedServer,
    from: u64,
    body: Bytes,
}

impl FromRequest<FeedServer> for ObserverRequest {
    type Rejection = Response;

    async fn from_request(request: Request, server: &FeedServer) -> Result<Self, Response> {
        let peer = request.extensions().get::<Peer>().cloned();
        let body =
            Bytes::from_request(request, server).await.map_err(IntoResponse::into_response)?;
        let from = admit(server, peer.as_ref()).map_err(IntoResponse::into_response)?;
        Ok(Self { server: server.clone(), from, body })
    }
}

/// Returns the ID of the requesting observer. Fails if the observer is not recorded in the state, or if this node
/// cannot send the feed to that observer.
fn admit(server: &FeedServer, peer: Option<&Peer>) -> Result<u64, Refusal> {
    let Some(Peer::Observer(id)) = peer else {
        return Err((StatusCode::FORBIDDEN, "only observers can follow the feed".to_owned()));
    };
    if server.broadcast.status().is_none() {
        let reason =
            "this node has no data yet, or is too many hops away from a member: follow a member";
        return Err((StatusCode::SERVICE_UNAVAILABLE, reason.to_owned()));
    }
    if server.broadcast.state().is_partial {
        let reason = "this observer has too little memory for the state: follow another node";
        return Err((StatusCode::SERVICE_UNAVAILABLE, reason.to_owned()));
    }
    if !server.broadcast.state().observers.contains_key(id) {
        let reason = format!("observer {id} does not exist in this cluster, or was removed");
        return Err((StatusCode::FORBIDDEN, reason));
    }
    Ok(*id)
}

async fn main_feed(query: Query<FollowQuery>, call: ObserverRequest) -> Result<Response, Refusal> {
    follow(Arc::clone(&call.server.broadcast), query, call).await
}

async fn traffic_feed(
    Path(config): Path<String>,
    query: Query<FollowQuery>,
    call: ObserverRequest,
) -> Result<Response, Refusal> {
    let FeedServer { broadcast, traffic, .. } = &call.server;
    let feed = config.parse().ok().and_then(|config| traffic.get(config, broadcast.state()));
    let gone = || (StatusCode::GONE, "this node has another configuration".to_owned());
    follow(feed.ok_or_else(gone)?, query, call).await
}

async fn follow(
    broadcast: Arc<FeedBroadcast>,
    Query(query): Query<FollowQuery>,
    call: ObserverRequest,
) -> Result<Response, Refusal> {
    let theirs: Versions = query
        .versions
        .parse()
        .map_err(|reason: &str| (StatusCode::BAD_REQUEST, format!("`versions`: {reason}")))?;
    let state = call.server.broadcast.state();
    let ours = Versions::for_state(&state);
    if theirs.max < ours.min {
        call.server.observer_reports.record(vec![RefusedObserver::report(call.from, theirs)]);
    }
    let version = ours.negotiate(theirs).map_err(|reason| (StatusCode::CONFLICT, reason))?;
    let joined = broadcast.join(query.follower_mark()).await;
    let initial = joined.first.len();
    let messages = stream(broadcast, call.from, version, joined);
    if !query.blocks {
        return Ok(Body::from_stream(messages.map(Ok::<_, Infallible>)).into_response());
    }
    let known = Arc::new(BTreeSet::from_iter(call.body.as_chunks().0.iter().copied()));
    let blocks = messages.enumerate().flat_map(move |(number, message)| {
        // The follower drops its pieces once it has the state.
        let known = if number < initial { Arc::clone(&known) } else { Arc::default() };
        iter(blocks::encode(message, known))
    });
    Ok((ENCODED, Body::from_stream(blocks.map(Ok::<_, Infallible>))).into_response())
}

/// Returns one heartbeat, without the checksum of the state. An observer decides by it whether to return to this node.
async fn heartbeat(call: ObserverRequest) -> Result<Vec<u8>, StatusCode> {
    let broadcast = &call.server.broadcast;
    let mark = Mark { revision: broadcast.state().revision(), ..Mark::default() };
    let beat = broadcast.heartbeat(mark).ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
    postcard::to_vec(&beat).map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)
}

/// Receives the status reports of an observer and of the observers that it feeds.
async fn report(call: ObserverRequest) -> Result<(), Refusal> {
    record_reports(&call, &call.server.observer_reports)
}

/// Receives reports of DNS query demand from an observer. They cover that observer and its downstream observers.
async fn demand(call: ObserverRequest) -> Result<(), Refusal> {
    record_reports(&call, &call.server.demands)
}

/// Stores the reports in a request, skipping unknown observers and oversized reports.
fn record_reports(call: &ObserverRequest, store: &ObserverReports) -> Result<(), Refusal> {
    let observer_reports: Vec<ObserverReport> = postcard::from_bytes(&call.body)
        .map_err(|error| (StatusCode::BAD_REQUEST, error.to_string()))?;
    let state = call.server.broadcast.state();
    let fits = |observer: &ObserverReport| {
        state.observers.contains_key(&observer.id) && observer.payload.len() <= PAYLOAD_MAX_BYTES
    };
    store.record(observer_reports.into_iter().filter(fits).collect());
    Ok(())
}

#[derive(Deserialize)]
struct PieceQuery {
    #[serde(default)]
    from: u64,
}

async fn place(
    Path(sha256): Path<String>,
    Query(query): Query<PieceQuery>,
    call: ObserverRequest,
) -> Result<Vec<u8>, Refusal> {
    let sha256 = unhex_hash(&sha256)
        .ok_or_else(|| (StatusCode::BAD_REQUEST, "expected 64 hexadecimal digits".to_owned()))?;
    let piece = call.server.geoip_files.read(sha256, query.from).await;
    piece.map_err(|reason| (StatusCode::NOT_FOUND, reason))
}

async fn signed_zones(call: ObserverRequest) -> Bytes {
    call.server.signatures.zones().borrow().clone()
}

/// Returns the DNS cookie secrets. All nodes must share them, because a client of an anycast address may reach any
/// node.
async fn cookie_secrets(call: ObserverRequest) -> Bytes {
    call.server.cookies.borrow().clone()
}

/// Returns the stored signatures for the requested hashes. The node never signs data on request.
async fn signatures(call: ObserverRequest) -> Vec<u8> {
    call.server.signatures.export(&call.body)
}
