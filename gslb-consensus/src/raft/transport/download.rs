//! Fetches large responses from another member. They are compressed, and time out only if they make no progress.

use std::time::Duration;

use axum::body::to_bytes;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use reqwest::{Method, StatusCode};

use super::client::{CallError, Lane, Messenger};
use crate::background::in_background;
use crate::pieces::{DEFLATE_PARAMETER, ENCODED, deflate, inflate};
use crate::raft::disk::snapshots::SNAPSHOT_MAX_BYTES;

/// A download fails if nothing arrives for this long. The sender may first have to encode the whole state.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

impl Messenger {
    pub(crate) async fn download(
        &self,
        method: Method,
        path: &str,
        node: u64,
    ) -> Result<(StatusCode, Bytes), CallError> {
        let separator = if path.contains('?') { '&' } else { '?' };
        let path = format!("{path}{separator}{DEFLATE_PARAMETER}");
        match self.call(Lane::Bulk, method, &path, node, "", STALL_TIMEOUT).await? {
            (ENCODED, body) => {
                let plain = in_background(move || inflate(&body, SNAPSHOT_MAX_BYTES)).await;
                Ok((StatusCode::OK, plain.map_err(|error| CallError::Broken(error.to_string()))?))
            }
            response => Ok(response),
        }
    }
}

/// Compresses a successful response if the request allows it.
pub(super) async fn compress(request: Request, next: Next) -> Response {
    let mut parameters = request.uri().query().unwrap_or_default().split('&');
    let is_wanted = parameters.any(|parameter| parameter == DEFLATE_PARAMETER);
    let response = next.run(request).await;
    if !is_wanted || response.status() != StatusCode::OK {
        return response;
    }
    let plain = to_bytes(response.into_body(), usize::MAX).await.map_err(std::io::Error::other);
    match in_background(move || Ok(deflate(Vec::new(), &plain?))).await {
        Ok(body) => (ENCODED, body).into_response(),
        Err(error) => (StatusCode::SERVICE_UNAVAILABLE, error.to_string()).into_response(),
    }
}
