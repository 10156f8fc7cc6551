//! Previews a change by running the real steering code on the measured query demand.

use super::address_overrides::covered_endpoints;
use super::already_removed::already_declared;
use super::already_removed::{already_cleared, already_removed};
use super::effect::{Movement, affected_region, failing_after, has_failing_answers};
use super::harm::find_harm;
use super::split_notes::resulting_split;
use super::staying::staying_after;
use super::{Changes, make, node_names, safety_rule};
use crate::anycast::arrivals::clients_of_site;
use crate::capacity::demand::DemandSources;
use crate::capacity::loads::{Demand, moves_clients};
use crate::context::budget::run_low_priority;
use crate::context::finding::{Finding, texts};
use crate::context::{Body, Operator, Result, now_ms};
use crate::control::admission::Case;
use crate::control::warnings::staying::staying_notes;
use crate::emergency::caveats;
use crate::emergency::submit::{api_error, has_quorum};
use crate::health::detours;
use axum::Json;
use gslb_api::{ChangeRequest, PlanReply, Settings};
use gslb_consensus::raft::EmergencyRequest;
use gslb_data_path::compare::compare_all_answers;
use gslb_data_path::demand::{self, Cells, capacities};
use gslb_state::{Command, Proposal};
use std::sync::Arc;

const EMERGENCY_NOTE: &str =
    "there is no quorum: the reachable nodes would serve this as an emergency change";
const CANCELS_NOTE: &str = "there is no quorum: this would cancel an unconfirmed change, and the answers would stay the same";

/// Handles the operation `PlanChange`.
pub(crate) async fn plan(
    changes: Arc<Changes>,
    operator: Operator,
    Body(request): Body<ChangeRequest>,
) -> Result<Json<PlanReply>> {
    if request.is_emergency() && !has_quorum(&changes.context).await {
        return emergency_plan(&changes, operator, &request).await.map(Json);
    }
    if let Some(declared) = already_declared(&changes, &request, &operator.origin).await {
        return Ok(Json(declared.into_plan()));
    }
    let actor = operator.principal.name.clone();
    Ok(Json(match preview(&changes, operator, &request, false).await {
        Err(refusal) => already_removed(&changes, &actor, &request, refusal).await?.into_plan(),
        Ok(plan) => plan,
    }))
}

/// Previews a change that the reachable nodes would serve without a quorum.
pub(crate) async fn emergency_plan(
    changes: &Changes,
    operator: Operator,
    request: &ChangeRequest,
) -> Result<PlanReply> {
    let proposal = make::proposal(changes, request)?;
    let mut plan = match already_cleared(changes, &operator.principal.name, &proposal).await {
        None => preview(changes, operator, request, true).await?,
        Some((cleared, false)) => cleared.into_plan(),
        Some((cleared, true)) => PlanReply {
            change: proposal.summary(),
            notes: vec![Finding::reply(CANCELS_NOTE).text()],
            ..cleared.into_plan()
        },
    };
    plan.notes.extend(texts(&caveats::notes(&changes.context)));
    Ok(plan)
}

async fn preview(
    changes: &Changes,
    operator: Operator,
    request: &ChangeRequest,
    is_emergency: bool,
) -> Result<PlanReply> {
    let cluster = &changes.context.cluster;
    let _turn = changes.context.reads.preview_turn(&operator.principal).await?;
    let make::Steps { prerequisite, proposal } =
        make::steps(changes, request, operator.accepted.as_ref())?;
    let now = cluster.served_state();
    let mut case = Case::new(now.clone(), proposal, operator);
    if let Some(command) = prerequisite {
        case.before = now.try_derive(|state| state.dry_run(command))?;
    }
    (case.params.plan, case.is_emergency, case.is_urgent) =
        (true, is_emergency, request.is_emergency());
    case.admit(changes).await?;
    // The notes and the settings include the effect of the prerequisite.
    case.before = now.clone();
    let (mut plan, command) = (verdict(&case)?, &case.command);
    if is_emergency {
        // Check the limits of emergency changes. Every role may preview a change, so use the rights of the node.
        let (origin, own_verdicts) =
            (Operator::leader().origin, changes.features.probes.board.verdicts());
        let request = EmergencyRequest { proposal: case.proposal.clone(), origin, own_verdicts };
        case.refuse_if(|finding| finding.is_replicated)?;
        cluster.plan_emergency(&request).map_err(api_error)?;
        case.report.notes.push(Finding::reply(EMERGENCY_NOTE).text());
    }
    if moves_clients(command) || matches!(command, Command::StopDrill(_) | Command::AcceptBrake(_))
    {
        plan = forecast(changes, &case).await?;
        let note = changes.static_note(Arc::clone(&case.before), command).await;
        plan.notes.extend(note.as_ref().map(Finding::text));
    } else if let Some(after) = &case.after {
        if let Command::SetSiteRoute(set) = command
            && set.kind.is_some()
        {
            let note = clients_of_site(&changes.features.capacity, &now, &set.site).await;
            plan.notes.extend(note.as_ref().map(Finding::text));
        }
        plan.notes.extend(case.refusal_notes());
        let (now, after) = node_names::before_and_after(command, &now, after);
        plan.settings = Some(Settings { now, after });
    }
    let find = find_harm(changes, &case);
    let harm = run_low_priority("cannot preview the change: see the node's log", find).await?;
    plan.harm = harm.add_to(&mut plan.notes);
    plan.notes.extend(case.report.notes);
    Ok(plan)
}

/// Returns a plan with the results of the checks.
fn verdict(case: &Case) -> Result<PlanReply> {
    case.refuse_if(|finding| finding.fails_plan())?;
    let Case { before, command, .. } = case;
    let proposal = Proposal { command: command.clone(), ..case.proposal.clone() };
    let mut notes = make::notes(before, case.after.as_ref(), command);
    notes.extend(safety_rule::findings(before, now_ms(before)));
    Ok(PlanReply {
        change: node_names::summary(before, command).unwrap_or_else(|| proposal.summary()),
        revision: before.revision(),
        notes: texts(&notes),
        split: resulting_split(before, case.after.as_ref().unwrap_or(before), command),
        endpoints: covered_endpoints(before, command),
        refused: case.refused(),
        forbidden: case.forbidden.clone(),
        findings: case.findings(),
        unjudged: case.unjudged.clone(),
        ..PlanReply::default()
    })
}

/// Forecasts where the current queries would go after a checked change.
pub(crate) async fn forecast(changes: &Changes, case: &Case) -> Result<PlanReply> {
    let mut plan = verdict(case)?;
    let Some(states) = case.settled() else { return Ok(plan) };
    let Demand { cells, tally, sources, .. } = case.demand(changes).await;
    let ([now, after], region) = (states.clone(), affected_region(&case.before, &case.command));
    let uniform = Arc::clone(&changes.features.capacity.uniform_demand);
    let work = move || {
        plan.stays = staying_after(&now, &after, region.as_ref());
        let mut notes = staying_notes(&plan.stays);
        notes.extend(detours::preview_notes(&now, &after));
        let has_same_config = Arc::ptr_eq(&now.config, &after.config);
        let is_current = cells.config == now.config_revision();
        let measured = if is_current { cells } else { Arc::new(Cells::new(&tally, &now)) };
        let is_measured = measured.queries() > 0.0;
        let cells = if is_measured { measured } else { uniform.cells(&now) };
        let later = match (has_same_config, is_measured) {
            (true, _) => &*cells,
            (false, true) => &Cells::new(&tally.as_planned(), &after),
            (false, false) => &Cells::uniform(&after),
        };
        if has_failing_answers(&later.touched_by(&now, &after), &after) {
            let (_, failing) = failing_after([(&cells, &now), (later, &after)]);
            notes.extend(failing.map(|text| Finding::reply(format!("after this change, {text}"))));
        }
        plan.forecast = demand::forecast(&tally, &now, &after);
        if has_same_config {
            notes
                .extend(Movement::new(is_measured.then_some(cells), &uniform, &now, &after).note());
        }
        plan.notes.extend(texts(&notes));
        // Clients can get other addresses without changing their region.
        if has_same_config && plan.forecast.moved.is_empty() {
            let answers = compare_all_answers(&now, &after).with_demand(&tally, [&now, &after]);
            plan.answers = Some(answers).filter(|answers| !answers.is_empty());
        }
        plan.capacities = capacities(&after);
        plan
    };
    let mut plan = run_low_priority("cannot preview the change: see the node's log", work).await?;
    if !case.is_emergency {
        changes.features.capacity.preview_region_loss(states, &mut plan).await;
    }
    let DemandSources { nodes, missing, observers, missing_observers } = sources;
    Ok(PlanReply { nodes, missing, observers, missing_observers, ..plan })
}
