//! Handles every change: builds its command, checks the caller's role and the capacity of the regions, and commits the
//! command. The reply describes the effect and includes notes for the caller.
//!
//! ```text
//! POST /v1/changes --+--> ChangeRequest --> proposal -> role, capacity --> Raft --> reply with the effect
//! other routes ------+                          |
//! POST /v1/plan --------------------------------+--> apply to a copy of the state --> preview
//! ```

use super::address_overrides::{address_notes, covered_endpoints};
use super::already_removed::already_removed;
use super::effect::Summary;
use super::shared_addresses::shared_notes;
use super::site_notes::site_notes;
use super::summaries::OMITTED;
use super::weights_and_overrides::{override_notes, weight_notes};
use super::{Changes, emergency};
use crate::context::{Body, Operator, Result};
use crate::control::cluster::access::grant_notes;
use crate::dnssec::disable::disable_notes;
use crate::dnssec::key_generation::KeyGenerator;
use crate::emergency::caveats::unreachable_members;
use crate::emergency::submit::{has_quorum, is_quorum_failure};
use crate::geoip::routes::repaired_rollout;
use crate::takeover::overview::split_note;
use crate::trial::admission::Purpose;
use axum::Json;
use gslb_api::{Applied, ChangeRequest, Consistency, RequestContext, StayingNames};
use gslb_state::emergency::check_emergency_proposal;
use gslb_state::{Command, Proposal, Revision, State};
use std::sync::Arc;

/// `POST /v1/changes`: makes a single change of any kind. The body is the same as for `/v1/plan`.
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
                applied.notes.extend(unreachable_members(&changes.context));
                return Ok(Json(applied));
            }
        }
    }
    emergency::make(changes, operator, proposal).await.map(Json)
}

async fn ordinary_change(
    changes: &Changes,
    operator: Operator,
    request: &ChangeRequest,
) -> Result<Json<Applied>> {
    if let Some(repaired) = repaired_rollout(&changes.geoip, &operator, request) {
        return Ok(Json(repaired));
    }
    let principal = operator.principal.clone();
    let removed = match commit_change(changes, operator, request).await {
        Err(refusal) => already_removed(changes, request, refusal).await?,
        done => return done,
    };
    changes.context.cluster.state().authorize(
        &principal.name,
        &principal.grant,
        &removed.proposal,
    )?;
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
    let before = changes.context.cluster.state();
    let Steps { prerequisite, proposal } = steps(changes, request)?;
    if let Some(command) = prerequisite {
        before.dry_run(&command)?.dry_run(&proposal)?;
        propose(changes, command, operator.for_additional_change()).await?;
    }
    let (revision, id) = propose(changes, proposal.clone(), operator).await?;
    let (change, mut notes) = (proposal.summary(), notes(&before, &proposal.command));
    notes.extend(split_note(&changes.context));
    let endpoints = covered_endpoints(&before, &proposal.command);
    let Summary { effect, stays, is_incomplete } =
        changes.summary(before, proposal, revision).await;
    notes.extend(StayingNames::describe(&stays));
    notes.extend(is_incomplete.then(|| OMITTED.to_owned()));
    Ok(Json(Applied { id, effect, notes, stays, endpoints, ..Applied::new(revision, change) }))
}

/// The commands that carry out a request.
pub(crate) struct Steps {
    /// Command that must be committed before the proposal, if any.
    pub(crate) prerequisite: Option<Command>,
    pub(crate) proposal: Proposal,
}

pub(crate) fn steps(changes: &Changes, request: &ChangeRequest) -> Result<Steps> {
    let (state, parents) = (changes.context.cluster.state(), changes.dnssec.parents());
    let context =
        RequestContext { state: &state, parents: &parents, keys: &KeyGenerator(&changes.context) };
    let mut proposal = request.proposal(&context)?;
    if request.overrides_budget() == Some(true) {
        proposal = proposal.overriding_budget()?;
    }
    if request.is_emergency() {
        check_emergency_proposal(&proposal)?;
    }
    Ok(Steps { prerequisite: context.prerequisite(&proposal.command), proposal })
}

pub(crate) fn proposal(changes: &Changes, request: &ChangeRequest) -> Result<Proposal> {
    Ok(steps(changes, request)?.proposal)
}

pub(crate) fn notes(state: &State, command: &Command) -> Vec<String> {
    let notes = [
        weight_notes,
        override_notes,
        address_notes,
        site_notes,
        shared_notes,
        disable_notes,
        grant_notes,
    ];
    notes.into_iter().flat_map(|notes| notes(state, command)).collect()
}

/// Commits a command, and returns its revision and the ID that it assigned, if any.
///
/// The caller's role is checked here as well as when the command is applied, so that forbidden commands stay out of the
/// Raft log.
pub(crate) async fn propose(
    changes: &Changes,
    proposal: impl Into<Proposal>,
    Operator { principal, origin }: Operator,
) -> Result<(Revision, Option<u64>)> {
    let proposal = proposal.into();
    changes.context.cluster.state().authorize(&principal.name, &principal.grant, &proposal)?;
    changes.capacity.refuse_overload(&proposal).await?;
    changes.admission.try_command(&proposal, Purpose::Commit).await?;
    changes.context.commit(proposal, origin).await
}
