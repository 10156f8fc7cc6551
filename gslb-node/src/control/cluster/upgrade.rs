//! Previews and finishes an upgrade.

use crate::backups::archive::OLD_CLIENTS;
use crate::context::budget::run_low_priority;
use crate::context::reports::{Reports, known_nodes, refresh_reports};
use crate::context::{ApiError, Body, Operator, Result};
use crate::control::admission::propose;
use crate::control::changes::Changes;
use crate::members::upgrade::is_older;
use axum::Json;
use gslb_api::{
    AnswerChanges, ErrorCode, FinishUpgradeReply, FinishUpgradeRequest, LeftBehind, MemberKind,
};
use gslb_data_path::compare::compare_all_answers;
use gslb_data_path::outlook::names_losing_aaaa;
use gslb_model::text::abbreviated_list;
use gslb_state::command::{FinishUpgrade, SetGeneration};
use gslb_state::{Command, Generation, RefusalCode, Reply, State};
use std::sync::Arc;

/// Maximum number of names that are listed as losing their AAAA records.
const LISTED_NAMES_MAX: usize = 100;

/// `POST /v1/upgrade/finish`: switches the cluster to the formats and steering rules of the running version, or
/// previews that change. The change requires the admin role.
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
    reply.changes = from.pending_effects().chain([OLD_CLIENTS]).map(str::to_owned).collect();
    reply.left_behind = left_behind(&reports, &state).await;
    reply.refused = refusal(&reply.left_behind, request.leave_behind);
    let turn = context.queues.turn(operator.principal.key()).await;
    let (answers, lost_aaaa) = changed_answers(&changes, state, command.clone()).await?;
    reply.answers = answers;
    reply.changes.extend(lost_aaaa);
    drop(turn);
    if !request.plan {
        if let Some(reason) = reply.refused {
            let message = format!("cannot finish the upgrade: {reason}");
            return Err(Reply::refused(RefusalCode::UpgradeUnfinished, message).into());
        }
        (reply.revision, reply.done) = (propose(&changes, command, operator).await?.0, true);
    }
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

/// Returns the answers that the command changes, and a sentence about the names that lose their AAAA records.
async fn changed_answers(
    changes: &Changes,
    state: Arc<State>,
    command: Command,
) -> Result<(Option<AnswerChanges>, Option<String>)> {
    let tally = changes.features.capacity.collect_demand().await.tally;
    let work = move || {
        let after = state.dry_run(command)?;
        let answers = compare_all_answers(&state, &after).with_demand(&tally, &state);
        let names = abbreviated_list(names_losing_aaaa(&state, &after), LISTED_NAMES_MAX);
        let lost =
            (!names.is_empty()).then(|| format!("AAAA queries for {names} will get NODATA."));
        Ok(((!answers.is_empty()).then_some(answers), lost))
    };
    run_low_priority("cannot compare the answers: see the node's log", work).await?
}
