//! Refuses a change that removes a fence, or after which a fence cannot hold: on a secondary server, or for lack of
//! GeoIP data.

use super::Case;
use crate::context::finding::Finding;
use crate::context::{ApiError, Result};
use crate::control::changes::Changes;
use crate::control::changes::cautions::describe_opened_fences;
use crate::geoip::fence_data::new_unmatchable_rules;
use crate::zones::primary::fenced_copies::{describe_conflict, fence_conflicts};
use gslb_data_path::outlook::opened_fences;
use gslb_state::safety::{Risk, Rule};
use gslb_state::{Command, State};
use std::sync::Arc;

pub(super) async fn check(changes: &Changes, case: &mut Case) -> Result<()> {
    let after = match (&case.command, &case.after) {
        (Command::PutConfig(_) | Command::FinishUpgrade(_), Some(after)) => Arc::clone(after),
        // A commit does not rehearse a change that moves no traffic.
        (Command::SetSecondary(_), _) => match case.before.dry_run(case.command.clone()) {
            Ok(after) => Arc::new(after),
            Err(_) => return Ok(()),
        },
        _ => return Ok(()),
    };
    check_removed_rules(case, Arc::clone(&after)).await?;
    if !after.config.policies.values().any(|policy| policy.has_fence()) {
        return Ok(());
    }

    if case.finishes_upgrade() {
        note_changed_copies(changes, case, Arc::clone(&after)).await?;
    }
    check_secondaries(case, Arc::clone(&after)).await?;
    check_data(changes, case, after).await
}

/// Refuses a file in which fenced clients lose their rule, whether or not the name is in use.
async fn check_removed_rules(case: &mut Case, after: Arc<State>) -> Result<()> {
    let has_fences = case.before.config.policies.values().any(|policy| policy.has_fence());
    if case.put().is_none() || case.is_revert() || !has_fences {
        return Ok(());
    }

    let before = case.before.clone();
    let mut opened = case.compute(move || opened_fences(&before, &after)).await?;
    opened.retain(|fence, _| fence.is_removed);
    if let Some(problem) = describe_opened_fences(opened) {
        case.flag_by_rule(&Rule::ProtectAnswers, Risk::LostAnswers, problem, "");
    }
    Ok(())
}

async fn note_changed_copies(changes: &Changes, case: &mut Case, after: Arc<State>) -> Result<()> {
    let zones = Arc::clone(&changes.features.zones);
    let before = case.before.clone();
    let lines = case.compute(move || zones.changed_fenced_copies(&before, &after)).await?;
    case.add_notes(lines.map_err(ApiError::internal)?.into_iter().map(Finding::reply));
    Ok(())
}

async fn check_secondaries(case: &mut Case, after: Arc<State>) -> Result<()> {
    let before = case.before.clone();
    for problem in case.compute(move || new_conflicts(&before, &after)).await? {
        if case.is_revert() || case.finishes_upgrade() {
            case.add_note(Finding::reply(problem));
        } else {
            case.flag_by_rule(&Rule::ProtectAnswers, Risk::LostAnswers, problem, "");
        }
    }
    Ok(())
}

/// Describes the conflicts between secondaries and fences that `before` does not have.
fn new_conflicts(before: &State, after: &State) -> Vec<String> {
    let known = fence_conflicts(before);
    let mut problems = Vec::new();
    for (secondary, mut names) in fence_conflicts(after) {
        if let Some(known) = known.get(secondary) {
            names.retain(|name| !known.contains(name));
        }
        if !names.is_empty() {
            problems.push(describe_conflict(secondary, &names));
        }
    }
    problems
}

async fn check_data(changes: &Changes, case: &mut Case, after: Arc<State>) -> Result<()> {
    if case.put().is_none() {
        return Ok(());
    }
    let geoip = &changes.features.geoip;
    let table = geoip.database(&case.before);
    let unverifiable = geoip.fields_in_other_data();
    let old = Arc::clone(&case.before.config);
    let find = move || new_unmatchable_rules(&old, &after.config, &table, &unverifiable);

    for problem in case.compute(find).await? {
        if case.is_revert() || case.accepts(Risk::LostAnswers) {
            case.add_note(Finding::reply(problem));
        } else {
            case.flag(Risk::LostAnswers, problem);
        }
    }
    Ok(())
}
