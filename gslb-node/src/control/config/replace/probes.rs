//! Applies the safety rule `probe-first`: probes a configuration before its commit, or for a preview.

use super::Candidate;
use crate::context::{ApiError, Principal, Result};
use crate::control::changes::{Changes, plan};
use crate::control::config::host_names;
use crate::hosts::Lookups;
use crate::probe_first::{Findings, Mode, Proposed};
use gslb_api::{ConfigApplied, ConfigParams, ProbeSummary};
use gslb_model::limits::REASON_LEN_MAX;
use gslb_state::health::FirstProbes;
use gslb_state::safety::Rule;
use gslb_state::{Command, Feature, RefusalCode, State};
use std::sync::Arc;

/// Probes the new and changed endpoints, and adds their first verdicts to the proposal. Refuses the change if it leaves
/// a working name with only failing endpoints. A revert is never probed.
pub(super) async fn check(
    changes: &Changes,
    caller: &Principal,
    candidate: &mut Candidate,
    lookups: Lookups,
    params: &ConfigParams,
) -> Result<Option<ProbeSummary>> {
    // The commit fails anyway on an observer, or if the configuration has changed since the expected revision.
    let is_stale = candidate.put.expect.is_some_and(|index| index < candidate.before.config_index);
    if candidate.is_revert() || is_stale || changes.context.cluster.is_observer() {
        return Ok(None);
    }
    if params.no_probe {
        record_skip(candidate);
        return Ok(None);
    }
    let findings = examine(changes, caller, candidate, lookups, Mode::Commit).await?;
    if let Some(refusal) = refusal(&candidate.before, &findings, params) {
        let lines = findings.report.iter().flat_map(ProbeSummary::result_lines);
        let lines = lines.fold(String::new(), |text, line| text + "\n  " + &line);
        let message = format!(
            "{refusal}; nothing was changed{lines}\nCorrect the endpoints or their monitor. If the failures are \
             expected, add --no-probe"
        );
        return Err(ApiError::refused(RefusalCode::SafetyRule, message));
    }
    candidate.notes.extend(notes(&candidate.before, &findings, params));
    Ok(findings.report)
}

/// Adds to a preview the results of the probes if the caller requested them, and the names that would fail.
pub(super) async fn preview(
    changes: &Changes,
    caller: &Principal,
    candidate: &mut Candidate,
    params: &ConfigParams,
    reply: &mut ConfigApplied,
) -> Result<()> {
    let is_exempt = candidate.is_revert() || params.no_probe;
    let (lookups, mode) = if params.probe && !is_exempt {
        if changes.context.cluster.is_observer() {
            return Err(ApiError::observer(&[]));
        }
        candidate.before.authorize(&caller.name, &caller.grant, &candidate.proposal)?;
        (host_names::resolve(changes, candidate, params).await, Mode::ProbingPreview)
    } else {
        (Lookups::default(), Mode::Preview)
    };
    reply.notes.extend(host_names::notes(candidate, &lookups));
    if is_exempt {
        return Ok(());
    }
    let findings = examine(changes, caller, candidate, lookups, mode).await?;
    reply.notes.extend(notes(&candidate.before, &findings, params));
    if let Some(refusal) = refusal(&candidate.before, &findings, params) {
        reply.notes.push(format!("this would be refused: {refusal}"));
        reply.refused.get_or_insert(refusal);
    } else if params.plan && findings.report.as_ref().is_some_and(|report| report.probed > 0) {
        // Forecast again, because the first verdicts can move clients.
        reply.plan = Some(plan::forecast(changes, candidate.proposal.clone()).await?);
    }
    reply.probes = findings.report;
    Ok(())
}

async fn examine(
    changes: &Changes,
    caller: &Principal,
    candidate: &mut Candidate,
    lookups: Lookups,
    mode: Mode,
) -> Result<Findings> {
    let (before, put) = (Arc::clone(&candidate.before), candidate.put.clone());
    let proposed = Proposed { before, put, grant: caller.grant.clone(), lookups, mode };
    let findings = changes.probe_first.examine(proposed, caller).await?;
    if candidate.before.has(Feature::ApplyDetails) && mode != Mode::Preview {
        candidate.proposal.details.probes.clone_from(&findings.first_probes);
    }
    Ok(findings)
}

/// Records `--no-probe` for the audit trail. Before format generation 15, only the reason can hold the flag.
fn record_skip(candidate: &mut Candidate) {
    if candidate.before.has(Feature::ApplyDetails) {
        candidate.proposal.details.probes = FirstProbes::Skipped;
    } else if let Command::PutConfig(put) = &mut candidate.proposal.command {
        let reason = format!("{} (with --no-probe)", put.reason).trim().to_owned();
        // An override without a reason must still be refused.
        if reason.len() <= REASON_LEN_MAX && !(put.overrules && put.reason.trim().is_empty()) {
            put.reason = reason;
        }
    }
}

/// Returns the reason why the rule refuses a change, or `None` if the change may be committed.
fn refusal(state: &State, findings: &Findings, params: &ConfigParams) -> Option<String> {
    let violation = findings.violation.as_ref().filter(|_| !params.override_safety)?;
    let (name, rule) = state.rule(&Rule::ProbeFirst)?;
    Some(format!("safety rule {name} (by {}: {}): {violation}", rule.owner, rule.reason))
}

/// Returns the results that need attention, and a warning about failing names if the rule does not refuse the change.
fn notes(state: &State, findings: &Findings, params: &ConfigParams) -> Vec<String> {
    let warning =
        findings.violation.as_ref().and_then(|violation| match state.rule(&Rule::ProbeFirst) {
            None => Some(format!("{violation}. To refuse such changes: gslbctl rule add-defaults")),
            Some(_) => params.override_safety.then(|| violation.clone()),
        });
    findings.report.iter().flat_map(ProbeSummary::result_lines).chain(warning).collect()
}
