//! Checks that a conflict is reported only if an automatic rejoin could lose a change.

use super::Check;
use super::lab::SiteLab;
use super::ledger::{Branch, Ledger, Request};
use gslb_consensus::raft::SideConflict;

/// Time between a node's verdict and this check, within which the survivors may have committed an emergency change, in
/// ms.
const VERDICT_AGE_MS_MAX: u64 = 3_000;

pub(super) fn are_rivals(one: &Branch, other: &Branch) -> bool {
    !one.starts_with(other) && !other.starts_with(one)
}

/// Checks the first conflict of a run. A choice creates a rival branch, which could explain any later conflict.
pub(super) fn check(lab: &SiteLab, node: u64, conflict: &SideConflict) {
    let mut ledger = lab.ledger();
    if std::mem::replace(&mut ledger.has_conflict, true) {
        return;
    }
    lab.count("conflict");
    let branches = || ledger.branches.keys();
    let has_rivals = branches().any(|one| branches().any(|other| are_rivals(one, other)));
    let is_stranded = |request: &Request| {
        branches().any(|branch| may_be_left_behind(&ledger, request, branch, lab.journal.ms()))
    };
    if !has_rivals && !ledger.requests.iter().any(is_stranded) {
        let reason = format!("node {node} reports {conflict:?}, but the survivors lack no change");
        lab.report(Check::NeededConflict, &reason);
    }
}

/// Returns whether `branch` lacks a change that may be in the log of one of its ancestors.
fn may_be_left_behind(ledger: &Ledger, request: &Request, branch: &Branch, now_ms: u64) -> bool {
    if branch.is_empty() || !request.may_have_effect() {
        return false;
    }
    let published_ms = ledger.branches[branch].get(&request.number);
    if request.is_emergency {
        // Any leader that receives an emergency change commits it, whichever node has accepted it.
        return published_ms.is_none_or(|at_ms| at_ms + VERDICT_AGE_MS_MAX >= now_ms);
    }
    let is_ancestor = |other: &Branch| other != branch && branch.starts_with(other);
    published_ms.is_none() && request.branches.iter().any(is_ancestor)
}
