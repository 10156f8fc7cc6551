//! A removed node has stale state: it says so in every reply, and accepts no changes.

use axum::extract::Request;
use axum::http::{HeaderValue, Method};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use gslb_api::{ErrorCode, Miss, REMOVED_HEADER};

use crate::context::error::ApiError;
use crate::control::Api;
use crate::members::quorum::hears_a_quorum;

impl Api {
    /// Whether this node was removed from the cluster: by its own log, or as the others say while it hears of no quorum.
    pub(crate) fn was_removed(&self) -> bool {
        let (state, raft) = (self.parts.cluster.state(), self.parts.cluster.status());
        let is_refused = || {
            let ways = self.roll.ways(state.nodes.keys().copied());
            ways.values().any(|way| way.missed == Some(Miss::Removed))
        };
        state.has_removed(self.node_id()) || (!hears_a_quorum(&raft) && is_refused())
    }
}

/// Marks the answers of a node that was removed, so that clients ask another one.
pub(crate) async fn mark_removed(api: Api, request: Request, next: Next) -> Response {
    if !api.was_removed() {
        return next.run(request).await;
    }
    let mut answer = if request.method() == Method::GET {
        next.run(request).await
    } else {
        let what = "nothing was changed: this node was removed from the cluster. Use another node \
                    (`servers` in ctl.toml)";
        ApiError::unavailable(ErrorCode::Removed, what).into_response()
    };
    answer.headers_mut().insert(REMOVED_HEADER, HeaderValue::from_static("true"));
    answer
}
