//! Detects health that may change soon, so that answers can use a shorter TTL in the meantime.

use crate::drill::plan::FULL_SHARE;
use crate::{Feature, State, StateSource};
use gslb_model::{EndpointId, Pool, PoolId, RegionId};
use std::fmt;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unsettled {
    /// The pool's health is frozen, because too many endpoints failed at once.
    Frozen(PoolId),
    /// A probing node's vote on an endpoint differs from the committed health.
    Disputed(EndpointId),
    /// A region's traffic is ramping down or up because of a drill or a slow start.
    Ramping(RegionId),
}

impl fmt::Display for Unsettled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Frozen(pool) => write!(f, "the verdicts of pool {pool} are frozen by the brake"),
            Self::Disputed(endpoint) => write!(f, "the probing nodes do not agree on {endpoint}"),
            Self::Ramping(region) => write!(f, "{region} gets more or fewer answers step by step"),
        }
    }
}

impl State {
    /// Returns why a pool's answers may change soon, or `None` if they are stable.
    pub fn unsettled(&self, pool: &Pool) -> Option<Unsettled> {
        let is_partial = |keep: u16| (1..FULL_SHARE).contains(&keep);
        if !(self.slow_starts.is_empty() && self.drills.running.is_empty()) {
            let ramps = |region: &&RegionId| {
                let drill = self.drill_on(&pool.id, region);
                drill.is_some_and(|drill| is_partial(drill.keep))
                    || is_partial(self.slow_start_share(&pool.id, region))
            };
            if let Some(region) = pool.regions().into_iter().find(ramps) {
                return Some(Unsettled::Ramping(region.clone()));
            }
        }
        // Observers receive the disputed endpoints but not the state of the mass-failure brake. For a frozen pool, they
        // therefore report a dispute as the reason.
        let endpoint = self.disputes(pool).next()?;
        Some(match self.brakes.since(&pool.id) {
            Some(_) => Unsettled::Frozen(pool.id.clone()),
            None => Unsettled::Disputed(endpoint.clone()),
        })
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

    /// Re-evaluates all disputed endpoints after a configuration change.
    pub(crate) fn update_disputes(&mut self) {
        let known = Arc::clone(&self.disputed);
        known.iter().for_each(|endpoint| self.update_dispute(endpoint));
    }
}
