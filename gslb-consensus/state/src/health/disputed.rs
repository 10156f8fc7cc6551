//! Detects health that may change soon, so that answers can use a shorter TTL in the meantime.

use crate::drill::plan::FULL_SHARE;
use crate::{Feature, State, StateSource};
use gslb_model::{EndpointId, Pool, PoolId, RegionId};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// Minimum time for which answers have the short TTL after a failure, in ms.
pub const SETTLING_MS: u64 = 60_000;
/// The end of that time is rounded up to a multiple of this value, so that one log entry ends it for many endpoints.
const SETTLING_STEP_MS: u64 = 5_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unsettled {
    /// The pool's health is frozen, because too many endpoints failed at once.
    Frozen(PoolId),
    /// A probing node's vote on an endpoint differs from the committed health.
    Disputed(EndpointId),
    /// An endpoint has failed or become degraded in the last minute.
    RecentFailure(EndpointId),
    /// A region's traffic is ramping down or up because of a drill, a slow start or failed requests.
    Ramping(RegionId),
    /// No endpoint of a pool with `expect = "one"` passes its check.
    NoLeader(PoolId),
}

impl fmt::Display for Unsettled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Frozen(pool) => write!(f, "the verdicts of pool {pool} are frozen by the brake"),
            Self::Disputed(endpoint) => write!(f, "the probing nodes do not agree on {endpoint}"),
            Self::RecentFailure(endpoint) => {
                write!(f, "{endpoint} had a failure in the last minute")
            }
            Self::NoLeader(pool) => write!(f, "pool {pool} has no leader"),
            Self::Ramping(region) => write!(f, "{region} gets more or fewer answers step by step"),
        }
    }
}

impl State {
    /// Returns why a pool's answers may change soon, or `None` if they are stable.
    pub fn unsettled(&self, pool: &Pool) -> Option<Unsettled> {
        if pool.expects_one() {
            return self
                .passing_as_leader(pool)
                .is_empty()
                .then(|| Unsettled::NoLeader(pool.id.clone()));
        }
        let is_partial = |keep: u16| (1..FULL_SHARE).contains(&keep);
        if !(self.slow_starts.is_empty()
            && self.drills.running.is_empty()
            && self.error_shares.is_empty())
        {
            let ramps = |region: &&RegionId| {
                let drill = self.drill_on(&pool.id, region);
                drill.is_some_and(|drill| is_partial(drill.keep))
                    || is_partial(self.slow_start_share(&pool.id, region))
                    || self.error_share(&pool.id, region).is_some()
            };
            if let Some(region) = pool.regions().into_iter().find(ramps) {
                return Some(Unsettled::Ramping(region.clone()));
            }
        }
        // Observers receive the disputed endpoints but not the state of the mass-failure brake. For a frozen pool, they
        // therefore report a dispute as the reason.
        let Some(endpoint) = self.disputes(pool).next().or_else(|| self.nested_dispute(pool))
        else {
            let endpoints = if self.settling.is_empty() { &[] } else { &*pool.endpoints };
            let mut recent = endpoints.iter().filter(|it| self.settling.contains_key(&it.id));
            let endpoint = recent.find(|it| self.endpoint_state(pool, it).1 == StateSource::Probes);
            return endpoint.map(|it| Unsettled::RecentFailure(it.id.clone()));
        };
        Some(match self.brakes.since(&pool.id) {
            Some(_) => Unsettled::Frozen(pool.id.clone()),
            None => Unsettled::Disputed(endpoint.clone()),
        })
    }

    /// Returns a disputed endpoint of the steered names behind a pool.
    fn nested_dispute<'s>(&'s self, pool: &'s Pool) -> Option<&'s EndpointId> {
        let aliases = pool
            .endpoints
            .iter()
            .filter(|it| !self.disputed.is_empty() && self.steered_target(it).is_some());
        let behind = BTreeSet::from_iter(aliases.map(|it| &it.region))
            .into_iter()
            .flat_map(|id| self.endpoints_behind(pool, id));
        behind
            .filter(|(_, it)| self.disputed.contains(&it.id))
            .find_map(|(inner, _)| self.disputes(inner).next())
    }

    /// Returns the disputed endpoints of a pool, on which a probing node's vote differs from the committed health.
    /// Omits endpoints whose state does not come from probes.
    pub fn disputes<'s>(&'s self, pool: &'s Pool) -> impl Iterator<Item = &'s EndpointId> {
        let endpoints = if self.disputed.is_empty() { &[] } else { &*pool.endpoints };
        // An override takes precedence over probes, so a dispute about an overridden endpoint is irrelevant.
        let by_probes =
            |source: StateSource| matches!(source, StateSource::Probes | StateSource::NoVerdictYet);
        let disputed = endpoints.iter().filter(|e| self.disputed.contains(&e.id));
        disputed.filter(move |e| by_probes(self.endpoint_state(pool, e).1)).map(|e| &e.id)
    }

    /// Records whether any probing node's vote on an endpoint differs from its committed health.
    pub(crate) fn update_dispute(&mut self, endpoint: &EndpointId) {
        // Record nothing in format generation 1, because older members do not track disputes and would diverge.
        if !self.has(Feature::Disputes) {
            return;
        }
        let up = self.health.is_up(endpoint);
        let is_disputed = self.live_votes(endpoint).any(|(_, vote)| vote.up != up);
        if is_disputed == self.disputed.contains(endpoint) {
            return;
        }
        let disputed = Arc::make_mut(&mut self.disputed);
        if is_disputed {
            disputed.insert(endpoint.clone());
        } else {
            disputed.remove(endpoint);
        }
    }

    /// Shortens the TTL after a failure, because the endpoint often returns soon, or its neighbour fails next.
    pub(crate) fn start_settling(&mut self, endpoint: &EndpointId) {
        if self.has(Feature::DegradedState) {
            let ends_ms = self.time_ms.saturating_add(SETTLING_MS).div_ceil(SETTLING_STEP_MS);
            let ends_ms = ends_ms.saturating_mul(SETTLING_STEP_MS);
            Arc::make_mut(&mut self.settling).insert(endpoint.clone(), ends_ms);
        }
    }

    /// Restores the normal TTL of the endpoints whose last failure is long enough ago.
    pub(crate) fn finish_settling(&mut self) {
        let now_ms = self.time_ms;
        if self.settling.values().any(|ends_ms| *ends_ms <= now_ms) {
            Arc::make_mut(&mut self.settling).retain(|_, ends_ms| *ends_ms > now_ms);
        }
    }

    /// Re-evaluates all disputed endpoints after a configuration change.
    pub(crate) fn update_disputes(&mut self) {
        let known = Arc::clone(&self.disputed);
        known.iter().for_each(|endpoint| self.update_dispute(endpoint));
    }
}
