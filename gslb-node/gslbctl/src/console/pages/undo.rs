//! The undo page: previews and reverts one change. Also confirms a change that would be rolled back.

use super::clients;
use crate::console::failure::{Failure, predicted_refusal};
use crate::console::forms::{Reason, Refusal, Submitted};
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::widgets::mark::Mark;
use crate::print;
use askama::Template;
use axum::Form;
use axum::extract::Path;
use axum::response::IntoResponse;
use gslb_api::operations::{Operation, UndoRevision};
use gslb_api::{
    ChangeRequest, ConfigApplied, ConfigParams, ConfirmRequest, ObjectChange, PlanReply,
};

#[derive(Template)]
#[template(path = "undo.html")]
struct UndoPage<'s> {
    frame: Frame<'s>,
    revision: String,
    reason: String,
    refusal: Option<Refusal>,
    /// The affected objects, with their values now and after the undo.
    changes: Vec<ObjectChange>,
    notes: Vec<String>,
    refused: Option<String>,
    plan: PlanReply,
}

/// Handles `GET /undo/{revision}`: previews the undo.
pub(in crate::console) async fn preview(visit: Visit, Path(revision): Path<String>) -> Page {
    render_form(&visit, revision, "undo".to_owned(), None).await
}

async fn render_form(
    visit: &Visit,
    revision: String,
    reason: String,
    refusal: Option<Refusal>,
) -> Page {
    let status = visit.status().await?;
    let params = ConfigParams { dry_run: true, plan: true, ..ConfigParams::default() };
    let target = UndoRevision.at(&revision);
    let preview: ConfigApplied = visit.client().change_config(target, &params).await?;

    let mut plan = preview.plan.unwrap_or_default();
    // For the undo of a drain or weight, only the plan has the changed answers.
    plan.answers = preview.answers.or(plan.answers);
    let mut notes = preview.notes;
    let further: Vec<String> =
        plan.notes.iter().filter(|note| !notes.contains(note)).cloned().collect();
    notes.extend(further);
    render(&UndoPage {
        frame: visit.frame("overview", &status),
        revision,
        reason,
        refusal,
        changes: preview.changes,
        notes,
        refused: predicted_refusal(preview.refused.as_deref(), &preview.findings),
        plan,
    })
}

pub(in crate::console) async fn undo(
    visit: Visit,
    Path(revision): Path<String>,
    Form(form): Form<Submitted<Reason>>,
) -> Page {
    let params = ConfigParams { reason: form.fields.reason.clone(), ..ConfigParams::default() };
    let failure = match form
        .client(visit.client())
        .change_config(UndoRevision.at(&revision), &params)
        .await
    {
        Ok(done) => return visit.done(done.revision),
        Err(error) => Failure::from(error),
    };

    match render_form(&visit, revision, params.reason, Some(form.refusal(&failure))).await {
        Ok(page) => Ok((failure.status, page).into_response()),
        Err(_) => Err(failure),
    }
}

/// Handles `POST /confirm/{revision}`: cancels the automatic rollback of a change.
pub(in crate::console) async fn confirm(
    visit: Visit,
    Path(revision): Path<String>,
    Form(form): Form<Submitted<Reason>>,
) -> Page {
    let confirm = ConfirmRequest { revision, reason: form.fields.reason.clone() };
    let applied = form.client(visit.client()).change(&ChangeRequest::Confirm(confirm)).await?;
    visit.done(applied.revision)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{AnswerChange, AnswerChanges, AnswerEffect};

    #[derive(Template)]
    #[template(path = "before_and_after.html")]
    struct Panels {
        plan: PlanReply,
    }

    #[test]
    fn preview_lists_changed_answers_as_escaped_text() {
        let html = |answers| {
            Panels { plan: PlanReply { answers, ..PlanReply::default() } }.render().unwrap()
        };
        assert!(!html(None).contains("Answers that change"));
        let lost = AnswerChange {
            name: "<script>.shop.example.".to_owned(),
            effect: AnswerEffect::Removed,
            queries: 12.0,
            ..AnswerChange::default()
        };
        let page =
            html(Some(AnswerChanges { worst: vec![lost], total: 3, ..AnswerChanges::default() }));
        for part in [
            "Answers that change",
            "<td class=\"t-down\">&",
            ".shop.example is removed",
            "and 2 more",
        ] {
            assert!(page.contains(part), "{part}: {page}");
        }
        assert!(!page.contains("<script>"), "{page}");
    }
}
