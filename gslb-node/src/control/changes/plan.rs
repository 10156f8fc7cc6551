//! Previews a change by running the real steering code on the measured query demand.

use super::already_removed::{NO_CHANGES, already_removed};
use super::effect::{failing_after, region_of};
use super::safety_rule::freeze_warnings;
use super::staying::staying_after;
use super::{Changes, make};
use crate::anycast::arrivals::clients_of_site;
use crate::capacity::loads::moves_clients;
use crate::capacity::projection::after;
use crate::context::budget::off_requests;
use crate::context::consistency::is_lost;
use crate::context::{Body, Context, Result, Who, now_ms};
use crate::trial::admission::Purpose;
use axum::{Extension, Json};
use gslb_api::{ChangeRequest, PlanReply, Settings, StayingNames};
use gslb_data_path::demand::{self, Cells, capacities};
use gslb_state::{Command, Proposal, State as Agreed};
use std::sync::Arc;

/// `POST /v1/plan`: previews the effect of a change on the current traffic, without making the change.
pub(crate) async fn plan(
    changes: Arc<Changes>,
    Extension(who): Extension<Who>,
    Body(ask): Body<ChangeRequest>,
) -> Result<Json<PlanReply>> {
    let _turn = changes.context.queues.turn(who.key()).await;
    let removed = match preview(&changes, &who, &ask).await {
        Err(refusal) => already_removed(&changes, &ask, refusal).await?,
        done => return done,
    };
    Ok(Json(PlanReply {
        change: NO_CHANGES.to_owned(),
        revision: removed.revision,
        settings: Some(Settings { now: "none".to_owned(), after: "none".to_owned() }),
        notes: removed.notes,
        ..PlanReply::default()
    }))
}

async fn preview(changes: &Changes, who: &Who, ask: &ChangeRequest) -> Result<Json<PlanReply>> {
    let steps = make::steps(changes, ask)?;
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
        let plan = settings(&state.without_freezes(), &who.name, &steps)?;
        let over_budget =
            changes.admission.try_command(&steps.proposal, Purpose::Preview).await.err();
        let over_budget = over_budget.map(|error| error.message().to_owned());
        notes.extend(over_budget.iter().map(|reason| format!("this would be refused: {reason}")));
        let refused = without_quorum(&changes.context).or(over_budget);
        return Ok(Json(PlanReply { notes, refused, ..plan }));
    }
    forecast(changes, steps.proposal).await.map(Json)
}

/// Returns whether a command can move clients immediately, so that a traffic forecast is useful.
fn has_forecast(command: &Command) -> bool {
    moves_clients(command) || matches!(command, Command::StopDrill(_) | Command::AcceptBrake(_))
}

/// Applies a command to a copy of this node's state, and forecasts where the current queries would be routed.
pub(crate) async fn forecast(changes: &Changes, proposal: Proposal) -> Result<PlanReply> {
    // Forecast the final result of the change, not its first step. Regions in slow start count with their full share.
    let (now, asked) =
        (changes.context.cluster.state().once_started(), changes.capacity.asked().await);
    let overload = changes.capacity.refuse_overload(&proposal).await.err();
    let refused =
        without_quorum(&changes.context).or(overload.map(|error| error.message().to_owned()));
    let mut notes = make::notes(&now, &proposal.command);
    notes.extend(freeze_warnings(&now, now_ms(&now)));
    let now = now.without_freezes();
    let work = move || {
        now.check_something_moves(&proposal)?;
        let after = after(&now, &proposal)?;
        let stays = staying_after(&now, &after, region_of(&now, &proposal.command).as_ref());
        notes.extend(StayingNames::in_words(&stays));
        let measured = Cells::new(&asked.tally, &now);
        let all = if measured.queries() > 0.0 { measured } else { Cells::alike(&now) };
        let (_, failing) = failing_after([&now, &after], &all);
        notes.extend(failing.map(|failing| format!("after this change, {failing}")));
        Ok(PlanReply {
            change: proposal.summary(),
            revision: now.revision(),
            forecast: demand::forecast(&asked.tally, &now, &after),
            settings: None,
            capacities: capacities(&after),
            nodes: asked.nodes,
            missing: asked.missing,
            observers: asked.observers,
            notes,
            stays,
            refused,
            missing_observers: asked.missing_observers,
        })
    };
    // The forecast is slow with many queried names and client locations, so run it on a low-priority thread.
    off_requests("cannot preview the change: see the node's log", work).await?
}

pub(crate) fn without_quorum(context: &Context) -> Option<String> {
    let is_alone = !context.cluster.is_observer() && is_lost(&context.cluster.status());
    is_alone.then(|| "there is no quorum: see gslbctl status".to_owned())
}

/// Previews a change that moves no traffic, by showing the affected settings before and after it.
fn settings(now: &Agreed, actor: &str, steps: &make::Steps) -> Result<PlanReply> {
    let make::Steps { prerequisite, proposal } = steps;
    let prepared = prerequisite.as_ref().map(|command| now.tried(command)).transpose()?;
    let after = prepared.as_ref().unwrap_or(now).tried_by(actor, proposal)?;
    let (was, is) = proposal.command.before_and_after(now, &after);
    Ok(PlanReply {
        change: proposal.summary(),
        revision: now.revision(),
        settings: Some(Settings { now: was, after: is }),
        ..PlanReply::default()
    })
}
