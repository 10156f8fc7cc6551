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

use crate::follow::Caller;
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
    pub body: Bytes,
    pub ttl: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Lost {
    Unreachable,
    /// The connection broke. The request may have arrived.
    Broken,
}

pub type Answer = Result<(StatusCode, Bytes), Lost>;

pub type Answering = BoxFuture<'static, Answer>;

/// A streaming response body, which continues until either side closes it.
pub type Pieces = BoxStream<'static, Result<Bytes, Lost>>;

pub type Opening = BoxFuture<'static, Result<(StatusCode, Pieces), Lost>>;

pub trait Post: Send + Sync {
    /// Delivers a request and returns its response. The caller waits for at most `ttl`.
    fn bring(&self, call: Call) -> Answering;

    /// Delivers a request and returns its response as a stream.
    fn open(&self, call: Call) -> Opening;
}

#[derive(Clone)]
pub struct Routes(pub(super) Router);

impl Routes {
    /// Passes a request to the node, as its listener does after authenticating the sender.
    pub async fn answer(&self, from: u64, call: Call) -> Answer {
        let answered = self.call(from, call).await?;
        let status = answered.status();
        let body = axum::body::to_bytes(answered.into_body(), usize::MAX).await;
        body.map(|body| (status, body)).map_err(|_| Lost::Broken)
    }

    /// Like `answer`, but returns the response body as a stream.
    pub async fn open(&self, from: u64, call: Call) -> Result<(StatusCode, Pieces), Lost> {
        let answered = self.call(from, call).await?;
        let status = answered.status();
        let body = answered.into_body().into_data_stream();
        Ok((status, body.map(|piece| piece.map_err(|_| Lost::Broken)).boxed()))
    }

    async fn call(&self, from: u64, call: Call) -> Result<Response, Lost> {
        let from = if call.from_observer { Peer::Observer(from) } else { Peer::Node(from) };
        let mut request = Request::builder().method(call.method).uri(call.path);
        if !call.data_uuid.is_empty() {
            request = request.header(DATA_HEADER, call.data_uuid);
        }
        let request = request.extension(from).body(Body::from(call.body));
        let request = request.map_err(|_| Lost::Unreachable)?;
        match TowerToHyperService::new(self.0.clone()).call(request).await {
            Ok(answered) => Ok(answered),
            Err(never) => match never {},
        }
    }
}

pub(in crate::raft) async fn bring(
    post: &Arc<dyn Post>,
    lane: Lane,
    method: Method,
    path: &str,
    Callee { node: to, data_uuid }: Callee<'_>,
    body: reqwest::Body,
    ttl: Duration,
) -> Answer {
    let body = axum::body::to_bytes(Body::new(body), usize::MAX).await;
    let call = Call {
        to,
        urgent: lane == Lane::Urgent,
        method,
        path: path.to_owned(),
        from_observer: false,
        data_uuid: data_uuid.to_owned(),
        body: body.map_err(|_| Lost::Unreachable)?,
        ttl,
    };
    post.bring(call).await
}

pub(in crate::raft) struct Feeds(pub(super) Arc<dyn Post>);

impl Caller for Feeds {
    fn call(
        &self,
        at: &str,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> BoxFuture<'static, Result<reqwest::Response, String>> {
        let Some(to) = node_of_host(at) else {
            let why = format!("there is no {at} in the simulation");
            return Box::pin(std::future::ready(Err(why)));
        };
        let path = path.to_owned();
        let (data_uuid, ttl) = (String::new(), Duration::MAX);
        let call =
            Call { to, urgent: false, method, path, from_observer: true, data_uuid, body, ttl };
        let opening = self.0.open(call);
        Box::pin(async move {
            let lost = |lost: Lost| format!("{lost:?}");
            let (status, pieces) = opening.await.map_err(lost)?;
            let pieces = pieces.map(move |piece| piece.map_err(|why| io::Error::other(lost(why))));
            let mut answer = Response::new(reqwest::Body::wrap_stream(pieces));
            *answer.status_mut() = status;
            Ok(answer.into())
        })
    }
}
