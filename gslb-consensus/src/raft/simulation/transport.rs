//! A simulated network that delivers requests to a node's routes.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::http::{Method, Request, StatusCode};
use axum::response::Response;
use bytes::Bytes;
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;

use crate::follow::SimulatedUpstream;
use crate::raft::takeover::{BRANCH_HEADER, Branch};
use crate::raft::transport::client::{Callee, DATA_HEADER, Lane};
use gslb_identity::{Peer, node_of_host};

/// A request from one node to another, encoded as it would be on the wire.
#[derive(Clone, Debug)]
pub struct Call {
    pub to: u64,
    /// Whether the request has priority over log entries and snapshots.
    pub urgent: bool,
    pub method: Method,
    pub path: String,
    pub from_observer: bool,
    /// The data directory UUID that the receiver must have. Empty if any is accepted.
    pub data_uuid: String,
    /// The ID of the last takeover in the sender's history. Empty if there was none.
    pub branch: String,
    pub body: Bytes,
    pub ttl: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeliveryError {
    Unreachable,
    /// The connection broke. The request may have arrived.
    Broken,
}

pub type CallResult = Result<(StatusCode, Bytes), DeliveryError>;

pub type CallFuture = BoxFuture<'static, CallResult>;

/// A streaming response body, which continues until either side closes it.
pub type ResponseStream = BoxStream<'static, Result<Bytes, DeliveryError>>;

pub type OpenFuture = BoxFuture<'static, Result<(StatusCode, ResponseStream), DeliveryError>>;

pub trait Transport: Send + Sync {
    /// Delivers a request and returns its response. The caller waits for at most `ttl`.
    fn send_call(&self, call: Call) -> CallFuture;

    /// Delivers a request and returns its response as a stream.
    fn open(&self, call: Call) -> OpenFuture;
}

#[derive(Clone)]
pub struct Routes(pub(super) Router);

impl Routes {
    /// Passes a request to the node, as its listener does after authenticating the sender.
    pub async fn answer(&self, from: u64, call: Call) -> CallResult {
        let response = self.call(from, call).await?;
        let status = response.status();
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await;
        body.map(|body| (status, body)).map_err(|_| DeliveryError::Broken)
    }

    /// Passes a request to the node, as `answer` does, but returns the response body as a stream.
    pub async fn open(
        &self,
        from: u64,
        call: Call,
    ) -> Result<(StatusCode, ResponseStream), DeliveryError> {
        let response = self.call(from, call).await?;
        let status = response.status();
        let body = response.into_body().into_data_stream();
        Ok((status, body.map(|piece| piece.map_err(|_| DeliveryError::Broken)).boxed()))
    }

    async fn call(&self, from: u64, call: Call) -> Result<Response, DeliveryError> {
        let from = if call.from_observer { Peer::Observer(from) } else { Peer::Node(from) };
        let mut request = Request::builder().method(call.method).uri(call.path);
        if !call.data_uuid.is_empty() {
            request = request.header(DATA_HEADER, call.data_uuid);
        }
        if !call.branch.is_empty() {
            request = request.header(BRANCH_HEADER, call.branch);
        }
        let request = request.extension(from).body(Body::from(call.body));
        let request = request.map_err(|_| DeliveryError::Unreachable)?;
        match TowerToHyperService::new(self.0.clone()).call(request).await {
            Ok(response) => Ok(response),
            Err(never) => match never {},
        }
    }
}

pub(in crate::raft) async fn deliver_request(
    transport: &Arc<dyn Transport>,
    lane: Lane,
    method: Method,
    path: &str,
    Callee { node: to, data_uuid, branch }: Callee<'_>,
    body: reqwest::Body,
    ttl: Duration,
) -> CallResult {
    let body = axum::body::to_bytes(Body::new(body), usize::MAX).await;
    let call = Call {
        to,
        urgent: lane == Lane::Urgent,
        method,
        path: path.to_owned(),
        from_observer: false,
        data_uuid: data_uuid.to_owned(),
        branch: branch.map(Branch::header).unwrap_or_default(),
        body: body.map_err(|_| DeliveryError::Unreachable)?,
        ttl,
    };
    transport.send_call(call).await
}

pub(in crate::raft) struct SimulatedFeed(pub(super) Arc<dyn Transport>);

impl SimulatedUpstream for SimulatedFeed {
    fn call(
        &self,
        upstream: &str,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> BoxFuture<'static, Result<reqwest::Response, String>> {
        let Some(to) = node_of_host(upstream) else {
            let reason = format!("there is no {upstream} in the simulation");
            return Box::pin(std::future::ready(Err(reason)));
        };
        let path = path.to_owned();
        let (data_uuid, branch, ttl) = (String::new(), String::new(), Duration::MAX);
        let call = Call {
            to,
            urgent: false,
            method,
            path,
            from_observer: true,
            data_uuid,
            branch,
            body,
            ttl,
        };
        let opening = self.0.open(call);
        Box::pin(async move {
            let lost = |lost: DeliveryError| format!("{lost:?}");
            let (status, pieces) = opening.await.map_err(lost)?;
            let pieces =
                pieces.map(move |piece| piece.map_err(|reason| io::Error::other(lost(reason))));
            let mut answer = Response::new(reqwest::Body::wrap_stream(pieces));
            *answer.status_mut() = status;
            Ok(answer.into())
        })
    }
}
