//! The part of a configuration change that concerns automatic rollbacks: the deadline, the conflict with an unconfirmed
//! change, and the deadline in the reply.

use super::Candidate;
use crate::context::{ApiError, Context, Operator, Result};
use gslb_api::{ConfigApplied, ConfigParams, RollbackLine};
use gslb_model::document::units::{format_ms, parse_ms};
use gslb_state::history::{Revert, RevertTarget, Rollback};
use gslb_state::{Command, Feature, Proposal, RefusalCode, State};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long a reply waits until this node has applied the change, to read the deadline from the state.
const APPLIED_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the part that a proposal plays in an automatic rollback, if any.
pub(super) fn requested(
    state: &State,
    proposal: &Proposal,
    params: &ConfigParams,
) -> Result<Option<Rollback>> {
    let undone = match proposal.command {
        Command::Revert(Revert { to: RevertTarget::Undo(revision), .. }) => Some(revision),
        _ => None,
    };
    let Some(text) = &params.rollback_after else {
        // An undo of the unconfirmed change is an early rollback, with the same exemptions.
        let pending = state.pending_rollback.as_ref().map(|pending| pending.revision);
        return Ok(pending.filter(|revision| Some(*revision) == undone).map(Rollback::Now));
    };
    if undone.is_some() {
        return Err(ApiError::bad_request("`rollback_after` is not available for an undo"));
    }
    if !state.has(Feature::ApplyDetails) {
        let message = "--rollback-after is available once every node runs the new version; nothing was changed. \
                       gslbctl status names the nodes that are behind";
        return Err(ApiError::refused(RefusalCode::UpgradeUnfinished, message));
    }
    let invalid = |reason| ApiError::bad_request(format!("`rollback_after`: {reason}"));
    Ok(Some(Rollback::After(parse_ms(text).map_err(invalid)?)))
}

/// Adjusts the state that a rollback is compared with, so that the reply does not report runtime weights as ended.
pub(super) fn keep_weights(candidate: &mut Candidate) {
    if candidate.proposal.is_rollback() {
        Arc::make_mut(&mut candidate.before).keep_weights_under(&candidate.put.config);
    }
}

/// Refuses a change that conflicts with an unconfirmed change, before slower checks run.
pub(super) fn check(candidate: &Candidate, Operator { origin, .. }: &Operator) -> Result<()> {
    let Candidate { before, proposal, .. } = candidate;
    // A repeated request may have made the unconfirmed change itself, and gets the reply to its first attempt.
    if before.sessions.cached_reply(origin.client, origin.seq).is_some() {
        return Ok(());
    }
    Ok(before.check_rollback(proposal)?)
}

/// Lets a preview assume that the unconfirmed change is confirmed first. Returns the refusal that a commit would get.
pub(super) fn assume_confirmed(candidate: &mut Candidate) -> Option<String> {
    let refusal = ApiError::from(candidate.before.check_rollback(&candidate.proposal).err()?);
    Arc::make_mut(&mut candidate.before).pending_rollback = None;
    Some(refusal.body.message)
}

/// Adds the refusal from [`assume_confirmed`], or a note on the requested deadline, to a preview.
pub(super) fn preview(proposal: &Proposal, refusal: Option<String>, reply: &mut ConfigApplied) {
    match (refusal, proposal.details.rollback) {
        (Some(reason), _) if reply.refused.as_ref() != Some(&reason) => {
            reply.notes.push(format!("this would be refused: {reason}"));
            reply.refused = Some(reason);
        }
        (None, Some(Rollback::After(ms))) if !reply.changes.is_empty() => {
            let within = format_ms(ms);
            reply.notes.push(format!("this would be rolled back unless confirmed within {within}"));
        }
        _ => {}
    }
}

/// Adds the state of the automatic rollback to the reply of a committed change. `earlier` is the rollback that was
/// pending before the change.
pub(super) async fn report(
    context: &Context,
    earlier: Option<RollbackLine>,
    params: &ConfigParams,
    reply: &mut ConfigApplied,
) {
    if earlier.is_none() && params.rollback_after.is_none() {
        return;
    }
    let (mut states, revision) = (context.cluster.watch(), reply.revision);
    let applied = timeout(APPLIED_TIMEOUT, states.wait_for(|state| state.revision() >= revision));
    let is_applied = applied.await.is_ok();
    let now = is_applied.then(|| RollbackLine::from_state(&context.cluster.state()));
    let note = match (now, earlier) {
        (Some(Some(own)), _) if own.revision == revision => {
            reply.rollback = Some(own);
            return;
        }
        (Some(Some(other)), _) => other.describe(),
        (Some(None), Some(ended)) => format!("{} no longer waits for confirmation", ended.revision),
        _ if reply.changes.is_empty() => "there is nothing to confirm or roll back".to_owned(),
        _ => format!("gslbctl status shows the deadline for: gslbctl confirm {revision}"),
    };
    reply.notes.push(note);
}
