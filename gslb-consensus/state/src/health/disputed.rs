//! Detects health that may change soon, so that answers can use a shorter TTL in the meantime.

use crate::drill::plan::FULL_SHARE;
use crate::{OldFeature, State, StateSource};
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
            let has_leader = !self.passing_as_leader(pool).is_empty();
            return if has_leader { None } else { Some(Unsettled::NoLeader(pool.id.clone())) };
        }
        if let Some(region) = self.first_ramping_region(pool) {
            return Some(Unsettled::Ramping(region.clone()));
        }

        if let Some(endpoint) = self.disputes(pool).next().or_else(|| self.nested_dispute(pool)) {
            // Observers receive the disputed endpoints but not the state of the mass-failure brake. For a frozen pool,
            // they therefore report a dispute as the reason.
            if self.brakes.since(&pool.id).is_some() {
                return Some(Unsettled::Frozen(pool.id.clone()));
            }
            return Some(Unsettled::Disputed(endpoint.clone()));
        }

        let endpoint = self.first_settling_endpoint(pool)?;
        Some(Unsettled::RecentFailure(endpoint.clone()))
    }

    /// Returns a region of a pool that gets only part of its traffic because of a drill, a slow start or failed
    /// requests, or `None` if there is none.
    fn first_ramping_region<'p>(&self, pool: &'p Pool) -> Option<&'p RegionId> {
        if self.slow_starts.is_empty()
            && self.drills.running.is_empty()
            && self.error_shares.is_empty()
        {
            return None;
        }

        let partial_shares = 1..FULL_SHARE;
        pool.regions().into_iter().find(|region| {
            let drill = self.drill_on(&pool.id, region);
            drill.is_some_and(|drill| partial_shares.contains(&drill.keep))
                || self.ramp(&pool.id, region).is_some()
                || self.error_share(&pool.id, region).is_some()
        })
    }

    /// Returns an endpoint of a pool that has recently failed or become degraded, and whose state comes from probes.
    fn first_settling_endpoint<'p>(&self, pool: &'p Pool) -> Option<&'p EndpointId> {
        if self.settling.is_empty() {
            return None;
        }
        let endpoint = pool.endpoints.iter().find(|endpoint| {
            self.settling.contains_key(&endpoint.id)
                && self.endpoint_state(pool, endpoint).1 == StateSource::Probes
        })?;
        Some(&endpoint.id)
    }

    /// Returns a disputed endpoint of the steered names behind a pool, or `None` if they have none.
    fn nested_dispute<'s>(&'s self, pool: &'s Pool) -> Option<&'s EndpointId> {
        if self.disputed.is_empty() {
            return None;
        }
        let regions_with_aliases: BTreeSet<&RegionId> = pool
            .endpoints
            .iter()
            .filter(|endpoint| self.steered_target(endpoint).is_some())
            .map(|endpoint| &endpoint.region)
            .collect();

        for region in regions_with_aliases {
            for (inner_pool, endpoint) in self.endpoints_behind(pool, region) {
                // The endpoint itself may be overridden, so its pool selects the dispute that counts.
                if self.disputed.contains(&endpoint.id)
                    && let Some(disputed) = self.disputes(inner_pool).next()
                {
                    return Some(disputed);
                }
            }
        }
        None
    }

    /// Returns the disputed endpoints of a pool, on which a probing node's vote differs from the committed health.
    /// Omits endpoints whose state does not come from probes.
    pub fn disputes<'s>(&'s self, pool: &'s Pool) -> impl Iterator<Item = &'s EndpointId> {
        let endpoints = if self.disputed.is_empty() { &[] } else { &*pool.endpoints };
        endpoints
            .iter()
            .filter(|endpoint| self.disputed.contains(&endpoint.id))
            .filter(move |endpoint| {
                // An override takes precedence over probes, so a dispute about an overridden endpoint is irrelevant.
                let (_, source) = self.endpoint_state(pool, endpoint);
                matches!(source, StateSource::Probes | StateSource::NoVerdictYet)
            })
            .map(|endpoint| &endpoint.id)
    }

    /// Records whether any probing node's vote on an endpoint differs from its committed health.
    pub(crate) fn update_dispute(&mut self, endpoint: &EndpointId) {
        // Record nothing in format generation 1, because older members do not track disputes and would diverge.
        if !self.has(OldFeature::Disputes) {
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
        if self.has(OldFeature::DegradedState) {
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
        for endpoint in known.iter() {
            self.update_dispute(endpoint);
        }
    }
}
