//! The acknowledgement of a dropped emergency change. Every page shows the emergency changes above its content.

use crate::console::frame::{Page, Visit};
use axum::extract::Path;
use gslb_api::{AcknowledgeRequest, Applied, ChangeRequest};

/// Handles `POST /emergency/{id}/acknowledge`: ends the warning about a dropped change.
pub(in crate::console) async fn acknowledge(visit: Visit, Path(id): Path<String>) -> Page {
    let request = AcknowledgeRequest { id, reason: String::new() };
    let _: Applied = visit.client().change(&ChangeRequest::AcknowledgeEmergency(request)).await?;
    visit.redirect("/")
}
