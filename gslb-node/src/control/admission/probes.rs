//! Resolves the new host names of a configuration and probes its new endpoints, for the safety rules `probe-first`
//! and `protect-regions`.

use super::Case;
use crate::context::finding::Finding;
use crate::context::reads::without_slot;
use crate::context::{ApiError, Result};
use crate::control::changes::Changes;
use crate::hosts::own_names::new_flattening_error;
use crate::hosts::warnings::waiting_notes;
use crate::hosts::{LOOKUP_TIMEOUT, Lookups, resolve_new};
use crate::probe::workload::overload_note;
use crate::probe_first::{Mode, Proposed};
use gslb_api::ProbeSummary;
use gslb_model::Faults;
use gslb_state::health::FirstProbes;
use gslb_state::hosts::NewHosts;
use gslb_state::safety::{Risk, Rule};
use gslb_state::{ServedState, State};
use std::sync::Arc;
use std::time::Duration;

/// How long a change with `--no-probe` waits for lookups. Without any, a name that moves to a new pool would return
/// SERVFAIL until the nodes have resolved the pool's host names.
const NO_PROBE_LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);

/// Adds the addresses and first verdicts to the proposal. A revert waits for neither.
pub(super) async fn check(changes: &Changes, case: &mut Case) -> Result<()> {
    let Some(put) = case.put().cloned() else { return Ok(()) };
    let (before, context) = (Arc::clone(&case.before), &changes.context);
    let mode = match (case.is_preview(), case.params.probe) {
        (false, _) => Mode::Commit,
        (true, true) if context.cluster.is_observer() => return Err(ApiError::observer(&[])),
        (true, true) => Mode::ProbingPreview,
        (true, false) => Mode::Preview,
    };
    let mut lookups = Lookups::default();
    if mode != Mode::Preview && !case.is_revert() {
        case.turn = None;
        let within = if case.params.no_probe { NO_PROBE_LOOKUP_TIMEOUT } else { LOOKUP_TIMEOUT };
        let resolve =
            resolve_new(context, &changes.features.host_names, &before, &put.config, within);
        lookups = without_slot(&mut case.preview_turn, resolve).await?;
    }
    let mut after = State { config: Arc::clone(&put.config), ..State::clone(&before) };
    let forces_cnames = case.accepts(Risk::UnresolvedHosts) && !case.proposal.is_rollback();
    case.proposal.details.hosts = NewHosts { forces_cnames, ..lookups.details() };
    case.proposal.details.hosts.apply(&before, &mut after);
    case.add_notes(waiting_notes(&after, &lookups));
    let (next, node) = (after.clone(), context.node_id());
    let overload = case.compute(move || overload_note(&next, node)).await?;
    case.add_notes(overload.map(|note| Finding::reply(note.problem).advice(note.advice)));
    if case.is_revert() {
        return Ok(());
    } else if let Some(error) = new_flattening_error(&before, &after) {
        return Err(ApiError::invalid(error, Faults::default()));
    } else if case.params.no_probe {
        case.proposal.details.probes = FirstProbes::Skipped;
        return Ok(());
    }
    let caller = &case.operator.principal;
    let proposed = Proposed { before, put, grant: caller.grant.clone(), lookups, mode };
    let found =
        changes.features.probe_first.examine(proposed, caller, &mut case.preview_turn).await?;
    if mode != Mode::Preview {
        case.proposal.details.probes = found.first_probes;
    }
    let lines = Vec::from_iter(found.report.iter().flat_map(ProbeSummary::result_lines));
    case.add_notes(lines.iter().map(Finding::reply));
    case.report.probes = found.report;
    case.unprobed = found.unprobed;
    if let Some(problem) = found.violation {
        let details = format!("{problem}; nothing was changed\n  {}", lines.join("\n  "));
        case.flag_by_rule(&Rule::ProbeFirst, Risk::FailingEndpoints, problem, &details);
    } else if let Some(problem) = found.lost_regions {
        let details = format!("{problem}; nothing was changed\n  {}", lines.join("\n  "));
        case.flag_by_rule(&Rule::ProtectRegions, Risk::FailingEndpoints, problem, &details);
    }
    // An operator may have drained a region during the probes.
    let now = context.cluster.state();
    if mode == Mode::Commit && now.config_index == case.before.config_index {
        // A configuration starts from the log, as in `Case::for_log`.
        case.before = ServedState::without_additions(now);
    }
    Ok(())
}
