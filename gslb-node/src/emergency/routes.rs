//! API handlers that list emergency changes, and report which nodes serve one.

use super::lines;
use super::submit::delivery;
use crate::context::{ApiError, Context, Params, Result, now_ms};
use axum::Json;
use axum::extract::Path;
use gslb_api::{EmergencyDelivery, EmergencyReply, ReadParams};
use gslb_state::emergency::EmergencyId;
use std::sync::Arc;

/// `GET /v1/emergency-changes`: lists the emergency changes that are not committed yet, and those that were dropped.
pub(crate) async fn list(
    context: Arc<Context>,
    Params(params): Params<ReadParams>,
) -> Result<Json<EmergencyReply>> {
    let (state, read) = context.read(params.consistency).await?;
    let changes = lines::all(&context);
    Ok(Json(EmergencyReply { revision: state.revision(), read, now_ms: now_ms(&state), changes }))
}

/// `GET /v1/emergency-changes/{id}`: returns the nodes that serve an uncommitted emergency change.
pub(crate) async fn nodes(
    context: Arc<Context>,
    Path(text): Path<String>,
) -> Result<Json<EmergencyDelivery>> {
    let id: EmergencyId =
        text.parse().map_err(|error| ApiError::bad_request(format!("`id`: {error}")))?;
    let nodes = context.cluster.emergency_delivery(id).await.ok_or_else(|| {
        ApiError::not_found(format!("this node has no uncommitted emergency change {id}"))
    })?;
    Ok(Json(delivery(id, nodes)))
}
