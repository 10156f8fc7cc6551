//! The undo page: previews and reverts one change. Also confirms a change that would be rolled back.

use super::clients;
use crate::console::frame::{Frame, Page, ReasonForm, Visit, render};
use crate::print;
use askama::Template;
use axum::Form;
use axum::extract::Path;
use gslb_api::operations::{Operation, UndoRevision};
use gslb_api::{Applied, ChangeRequest, ConfigApplied, ConfigParams, ConfirmRequest, PlanReply};

#[derive(Template)]
#[template(path = "undo.html")]
struct UndoPage<'s> {
    frame: Frame<'s>,
    revision: String,
    notes: Vec<String>,
    plan: PlanReply,
}

/// Handles `GET /undo/{revision}`: previews the undo.
pub(in crate::console) async fn preview(visit: Visit, Path(revision): Path<String>) -> Page {
    let status = visit.status().await?;
    let params = ConfigParams { dry_run: true, plan: true, ..ConfigParams::default() };
    let target = UndoRevision.at(&revision);
    let preview: ConfigApplied = visit.client().change_config(target, &params).await?;
    let mut plan = preview.plan.unwrap_or_default();
    // For the undo of a drain or weight, only the plan has the changed answers.
    plan.answers = preview.answers.or(plan.answers);
    render(&UndoPage {
        frame: visit.frame("overview", &status),
        notes: preview.notes,
        plan,
        revision,
    })
}

pub(in crate::console) async fn undo(
    visit: Visit,
    Path(revision): Path<String>,
    Form(form): Form<ReasonForm>,
) -> Page {
    let params = ConfigParams { reason: form.reason, ..ConfigParams::default() };
    let target = UndoRevision.at(&revision);
    let done: ConfigApplied = visit.client().change_config(target, &params).await?;
    visit.done(done.revision)
}

/// Handles `POST /confirm/{revision}`: cancels the automatic rollback of a change.
pub(in crate::console) async fn confirm(visit: Visit, Path(revision): Path<String>) -> Page {
    let confirm = ConfirmRequest { revision, reason: String::new() };
    let _: Applied = visit.client().change(&ChangeRequest::Confirm(confirm)).await?;
    visit.redirect(&crate::console::serve::home(&visit.console.who))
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
