//! API handlers that list, compare and undo recent changes.

use super::diff::diff;
use super::plain_undo;
use super::replace::{Source, replace};
use super::revision::parse_revision;
use crate::context::budget::PRIORITY;
use crate::context::budget::run_low_priority;
use crate::context::text::format_span;
use crate::context::{ApiError, Context, Operator, Params, Principal, Result, now_ms};
use crate::control::changes::Changes;
use crate::rollback::bare_undo_refusal;
use crate::trial::runner::rollback_warning;
use axum::extract::Path;
use axum::{Extension, Json};
use gslb_api::{
    AppliedLine, ChangeLine, ConfigApplied, ConfigParams, HistoryDiff, HistoryDiffParams,
    HistoryParams, HistoryReply,
};
use gslb_consensus::background::Priority;
use gslb_model::AppId;
use gslb_state::history::{AppliedConfig, AppliedConfigs, Inverse, RevertTarget};
use gslb_state::{Revision, Role, State};
use std::sync::Arc;

/// Handles the operation `ListHistory`.
pub(crate) async fn list(
    context: Arc<Context>,
    Params(HistoryParams { consistency, app }): Params<HistoryParams>,
) -> Result<Json<HistoryReply>> {
    let (state, read) = context.read(consistency).await?;
    let own = history_of(&state, app.as_ref())?;
    let applied = own.iter().rev().map(|applied| applied_line(&state, applied)).collect();
    let changes =
        state.inverses.iter().rev().filter(|it| app.is_none() || state.app_of_change(it) == app);
    Ok(Json(HistoryReply {
        revision: state.revision(),
        read,
        now_ms: now_ms(&state),
        since: own.since(),
        applied,
        changes: changes.map(|inverse| change_line(&state, inverse)).collect(),
    }))
}

/// Returns the applies of one owner. A removed app still has its history.
fn history_of(state: &State, owner: Option<&AppId>) -> Result<AppliedConfigs> {
    let own = state.applied.of(owner);
    if let Some(app) = owner.filter(|_| own.iter().next().is_none()) {
        state.check_app(app)?;
    }
    Ok(own)
}

fn change_line(state: &State, inverse: &Inverse) -> ChangeLine {
    let Inverse { revision, at_ms, .. } = *inverse;
    let (actor, change) = (inverse.actor.clone(), inverse.change.clone());
    let reason = state.audit.at(revision).map_or_else(String::new, |entry| entry.reason.clone());
    ChangeLine { revision, at_ms, actor, change, reason, has_ended: state.has_ended(inverse) }
}

pub(super) fn applied_line(state: &State, applied: &AppliedConfig) -> AppliedLine {
    AppliedLine {
        revision: applied.revision,
        at_ms: applied.at_ms,
        actor: applied.actor.clone(),
        reason: applied.reason.clone(),
        command: applied.past.map_or_else(|| "apply".to_owned(), |past| past.to_string()),
        summary: applied.summary(),
        added: applied.added,
        changed: applied.changed,
        removed: applied.removed,
        undone: state.applied.undone_by(applied.revision).map(|by| by.revision.to_string()),
    }
}

/// Handles the operation `CompareRevisions`.
pub(crate) async fn compare(
    context: Arc<Context>,
    Extension(principal): Extension<Principal>,
    Params(params): Params<HistoryDiffParams>,
) -> Result<Json<HistoryDiff>> {
    let _turn = context.queues.turn(principal.key()).await;
    let state = context.cluster.state();
    let (from, to) = (revision(&params.from, &state)?, revision(&params.to, &state)?);
    history_of(&state, params.app.as_ref())?;
    let work = move || -> Result<_, String> {
        let view = state.view_of(params.app.as_ref());
        Ok(diff(&view.config_at(from)?, &view.config_at(to)?))
    };
    let changes =
        run_low_priority("see the node's log", work).await?.map_err(ApiError::not_found)?;
    Ok(Json(HistoryDiff { from, to, changes }))
}

/// Handles the operation `UndoRevision`.
pub(crate) async fn undo(
    changes: Arc<Changes>,
    operator: Operator,
    Path(target): Path<String>,
    Params(mut params): Params<ConfigParams>,
) -> Result<Json<ConfigApplied>> {
    let state = latest_state(&changes.context).await;
    let to = if target == "newest" {
        let newest = newest_apply(&changes, &state, &operator, &params)?;
        // Set `expect`, so that the undo fails if another configuration is applied in the meantime.
        params.expect.get_or_insert_with(|| state.config_index.to_string());
        newest
    } else {
        revision(&target, &state)?
    };
    // A revision identifies its app, so the parameter only guards against a wrong revision.
    let owner = match state.inverses.at(to) {
        Some(inverse) => Some(state.app_of_change(inverse)),
        None => state.applied.at(to).map(|applied| applied.app.clone()),
    };
    if let (Some(app), Some(owner)) = (&params.app, &owner)
        && owner.as_ref() != Some(app)
    {
        return Err(ApiError::conflict(format!(
            "{to} is not a change of app {app}; nothing was changed"
        )));
    }
    params.app = state.applied.at(to).and_then(|applied| applied.app.clone());
    revert(&changes, operator, RevertTarget::Undo(to), &params).await
}

/// Returns the apply that an undo without a revision reverts. Fails if the caller may mean another change.
fn newest_apply(
    changes: &Changes,
    state: &State,
    operator: &Operator,
    params: &ConfigParams,
) -> Result<Revision> {
    let own = State { applied: Arc::new(history_of(state, params.app.as_ref())?), ..state.clone() };
    if let Some((problem, older)) = bare_undo_refusal(&own) {
        let choice = older.map(|revision| ("the older apply too".to_owned(), revision));
        return Err(plain_undo::with_choices(problem, choice));
    }
    let none_left = "there is nothing left to undo: gslbctl history lists what was applied";
    let newest = own.applied.newest_in_effect().ok_or_else(|| ApiError::not_found(none_left))?;

    // A preview names its apply, `expect` names a configuration, and a repeated request gets its first reply.
    let origin = &operator.origin;
    let is_repeated = state.sessions.cached_reply(origin.client, origin.seq).is_some();
    if params.dry_run || params.plan || params.expect.is_some() || is_repeated {
        return Ok(newest.revision);
    }
    // Missing rights have their own refusal, which shows a team the command with `--app`.
    let grant = &operator.principal.grant;
    if grant.role < Role::Operator || (params.app.is_none() && grant.is_limited_to_apps()) {
        return Ok(newest.revision);
    }
    match plain_undo::refusal(state, newest, &operator.principal.name, &changes.failed_applies) {
        Some(refusal) => Err(refusal),
        None => Ok(newest.revision),
    }
}

/// Handles the operation `RestoreRevision`.
pub(crate) async fn restore(
    changes: Arc<Changes>,
    operator: Operator,
    Path(target): Path<String>,
    Params(params): Params<ConfigParams>,
) -> Result<Json<ConfigApplied>> {
    let state = latest_state(&changes.context).await;
    history_of(&state, params.app.as_ref())?;
    let to = RevertTarget::At(revision(&target, &state)?);
    revert(&changes, operator, to, &params).await
}

/// Returns the notes on an undo or a restore.
pub(super) fn notes(state: &State, to: RevertTarget) -> Vec<String> {
    undo_notes(state, to).into_iter().chain(rollback_warning(state, to)).collect()
}

fn undo_notes(state: &State, to: RevertTarget) -> Vec<String> {
    let RevertTarget::Undo(revision) = to else { return Vec::new() };
    let Some(applied) = state.applied.at(revision) else { return Vec::new() };
    let now_ms = now_ms(state);
    let ago = format_span(now_ms.saturating_sub(applied.at_ms) / 1_000);
    let reason =
        if applied.reason.is_empty() { String::new() } else { format!(": {}", applied.reason) };
    let undone =
        format!("this undoes what {} applied at {revision}, {ago} ago{reason}", applied.actor);
    let restored = applied.ended().into_iter().map(|setting| format!("restored: {setting}"));
    std::iter::once(undone).chain(restored).collect()
}

/// Returns the latest committed state. Without a quorum it returns the local state, which is safe because no change can
/// be committed then.
async fn latest_state(context: &Context) -> Arc<State> {
    let cluster = &context.cluster;
    cluster.linearizable().await.unwrap_or_else(|_| cluster.state())
}

fn revision(text: &str, state: &State) -> Result<Revision> {
    let parsed = parse_revision(text, state);
    parsed.map_err(|expected| ApiError::bad_request(format!("{text:?}: {expected}")))
}

/// Returns to an earlier configuration. That may end an incident, so it does not yield to other processes.
async fn revert(
    changes: &Changes,
    operator: Operator,
    to: RevertTarget,
    params: &ConfigParams,
) -> Result<Json<ConfigApplied>> {
    PRIORITY.scope(Priority::Normal, replace(changes, operator, Source::Revert(to), params)).await
}
