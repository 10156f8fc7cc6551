//! The pools with `expect = "one"`, whose servers elect a leader. Only the leader passes the check.
//!
//! ```text
//! votes: passes | standby (replies) | down --quorum of the monitor--> the endpoints that pass --> the leader
//! ```
//!
//! Each endpoint has one of these parts. Only this module changes them.
//!
//! ```text
//! standby or down <--[fails or passes]--> passing --[the leader does not pass; the newest pass wins]--> leader
//!        ^                                                                                               ^
//!        +---[another endpoint becomes the leader]--- last leader <-------------[fails or passes]--------+
//! ```
//!
//! A standby counts as up, so it causes no incident. The decision for a name then offers only the leader.

use super::{Degradation, Health, Vote};
use crate::schedule::Scheduled;
use crate::{OverrideKind, OverrideTarget, State};
use gslb_model::{Config, Endpoint, Pool, RegionId, differing};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The part of an endpoint in the election of its pool.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Election {
    passes: bool,
    is_leader: bool,
    since_ms: u64,
}

impl Election {
    /// Returns whether the endpoint passes the check that only a leader passes.
    pub fn passes(self) -> bool {
        self.passes
    }

    /// Returns whether the endpoint is the present leader, or was the last one.
    pub fn is_leader(self) -> bool {
        self.is_leader
    }

    /// Returns the time at which [`Self::passes`] last changed, in ms of cluster time.
    pub fn since_ms(self) -> u64 {
        self.since_ms
    }
}

impl State {
    pub fn election(&self, endpoint: &Endpoint) -> Election {
        self.health.agreed.get(&endpoint.id).map(|it| it.election).unwrap_or_default()
    }

    /// Returns the present or the last leader of a pool, unless an operator has excluded it.
    pub fn leader<'p>(&self, pool: &'p Pool) -> Option<&'p Endpoint> {
        pool.endpoints.iter().find(|it| self.election(it).is_leader && !self.is_excluded(it))
    }

    /// Returns the endpoints that pass as the leader, and that no operator has excluded.
    pub fn passing_as_leader<'p>(&self, pool: &'p Pool) -> Vec<&'p Endpoint> {
        pool.endpoints
            .iter()
            .filter(|it| self.election(it).passes && !self.is_excluded(it))
            .collect()
    }

    /// Returns whether the last leader stopped passing over a minute ago.
    pub fn has_leader_lapsed(&self, leader: &Endpoint) -> bool {
        !self.election(leader).passes && !self.settling.contains_key(&leader.id)
    }

    fn is_excluded(&self, endpoint: &Endpoint) -> bool {
        let own = self.overrides.get(&OverrideTarget::Endpoint(endpoint.id.clone()));
        own.is_some_and(|set| set.all().any(|it| it.kind == OverrideKind::ForceDown))
    }

    /// Counts the votes of a pool with `expect = "one"`, and chooses its leader.
    pub(crate) fn update_election(&mut self, _: Scheduled, pool: &Pool) {
        if !pool.expects_one() {
            return;
        }
        let is_pass = |vote: &Vote| vote.up && vote.degraded != Some(Degradation::Standby);
        let mut lost = None;
        for it in &pool.endpoints {
            let (known, id) = (self.election(it), &it.id);
            let voted = self
                .monitor_of(id)
                .and_then(|monitor| self.decide_by(id, monitor, self.live_votes(id), is_pass));
            let passes = self.health.is_up(id) && voted.unwrap_or(known.passes);
            if passes != known.passes {
                self.set_election(it, Election { passes, since_ms: self.time_ms, ..known });
                lost = lost.or((known.is_leader && !passes).then_some(id));
            }
        }
        let passing = self.passing_as_leader(pool);
        let Some(leader) = passing
            .into_iter()
            .max_by_key(|it| (self.election(it).is_leader, self.election(it).since_ms))
        else {
            return lost.into_iter().for_each(|id| self.start_settling(id));
        };
        for it in &pool.endpoints {
            self.set_election(it, Election { is_leader: it.id == leader.id, ..self.election(it) });
            if self.settling.contains_key(&it.id) {
                Arc::make_mut(&mut self.settling).remove(&it.id);
            }
        }
    }

    /// Lets a working server lead each pool that has no leader outside the `lost` region. This is for forecasts.
    pub fn assume_leaders(&mut self, lost: Option<&RegionId>) {
        let config = Arc::clone(&self.config);
        let is_left = |it: &Endpoint| lost.is_none_or(|id| !it.is_in(id));
        for pool in config.pools.values().filter(|it| it.expects_one()) {
            let working = pool.endpoints.iter().find(|it| is_left(it) && self.health.is_up(&it.id));
            let Some(next) = self.leader(pool).filter(|it| is_left(it)).map_or(working, |_| None)
            else {
                continue;
            };
            pool.endpoints.iter().for_each(|it| self.set_election(it, Election::default()));
            let election = Election { passes: true, is_leader: true, since_ms: self.time_ms };
            let health = Health { election, ..Health::new(true, self.time_ms) };
            Arc::make_mut(&mut self.health).agreed.insert(next.id.clone(), health);
        }
    }

    /// Starts or ends the elections of the pools that differ from those of the configuration `old`.
    pub(crate) fn reconcile_elections(&mut self, old: &Config) {
        let config = Arc::clone(&self.config);
        for pool in
            differing(&old.pools, &config.pools).into_iter().filter_map(|id| config.pools.get(id))
        {
            match pool.expects_one() {
                true => {
                    self.recompute_health(&pool.endpoints.iter().map(|it| it.id.clone()).collect())
                }
                false => {
                    pool.endpoints.iter().for_each(|it| self.set_election(it, Election::default()))
                }
            }
        }
    }

    fn set_election(&mut self, endpoint: &Endpoint, election: Election) {
        if self.election(endpoint) != election
            && let Some(health) = Arc::make_mut(&mut self.health).agreed.get_mut(&endpoint.id)
        {
            health.election = election;
        }
    }
}
