//! Automatic rollbacks of unconfirmed configurations: the leader's task, the check for `undo`, the warning and the
//! metric.

use crate::context::finding::Finding;
use crate::context::{ApiError, Context, Result, now_ms};
use crate::telemetry::Exposition;
use gslb_api::WarningCode;
use gslb_consensus::raft::Origin;
use gslb_model::moment::utc;
use gslb_state::history::{AppliedConfig, RevertTarget};
use gslb_state::{Revision, State};
use std::fmt;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// The actor of an automatic rollback in the history.
const ACTOR: &str = "leader";

/// Delay before the leader retries a rollback that failed.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Time after the deadline at which `status` warns that the rollback has not been committed, in ms.
const OVERDUE_MS: u64 = 10_000;

/// Proposes the rollback of each change whose deadline has passed in cluster time. Returns when the node stops.
pub(crate) async fn lead(context: &Context) {
    let mut states = context.cluster.watch();
    loop {
        if states.wait_for(|state| state.is_rollback_due()).await.is_err() {
            return;
        }
        if let Err(error) = roll_back(context).await {
            tracing::warn!(reason = error.message(), "cannot roll back an unconfirmed change");
            sleep(RETRY_DELAY).await;
        }
    }
}

async fn roll_back(context: &Context) -> Result<()> {
    let state = context.cluster.state();
    let due = spawn_blocking(move || state.due_rollbacks()).await.map_err(ApiError::internal)?;
    // A rollback that fails must not hold up those of other owners.
    let mut result = Ok(());
    for proposal in due {
        let change = proposal.summary();
        match context.commit(proposal, Origin::new(ACTOR)).await {
            Ok((revision, _)) => {
                tracing::warn!(change, %revision, "rolled back a change that was not confirmed in time")
            }
            Err(error) => result = Err(error),
        }
    }
    result
}

/// Returns whether the leader made this change of the configuration at a deadline.
pub(crate) fn is_automatic_rollback(state: &State, applied: &AppliedConfig) -> bool {
    // A user may have the same name as the leader, but always has a role.
    applied.actor == ACTOR
        && state.audit.at(applied.revision).is_none_or(|entry| entry.role.is_empty())
}

/// Returns the refusal of an `undo` without a revision if the newest configuration is an automatic rollback. The failure
/// handler of a pipeline would otherwise revert an older, working apply, whose revision is returned too.
pub(crate) fn bare_undo_refusal(state: &State) -> Option<(String, Option<Revision>)> {
    let newest = state.applied.iter().next_back()?;
    if !is_automatic_rollback(state, newest) {
        return None;
    }
    let at = newest.revision;
    let older = match newest.past? {
        RevertTarget::Undo(_) => state.applied.newest_in_effect(),
        RevertTarget::At(_) => None,
    };
    let problem = format!(
        "the newest apply was already rolled back automatically at {at}; nothing was changed. See gslbctl history"
    );
    Some((problem, older.map(|older| older.revision)))
}

/// Returns a warning if a rollback is overdue. A rollback that is not due yet is no warning, so that a pipeline can run
/// `status --check` before it confirms the change.
pub(crate) fn findings(state: &State, now_ms: u64) -> Vec<Finding> {
    let pending = state.pending_rollbacks().map(|(_, pending)| pending);
    let overdue = pending.filter(|pending| now_ms.saturating_sub(pending.deadline_ms) > OVERDUE_MS);
    let mut warnings = Vec::new();
    for pending in overdue {
        let revision = pending.revision;
        let deadline = utc(pending.deadline_ms);
        let problem =
            format!("the rollback of {revision} was due at {deadline} and is not committed yet");
        let advice = "It needs a quorum, and the leader logs any other cause. To retry it";
        let warning = Finding::warning(WarningCode::RollbackOverdue, "overdue", problem);
        warnings.push(warning.object(revision).change(advice, format!("gslbctl undo {revision}")));
    }
    warnings
}

pub(crate) fn write_metrics(state: &State, out: &mut Exposition<'_>) -> fmt::Result {
    let pending =
        state.pending_rollbacks().map(|(_, pending)| pending).min_by_key(|it| it.deadline_ms);
    let left = pending.map(|pending| (pending.deadline_ms as f64 - now_ms(state) as f64) / 1_000.0);
    let help =
        "Time until an unconfirmed configuration is rolled back; negative if that is overdue";
    out.gauge("rollback_left_seconds", help, left)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, traffic_file};
    use gslb_state::command::PutConfig;
    use gslb_state::history::Rollback;
    use gslb_state::{Command, Generation, Proposal};

    #[test]
    fn only_an_overdue_rollback_is_a_warning() {
        let put = PutConfig::new(declared(&traffic_file()).config);
        let mut proposal = Proposal::from(Command::PutConfig(put));
        proposal.details.rollback = Some(Rollback::After(60_000));
        let state = State { generation: Generation::NEWEST, ..State::default() };
        let state = state.dry_run(proposal).unwrap();
        assert!(findings(&state, 60_000 + OVERDUE_MS).is_empty());
        let warnings = findings(&state, 60_000 + OVERDUE_MS + 1);
        assert!(warnings[0].text().ends_with(": gslbctl undo 0.1"), "{warnings:?}");
    }

    #[test]
    fn bare_undo_is_refused_between_an_automatic_rollback_and_the_next_apply() {
        let put = |address: &str| {
            let config = declared(&traffic_file().replace("2.21", address)).config;
            Proposal::from(Command::PutConfig(PutConfig::new(config)))
        };
        let empty = State { generation: Generation::NEWEST, ..State::default() };
        let good = empty.dry_run(put("2.21")).unwrap();
        let mut unconfirmed = put("2.22");
        unconfirmed.details.rollback = Some(Rollback::After(60_000));
        let due = State { time_ms: 60_000, ..good.dry_run(unconfirmed).unwrap() };
        assert_eq!(bare_undo_refusal(&due), None);

        let rollback = due.due_rollbacks().pop().unwrap();
        assert_eq!(bare_undo_refusal(&due.dry_run_as("ann", &rollback).unwrap()), None);
        let rolled_back = due.dry_run_as(ACTOR, &rollback).unwrap();
        let (refusal, older) = bare_undo_refusal(&rolled_back).unwrap();
        assert!(refusal.contains("already rolled back"), "{refusal}");
        assert_eq!(older, Some(good.revision()));
        assert_eq!(bare_undo_refusal(&rolled_back.dry_run(put("2.23")).unwrap()), None);
    }
}
