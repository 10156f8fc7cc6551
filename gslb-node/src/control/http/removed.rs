//! Handles requests to a node that was removed from the cluster, or whose data directory is refused. Its state is not
//! the cluster's, so it marks every reply and accepts no changes.

use axum::extract::Request;
use axum::http::{HeaderValue, Method};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use gslb_api::{ErrorCode, REMOVED_HEADER};
use std::sync::Arc;

use crate::context::Context;
use crate::context::error::ApiError;

/// Middleware that marks the responses of a removed node, so that clients switch to another node.
pub(crate) async fn mark_removed(context: Arc<Context>, request: Request, next: Next) -> Response {
    let reason = if context.was_removed() {
        "was removed from the cluster"
    } else if context.cluster.acceptance().is_refused() {
        "has the wrong data directory"
    } else {
        return next.run(request).await;
    };
    let mut response = if request.method() == Method::GET {
        next.run(request).await
    } else {
        let message = format!(
            "nothing was changed: this node {reason}. Use another node (`servers` in ctl.toml)"
        );
        ApiError::unavailable(ErrorCode::Removed, message).into_response()
    };
    response.headers_mut().insert(REMOVED_HEADER, HeaderValue::from_static("true"));
    response
}
