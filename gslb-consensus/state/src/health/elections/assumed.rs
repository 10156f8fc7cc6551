//! The leaders in states that are not committed: baselines, forecasts and the copies for secondary servers.

use super::Election;
use crate::{Health, HealthTable, State};
use gslb_model::{Endpoint, EndpointId, Pool, RegionId};
use std::sync::Arc;

/// Returns whether an endpoint is outside the `lost` region, or no region is lost.
fn survives_loss(endpoint: &Endpoint, lost: Option<&RegionId>) -> bool {
    lost.is_none_or(|region| !endpoint.is_in(region))
}

/// Returns the health of a leader that has passed its check since a time.
fn passing_leader(since_ms: u64) -> Health {
    let election = Election { passes: true, is_leader: true, since_ms };
    Health { election, ..Health::new(true, since_ms) }
}

impl State {
    /// Returns the health without any failure, in which the present or last leader of each pool passes. It has no
    /// times, so it changes only when a leader does.
    pub fn health_without_failures(&self) -> HealthTable {
        let pools = self.config.pools.values().filter(|pool| pool.expects_one());
        let leaders = pools.filter_map(|pool| self.leader(pool));
        let agreed = leaders.map(|leader| (leader.id.clone(), passing_leader(0))).collect();
        HealthTable { agreed, ..HealthTable::default() }
    }

    /// Returns whether the leader of a pool has stopped passing, and has no successor yet.
    pub fn awaits_next_leader(&self, pool: &Pool) -> bool {
        pool.expects_one()
            && self.leader(pool).is_some_and(|leader| !self.election(leader).passes())
    }

    /// Returns whether an endpoint works, and would get the clients if it won its pool's election.
    pub fn can_lead(&self, endpoint: &Endpoint) -> bool {
        self.health.is_up(&endpoint.id) && !self.is_offline(endpoint) && !self.is_excluded(endpoint)
    }

    /// Returns the leaders that have stepped down within the detection time, and have no successor yet.
    pub fn leaders_in_switchover(&self, now_ms: u64) -> Vec<EndpointId> {
        let pools = self.config.pools.values();
        let pending =
            pools.filter(|pool| pool.expects_one() && self.unclear_leader(pool, now_ms).is_none());
        let leaderless = pending.filter(|pool| self.passing_as_leader(pool).is_empty());
        let last_leaders = leaderless.filter_map(|pool| self.leader(pool));
        last_leaders
            .filter(|leader| self.can_lead(leader))
            .map(|leader| leader.id.clone())
            .collect()
    }

    /// Returns this state as if some `leaders` still passed. This is for reports.
    #[must_use]
    pub fn with_passing_leaders(&self, leaders: &[EndpointId]) -> Self {
        let mut state = self.clone();
        for id in leaders {
            Arc::make_mut(&mut state.health)
                .agreed
                .insert(id.clone(), passing_leader(self.time_ms));
        }
        state
    }

    /// Chooses a leader for each pool that has none outside the `lost` region: its first endpoint outside that region
    /// that can lead. A pool without such an endpoint has no leader afterwards. This is for forecasts.
    pub fn assume_leaders(&mut self, lost: Option<&RegionId>) {
        let config = Arc::clone(&self.config);
        for pool in config.pools.values().filter(|pool| pool.expects_one()) {
            if self.leader(pool).is_some_and(|leader| survives_loss(leader, lost)) {
                continue;
            }
            self.clear_election(pool);

            let successor = pool
                .endpoints
                .iter()
                .find(|endpoint| survives_loss(endpoint, lost) && self.can_lead(endpoint));
            if let Some(successor) = successor {
                let health = passing_leader(self.time_ms);
                Arc::make_mut(&mut self.health).agreed.insert(successor.id.clone(), health);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::bench::{Bench, record};
    use crate::{Generation, RestoreDetails, State};

    const FILE: &str = r#"
zones = [{ name = "z.example", records = "@ 60 SOA ns.example. h 1 7200 900 86400 60\n@ 60 NS ns.example." }]
regions = [{ id = "fra" }, { id = "iad" }]
monitors = [{ id = "m", kind = "http" }]
[[pools]]
id = "db"
monitor = "m"
expect = "one"
endpoints = [{ id = "f", region = "fra", address = "192.0.2.1" }, { id = "i", region = "iad", address = "192.0.2.2" }]
"#;

    fn passing(state: &State) -> Vec<String> {
        let passing = state.passing_as_leader(&state.config.pools["db"]);
        passing.iter().map(|endpoint| endpoint.id.to_string()).collect()
    }

    #[test]
    fn restored_pool_has_no_leader_until_a_probe_passes() {
        let mut bench = Bench::new(Generation::NEWEST, 1, FILE);
        bench.vote(1, true, &["f"]);
        assert_eq!(passing(&bench.state), ["f"]);

        bench.now_ms += 3_600_000;
        let details = RestoreDetails { at_ms: bench.now_ms, ..RestoreDetails::default() };
        let restored = bench.state.clone().restored(1, 1, record("n1"), details);
        bench.state = restored.with_starting_sites(&[]);
        let pool = &bench.state.config.pools["db"];
        assert!(bench.state.leader(pool).is_none());
        assert_eq!(bench.state.unclear_leader(pool, bench.now_ms), None);

        bench.vote(1, true, &["i"]);
        let leader = bench.state.leader(&bench.state.config.pools["db"]);
        assert_eq!(leader.map(|leader| leader.id.as_str()), Some("i"));
    }

    #[test]
    fn copy_changes_only_with_the_leader() {
        let mut bench = Bench::new(Generation::NEWEST, 1, FILE);
        bench.tick_ms = 1_000;
        assert!(passing(&bench.state.if_all_healthy()).is_empty());

        bench.vote(1, true, &["i"]);
        let copy = bench.state.if_all_healthy();
        assert_eq!(passing(&copy), ["i"]);

        bench.vote(1, false, &["i"]);
        assert!(bench.state.awaits_next_leader(&bench.state.config.pools["db"]));
        assert!(bench.state.if_all_healthy().has_same_traffic(&copy));

        bench.vote(1, true, &["f"]);
        assert_eq!(passing(&bench.state.if_all_healthy()), ["f"]);
        assert!(!bench.state.if_all_healthy().has_same_traffic(&copy));
    }
}
