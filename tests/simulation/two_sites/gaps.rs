//! Checks that a node serves each emergency change that it has confirmed, until the change ends for a valid reason.

use super::Check;
use super::change::Change;
use super::lab::SiteLab;
use super::ledger::{Acceptance, Ledger, Outcome, Request, audited, request_number};
use gslb_state::emergency::{self, DropCause, EmergencyView};
use std::collections::BTreeSet;

/// The amount by which a change may end early, in ms, because nodes estimate each other's clocks over the network.
const CLOCK_ERROR_MS: u64 = 500;

/// The numbers of one node's emergency changes that have ended.
#[derive(Default)]
pub(super) struct Gaps(BTreeSet<usize>);

impl Gaps {
    pub(super) fn check(&mut self, lab: &SiteLab, node: u64, view: &EmergencyView) {
        let ledger = lab.ledger();
        for request in ledger.requests.iter().filter(|request| request.node == node) {
            let Outcome::Emergency(accepted) = &request.outcome else { continue };
            // After a crash, a node may replay the end of its log.
            let is_replay = view.state.revision() < accepted.revision;
            if is_replay || request.is_in_effect(&view.state) || !self.0.insert(request.number) {
                continue;
            }
            let age_ms = lab.journal.ms() - accepted.at_ms + lab.plan.clock_spread_ms();
            let ending = Ending { ledger: &ledger, request, accepted, view };
            let has_ended = request.change.for_ms().is_some_and(|ms| ms <= age_ms + CLOCK_ERROR_MS)
                || ending.is_superseded()
                || ending.is_dropped()
                || ending.is_discarded();
            if !has_ended {
                let (state, change) = (&view.state, request.describe());
                let reason = format!(
                    "at {}, node {node} does not serve {change}; held: {:?}; settled: {:?}; {:?}; {:?}",
                    state.revision(),
                    view.pending(accepted.id).map(|pending| (pending.outcome, &pending.detail)),
                    state.emergencies.outcome(accepted.id),
                    state.overrides,
                    state.weights.regions,
                );
                lab.report(Check::NoGap, &reason);
            }
        }
    }
}

/// An emergency change that the accepting node no longer serves.
struct Ending<'e> {
    ledger: &'e Ledger,
    request: &'e Request,
    accepted: &'e Acceptance,
    view: &'e EmergencyView,
}

impl Ending<'_> {
    /// Returns whether the node has a later emergency change of the same target, or an ordinary change of that target
    /// which it lacked when it accepted this change.
    fn is_superseded(&self) -> bool {
        let held = self.view.changes.iter();
        let held = held.filter_map(|pending| request_number(&pending.change.reason, ""));
        let known = audited(&self.view.state).map(|(number, _)| number).chain(held);
        known.map(|number| &self.ledger.requests[number]).any(|other| {
            let is_later = match &other.outcome {
                Outcome::Emergency(theirs) => theirs.id > self.accepted.id,
                _ => !self.accepted.committed.contains(&other.number),
            };
            is_later && other.change.target() == self.request.change.target()
        })
    }

    /// Returns whether the node reports the change as dropped, for a cause that another request can explain.
    fn is_dropped(&self) -> bool {
        let id = self.accepted.id;
        let held = self.view.pending(id).map(|pending| pending.outcome);
        let Some(emergency::Outcome::Dropped(cause)) =
            held.or_else(|| self.view.state.emergencies.outcome(id))
        else {
            return false;
        };
        let own = self.request;
        let mut others = self.ledger.requests.iter().filter(|other| other.may_have_effect());
        others.any(|other| match cause {
            DropCause::Forbidden => own.author.map(Change::Revoke) == Some(other.change),
            DropCause::PoolWithoutRegion => {
                other.change.target().is_some_and(|target| Some(target) != own.change.target())
            }
            _ => false,
        })
    }

    /// Returns whether the change was committed on a side against which the admin has chosen.
    fn is_discarded(&self) -> bool {
        let lists = self.view.state.takeovers.discarded.iter();
        let mut listed = lists.flat_map(|list| &list.changes);
        listed.any(|change| request_number(&change.reason, "") == Some(self.request.number))
    }
}
