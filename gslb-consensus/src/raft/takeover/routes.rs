//! The takeover requests between members, on both ends. They pass between branches, and need no running Raft.
//!
//! A request is a postcard value, and a response is a postcard `Result`. A state travels as a snapshot file.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{FromRequest, Request};
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::branch::Branch;
use super::choice::{ChoiceRequest, ReviewRequest};
use super::coordinator::FreezeRequest;
use super::reports::TakeoverError;
use super::standing::Standing;
use crate::background::in_background;
use crate::raft::core::Core;
use crate::raft::disk::snapshots::{decode_file, encode_file};
use crate::raft::transport::client::{CallError, Lane};
use crate::raft::types::SnapshotMeta;
use gslb_identity::Peer;
use gslb_state::State;
use gslb_state::takeover::Rejoin;

pub(super) const STANDING: &str = "/takeover/v1/standing";
pub(super) const FREEZE: &str = "/takeover/v1/freeze";
pub(super) const NEWEST: &str = "/takeover/v1/newest";
pub(in crate::raft) const COMMITTED: &str = "/takeover/v1/committed";
pub(super) const SERVED: &str = "/takeover/v1/served";
pub(super) const REJOIN: &str = "/takeover/v1/rejoin";
pub(super) const REVIEW: &str = "/takeover/v1/review";
pub(super) const CHOOSE: &str = "/takeover/v1/choose";

/// Returns the routes that removed nodes must not reach.
pub(in crate::raft) fn member_routes() -> Router<Arc<Core>> {
    Router::new()
        .route(FREEZE, post(freeze))
        .route(NEWEST, post(newest))
        .route(COMMITTED, post(committed))
        .route(SERVED, post(served))
        .route(REJOIN, post(rejoin))
        .route(REVIEW, post(review))
        .route(CHOOSE, post(choose))
}

/// Returns the route that is also open to removed nodes. A node that one side has removed may belong to the other side,
/// and both sides must report that conflict. The response contains no configuration and no secret.
pub(in crate::raft) fn standing_route() -> Router<Arc<Core>> {
    Router::new().route(STANDING, post(standing))
}

/// A decoded request from a member.
struct MemberRequest<T> {
    core: Arc<Core>,
    from: u64,
    body: T,
}

impl<T: DeserializeOwned + Send> FromRequest<Arc<Core>> for MemberRequest<T> {
    type Rejection = Response;

    async fn from_request(request: Request, core: &Arc<Core>) -> Result<Self, Response> {
        let Some(Peer::Node(from)) = request.extensions().get::<Peer>().cloned() else {
            return Err((StatusCode::FORBIDDEN, "only nodes may use this path").into_response());
        };
        let bytes =
            Bytes::from_request(request, core).await.map_err(IntoResponse::into_response)?;
        let body = postcard::from_bytes(&bytes)
            .map_err(|error| (StatusCode::BAD_REQUEST, error.to_string()).into_response())?;
        Ok(Self { core: Arc::clone(core), from, body })
    }
}

fn unavailable(reason: impl ToString) -> Response {
    (StatusCode::SERVICE_UNAVAILABLE, reason.to_string()).into_response()
}

fn respond<T: Serialize>(result: Result<T, TakeoverError>) -> Response {
    postcard::to_vec(&result).map_or_else(unavailable, IntoResponse::into_response)
}

async fn respond_with_state(meta: SnapshotMeta, state: Arc<State>) -> Response {
    let bytes = in_background(move || encode_file(&meta, &state).map_err(io::Error::other)).await;
    bytes.map_or_else(unavailable, IntoResponse::into_response)
}

async fn standing(request: MemberRequest<Standing>) -> Response {
    let MemberRequest { core, from, body } = request;
    // A node that cannot read its own log still responds, so that a survey finds it.
    let _ = core.record_standing(from, &body).await;
    respond(Ok(core.standing_for(from)))
}

async fn freeze(request: MemberRequest<FreezeRequest>) -> Response {
    respond(request.core.accept_freeze(request.from, request.body).await)
}

/// Returns the state at the end of this node's log, which may be uncommitted.
async fn newest(request: MemberRequest<()>) -> Response {
    let tail = match request.core.tail() {
        Ok(tail) => tail,
        Err(error) => return unavailable(error),
    };
    let meta = tail.meta.clone();
    match request.core.replay(tail).await {
        Ok(state) => respond_with_state(meta, state).await,
        Err(error) => unavailable(error),
    }
}

async fn committed(request: MemberRequest<()>) -> Response {
    let (meta, state) = request.core.view.committed();
    respond_with_state(meta, state).await
}

async fn served(request: MemberRequest<()>) -> Response {
    respond(Ok(request.core.served_before_start()))
}

async fn rejoin(request: MemberRequest<(Branch, Rejoin)>) -> Response {
    let MemberRequest { core, from, body: (branch, rejoin) } = request;
    if rejoin.node != from {
        let reason = format!("node {from} sent a rejoin in the name of node {}", rejoin.node);
        return (StatusCode::BAD_REQUEST, reason).into_response();
    }
    respond(core.accept_rejoin(branch, rejoin).await)
}

async fn review(request: MemberRequest<ReviewRequest>) -> Response {
    respond(request.core.review(request.body).await)
}

async fn choose(request: MemberRequest<ChoiceRequest>) -> Response {
    let MemberRequest { core, body, .. } = request;
    // Run the choice as a task, so that it is not cancelled if the connection breaks.
    let chosen = tokio::spawn(async move { core.choose_own_side(body).await }).await;
    respond(chosen.unwrap_or_else(|error| Err(TakeoverError::failed(error))))
}

impl Core {
    /// Sends a request to another member and decodes its result.
    pub(super) async fn request<Q: Serialize + Sync, A: DeserializeOwned>(
        &self,
        node: u64,
        path: &'static str,
        request: &Q,
        ttl: Duration,
    ) -> Result<A, TakeoverError> {
        let body = postcard::to_vec(request).map_err(TakeoverError::failed)?;
        let response =
            self.messenger.call(Lane::Request, Method::POST, path, node, body, ttl).await;
        let response = self.response_body(node, path, response)?;
        postcard::from_bytes::<Result<A, TakeoverError>>(&response)
            .map_err(TakeoverError::failed)?
    }

    /// Downloads another member's state from `path`. Fails unless the state belongs to `branch`.
    pub(in crate::raft) async fn download(
        &self,
        node: u64,
        path: &'static str,
        branch: Branch,
    ) -> Result<(SnapshotMeta, State), TakeoverError> {
        let response = self.messenger.download(Method::POST, path, node).await;
        let bytes = self.response_body(node, path, response)?;
        let decoded = in_background(move || decode_file(&bytes)).await;
        let (meta, state) = decoded.map_err(TakeoverError::failed)?;
        if Branch::of(&state) != branch {
            return Err(TakeoverError::Busy { node: self.name_of(node) });
        }
        Ok((meta, state))
    }

    fn response_body(
        &self,
        node: u64,
        path: &'static str,
        response: Result<(StatusCode, Bytes), CallError>,
    ) -> Result<Bytes, TakeoverError> {
        let unreachable = |reason| TakeoverError::Unreachable { node: self.name_of(node), reason };
        match response {
            Ok((StatusCode::OK, body)) => Ok(body),
            Ok((StatusCode::FORBIDDEN, _)) => {
                Err(TakeoverError::Removed { node: self.identity.name.clone() })
            }
            Ok((status, body)) => {
                Err(unreachable(format!("{status}: {}", String::from_utf8_lossy(&body))))
            }
            // The chosen node may have carried out a forwarded choice.
            Err(error @ (CallError::Broken(_) | CallError::Timeout(_))) if path == CHOOSE => {
                Err(TakeoverError::failed(format!("no reply from {}: {error}", self.name_of(node))))
            }
            Err(error) => Err(unreachable(error.to_string())),
        }
    }

    pub(super) fn name_of(&self, node: u64) -> String {
        let state = self.view.state();
        state.nodes.get(&node).map_or_else(|| format!("node {node}"), |record| record.name.clone())
    }
}
