//! Previews a new configuration, and predicts whether it would be refused.

use super::reply::{consequences, diff_reply};
use super::{Candidate, probes, rollback};
use crate::context::budget::run_low_priority;
use crate::context::{ApiError, Operator, Result, now_ms};
use crate::control::changes::answers::compare_for_preview;
use crate::control::changes::safety_rule::freeze_warnings;
use crate::control::changes::{Changes, Turn, plan};
use crate::control::config::{dynamic_records, guard};
use gslb_api::{ConfigApplied, ConfigParams};
use gslb_model::moment::format_timestamps;
use gslb_state::{Proposal, Reply, State};
use std::sync::Arc;

/// Describes a change, and runs the checks that a commit would run. A check adds notes to the reply, and sets
/// `reply.refused` if the commit would be refused.
pub(super) async fn preview(
    changes: &Changes,
    operator: &Operator,
    mut candidate: Candidate,
    params: &ConfigParams,
    turn: Option<Turn>,
) -> Result<ConfigApplied> {
    let refusal = rollback::assume_confirmed(&mut candidate);
    let mut reply = describe(changes, operator, &candidate, params).await?;
    rollback::preview(&candidate.proposal, refusal, &mut reply);

    // On a terminal, a dry run precedes every revert. Compare the answers only for a plan, so as not to delay it.
    let mut comparison = None;
    if params.plan || !candidate.is_revert() {
        let after = candidate.before.with_config(Arc::clone(&candidate.put.config));
        let (compared, answers) = compare_for_preview(changes, &candidate.before, after).await?;
        (comparison, reply.answers) = (Some(compared), Some(answers));
    }
    guard::preview(changes, &candidate, params, comparison, &mut reply).await;

    // Checks that wait for the network run after the turn has ended, so that they delay no other request.
    drop(turn);

    if let Some(plan) = &mut reply.plan {
        changes.capacity.preview_region_loss(candidate.proposal.clone(), plan).await;
    }

    probes::preview(changes, &operator.principal, &mut candidate, params, &mut reply).await?;

    Ok(with_trial(changes, &candidate.before, &candidate.proposal, reply).await)
}

/// Builds the reply to a preview: the changed objects, their consequences, and the forecast if it was requested.
async fn describe(
    changes: &Changes,
    operator: &Operator,
    Candidate { before, proposal, put, notes }: &Candidate,
    params: &ConfigParams,
) -> Result<ConfigApplied> {
    let mut reply = diff_reply(before, put, params, notes.clone()).await?;
    let work = consequences(before, put, &operator.principal.name, params, &reply.changes);
    run_low_priority("cannot compare the configurations", work).await?.add_to(&mut reply);
    if put.expect.is_some_and(|index| index != before.config_index) {
        let at = before.config_revision();
        return Err(ApiError::conflict(format!("the configuration changed at {at}")));
    }
    reply.notes.extend(dynamic_records::remaining_note(before, &put.config));
    if params.plan {
        if before.config.places != put.config.places {
            reply.notes.push("the preview uses the current [[places]], not the new ones".into());
        }
        reply.plan = Some(plan::forecast(changes, proposal.clone()).await?);
    } else if !reply.changes.is_empty() {
        add_refusal_notes(changes, before, proposal, &mut reply).await;
    }
    Ok(reply)
}

/// Adds the result of a trial build to a preview. A trial build checks that the change can be built within the memory
/// and CPU budget.
async fn with_trial(
    changes: &Changes,
    before: &State,
    proposal: &Proposal,
    mut reply: ConfigApplied,
) -> ConfigApplied {
    if reply.refused.is_none()
        && !reply.changes.is_empty()
        && let Err(error) = changes.admission.preview_config(before, proposal).await
    {
        reply.notes.push(format!("this would be refused: {}", error.message()));
        reply.refused = Some(error.body.message);
    }
    reply
}

/// Adds to a preview the reasons why the change would be refused now.
pub(super) async fn add_refusal_notes(
    changes: &Changes,
    before: &Arc<State>,
    proposal: &Proposal,
    reply: &mut ConfigApplied,
) {
    reply.notes.extend(freeze_warnings(before, now_ms(before)));
    reply.refused = predict_refusal(changes, before, proposal).await;
    reply
        .notes
        .extend(reply.refused.as_ref().map(|reason| format!("this would be refused: {reason}")));
}

/// Returns the reason why a change would be refused: there is no quorum, the state machine rejects the change, or a
/// region would exceed its capacity. Change freezes are ignored, because they are temporary.
async fn predict_refusal(
    changes: &Changes,
    before: &Arc<State>,
    proposal: &Proposal,
) -> Option<String> {
    if let Some(reason) = plan::quorum_refusal(&changes.context) {
        return Some(reason);
    }
    let (state, tried) = (Arc::clone(before), proposal.clone());
    let tried = move || state.without_freezes().dry_run(&tried).map(drop);
    match tokio::task::spawn_blocking(tried).await.ok()? {
        Err(Reply::Refused { message, .. }) => Some(format_timestamps(&message)),
        _ => Some(changes.capacity.refuse_overload(proposal).await.err()?.message().to_owned()),
    }
}
