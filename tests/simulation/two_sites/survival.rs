//! Compares the final state with the ledger. Each confirmed change must be in that state once, or be reported.

use super::Check;
use super::change::{Change, LONG_MS, serial};
use super::lab::SiteLab;
use super::ledger::{Ledger, Outcome, Request, audited, request_number};
use gslb_backup::BackupFile;
use gslb_state::State;
use gslb_state::emergency;
use gslb_state::takeover::DiscardedChanges;
use std::collections::BTreeMap;
use std::path::Path;

pub(super) fn check(lab: &SiteLab, state: &State) {
    let ledger = lab.ledger();
    let mut lists = state.takeovers.discarded.clone();
    let members = lab.clusters().filter(|(id, _)| !lab.is_observer(*id));
    lists.extend(members.filter_map(|(_, cluster)| cluster.takeover_status().discarded));
    for request in &ledger.requests {
        let times = audited(state).filter(|(number, _)| *number == request.number).count();
        if times > usize::from(request.may_have_effect()) {
            lab.report(
                Check::AtMostOnce,
                &format!("{} is audited {times} times", request.describe()),
            );
        }
        if !request.is_confirmed() {
            continue;
        }
        // Only nodes that are still members can hand a change over.
        let is_within_reach = request.holders.iter().any(|id| state.nodes.contains_key(id));
        let found = match times {
            0 => check_discarded(lab, request, &lists, is_within_reach),
            _ => check_audited(lab, request, state),
        };
        if let Err(problem) = found {
            lab.report(Check::NoSilentLoss, &format!("{} {problem}", request.describe()));
        }
        let (check, event) = match request.change {
            Change::Revoke(_) => (Check::StaysRevoked, "revocation"),
            Change::RemoveNode(_) => (Check::StaysRemoved, "node removal"),
            _ => continue,
        };
        lab.count(event);
        if is_within_reach && !request.is_in_effect(state) {
            lab.report(check, &format!("{} has no effect in the end", request.describe()));
        }
    }
    check_settings(lab, &ledger, state);
    check_nodes(lab, &ledger, state);
}

fn check_audited(lab: &SiteLab, request: &Request, state: &State) -> Result<(), String> {
    if request.change == Change::DnsUpdate {
        lab.count("DNS update");
        if !request.is_in_effect(state) {
            return Err("is audited, but its record is missing".to_owned());
        }
    }
    let Outcome::Emergency(accepted) = &request.outcome else { return Ok(()) };
    let outcome = state.emergencies.outcome(accepted.id).ok_or("is audited, but not settled")?;
    lab.count(&format!("emergency change {outcome}"));
    let has_warning = state.emergencies.dropped.iter().any(|it| it.change.id == accepted.id);
    if matches!(outcome, emergency::Outcome::Dropped(_)) && !has_warning {
        return Err("was dropped without a warning".to_owned());
    }
    Ok(())
}

/// Checks that a change which the final audit lacks is on a list of discarded changes, and in the file of that list.
fn check_discarded(
    lab: &SiteLab,
    request: &Request,
    lists: &[DiscardedChanges],
    is_within_reach: bool,
) -> Result<(), String> {
    let list = lists.iter().find(|list| {
        let mut numbers = list.changes.iter().map(|it| request_number(&it.reason, &it.actor));
        numbers.any(|number| number == Some(request.number))
    });
    let Some(DiscardedChanges { file, .. }) = list else {
        if is_within_reach {
            return Err(format!("is neither audited nor listed; held by {:?}", request.holders));
        }
        lab.count("change left on removed nodes");
        return Ok(());
    };
    lab.count("change discarded");
    let saved = BackupFile::open(Path::new(file))
        .map_err(|error| format!("is listed, but {file} cannot be opened: {error}"))?;
    let is_saved = audited(&saved.backup.state).any(|(number, _)| number == request.number);
    if is_saved { Ok(()) } else { Err(format!("is listed, but {file} lacks it")) }
}

/// Checks that each target has the setting of its last audited change, if that change was applied and still lasts.
fn check_settings(lab: &SiteLab, ledger: &Ledger, state: &State) {
    let requests = audited(state).map(|(number, _)| &ledger.requests[number]);
    let last: BTreeMap<_, &Request> =
        requests.filter_map(|request| Some((request.change.target()?, request))).collect();
    for request in last.into_values() {
        let is_applied = match &request.outcome {
            Outcome::Emergency(accepted) => {
                state.emergencies.outcome(accepted.id) == Some(emergency::Outcome::Applied)
            }
            _ => !request.is_emergency,
        };
        let lasts = request.change.for_ms().is_none_or(|ms| ms == LONG_MS);
        if is_applied && lasts && !request.is_in_effect(state) {
            let reason = format!("{} is audited last, but has no effect", request.describe());
            lab.report(Check::NoSilentLoss, &reason);
        }
    }
}

/// Checks that only operators have removed nodes, and that no remaining node has had a higher serial.
fn check_nodes(lab: &SiteLab, ledger: &Ledger, state: &State) {
    for (id, highest) in &ledger.serials {
        if state.nodes.contains_key(id) || lab.is_observer(*id) {
            let last = serial(state).unwrap_or_default();
            if last < *highest {
                let reason = format!("the final serial is {last}, but node {id} had {highest}");
                lab.report(Check::SerialRises, &reason);
            }
        } else if !ledger.requests.iter().any(|it| it.change == Change::RemoveNode(*id)) {
            lab.report(Check::OneCluster, &format!("node {id} was removed without a request"));
        }
    }
}
