//! Keeps the active sites across a restore from a backup.
//!
//! A backup knows neither the later switches nor the present health. The sites of a newer state therefore pass to the
//! restored configuration as they would in an apply, and a failure in the backup switches no name with `single_site`.

use super::LocalFailover;
use crate::schedule::Trigger;
use crate::{Health, OverrideKind, OverrideTarget, State};
use gslb_model::{DnsName, Endpoint, Pool, PoolId, SteeredName};
use std::collections::BTreeSet;
use std::sync::Arc;

impl State {
    /// Adopts the active sites of a `newer` state of the same cluster, and the facts on which they depend.
    ///
    /// # Errors
    /// Returns the names with `single_site` whose active site the restored configuration lacks.
    pub(crate) fn keep_active_sites_of(&mut self, newer: &Self) -> Result<(), Vec<DnsName>> {
        let backup = self.clone();
        self.active_sites = Arc::clone(&newer.active_sites);
        self.awaiting_failback = Arc::clone(&newer.awaiting_failback);
        self.settled_failovers = Arc::clone(&newer.settled_failovers);
        self.keep_known_sites(newer);
        self.keep_chosen_sites(newer);
        self.keep_failovers_since(newer, 0);
        self.keep_later_sites_of(&backup);
        self.prune_awaiting_failback();

        for pool in backup.config.pools.values() {
            if self.has_manual_failback(&pool.id) {
                self.keep_health_of(newer, pool);
                self.drop_ended_force_downs(newer, pool);
            }
        }

        let switched = self.config.names.values().filter(|name| self.loses_site_of(newer, name));
        let switched = Vec::from_iter(switched.map(|name| name.name.clone()));
        if switched.is_empty() { Ok(()) } else { Err(switched) }
    }

    /// Returns pools to their sites in `backup`, unless this state has a decision that is at least as recent. A state
    /// with a higher revision lacks such a decision if it was itself restored from an older backup.
    fn keep_later_sites_of(&mut self, backup: &Self) {
        let failed_over = BTreeSet::from_iter(self.awaiting_failback.keys().map(|(pool, _)| pool));
        let mut pools: BTreeSet<PoolId> = BTreeSet::new();
        for (pool, saved) in backup.active_sites.iter() {
            let is_decided = match self.active_sites.get(pool) {
                Some(site) => site.since_ms >= saved.since_ms,
                None => failed_over.contains(pool),
            };
            if !is_decided {
                pools.insert(pool.clone());
            }
        }

        self.awaiting_failback_mut().retain(|(pool, _), _| !pools.contains(pool));
        for (key, left_ms) in backup.awaiting_failback.iter() {
            if pools.contains(&key.0) {
                self.awaiting_failback_mut().insert(key.clone(), *left_ms);
            }
        }
        for (pool, saved) in backup.active_sites.iter() {
            if pools.contains(pool) {
                self.active_sites_mut().insert(pool.clone(), saved.clone());
            }
        }
    }

    /// Copies the health of the pool's endpoints that `newer` probes with the same check.
    fn keep_health_of(&mut self, newer: &Self, pool: &Pool) {
        for Endpoint { id, target, .. } in &pool.endpoints {
            let new_target = newer.config.endpoint(id).map(|(_, endpoint)| &endpoint.target);
            let check = self.monitor_of(id).map(|monitor| &monitor.check);
            let new_check = newer.monitor_of(id).map(|monitor| &monitor.check);
            let is_new = self.awaiting_verdict.contains(id) || newer.awaiting_verdict.contains(id);
            if is_new || new_target != Some(target) || new_check != check {
                continue;
            }
            if let Some(health) = newer.health.agreed.get(id) {
                Arc::make_mut(&mut self.health).agreed.insert(id.clone(), health.clone());
            }
        }
    }

    /// Removes each `force down` of a single site that `newer` no longer has, because it would count as a failure.
    fn drop_ended_force_downs(&mut self, newer: &Self, pool: &Pool) {
        for endpoint in self.endpoints_at_single_site(pool) {
            for (target, _) in OverrideTarget::covering(pool, endpoint) {
                if self.has_force_down(&target) && !newer.has_force_down(&target) {
                    Arc::make_mut(&mut self.overrides).remove(&target);
                }
            }
        }
    }

    fn has_force_down(&self, target: &OverrideTarget) -> bool {
        let Some(topmost) = self.overrides.get(target) else { return false };
        topmost.all().any(|entry| entry.kind == OverrideKind::ForceDown)
    }

    /// Returns whether a name has `single_site` in both states, and would get another site than in `newer`.
    fn loses_site_of(&self, newer: &Self, name: &SteeredName) -> bool {
        let Some(new_name) = newer.config.names.get(&name.name) else { return false };
        if !name.single_site || !new_name.single_site {
            return false;
        }
        if self.switched_ms(&name.pool) > newer.switched_ms(&new_name.pool) {
            return false;
        }
        let Some(pool) = self.config.pools.get(&name.pool) else { return false };
        let Some(new_pool) = newer.config.pools.get(&new_name.pool) else { return false };

        let in_use = newer.endpoints_at_single_site(new_pool);
        let is_in_use = |own: &Endpoint| {
            in_use.iter().any(|other| other.region == own.region || other.target == own.target)
        };
        !in_use.is_empty() && !self.endpoints_at_single_site(pool).into_iter().any(is_in_use)
    }

    fn switched_ms(&self, pool: &PoolId) -> Option<u64> {
        self.active_sites.get(pool).map(|site| site.since_ms)
    }

    /// Returns the endpoints of a pool's active site. The result is empty without `single_site`.
    fn endpoints_at_single_site<'p>(&self, pool: &'p Pool) -> Vec<&'p Endpoint> {
        let active = self.single_site(pool);
        pool.endpoints.iter().filter(|endpoint| Some(&endpoint.region) == active).collect()
    }

    /// Decides the sites with which a restored cluster starts. `failovers` are those that the node has made without a
    /// quorum, and would serve after its start.
    #[must_use]
    pub fn with_starting_sites(mut self, failovers: &[LocalFailover]) -> Self {
        self.assume_failovers(failovers);

        let config = Arc::clone(&self.config);
        for pool in config.pools.values() {
            self.forget_failure_of_single_site(pool);
        }
        self.settle_ids(Trigger::FailuresKnown, config.pools.keys());
        self
    }

    /// Lets a failed single site count as up, so that only new probes can cause its failover.
    fn forget_failure_of_single_site(&mut self, pool: &Pool) {
        if !self.single_site(pool).is_some_and(|region| self.site(pool, region).has_failed()) {
            return;
        }
        for Endpoint { id, .. } in self.endpoints_at_single_site(pool) {
            if !self.health.is_up(id) && !self.awaiting_verdict.contains(id) {
                let health = Health::new(true, self.time_ms);
                Arc::make_mut(&mut self.health).agreed.insert(id.clone(), health);
            }
            Arc::make_mut(&mut self.address_health).remove(id);
            Arc::make_mut(&mut self.excluded_addresses).remove(id);
        }
    }
}
