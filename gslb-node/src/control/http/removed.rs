//! Handles requests to a node that was removed from the cluster. Its state is stale, so it marks every reply and
//! accepts no changes.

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
    if !context.was_removed() {
        return next.run(request).await;
    }
    let mut response = if request.method() == Method::GET {
        next.run(request).await
    } else {
        let message = "nothing was changed: this node was removed from the cluster. Use another node \
                    (`servers` in ctl.toml)";
        ApiError::unavailable(ErrorCode::Removed, message).into_response()
    };
    response.headers_mut().insert(REMOVED_HEADER, HeaderValue::from_static("true"));
    response
}
