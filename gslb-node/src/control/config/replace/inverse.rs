//! Undoes a change other than an `apply`, such as a drain or a weight.

use super::preview::add_refusal_notes;
use super::reply::{Description, base_reply};
use crate::context::budget::run_low_priority;
use crate::context::{Operator, Result};
use crate::control::changes::answers::compare_for_preview;
use crate::control::changes::effect::affected_region;
use crate::control::changes::make::propose;
use crate::control::changes::staying::staying_after;
use crate::control::changes::summaries::OMITTED;
use crate::control::changes::{Changes, plan};
use crate::tsig;
use axum::Json;
use gslb_api::{ChangeKind, ConfigApplied, ConfigParams, ObjectChange};
use gslb_state::{Proposal, State};
use std::sync::Arc;

/// A proposal to undo one change.
pub(super) struct Undo {
    pub(super) before: Arc<State>,
    pub(super) proposal: Proposal,
    /// The command to which `proposal` resolves.
    pub(super) inverse: Proposal,
}

/// Undoes a change other than an `apply` by means of its inverse command, or previews the undo.
pub(super) async fn undo_change(
    changes: &Changes,
    operator: Operator,
    Undo { before, proposal, inverse }: Undo,
    params: &ConfigParams,
) -> Result<Json<ConfigApplied>> {
    tsig::keys::check_decryptable(&changes.context.identity, &inverse.command)?;
    before.check_something_moves(&proposal)?;
    let after = before.without_freezes().dry_run_as(&operator.principal.name, &proposal)?;
    let (old, new) = inverse.command.before_and_after(&before, &after);
    let change = ObjectChange {
        change: ChangeKind::Changed,
        path: inverse.summary(),
        lines: vec![format!("- {old}"), format!("+ {new}")],
    };
    let (state, region) = (Arc::clone(&before), affected_region(&before, &inverse.command));
    let next = after.clone();
    let find_stays = move || staying_after(&state, &next, region.as_ref());
    if !(params.dry_run || params.plan) {
        let (revision, _) = propose(changes, proposal, operator).await?;
        let stays = changes.summaries.compute(find_stays).await;
        let notes = stays.is_none().then(|| OMITTED.to_owned()).into_iter().collect();
        let description =
            Description { changes: vec![change], notes, stays: stays.unwrap_or_default() };
        let reply = base_reply(&before, params, description);
        return Ok(Json(ConfigApplied { revision, ..reply }));
    }
    let stays = run_low_priority("cannot preview the change", find_stays).await?;
    let description = Description { changes: vec![change], notes: Vec::new(), stays };
    let mut reply = base_reply(&before, params, description);
    reply.answers = Some(compare_for_preview(changes, &before, after).await?.1);
    if params.plan {
        reply.plan = Some(plan::forecast(changes, inverse).await?);
    }
    add_refusal_notes(changes, &before, &proposal, &mut reply).await;
    Ok(Json(reply))
}
