//! Refuses an undo without a revision if the caller may mean another change than the newest apply: a later change of
//! traffic, or the caller's own apply.

use crate::context::ApiError;
use gslb_api::{ErrorCode, SafetyFinding};
use gslb_model::AppId;
use gslb_state::history::{AppliedConfig, RevertTarget};
use gslb_state::{Revision, State};

/// A change that moves traffic.
struct TrafficChange<'s> {
    revision: Revision,
    actor: &'s str,
    summary: String,
    app: Option<AppId>,
    can_be_undone: bool,
}

/// Returns the refusal, or `None` if `actor` can only mean the apply `target`.
pub(super) fn refusal(state: &State, target: &AppliedConfig, actor: &str) -> Option<ApiError> {
    let is_related = |change: &TrafficChange<'_>| match (&target.app, &change.app) {
        (Some(app), Some(other)) => app == other,
        (Some(app), None) => reaches_app(state, change.revision, app),
        // The changes of apps do not concern the main file, unless their author may have forgotten `--app`.
        (None, Some(_)) => change.actor == actor,
        (None, None) => true,
    };
    let later = traffic_changes_after(state, target).into_iter().filter(is_related);
    let apply = format!("{} ({})", target.revision, target.summary());

    let mut choices = Vec::new();
    let problem = match later.max_by_key(|change| change.revision) {
        Some(TrafficChange { revision, actor, summary, app, can_be_undone }) => {
            // An undo with `--app` refuses the revision of a change that is not confined to the app.
            if can_be_undone && (target.app.is_none() || app == target.app) {
                choices.push(("that change".to_owned(), revision));
            }
            format!(
                "the newest change of traffic is not the apply {apply}, but {revision} by {actor}: {summary}"
            )
        }
        None if target.actor != actor => {
            format!("the newest apply {apply} is by {}, not by you", target.actor)
        }
        None => return None,
    };
    if target.actor == actor {
        choices.push(("the apply".to_owned(), target.revision));
    } else {
        if let Some(own) = own_apply(state, target, actor) {
            choices.push((format!("your apply ({})", own.summary()), own.revision));
        }
        choices.push((format!("the apply by {}", target.actor), target.revision));
    }
    Some(with_choices(format!("{problem}; nothing was changed"), choices))
}

/// Returns a refusal with one finding for each change that the caller may mean.
pub(super) fn with_choices(
    problem: String,
    choices: impl IntoIterator<Item = (String, Revision)>,
) -> ApiError {
    let mut error = ApiError::conflict(problem);
    for (change, revision) in choices {
        let message = format!("To undo {change}, pass its revision {revision}");
        error.body.message += &format!("\n{message}");
        error.body.findings.push(SafetyFinding {
            code: ErrorCode::Conflict.as_str().to_owned(),
            message,
            accept: None,
            expect: None,
            undo: Some(revision.to_string()),
            needs_admin: false,
        });
    }
    error
}

/// Returns the newest apply by `actor` that is in effect, and has the same owner as `target`.
fn own_apply<'s>(
    state: &'s State,
    target: &AppliedConfig,
    actor: &str,
) -> Option<&'s AppliedConfig> {
    state.applied.iter().rfind(|applied| {
        let is_undo = matches!(applied.past, Some(RevertTarget::Undo(_)));
        let is_undone = state.applied.undone_by(applied.revision).is_some();
        applied.actor == actor && applied.app == target.app && !(is_undo || is_undone)
    })
}

/// Returns whether a change that is confined to no app can move the clients of `app`. The history does not record the
/// regions of a drill or a switch, so these always count.
fn reaches_app(state: &State, revision: Revision, app: &AppId) -> bool {
    match state.inverses.at(revision) {
        Some(inverse) => state.change_reaches_app(inverse, app),
        None => state.applied.at(revision).is_none(),
    }
}

/// Returns the changes of traffic that users have made after `target`.
fn traffic_changes_after<'s>(state: &'s State, target: &AppliedConfig) -> Vec<TrafficChange<'s>> {
    let mut changes = Vec::new();
    for inverse in state.inverses.iter() {
        if inverse.revision > target.revision && inverse.moves_traffic() {
            changes.push(TrafficChange {
                revision: inverse.revision,
                actor: &inverse.actor,
                summary: inverse.change.clone(),
                app: state.app_of_change(inverse),
                can_be_undone: !state.has_ended(inverse),
            });
        }
    }

    for entry in &state.audit.entries {
        let is_by_user = !entry.role.is_empty();
        if entry.revision() > target.revision && is_by_user && entry.is_drill_or_switch() {
            changes.push(TrafficChange {
                revision: entry.revision(),
                actor: &entry.actor,
                summary: entry.change.clone(),
                app: entry.app.clone(),
                can_be_undone: false,
            });
        }
    }

    // A job that repeats its undo must not revert one more apply. Another owner's apply counts while it is in effect.
    for applied in state.applied.iter().filter(|applied| applied.revision > target.revision) {
        let is_undo = matches!(applied.past, Some(RevertTarget::Undo(_)));
        let is_undone = state.applied.undone_by(applied.revision).is_some();
        if applied.app == target.app || !(is_undo || is_undone) {
            let command = applied.past.map_or_else(|| "apply".to_owned(), |past| past.to_string());
            changes.push(TrafficChange {
                revision: applied.revision,
                actor: &applied.actor,
                summary: format!("{command} ({})", applied.summary()),
                app: applied.app.clone(),
                can_be_undone: !is_undone,
            });
        }
    }
    changes
}
