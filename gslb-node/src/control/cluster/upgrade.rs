//! Previews and finishes an upgrade.

use crate::context::budget::run_low_priority;
use crate::context::reports::{Reports, known_nodes, refresh_reports};
use crate::context::{ApiError, Body, Operator, Result};
use crate::control::admission::Case;
use crate::control::changes::Changes;
use crate::health::remarks::Remarks;
use crate::health::routes::all_measurements;
use crate::members::upgrade::is_older;
use axum::Json;
use gslb_api::{
    ErrorCode, FinishUpgradeReply, FinishUpgradeRequest, LeftBehind, MemberKind, ProbeLine,
    ProbePhase,
};
use gslb_data_path::outlook::{names_losing_aaaa, names_moving};
use gslb_model::text::abbreviated_list;
use gslb_state::command::{FinishUpgrade, SetGeneration};
use gslb_state::{Command, Feature, Generation, RefusalCode, Reply, ServedState, State};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Maximum number of names or endpoints in one sentence of the reply.
const LISTED_MAX: usize = 100;
/// The share of failed probes at which an endpoint is listed, per mille. Random failures at this rate reach the default
/// `degrade` of a fifth every few minutes.
const LAPSES_LISTED: u16 = 100;

/// Handles the operation `FinishClusterUpgrade`.
pub(crate) async fn finish_upgrade(
    changes: Arc<Changes>,
    reports: Arc<Reports>,
    operator: Operator,
    Body(request): Body<FinishUpgradeRequest>,
) -> Result<Json<FinishUpgradeReply>> {
    let context = &changes.context;
    if context.cluster.is_observer() {
        let members =
            Vec::from_iter(context.cluster.state().nodes.values().map(|node| node.api.clone()));
        return Err(ApiError::observer(&members));
    }
    let state = context.cluster.linearizable().await.map_err(|error| {
        ApiError::unavailable(
            ErrorCode::NoQuorum,
            format!("cannot finish the upgrade without a quorum: {error}"),
        )
    })?;
    let (from, to, revision) = (state.generation, Generation::NEWEST, state.revision());
    let command = Command::FinishUpgrade(FinishUpgrade {
        raise: SetGeneration { to },
        reason: request.reason,
    });
    if !request.plan {
        state.authorize(&operator.principal.name, &operator.principal.grant, &(&command).into())?;
    }
    let release = to.formats().release.to_owned();
    let mut reply =
        FinishUpgradeReply { done: from == to, revision, release, from, to, ..Default::default() };
    if reply.done {
        return Ok(Json(reply));
    }
    reply.left_behind = left_behind(&reports, &state).await;
    let not_ready = refusal(&reply.left_behind, request.leave_behind);
    if let Some(reason) = not_ready.as_ref().filter(|_| !request.plan) {
        let message = format!("cannot finish the upgrade: {reason}");
        return Err(Reply::refused(RefusalCode::UpgradeUnfinished, message).into());
    }
    let probes = all_measurements(&changes.features.probes).await;
    reply.degraded = likely_degraded(&state, &probes);
    let unverified = without_verdict(&state, &probes);
    let _turn = context.queues.turn(operator.principal.key()).await;
    let mut case = Case::for_log(state, command.clone().into(), operator);
    reply.changes = describe_changes(case.before.clone(), command, &reply.degraded).await?;
    reply.changes.extend((!unverified.is_empty()).then(|| format!(
        "No node can probe these endpoints, although their check passes elsewhere, so their clients will move to \
         passing endpoints, except under manual failback: {}. If they work, give them a monitor that they can \
         pass (see gslbctl health --probes).",
abbreviated_list(&unverified, LISTED_MAX))));
    reply.degraded.extend(unverified);
    case.params.plan = request.plan;
    if request.plan {
        case.admit(&changes).await?;
        reply.refused = not_ready.into_iter().chain(case.refused()).reduce(|a, b| a + "\n" + &b);
        reply.findings = case.findings();
    } else {
        (reply.revision, reply.done) = (case.commit(&changes).await?.0, true);
    }
    reply.answers = case.report.answers.filter(|answers| !answers.is_empty());
    reply.notes = case.report.notes;
    Ok(Json(reply))
}

/// Returns the nodes that are older or unreachable. An unreachable node may have been downgraded since its last report.
async fn left_behind(reports: &Reports, state: &State) -> Vec<LeftBehind> {
    refresh_reports(&reports.context).await;
    let (members, observers) = known_nodes(reports, state, &reports.context.cluster.status()).await;
    let behind =
        members.iter().chain(&observers).filter(|status| !status.heard || is_older(status));
    let behind = behind.map(|status| LeftBehind {
        name: status.node.name.clone(),
        member: status.node.member.clone(),
        version: status.node.version.clone().filter(|_| is_older(status)),
    });
    behind.collect()
}

fn refusal(behind: &[LeftBehind], may_leave_behind: bool) -> Option<String> {
    let (members, others): (Vec<_>, Vec<_>) = behind
        .iter()
        .partition(|node| matches!(node.member, MemberKind::Voter | MemberKind::Learner));
    let list =
        |nodes: &[&LeftBehind]| Vec::from_iter(nodes.iter().map(|node| node.describe())).join(", ");
    if !members.is_empty() {
        return Some(format!("{}. Upgrade, start or remove these members", list(&members)));
    }
    let remedy = "An older node would keep its last answers, without failover, and so would observers that reach only \
                  that node. Upgrade or start these nodes, or pass --leave-behind";
    (!others.is_empty() && !may_leave_behind).then(|| format!("{}. {remedy}", list(&others)))
}

/// Returns the endpoints that keep failing some probes or are in their cooldown, if they cannot be degraded yet.
fn likely_degraded(state: &State, probes: &[ProbeLine]) -> Vec<String> {
    let whole = probes.iter().filter(|_| !state.has(Feature::DegradedState));
    let all = whole.chain(probes.iter().flat_map(|it| it.addresses.values()));
    let likely =
        all.filter(|it| it.lapses_permille >= LAPSES_LISTED || it.phase == ProbePhase::Held);
    Vec::from_iter(BTreeSet::from_iter(likely.map(|it| it.endpoint.clone())))
}

/// Returns the endpoints on which all nodes will abstain, for the whole endpoint or for one address.
fn without_verdict(state: &State, probes: &[ProbeLine]) -> Vec<String> {
    let (remarks, ids) = (Remarks::new(probes), state.config.endpoints().map(|(_, it)| &it.id));
    let abstains = |id: &&_| {
        state.health.is_up(id) && remarks.inconclusive(id).any(|(_, it)| it.passes_elsewhere)
    };
    ids.filter(abstains).map(ToString::to_string).collect()
}

/// Describes the rules that change, and the names and endpoints that these rules affect now.
async fn describe_changes(
    state: ServedState,
    command: Command,
    degraded: &[String],
) -> Result<Vec<String>> {
    let mut lines = Vec::from_iter(state.generation.pending_effects().map(str::to_owned));
    if !degraded.is_empty() {
        lines.push(format!(
"These endpoints fail some probes, so they are likely to become degraded and lose their clients: {}. \
             Repair them first, or apply `degrade = \"off\"` right after this command.",
abbreviated_list(degraded, LISTED_MAX)
));
    }
    let work = move || {
        let after = state.try_derive(|state| state.dry_run(command))?;
        let names = abbreviated_list(names_losing_aaaa(&state, &after), LISTED_MAX);
        lines.extend(
            (!names.is_empty()).then(|| format!("AAAA queries for {names} will get NODATA.")),
        );
        let names = abbreviated_list(names_moving(&state, &after), LISTED_MAX);
        lines.extend(
            (!names.is_empty())
                .then(|| format!("Some clients of {names} will move to other endpoints.")),
        );
        Ok(lines)
    };
    run_low_priority("cannot compare the answers: see the node's log", work).await?
}
