//! Moves clients away from working candidates that are drilled or deleted, or whose site has the runtime weight 0. Such
//! a withdrawal moves every client that has an alternative, and no other client.

use super::{Audience, Ipv4Result, NameRules, permits};
use crate::compile::candidates::candidate::{Candidate, PlannedMove};
use gslb_state::StateSource;

/// Where the clients of withdrawn candidates can go, in one address family.
pub(super) struct Destinations<'p> {
    /// The audiences that have no candidate left after all withdrawals.
    stranded: Vec<Audience<'p>>,
    /// Whether a drill may send clients to the fallback. It tests a monitored pool, but never a maintenance page.
    has_monitored_fallback: bool,
    /// Whether a candidate without any withdrawal can take the traffic that a ramp gives up.
    can_ramp: bool,
}

impl<'p> Destinations<'p> {
    /// Surveys the candidates that have survived the failures, and that neither a withdrawal nor a weight 0 removes.
    pub(super) fn new(
        family: &[&mut Candidate<'_>],
        rules: &NameRules<'p>,
        ipv4: Ipv4Result,
    ) -> Self {
        let mut takers = Vec::new();
        let mut has_monitored_fallback = false;
        for candidate in family.iter().filter(|candidate| stays_in_service(candidate)) {
            if candidate.can_take_over() {
                takers.push(&**candidate);
            }
            has_monitored_fallback |= is_monitored_fallback(candidate);
        }

        let can_ramp = family
            .iter()
            .any(|candidate| candidate.can_take_over() && candidate.facts().withdrawal.is_none());
        Self {
            stranded: rules.audiences_without(&takers),
            has_monitored_fallback: has_monitored_fallback && !ipv4.stays_despite_withdrawal,
            can_ramp,
        }
    }

    /// Returns the effect of a candidate's withdrawal. Returns `None` if it has none, is not up, or is needed.
    ///
    /// A ramp applies if a candidate without a withdrawal can take over. A complete withdrawal applies if all clients
    /// of the candidate have an alternative, which for a drill can be a monitored fallback. If only fenced clients lack
    /// one, the candidate becomes their last resort.
    pub(super) fn planned_move(&self, candidate: &Candidate<'_>) -> Option<PlannedMove> {
        let withdrawal = candidate.facts().withdrawal?;
        if !candidate.is_up() {
            return None;
        }
        if withdrawal.kept > 0 {
            return self.can_ramp.then_some(PlannedMove::Partial(withdrawal.kept));
        }

        let is_needed = self.stranded.iter().any(|audience| permits(*audience, candidate));
        let tests_fallback = self.has_monitored_fallback && withdrawal.source == StateSource::Drill;
        if !is_needed || tests_fallback {
            return Some(PlannedMove::Complete(withdrawal.source));
        }

        // If only fenced clients need the candidate, all others can still leave.
        let is_needed_without_fence = self.stranded.contains(&None);
        (!is_needed_without_fence).then_some(PlannedMove::LastResort)
    }
}

/// Returns whether a candidate keeps some traffic after its withdrawal and the runtime weights.
fn stays_in_service(candidate: &Candidate<'_>) -> bool {
    let facts = candidate.facts();
    !facts.has_weight_0 && facts.withdrawal.is_none_or(|withdrawal| withdrawal.kept > 0)
}

/// Returns whether a candidate belongs to the name's own fallback pool, and passes its check. The fallback of a nested
/// name does not count.
fn is_monitored_fallback(candidate: &Candidate<'_>) -> bool {
    let facts = candidate.facts();
    candidate.is_fallback() && candidate.works() && facts.passes && !facts.is_nested
}
