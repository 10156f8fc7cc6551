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

mod assumed;
mod changes;
mod leadership;
mod outcome;

pub use leadership::{LeaderProblem, UnclearLeader};
pub use outcome::CheckOutcome;

use super::Health;
use crate::schedule::Scheduled;
use crate::{OldFeature, OverrideKind, OverrideTarget, State};
use gslb_model::{Endpoint, EndpointId, Pool};
use outcome::is_passing_vote;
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
    /// Returns an endpoint's part in the election. Without committed health, it neither passes nor leads.
    pub fn election(&self, endpoint: &Endpoint) -> Election {
        self.health.agreed.get(&endpoint.id).map(|health| health.election).unwrap_or_default()
    }

    /// Returns whether an endpoint belongs to a pool with `expect = "one"`.
    pub(crate) fn takes_part_in_election(&self, id: &EndpointId) -> bool {
        self.config.endpoint(id).is_some_and(|(pool, _)| pool.expects_one())
    }

    /// Returns the present or the last leader of a pool, unless an operator has excluded it.
    pub fn leader<'p>(&self, pool: &'p Pool) -> Option<&'p Endpoint> {
        pool.endpoints
            .iter()
            .find(|endpoint| self.election(endpoint).is_leader && !self.is_excluded(endpoint))
    }

    /// Returns the endpoints that pass as the leader, and that no operator has excluded.
    pub fn passing_as_leader<'p>(&self, pool: &'p Pool) -> Vec<&'p Endpoint> {
        pool.endpoints
            .iter()
            .filter(|endpoint| self.election(endpoint).passes && !self.is_excluded(endpoint))
            .collect()
    }

    /// Returns whether the last leader stopped passing over a minute ago.
    pub fn has_leader_lapsed(&self, leader: &Endpoint) -> bool {
        !self.election(leader).passes && !self.settling.contains_key(&leader.id)
    }

    /// Returns whether an operator has forced this endpoint down. Overrides of its region do not count.
    fn is_excluded(&self, endpoint: &Endpoint) -> bool {
        let target = OverrideTarget::Endpoint(endpoint.id.clone());
        let Some(overrides) = self.overrides.get(&target) else { return false };
        overrides.all().any(|entry| entry.kind == OverrideKind::ForceDown)
    }

    /// Counts the votes of a pool with `expect = "one"`, and chooses its leader. If no endpoint can lead, the last
    /// leader keeps its mark.
    pub(crate) fn update_election(&mut self, _: Scheduled, pool: &Pool) {
        if !pool.expects_one() {
            return;
        }
        let failed_leader = self.count_election_votes(pool);

        // The present leader stays while it passes. Otherwise, the newest pass wins, and the last endpoint wins a tie.
        let leader = self.passing_as_leader(pool).into_iter().max_by_key(|endpoint| {
            let election = self.election(endpoint);
            (election.is_leader, election.since_ms)
        });
        let Some(leader) = leader else {
            // The settling time is the minute that `has_leader_lapsed` waits for.
            if let Some(id) = failed_leader {
                self.start_settling(id);
            }
            return;
        };

        for endpoint in &pool.endpoints {
            let is_leader = endpoint.id == leader.id;
            self.set_election(endpoint, Election { is_leader, ..self.election(endpoint) });
            if self.settling.contains_key(&endpoint.id) {
                Arc::make_mut(&mut self.settling).remove(&endpoint.id);
            }
        }
    }

    /// Records which endpoints of a pool pass the check. Returns the leader if it has stopped passing in this call.
    fn count_election_votes<'p>(&mut self, pool: &'p Pool) -> Option<&'p EndpointId> {
        let results =
            Vec::from_iter(pool.endpoints.iter().map(|endpoint| self.passes_by_votes(endpoint)));

        // The last pass of a lost site would otherwise never end. It stays until there is a better one, because the
        // server may have outlived its site's node.
        let mut passing = pool.endpoints.iter().zip(&results).filter(|(_, passes)| **passes);
        let needs_renewal = self.has(OldFeature::RenewedLeaders)
            && passing.any(|(endpoint, _)| self.can_renew_pass(&endpoint.id));

        let mut failed_leader = None;
        for (endpoint, has_passed) in pool.endpoints.iter().zip(results) {
            let id = &endpoint.id;
            let previous = self.election(endpoint);
            let passes = has_passed && (!needs_renewal || self.can_renew_pass(id));
            if passes == previous.passes {
                continue;
            }

            self.set_election(endpoint, Election { passes, since_ms: self.time_ms, ..previous });
            if previous.is_leader && !passes && failed_leader.is_none() {
                failed_leader = Some(id);
            }
        }
        failed_leader
    }

    /// Returns whether an endpoint passes as the leader. Votes that decide nothing leave the previous result in place.
    fn passes_by_votes(&self, endpoint: &Endpoint) -> bool {
        let id = &endpoint.id;
        let voted = self
            .monitor_of(id)
            .and_then(|monitor| self.decide_by(id, monitor, self.live_votes(id), is_passing_vote));
        self.health.is_up(id) && voted.unwrap_or(self.election(endpoint).passes)
    }

    /// Returns whether a node still probes an endpoint, and its results arrive. A lone voter gets only its own.
    fn can_renew_pass(&self, id: &EndpointId) -> bool {
        self.live_votes(id).any(|(node, vote)| match self.lone_voter {
            Some(own) => node == own,
            None => !vote.is_old,
        })
    }

    /// Returns a new entry of committed health that keeps the endpoint's part in the election.
    pub(crate) fn health_keeping_election(
        &self,
        id: &EndpointId,
        up: bool,
        since_ms: u64,
    ) -> Health {
        let election = self.health.agreed.get(id).map(|health| health.election);
        Health { election: election.unwrap_or_default(), ..Health::new(up, since_ms) }
    }

    /// Forgets the leaders of a backup that is restored at `now_ms`, because they may be replicas by now. A leader
    /// whose probes are paused stays, because no probe could confirm it.
    pub(crate) fn forget_leaders(&mut self, now_ms: u64) {
        let has_pause = self.all_probe_pauses().any(|(_, _, pause)| pause.ends_ms > now_ms);
        let config = Arc::clone(&self.config);
        for pool in config.pools.values().filter(|pool| pool.expects_one()) {
            for endpoint in &pool.endpoints {
                let id = &endpoint.id;
                if self.lacks_request(id) || (has_pause && self.is_probe_paused(id)) {
                    continue;
                }
                // The time gives the first probes one detection time before the missing leader is an incident.
                self.set_election(endpoint, Election { since_ms: now_ms, ..Election::default() });
            }
        }
    }

    fn clear_election(&mut self, pool: &Pool) {
        for endpoint in &pool.endpoints {
            self.set_election(endpoint, Election::default());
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
