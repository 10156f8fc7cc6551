//! The acknowledgement of a dropped emergency change. Every page shows the emergency changes above its content.

use crate::console::forms::{Reason, Submitted};
use crate::console::frame::{Page, Visit};
use axum::Form;
use axum::extract::Path;
use gslb_api::{AcknowledgeRequest, Applied, ChangeRequest};

/// Handles `POST /emergency/{id}/acknowledge`: ends the warning about a dropped change.
pub(in crate::console) async fn acknowledge(
    visit: Visit,
    Path(id): Path<String>,
    Form(form): Form<Submitted<Reason>>,
) -> Page {
    let request = AcknowledgeRequest { id, reason: form.fields.reason.clone() };
    let _: Applied =
        form.client(visit.client()).change(&ChangeRequest::AcknowledgeEmergency(request)).await?;
    visit.redirect("/")
}
