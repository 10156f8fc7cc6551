//! Queries the name servers of a delegated zone in use, whenever its NS, DS or glue records change.
//!
//! ```text
//! states before and after -> records: changed delegations -> those in use -> servers: queries -> verdict
//! ```
//!
//! An apply and a record command are checked before their commit, because resolvers keep a broken delegation for its
//! TTL, even after an undo. An undo never waits for queries, so it is checked after the commit, for the reply. The
//! response to a DNS update cannot wait either, so the leader checks those in `dynamic`.

pub(crate) mod dynamic;
mod records;
mod servers;
mod verdict;

use super::Case;
use crate::capacity::loads::Demand;
use crate::context::finding::Finding;
use crate::context::text::{first_and_more, without_dot};
use crate::control::changes::Changes;
use futures::future::join_all;
use gslb_model::record::rtype;
use gslb_state::records::Edit;
use gslb_state::safety::{Risk, Rule};
use gslb_state::{Command, State};
use records::{ChangedDelegation, Delegation, changed_delegations};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;
use verdict::{Problem, Severity};

/// Maximum number of delegations of one change that are queried.
const DELEGATIONS_MAX: usize = 16;

/// How long the reply to a committed undo waits for the check. An undo may end an incident.
const UNDO_TIMEOUT: Duration = Duration::from_secs(1);

/// Checks a change before its commit. Of an undo, it checks only the preview.
pub(super) async fn check(changes: &Changes, case: &mut Case) {
    if case.is_revert() && !case.is_preview() {
        return;
    }
    let mut changed = find_changed(case).await;
    if changed.is_empty() {
        return;
    }

    if case.params.no_probe {
        case.add_notes(unchecked_note(existing(&changed), "--no-probe skips the queries"));
    } else if case.is_preview() && !case.params.probe {
        case.add_notes(unchecked_note(existing(&changed), "this preview sends no queries"));
        // A delegation without servers needs no queries.
        changed.retain(|delegation| delegation.records.servers.is_empty());
        if !changed.is_empty() {
            let demand = case.demand(changes).await;
            report(case, examine(changes, &changed, &demand).await);
        }
    } else {
        case.turn = None;
        let demand = case.demand(changes).await;
        let results = examine(changes, &changed, &demand).await;
        report(case, results);
    }
}

/// Checks a committed undo.
pub(super) async fn check_committed(changes: &Changes, case: &mut Case) {
    if !case.is_revert() {
        return;
    }
    let changed = find_changed(case).await;
    if changed.is_empty() {
        return;
    }

    let examination = async {
        let demand = case.demand(changes).await;
        examine(changes, &changed, &demand).await
    };
    let results = timeout(UNDO_TIMEOUT, examination).await.ok();
    match results {
        Some(results) => report(case, results),
        None => case.add_notes(unchecked_note(&changed, "an undo does not wait for slow servers")),
    }
}

/// Returns `false` for an edit of other records, such as the frequent TXT records of ACME challenges.
fn may_change_delegation(edit: &Edit) -> bool {
    matches!(edit.rtype(), None | Some(rtype::NS | rtype::DS | rtype::A | rtype::AAAA))
}

async fn find_changed(case: &Case) -> Vec<ChangedDelegation> {
    match &case.command {
        Command::PutConfig(_) => {}
        Command::UpdateRecords(update) if update.edits.iter().any(may_change_delegation) => {}
        _ => return Vec::new(),
    }

    let before = case.before.clone();
    let command = case.command.clone();
    let is_record_undo = case.is_revert() && case.put().is_none();
    let work = move || {
        let after = match &command {
            Command::PutConfig(put) => {
                State { config: Arc::clone(&put.config), ..State::clone(&before) }
            }
            _ => match before.dry_run(&command) {
                Ok(after) => after,
                Err(_) => return Vec::new(),
            },
        };
        let mut changed = changed_delegations(&before, &after);
        // The comparison of the answers reports the delegations that other changes remove.
        if !is_record_undo {
            changed.retain(|delegation| !delegation.records.servers.is_empty());
        }
        changed
    };
    case.compute(work).await.unwrap_or_default()
}

#[derive(Default)]
struct Results {
    problems: Vec<Problem>,
    /// The notes on the delegations that were not checked.
    unchecked: Vec<Finding>,
}

/// Queries the servers of those delegations that are in use.
async fn examine(changes: &Changes, changed: &[ChangedDelegation], demand: &Demand) -> Results {
    let rates = demand.tally.query_rates();
    let (in_use, unused): (Vec<&ChangedDelegation>, Vec<_>) =
        changed.iter().partition(|delegation| rates.name_rate(&delegation.child) > 0.0);
    let (queried, excess) = in_use.split_at(in_use.len().min(DELEGATIONS_MAX));

    let mut results = Results::default();
    let limit = format!("only {DELEGATIONS_MAX} delegations are checked for one change");
    results.unchecked.extend(unchecked_note(excess.iter().copied(), &limit));
    results.unchecked.extend(unchecked_note(existing(unused), "no recent queries were seen"));

    let checks = queried.iter().map(|delegation| find_problem(changes, delegation));
    results.problems.extend(join_all(checks).await.into_iter().flatten());
    results
}

async fn find_problem(changes: &Changes, delegation: &ChangedDelegation) -> Option<Problem> {
    let host_names = &changes.features.host_names;
    let responses = servers::query_all(host_names, delegation).await;
    let mut problem = verdict::judge(delegation, &responses)?;

    // The repair of a broken delegation can take several changes.
    if problem.severity == Severity::Refusable {
        let unchanged = ChangedDelegation {
            child: delegation.child.clone(),
            records: delegation.previous.clone(),
            previous: Delegation::default(),
        };
        let responses = servers::query_all(host_names, &unchanged).await;
        if verdict::is_proven_broken(&unchanged, &responses) {
            problem.severity = Severity::Warning;
        }
    }
    Some(problem)
}

fn report(case: &mut Case, results: Results) {
    let mut warnings = Vec::new();
    for Problem { severity, text } in results.problems {
        match severity {
            Severity::Refusable if !case.is_revert() => {
                case.flag_by_rule(&Rule::ProtectAnswers, Risk::LostAnswers, text, "");
            }
            Severity::Refusable | Severity::Warning => warnings.push(text),
            Severity::Note => case.add_note(Finding::reply(text)),
        }
    }
    case.add_notes(results.unchecked);

    if !warnings.is_empty() {
        warnings.extend(case.warning.as_ref().map(Finding::text));
        case.warning = Some(Finding::reply(warnings.join(". Also, ")));
    }
}

/// Omits the delegations that the change creates. They usually have no clients yet.
fn existing<'d>(
    delegations: impl IntoIterator<Item = &'d ChangedDelegation>,
) -> impl Iterator<Item = &'d ChangedDelegation> {
    delegations.into_iter().filter(|delegation| !delegation.is_new())
}

fn unchecked_note<'d>(
    delegations: impl IntoIterator<Item = &'d ChangedDelegation>,
    reason: &str,
) -> Option<Finding> {
    let children: Vec<String> = delegations
        .into_iter()
        .filter(|delegation| !delegation.records.servers.is_empty())
        .map(|delegation| without_dot(&delegation.child))
        .collect();
    let command = format!("gslbctl zone check-delegation {}", children.first()?);
    let problem = format!(
        "the changed delegation of {} was not checked, because {reason}",
        first_and_more(&children)
    );
    Some(Finding::reply(problem).command("After the change, run", command))
}
