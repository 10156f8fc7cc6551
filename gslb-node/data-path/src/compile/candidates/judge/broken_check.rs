//! Extends the mass-failure brake from single pools to a whole name.
//!
//! The brake of a pool compares the pool's regions, so it cannot judge a pool with one region, or failures in several
//! pools. If nothing else of a name works, the name holds back two further kinds of failures:
//!
//! - those that have the monitor of a frozen pool, and began in or after the time window of that pool's failures;
//! - if no pool is frozen, those that took all remaining pools down at once, in several regions.

use crate::compile::candidates::candidate::Candidate;
use crate::compile::candidates::facts::{Facts, Role, UnconfirmedFailure};
use gslb_model::MonitorId;
use gslb_state::Health;
use gslb_state::health::HeldFailure;
use std::collections::{BTreeMap, BTreeSet};

/// The evidence that a broken check explains the outage of a name.
pub(super) struct BrokenCheck<'s> {
    /// For each monitor, a failure that the brake of a pool holds.
    frozen: BTreeMap<Option<&'s MonitorId>, HeldFailure>,
    /// The time of the name's last failure, in ms of cluster time.
    last_failure_ms: u64,
    /// Whether no pool is frozen, but several pools and regions have failed together with that last failure.
    is_everywhere: bool,
}

impl<'s> BrokenCheck<'s> {
    /// Collects the evidence, which may cover no failure. Returns `None` if clients can get a working candidate. A
    /// fallback counts only if it passes a check.
    pub(super) fn suspect(candidates: &[Candidate<'s>]) -> Option<Self> {
        if candidates.iter().any(is_proven_to_work) {
            return None;
        }
        let own = candidates.iter().filter(|candidate| !candidate.is_fallback());

        let mut frozen = BTreeMap::new();
        let mut last_failure_ms = 0;
        for facts in own.clone().map(Candidate::facts) {
            if let Some(UnconfirmedFailure::Brake(held)) = facts.unconfirmed
                && facts.role == Role::Regular
            {
                frozen.insert(facts.check, held);
            }
            last_failure_ms = last_failure_ms.max(facts.failed_ms.unwrap_or(0));
        }

        let mut pools = BTreeSet::new();
        let mut regions = BTreeSet::new();
        for facts in own.map(Candidate::facts) {
            if let Some(failure) = facts.unbraked_failure
                && is_simultaneous(failure, last_failure_ms)
            {
                pools.insert(facts.home.pool);
                regions.insert(facts.home.region);
            }
        }

        let is_everywhere = frozen.is_empty() && pools.len() > 1 && regions.len() > 1;
        Some(Self { frozen, last_failure_ms, is_everywhere })
    }

    /// Returns the committed failure of a candidate as a held one, or `None` if the evidence does not cover it. The
    /// name then counts the candidate as up again. A fallback is never held.
    pub(super) fn held_failure(&self, facts: &Facts<'s>) -> Option<HeldFailure> {
        if facts.role == Role::Fallback || facts.unconfirmed.is_some() {
            return None;
        }
        let failure = facts.unbraked_failure?;

        if let Some(held) = self.frozen.get(&facts.check)
            && failure.since_ms >= held.window_start_ms
        {
            let is_confirmed = held.is_confirmed && failure.unconfirmed_until_ms.is_none();
            return Some(HeldFailure { is_confirmed, ..*held });
        }
        if self.is_everywhere && is_simultaneous(failure, self.last_failure_ms) {
            return Some(HeldFailure { window_start_ms: failure.since_ms, is_confirmed: false });
        }
        None
    }
}

fn is_proven_to_work(candidate: &Candidate<'_>) -> bool {
    candidate.is_available() && (!candidate.is_fallback() || candidate.facts().passes)
}

/// Returns whether a later failure at `at_ms` lies within the time window of an unconfirmed failure.
fn is_simultaneous(failure: &Health, at_ms: u64) -> bool {
    failure.unconfirmed_until_ms.is_some_and(|until_ms| at_ms <= until_ms)
}
