//! The part of a configuration change that concerns automatic rollbacks: the deadline in the request and in the reply.

use crate::context::{ApiError, Context, Result};
use gslb_api::{ConfigApplied, ConfigParams, RollbackLine};
use gslb_model::document::units::parse_ms;
use gslb_state::history::{Revert, RevertTarget, Rollback};
use gslb_state::{Command, Proposal, State};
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
        let pending =
            state.pending_rollback_of(params.app.as_ref()).map(|pending| pending.revision);
        return Ok(pending.filter(|revision| Some(*revision) == undone).map(Rollback::Now));
    };
    if undone.is_some() {
        return Err(ApiError::bad_request("`rollback_after` is not available for an undo"));
    }
    let invalid = |reason| ApiError::bad_request(format!("`rollback_after`: {reason}"));
    Ok(Some(Rollback::After(parse_ms(text).map_err(invalid)?)))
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
    let now =
        is_applied.then(|| RollbackLine::from_state(&context.cluster.state(), params.app.as_ref()));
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
