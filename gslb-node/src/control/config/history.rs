//! API handlers that list, compare and undo recent changes.

use super::apply;
use super::apply::{Replacement, expected, replace};
use super::diff::diff;
use crate::context::budget::off_requests;
use crate::context::words::span_words;
use crate::context::{ApiError, Context, Operator, Params, Result, Who, now_ms};
use crate::control::changes::Changes;
use crate::trial::admission::rollback_warning;
use axum::extract::Path;
use axum::{Extension, Json};
use gslb_api::{
    AppliedLine, ChangeLine, ConfigApplied, ConfigParams, HistoryDiff, HistoryDiffParams,
    HistoryReply, ReadParams,
};
use gslb_state::history::{AppliedConfig, Inverse, Past, Revert};
use gslb_state::{Command, RefusalCode, Revision, State as Agreed};
use std::sync::Arc;

/// `GET /v1/history`: lists the changes that can be undone.
pub(crate) async fn list(
    context: Arc<Context>,
    Params(ask): Params<ReadParams>,
) -> Result<Json<HistoryReply>> {
    let (state, read) = context.read(ask.consistency).await?;
    check_kept(&state)?;
    let applied = state.applied.iter().rev().map(|of| line(&state, of)).collect();
    Ok(Json(HistoryReply {
        revision: state.revision(),
        read,
        now_ms: now_ms(&state),
        since: state.applied.since(),
        applied,
        changes: state.inverses.iter().rev().map(|of| change_line(&state, of)).collect(),
    }))
}

fn change_line(state: &Agreed, of: &Inverse) -> ChangeLine {
    let Inverse { revision, at_ms, .. } = *of;
    let (actor, change) = (of.actor.clone(), of.change.clone());
    let reason = state.audit.at(revision).map_or_else(String::new, |entry| entry.reason.clone());
    ChangeLine { revision, at_ms, actor, change, reason }
}

fn line(state: &Agreed, of: &AppliedConfig) -> AppliedLine {
    AppliedLine {
        revision: of.revision,
        at_ms: of.at_ms,
        actor: of.actor.clone(),
        reason: of.reason.clone(),
        command: of.past.map_or_else(|| "apply".to_owned(), |past| past.to_string()),
        added: of.added,
        changed: of.changed,
        removed: of.removed,
        undone: state.applied.undone_by(of.revision).map(|by| by.revision.to_string()),
    }
}

/// `GET /v1/history/diff`: returns the differences between the configurations of two revisions.
pub(crate) async fn compare(
    context: Arc<Context>,
    Extension(who): Extension<Who>,
    Params(ask): Params<HistoryDiffParams>,
) -> Result<Json<HistoryDiff>> {
    let _turn = context.queues.turn(who.key()).await;
    let state = context.cluster.state();
    check_kept(&state)?;
    let (from, to) = (revision(&ask.from, &state)?, revision(&ask.to, &state)?);
    let work =
        move || -> Result<_, String> { Ok(diff(&state.config_at(from)?, &state.config_at(to)?)) };
    let changes = off_requests("see the node's log", work).await?.map_err(ApiError::not_found)?;
    Ok(Json(HistoryDiff { from, to, changes }))
}

/// `POST /v1/history/{revision}/undo`: undoes one change. The revision `newest` selects the last apply. Parameters and
/// reply are the same as for `PUT /v1/config`.
pub(crate) async fn undo(
    changes: Arc<Changes>,
    operator: Operator,
    Path(of): Path<String>,
    Params(mut params): Params<ConfigParams>,
) -> Result<Json<ConfigApplied>> {
    let state = newest(&changes.context).await?;
    let to = if of == "newest" {
        // Set `expect`, so that the undo fails if another configuration is applied in the meantime.
        params.expect.get_or_insert_with(|| state.config_index.to_string());
        let none_left = "there is nothing left to undo: gslbctl history lists what was applied";
        let newest = state.applied.newest_standing();
        newest.ok_or_else(|| ApiError::not_found(none_left))?.revision
    } else {
        revision(&of, &state)?
    };
    revert(&changes, operator, state, Past::Undo(to), params).await
}

/// `POST /v1/history/{revision}/restore`: rolls back to the whole configuration of a revision. Parameters and reply are
/// the same as for `PUT /v1/config`.
pub(crate) async fn restore(
    changes: Arc<Changes>,
    operator: Operator,
    Path(at): Path<String>,
    Params(params): Params<ConfigParams>,
) -> Result<Json<ConfigApplied>> {
    let state = newest(&changes.context).await?;
    let to = Past::At(revision(&at, &state)?);
    revert(&changes, operator, state, to, params).await
}

async fn revert(
    changes: &Changes,
    operator: Operator,
    state: Arc<Agreed>,
    to: Past,
    params: ConfigParams,
) -> Result<Json<ConfigApplied>> {
    let expect = expected(params.expect.as_deref(), &state)?;
    let (reason, overrules) = (params.reason.clone(), params.override_safety);
    let command = Command::Revert(Revert { to, expect, reason, overrules });
    let mut notes = notes(&state, to);
    notes.extend(rollback_warning(&state, to));
    // Undoing a drain or a weight must not wait while a large traffic file is being parsed.
    let turn = match state.undoes_one_change(&command) {
        true => None,
        false => Some(changes.turn(&operator.who).await),
    };
    let replacement = Replacement { before: state, proposal: command.into(), notes };
    replace(changes, operator, replacement, &params, turn).await
}

fn notes(state: &Agreed, to: Past) -> Vec<String> {
    let Past::Undo(revision) = to else { return Vec::new() };
    let Some(of) = state.applied.at(revision) else { return Vec::new() };
    let now_ms = now_ms(state);
    let ago = span_words(now_ms.saturating_sub(of.at_ms) / 1_000);
    let why = if of.reason.is_empty() { String::new() } else { format!(": {}", of.reason) };
    let taken = format!("this undoes what {} applied at {revision}, {ago} ago{why}", of.actor);
    let again = of.ended().into_iter().map(|what| format!("restored: {what}"));
    std::iter::once(taken).chain(again).collect()
}

/// Returns the latest committed state. Without a quorum it returns the local state, which is safe because no change can
/// be committed then.
async fn newest(context: &Context) -> Result<Arc<Agreed>> {
    let cluster = &context.cluster;
    let state = cluster.linearizable().await.unwrap_or_else(|_| cluster.state());
    check_kept(&state)?;
    Ok(state)
}

fn revision(text: &str, state: &Agreed) -> Result<Revision> {
    let read = apply::revision(text, state);
    read.map_err(|expected| ApiError::bad_request(format!("{text:?}: {expected}")))
}

/// Fails during an upgrade from a version that keeps no configuration history.
fn check_kept(state: &Agreed) -> Result<()> {
    if state.keeps_applied() {
        return Ok(());
    }
    let what = "history is available once every node runs the new version: the upgrade is not \
                finished, gslbctl status names the nodes that are behind";
    Err(ApiError::refused(RefusalCode::UpgradeUnfinished, what))
}
