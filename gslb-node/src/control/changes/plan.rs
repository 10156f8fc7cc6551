//! Previews a change by running the real steering code on the measured query demand.

use super::address_overrides::covered_endpoints;
use super::already_removed::already_removed;
use super::effect::{affected_region, failing_after};
use super::safety_rule::freeze_warnings;
use super::staying::staying_after;
use super::{Changes, emergency, make};
use crate::anycast::arrivals::clients_of_site;
use crate::capacity::loads::moves_clients;
use crate::capacity::projection::state_after;
use crate::context::budget::run_low_priority;
use crate::context::consistency::has_lost_quorum;
use crate::context::error::EMERGENCY_HINT;
use crate::context::{Body, Context, Principal, Result, now_ms};
use crate::emergency::submit::has_quorum;
use crate::trial::admission::Purpose;
use axum::{Extension, Json};
use gslb_api::{ChangeRequest, PlanReply, Settings, StayingNames};
use gslb_data_path::compare::compare_all_answers;
use gslb_data_path::demand::{self, Cells, capacities};
use gslb_state::{Command, Proposal, State};
use std::sync::Arc;

/// `POST /v1/plan`: previews the effect of a change on the current traffic, without making the change.
pub(crate) async fn plan(
    changes: Arc<Changes>,
    Extension(principal): Extension<Principal>,
    Body(request): Body<ChangeRequest>,
) -> Result<Json<PlanReply>> {
    let turn = changes.context.queues.turn(principal.key()).await;
    if request.is_emergency() && !has_quorum(&changes.context).await {
        let proposal = make::proposal(&changes, &request)?;
        return emergency::preview(&changes, &principal, proposal).await.map(Json);
    }
    let removed = match preview(&changes, &principal, &request, turn).await {
        Err(refusal) => already_removed(&changes, &request, refusal).await?,
        done => return done,
    };
    Ok(Json(removed.into_plan()))
}

/// Previews a change. Ends the caller's `turn` before the region loss forecast, which must delay no change.
async fn preview(
    changes: &Changes,
    principal: &Principal,
    request: &ChangeRequest,
    turn: impl Send,
) -> Result<Json<PlanReply>> {
    let steps = make::steps(changes, request)?;
    let command = &steps.proposal.command;
    if !has_forecast(command) {
        let state = changes.context.cluster.state();
        let clients = match command {
            Command::SetSiteRoute(set) if set.kind.is_some() => {
                clients_of_site(&changes.capacity, &state, &set.site).await
            }
            _ => None,
        };
        let mut notes = make::notes(&state, command);
        notes.extend(clients);
        notes.extend(freeze_warnings(&state, now_ms(&state)));
        let plan = preview_settings(&state.without_freezes(), &principal.name, &steps)?;
        let over_budget =
            changes.admission.try_command(&steps.proposal, Purpose::Preview).await.err();
        let over_budget = over_budget.map(|error| error.message().to_owned());
        let Context { cluster, heartbeats, .. } = &*changes.context;
        let refused = quorum_refusal(&changes.context)
            .or_else(|| cluster.majority_refusal(command, |id| !heartbeats.is_silent(id)))
            .or(over_budget);
        notes.extend(refused.iter().map(|reason| format!("this would be refused: {reason}")));
        return Ok(Json(PlanReply { notes, refused, ..plan }));
    }
    let mut plan = forecast(changes, steps.proposal.clone()).await?;
    drop(turn);
    changes.capacity.preview_region_loss(steps.proposal, &mut plan).await;
    Ok(Json(plan))
}

/// Returns whether a command can move clients immediately, so that a traffic forecast is useful.
fn has_forecast(command: &Command) -> bool {
    moves_clients(command) || matches!(command, Command::StopDrill(_) | Command::AcceptBrake(_))
}

/// Applies a command to a copy of this node's state, and forecasts where the current queries would be routed.
pub(crate) async fn forecast(changes: &Changes, proposal: Proposal) -> Result<PlanReply> {
    forecast_with(changes, proposal, quorum_refusal(&changes.context)).await
}

/// Like [`forecast`], but reports `quorum_refusal` instead of checking for a quorum.
pub(super) async fn forecast_with(
    changes: &Changes,
    proposal: Proposal,
    quorum_refusal: Option<String>,
) -> Result<PlanReply> {
    // Forecast the final result of the change, not its first step. Regions in slow start count with their full share.
    let (now, demand_report) = (
        changes.context.cluster.effective_state().without_slow_starts(),
        changes.capacity.collect_demand().await,
    );
    let overload = changes.capacity.refuse_overload(&proposal).await.err();
    let refused = quorum_refusal.or(overload.map(|error| error.message().to_owned()));
    let mut notes = make::notes(&now, &proposal.command);
    notes.extend(freeze_warnings(&now, now_ms(&now)));
    let mut now = now.without_freezes();
    if proposal.must_await_confirmation() {
        now.pending_rollback = None;
    }
    let work = move || {
        now.check_something_moves(&proposal)?;
        let after = state_after(&now, &proposal)?;
        let stays = staying_after(&now, &after, affected_region(&now, &proposal.command).as_ref());
        notes.extend(StayingNames::describe(&stays));
        let measured = Cells::new(&demand_report.tally, &now);
        let cells = if measured.queries() > 0.0 { measured } else { Cells::uniform(&now) };
        let (_, failing) = failing_after([&now, &after], &cells);
        notes.extend(failing.map(|failing| format!("after this change, {failing}")));
        let forecast = demand::forecast(&demand_report.tally, &now, &after);
        // Clients can get other addresses without changing their region.
        let answers = (forecast.moved.is_empty() && Arc::ptr_eq(&now.config, &after.config))
            .then(|| compare_all_answers(&now, &after).with_demand(&demand_report.tally, &now));
        Ok(PlanReply {
            change: proposal.summary(),
            revision: now.revision(),
            forecast,
            answers: answers.filter(|answers| !answers.is_empty()),
            settings: None,
            capacities: capacities(&after),
            nodes: demand_report.nodes,
            missing: demand_report.missing,
            observers: demand_report.observers,
            notes,
            stays,
            endpoints: covered_endpoints(&now, &proposal.command),
            refused,
            region_loss: None,
            missing_observers: demand_report.missing_observers,
        })
    };
    // The forecast is slow with many queried names and client locations, so run it on a low-priority thread.
    run_low_priority("cannot preview the change: see the node's log", work).await?
}

pub(crate) fn quorum_refusal(context: &Context) -> Option<String> {
    let lacks_quorum = !context.cluster.is_observer() && has_lost_quorum(&context.cluster.status());
    lacks_quorum.then(|| format!("there is no quorum: see gslbctl status\n{EMERGENCY_HINT}"))
}

/// Previews a change that moves no traffic, by showing the affected settings before and after it.
fn preview_settings(now: &State, actor: &str, steps: &make::Steps) -> Result<PlanReply> {
    let make::Steps { prerequisite, proposal } = steps;
    let prepared = prerequisite.as_ref().map(|command| now.dry_run(command)).transpose()?;
    let after = prepared.as_ref().unwrap_or(now).dry_run_as(actor, proposal)?;
    let (old, new) = proposal.command.before_and_after(now, &after);
    Ok(PlanReply {
        change: proposal.summary(),
        revision: now.revision(),
        settings: Some(Settings { now: old, after: new }),
        ..PlanReply::default()
    })
}
