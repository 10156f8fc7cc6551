//! The leader after a change of the configuration, and in the check before that change.
//!
//! ```text
//! elections before the change --> each server keeps its part --> results of the first probes --> the next election
//! ```
//!
//! A part in the election belongs to a server, not to the ID of its endpoint.

use super::Election;
use crate::{Health, State};
use gslb_model::{Check, Config, Endpoint, EndpointId, Pool, differing};
use std::sync::Arc;

/// Returns the changed pools with `expect = "one"` in the configuration `new`.
fn changed_elections<'c>(old: &'c Config, new: &'c Config) -> Vec<&'c Pool> {
    let mut pools = Vec::new();
    for id in differing(&old.pools, &new.pools) {
        if let Some(pool) = new.pools.get(id)
            && pool.expects_one()
        {
            pools.push(&**pool);
        }
    }
    pools
}

/// Returns everything that decides whether an endpoint passes its monitor: each check, and whether it is inverted.
fn checks_of<'c>(config: &'c Config, id: &EndpointId) -> Vec<(&'c Check, bool)> {
    let Some(monitor) = config.monitor_by_endpoint(id) else { return Vec::new() };
    let monitors = config.leaves(monitor).into_iter().chain([monitor]);
    monitors.map(|monitor| (&monitor.check, monitor.invert)).collect()
}

impl State {
    /// Starts or ends the elections of the pools that differ from those of the configuration `old`.
    pub(crate) fn reconcile_elections(&mut self, old: &Config) {
        let config = Arc::clone(&self.config);
        for id in differing(&old.pools, &config.pools) {
            let Some(pool) = config.pools.get(id) else { continue };
            if pool.expects_one() {
                let endpoints = pool.endpoints.iter().map(|endpoint| endpoint.id.clone()).collect();
                self.recompute_health(&endpoints);
            } else {
                self.clear_election(pool);
            }
        }
    }

    /// Gives each server of a changed pool the part that it had in the state `before`, also under another ID. Any other
    /// server starts without the leader's mark.
    pub fn inherit_elections(&mut self, before: &Self) {
        let config = Arc::clone(&self.config);
        for pool in changed_elections(&before.config, &config) {
            for endpoint in &pool.endpoints {
                match self.predecessor(before, pool, endpoint) {
                    Some(old) => self.inherit_election(before, old, endpoint),
                    None => self.join_election(before, endpoint),
                }
            }
        }
    }

    /// Returns the endpoint under which the server of `endpoint` took part in an election in the state `before`.
    pub fn predecessor<'b>(
        &self,
        before: &'b Self,
        pool: &Pool,
        endpoint: &Endpoint,
    ) -> Option<&'b Endpoint> {
        let server = self.followed(endpoint);
        if let Some((old_pool, old)) = before.config.endpoint(&endpoint.id)
            && old_pool.expects_one()
            && before.followed(old).target == server.target
        {
            return Some(old);
        }

        // Several databases can share their hosts, so the servers of unrelated pools do not count.
        let old_pool = match before.config.pools.get(&pool.id) {
            Some(old_pool) => &**old_pool,
            None => self.renamed_pool(before, pool)?,
        };
        if !old_pool.expects_one() {
            return None;
        }
        old_pool.endpoints.iter().find(|old| {
            let old = before.followed(old);
            old.target == server.target && old.probe == server.probe
        })
    }

    /// Returns the removed election that a name of `pool` used in the state `before`.
    fn renamed_pool<'b>(&self, before: &'b Self, pool: &Pool) -> Option<&'b Pool> {
        let is_removed =
            |old: &&Arc<Pool>| old.expects_one() && !self.config.pools.contains_key(&old.id);
        for old in before.config.pools.values().filter(is_removed) {
            for name in before.config.names.values().filter(|name| name.pool == old.id) {
                if self.config.names.get(&name.name).is_some_and(|new| new.pool == pool.id) {
                    return Some(&**old);
                }
            }
        }
        None
    }

    fn inherit_election(&mut self, before: &Self, old: &Endpoint, endpoint: &Endpoint) {
        if old.id != endpoint.id
            && let Some(health) = before.health.agreed.get(&old.id)
        {
            Arc::make_mut(&mut self.health).agreed.insert(endpoint.id.clone(), health.clone());
        }
        self.set_election(endpoint, before.election(old));
    }

    /// Adds a server to an election. Its votes stay only if they are results of the check that elects the leader.
    fn join_election(&mut self, before: &Self, endpoint: &Endpoint) {
        let id = &endpoint.id;
        if checks_of(&before.config, id) != checks_of(&self.config, id) {
            Arc::make_mut(&mut self.health).votes.remove(id);
        }
        self.set_election(endpoint, Election::default());
    }

    /// Records whether an endpoint has passed as the leader in the probes before a change. The first endpoint that
    /// passes leads a pool without a leader.
    ///
    /// These probes do not distinguish a standby from a failed server, so a failure leaves the health as it is.
    pub fn record_first_result(&mut self, id: &EndpointId, passes: bool) {
        let config = Arc::clone(&self.config);
        let Some((pool, endpoint)) = config.endpoint(id) else { return };
        let previous = self.election(endpoint);
        let since_ms = if previous.passes == passes { previous.since_ms } else { self.time_ms };

        if passes {
            let is_leader = previous.is_leader || self.leader(pool).is_none();
            self.assume_up(id);
            self.set_election(endpoint, Election { passes, is_leader, since_ms });
        } else if previous.passes {
            // The votes on the previous check would make the endpoint pass again.
            Arc::make_mut(&mut self.health).votes.remove(id);
            self.set_election(endpoint, Election { passes, since_ms, ..previous });
            if previous.is_leader {
                self.start_settling(id);
            }
        }
    }

    fn assume_up(&mut self, id: &EndpointId) {
        if self.health.agreed.get(id).is_none_or(|health| !health.up) {
            let health = Health::new(true, self.time_ms);
            Arc::make_mut(&mut self.health).agreed.insert(id.clone(), health);
        }
    }

    /// Gives the changed pools the leaders that they will probably have, for comparing the answers with those of the
    /// state `before`. `applied` is the state right after the change, with the results of its first probes.
    pub fn assume_leaders_after_change(&mut self, before: &Self, applied: &Self) {
        self.inherit_elections(before);

        let config = Arc::clone(&self.config);
        for pool in changed_elections(&before.config, &config) {
            let leader = match applied.leader(pool) {
                Some(leader) if applied.election(leader).passes => Some(leader),
                _ if self.leader(pool).is_some() => None,
                _ => self.probable_leader(before, pool),
            };
            if let Some(leader) = leader {
                self.clear_election(pool);
                self.record_first_result(&leader.id, true);
            }
        }
    }

    /// Returns the endpoint that may lead a changed pool whose leader is unknown. Returns `None` if the pool had no
    /// leader in the state `before` either, or if the change leaves only the standbys of a working leader.
    fn probable_leader<'p>(&self, before: &Self, pool: &'p Pool) -> Option<&'p Endpoint> {
        if let Some(old_pool) = before.config.pools.get(&pool.id)
            && old_pool.expects_one()
            && !before.election(before.leader(old_pool)?).passes
        {
            // The last leader accepts no writes, so its removal loses no working answer.
            return pool.endpoints.first();
        }

        // Of several servers that are new to the election, the first one that is up wins.
        let endpoints = pool.endpoints.iter();
        let unknown = endpoints.filter(|new| self.predecessor(before, pool, new).is_none());
        unknown.min_by_key(|new| !self.health.is_up(&new.id))
    }
}
