//! Health that may change soon: answers get a shorter TTL meanwhile.

use crate::drill::plan::WHOLE;
use crate::{Generation, State, Why};
use gslb_model::{EndpointId, Pool, PoolId, RegionId};
use std::fmt;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unsettled {
    /// The verdicts of the pool are frozen: too much of it fell at once.
    Frozen(PoolId),
    /// A probing node says another thing of an endpoint than what is agreed.
    Disputed(EndpointId),
    /// A region is on its way out or back, by a drill or a slow start.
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
    /// Why what is answered from a pool may change soon; none: nothing says so.
    pub fn unsettled(&self, pool: &Pool) -> Option<Unsettled> {
        let is_partial = |keep: u16| (1..WHOLE).contains(&keep);
        if !(self.slow_starts.is_empty() && self.drills.running.is_empty()) {
            let ramps = |region: &&RegionId| {
                let drill = self.drill_on(&pool.id, region);
                drill.is_some_and(|drill| is_partial(drill.keep))
                    || is_partial(self.started(&pool.id, region))
            };
            if let Some(region) = pool.regions().into_iter().find(ramps) {
                return Some(Unsettled::Ramping(region.clone()));
            }
        }
        // Observers are told what is disputed, and not of the brake: that changes the words only.
        let endpoint = self.disputes(pool).next()?;
        Some(match self.brakes.since(&pool.id) {
            Some(_) => Unsettled::Frozen(pool.id.clone()),
            None => Unsettled::Disputed(endpoint.clone()),
        })
    }

    /// The endpoints of a pool of which a probing node says another thing than what is agreed and answered by.
    pub fn disputes<'s>(&'s self, pool: &'s Pool) -> impl Iterator<Item = &'s EndpointId> {
        let endpoints = if self.disputed.is_empty() { &[] } else { &*pool.endpoints };
        // What an operator says of an endpoint counts whatever the probing nodes say.
        let by_probes = |why: Why| matches!(why, Why::Probes | Why::NoVerdictYet);
        let disputed = endpoints.iter().filter(|e| self.disputed.contains(&e.id));
        disputed.filter(move |e| by_probes(self.endpoint_state(pool, e).1)).map(|e| &e.id)
    }

    /// Takes down whether a probing node says another thing of an endpoint than what is agreed.
    pub(crate) fn follow_dispute(&mut self, endpoint: &EndpointId) {
        // Members of the version before do not, and all must come to the same.
        if self.generation == Generation::FIRST {
            return;
        }
        let up = self.health.is_up(endpoint);
        let is_disputed = self.counted(endpoint).any(|(_, vote)| vote.up != up);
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

    /// The same for all that were disputed, once the configuration is another.
    pub(crate) fn follow_disputes(&mut self) {
        let known = Arc::clone(&self.disputed);
        known.iter().for_each(|endpoint| self.follow_dispute(endpoint));
    }
}
