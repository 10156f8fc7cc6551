//! Turns a request into a command, and commits it or serves it as an emergency change. The reply describes the effect
//! and includes notes for the caller.

use super::Changes;
use super::accepted_errors::accepted_error_notes;
use super::address_overrides::{address_notes, covered_endpoints};
use super::already_removed::{AlreadyRemoved, already_cleared, already_declared, already_removed};
use super::drill::ended_drill_notes;
use super::effect::Summary;
use super::forcing::{permanent_notes, switched_notes};
use super::harm::find_harm;
use super::node_names;
use super::shared_addresses::shared_notes;
use super::shift_notes::shift_notes;
use super::site_notes::site_notes;
use super::split_notes::{resulting_split, split_notes};
use super::summaries::omitted_note;
use super::weights_and_overrides::{override_notes, weight_notes};
use crate::context::finding::{Finding, texts};
use crate::context::{Body, Operator, Result};
use crate::control::admission::{Case, propose};
use crate::control::cluster::access::grant_notes;
use crate::control::warnings::staying::staying_notes;
use crate::dnssec::disable::disable_notes;
use crate::dnssec::key_generation::KeyGenerator;
use crate::emergency::caveats;
use crate::emergency::caveats::unreachable_members;
use crate::emergency::submit::{api_error, delivery, has_quorum, is_quorum_failure};
use crate::geoip::routes::repaired_rollout;
use crate::health::active_sites::{diversion_notes, failback_notes};
use crate::members::alarms::time_note;
use crate::takeover::overview::split_note;
use axum::Json;
use gslb_api::{Accepted, Applied, ChangeRequest, Consistency, RequestContext};
use gslb_consensus::raft::EmergencyRequest;
use gslb_state::emergency::check_emergency_proposal;
use gslb_state::safety::Risk;
use gslb_state::{Command, Proposal, Revision, ServedState};
use std::sync::Arc;

/// Handles the operation `MakeChange`.
pub(crate) async fn make(
    changes: Arc<Changes>,
    operator: Operator,
    Body(request): Body<ChangeRequest>,
) -> Result<Json<Applied>> {
    change(&changes, operator, &request).await
}

/// Makes a change, and replies with its effect on the answers. An emergency change is an ordinary change unless the
/// quorum is missing.
pub(crate) async fn change(
    changes: &Changes,
    operator: Operator,
    request: &ChangeRequest,
) -> Result<Json<Applied>> {
    if !request.is_emergency() {
        return ordinary_change(changes, operator, request).await;
    }
    let proposal = proposal(changes, request)?;
    if has_quorum(&changes.context).await {
        match ordinary_change(changes, operator.clone(), request).await {
            // Both attempts have the same change ID, so the change applies once even if the first is committed later.
            Err(error) if is_quorum_failure(&error) => {}
            done => {
                let Json(mut applied) = done?;
                let unreachable = unreachable_members(&changes.context);
                applied.notes.extend(unreachable.as_ref().map(Finding::text));
                return Ok(Json(applied));
            }
        }
    }
    emergency_change(changes, operator, proposal).await.map(Json)
}

/// Stores a change, and passes it to the reachable nodes. Returns its effect and the nodes that serve it.
pub(crate) async fn emergency_change(
    changes: &Changes,
    operator: Operator,
    proposal: Proposal,
) -> Result<Applied> {
    let cluster = &changes.context.cluster;
    let mut case = Case::new(cluster.served_state(), proposal, operator);
    case.is_emergency = true;
    case.admit(changes).await?;
    if let Some((cleared, false)) =
        already_cleared(changes, &case.operator.principal.name, &case.proposal).await
    {
        return Ok(cleared.into_applied());
    }
    // A change that cannot be applied may still repeat or cancel an earlier emergency change.
    if case.after.is_some() {
        case.refuse_if(|_| true)?;
    }
    let (origin, own_verdicts) =
        (case.operator.origin.clone(), changes.features.probes.board.verdicts());
    let request = EmergencyRequest { proposal: case.proposal.clone(), origin, own_verdicts };
    let receipt = cluster.submit_emergency(request).await.map_err(api_error)?;
    let before = receipt.plan.before;
    let (summary, harm, static_note) = tokio::join!(
        changes.summary_on(before.clone(), &case),
        changes.summaries.compute(find_harm(changes, &case)),
        changes.static_note(Arc::clone(&before), &case.command)
    );
    case.add_notes(static_note);
    let mut applied = reply(case, before.revision(), Summary { is_incomplete: false, ..summary });
    applied.harm = harm.unwrap_or_default().add_to(&mut applied.notes);
    if !receipt.is_stored {
        applied.notes.push(caveats::not_stored().text());
    }
    applied.notes.extend(texts(&caveats::notes(&changes.context)));
    Ok(Applied { emergency: Some(delivery(receipt.plan.change.id, receipt.nodes)), ..applied })
}

async fn ordinary_change(
    changes: &Changes,
    operator: Operator,
    request: &ChangeRequest,
) -> Result<Json<Applied>> {
    if let Some(repaired) = repaired_rollout(&changes.features.geoip, &operator, request) {
        return Ok(Json(repaired));
    }
    let principal = operator.principal.clone();
    let authorize = |removed: &AlreadyRemoved| {
        changes.context.cluster.state().authorize(
            &principal.name,
            &principal.grant,
            &removed.proposal,
        )
    };

    if let Some(declared) = already_declared(changes, request, &operator.origin).await {
        authorize(&declared)?;
        // The reply has the same fields as that of the first `set-weight --clear`.
        let state = changes.context.cluster.served_state();
        let case = Case::new(state.clone(), declared.proposal.clone(), operator);
        let Summary { effect, stays, .. } = changes.summary_on(state, &case).await;
        return Ok(Json(Applied { effect, stays, ..declared.into_applied() }));
    }

    let refusal = match commit_change(changes, operator, request).await {
        Ok(applied) => return Ok(applied),
        Err(refusal) => refusal,
    };
    let removed = already_removed(changes, &principal.name, request, refusal).await?;
    authorize(&removed)?;
    Ok(Json(removed.into_applied()))
}

async fn commit_change(
    changes: &Changes,
    operator: Operator,
    request: &ChangeRequest,
) -> Result<Json<Applied>> {
    if matches!(request, ChangeRequest::SignZone(_))
        && !changes.context.cluster.state().dnssec.is_empty()
    {
        // Bring the state up to date with a linearizable read, because the decision to discard a DNSSEC key must not
        // rest on a stale state.
        changes.context.read(Consistency::Linearizable).await?;
    }
    let before = changes.context.cluster.served_state();
    let Steps { prerequisite, proposal } = steps(changes, request, operator.accepted.as_ref())?;
    if let Some(command) = prerequisite {
        before.dry_run(&command)?.dry_run(&proposal)?;
        propose(changes, command, operator.for_additional_change()).await?;
    }
    let mut case = Case::new(before.clone(), proposal, operator);
    case.is_urgent = request.is_emergency();
    case.is_new_rollout = matches!(request, ChangeRequest::PlaceData(rollout) if rollout.is_new);
    let (revision, id) = case.commit(changes).await?;
    case.add_notes(split_note(&changes.context));
    let (summary, harm, static_note) = tokio::join!(
        changes.summary(before, &case, revision),
        changes.summaries.compute(find_harm(changes, &case)),
        changes.static_note(Arc::clone(&case.before), &case.command)
    );
    case.add_notes(static_note);
    let is_incomplete = summary.is_incomplete || harm.is_none();
    let mut applied = reply(case, revision, Summary { is_incomplete, ..summary });
    applied.harm = harm.unwrap_or_default().add_to(&mut applied.notes);
    Ok(Json(Applied { id, ..applied }))
}

fn reply(
    case: Case,
    revision: Revision,
    Summary { effect, stays, is_incomplete }: Summary,
) -> Applied {
    let Case { before, after, command, proposal, report, .. } = case;
    let mut notes = texts(&notes(&before, after.as_ref(), &command));
    notes.extend(report.notes);
    notes.extend(texts(&staying_notes(&stays)));
    if is_incomplete {
        notes.push(omitted_note().text());
    }

    let endpoints = covered_endpoints(&before, &command);
    let change = node_names::summary(&before, &command).unwrap_or_else(|| proposal.summary());
    let split = resulting_split(&before, after.as_ref().unwrap_or(&before), &command);
    Applied { effect, notes, stays, split, endpoints, ..Applied::new(revision, change) }
}

/// The commands that carry out a request.
pub(crate) struct Steps {
    /// Command that must be committed before the proposal, if any.
    pub(crate) prerequisite: Option<Command>,
    pub(crate) proposal: Proposal,
}

pub(crate) fn steps(
    changes: &Changes,
    request: &ChangeRequest,
    accepted: Option<&Accepted>,
) -> Result<Steps> {
    let (state, parents) = (changes.context.cluster.state(), changes.features.dnssec.parents());
    let context =
        RequestContext { state: &state, parents: &parents, keys: &KeyGenerator(&changes.context) };
    let mut proposal = request.proposal(&context)?;
    if request.overrides_budget() == Some(true)
        || accepted.is_some_and(|it| it.risks.contains(&Risk::Budget))
    {
        proposal = proposal.overriding_budget()?;
    }
    if request.is_emergency() {
        check_emergency_proposal(&proposal)?;
    }
    Ok(Steps { prerequisite: context.prerequisite(&proposal.command), proposal })
}

pub(crate) fn proposal(changes: &Changes, request: &ChangeRequest) -> Result<Proposal> {
    Ok(steps(changes, request, None)?.proposal)
}

/// Returns the notes for the caller of `command`, which turns `state` into `after`.
pub(crate) fn notes(
    state: &ServedState,
    after: Option<&ServedState>,
    command: &Command,
) -> Vec<Finding> {
    // A command without a result is refused or repeated, so it ends no override.
    let after = after.unwrap_or(state);
    let lists = [
        Vec::from_iter(resulting_split(state, after, command).map(Finding::reply)),
        split_notes(state, after, command),
        ended_drill_notes(state, after, command),
        permanent_notes(state, after),
        switched_notes(state, after),
        override_notes(state, after, command),
        address_notes(state, after, command),
        failback_notes(state, after, command),
        diversion_notes(state, after, command),
        shift_notes(state, after, command),
        accepted_error_notes(state, after, command),
        weight_notes(state, command),
        site_notes(state, command),
        shared_notes(state, command),
        disable_notes(state, command),
        grant_notes(state, command),
    ];
    let time_note = time_note(state.time_ms, state.calendar_ms(state.time_ms));
    lists.into_iter().flatten().chain(time_note).collect()
}
