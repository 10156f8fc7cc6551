//! API handlers that list emergency changes, and report which nodes serve one.

use super::lines;
use super::submit::delivery;
use crate::context::Params;
use crate::context::{ApiError, Context, Result, now_ms};
use axum::Json;
use axum::extract::Path;
use gslb_api::SettingsParams;
use gslb_api::{EmergencyDelivery, EmergencyReply};
use gslb_state::emergency::EmergencyId;
use std::sync::Arc;

/// Handles the operation `ListEmergencyChanges`.
pub(crate) async fn list(
    context: Arc<Context>,
    Params(params): Params<SettingsParams>,
) -> Result<Json<EmergencyReply>> {
    let (state, read) = context.read_settings(&params).await?;
    let changes = lines::all(&context, params.app.as_ref());
    Ok(Json(EmergencyReply { revision: state.revision(), read, now_ms: now_ms(&state), changes }))
}

/// Handles the operation `GetEmergencyDelivery`.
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
