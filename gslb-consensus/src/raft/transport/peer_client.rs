//! A client for the daemon's own requests to another node.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use reqwest::{Method, StatusCode};

use super::client::{CallError, Lane};
use crate::raft::core::Core;
use crate::raft::errors::PeerError;

const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// A client for requests to one other node, over the same mutual TLS connections as Raft.
#[derive(Clone)]
pub struct PeerClient {
    pub(in crate::raft) core: Arc<Core>,
    pub(in crate::raft) id: u64,
}

impl PeerClient {
    pub fn id(&self) -> u64 {
        self.id
    }

    pub async fn get(&self, path: &str) -> Result<(u16, Bytes), PeerError> {
        self.call(Method::GET, path, Bytes::new(), CALL_TIMEOUT).await
    }

    pub async fn post(
        &self,
        path: &str,
        body: impl Into<Bytes>,
    ) -> Result<(u16, Bytes), PeerError> {
        self.post_within(path, body, CALL_TIMEOUT).await
    }

    /// Like `post`, but with a custom timeout, for a request that keeps the other node busy.
    pub async fn post_within(
        &self,
        path: &str,
        body: impl Into<Bytes>,
        timeout: Duration,
    ) -> Result<(u16, Bytes), PeerError> {
        self.call(Method::POST, path, body.into(), timeout).await
    }

    /// Like `get`, but for a large response, which must neither delay other requests nor time out on a slow link.
    pub async fn download(&self, path: &str) -> Result<(u16, Bytes), PeerError> {
        let (messenger, id, path) = (Arc::clone(&self.core.messenger), self.id, path.to_owned());
        if messenger.links.is_down(id) {
            return Err(PeerError::Unreachable("it does not respond".to_owned()));
        }
        self.run(async move { messenger.download(Method::GET, &path, id).await }).await
    }

    async fn call(
        &self,
        method: Method,
        path: &str,
        body: Bytes,
        timeout: Duration,
    ) -> Result<(u16, Bytes), PeerError> {
        let (messenger, id, path) = (Arc::clone(&self.core.messenger), self.id, path.to_owned());
        self.run(
            async move { messenger.call(Lane::Request, method, &path, id, body, timeout).await },
        )
        .await
    }

    /// Runs a request on the cluster's runtime, which owns the connections.
    async fn run(
        &self,
        call: impl Future<Output = Result<(StatusCode, Bytes), CallError>> + Send + 'static,
    ) -> Result<(u16, Bytes), PeerError> {
        match self.core.runtime.spawn(call).await {
            Ok(Ok((status, body))) => Ok((status.as_u16(), body)),
            Ok(Err(CallError::Unreachable(reason))) => Err(PeerError::Unreachable(reason)),
            Ok(Err(CallError::Refused(reason))) => Err(PeerError::Refused(reason)),
            Ok(Err(CallError::Distrusted(reason))) => Err(PeerError::Distrusted(reason)),
            Ok(Err(error)) => Err(PeerError::Unanswered(error.to_string())),
            Err(error) => Err(PeerError::Unanswered(error.to_string())),
        }
    }
}
