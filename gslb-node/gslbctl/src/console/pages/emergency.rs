//! The acknowledgement of a dropped emergency change. Every page shows the emergency changes above its content.

use crate::console::filter::Filter;
use crate::console::frame::Page;
use crate::console::serve::Console;
use axum::extract::{Path, State};
use axum::response::{IntoResponse, Redirect};
use gslb_api::{AcknowledgeRequest, Applied, ChangeRequest};
use std::sync::Arc;

/// Handles `POST /emergency/{id}/acknowledge`: ends the warning about a dropped change.
pub(in crate::console) async fn acknowledge(
    State(console): State<Arc<Console>>,
    filter: Filter,
    Path(id): Path<String>,
) -> Page {
    let request = AcknowledgeRequest { id, reason: String::new() };
    let _: Applied = console.client.change(&ChangeRequest::AcknowledgeEmergency(request)).await?;
    Ok(Redirect::to(&format!("/{}", filter.query())).into_response())
}
