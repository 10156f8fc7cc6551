//! The only ways in which an isolated node decides differently from a leader. `docs/no-quorum.md` has the same list.
//!
//! 1. A node whose own network may be broken changes nothing further (`Survivor::advance`).
//! 2. One site's lookup never removes the last passing address (`with_passing_addresses`).
//! 3. Against a likely majority, the node does not switch a name with manual failback (`guarded_pools`), and silence
//!    selects no declared `all_down` (`silent_last_endpoints`). Such failures are recorded as a degradation, which
//!    only the other names treat as a failure (`is_guarded`). The node checks a committed failure itself before it
//!    switches (`pools_with_old_failures`). Standbys that a failover skips under `single_site` await failback too
//!    (`skipped_standbys`).
//! 4. Drains and weights do not expire, but an expired drain gives way as a last resort (`end_drains_as_last_resort`).

use super::{Facts, Failure, LocalChanges, OwnResults};
use crate::addresses::AddressVerdict;
use crate::{Degradation, Degraded, EndpointState, Feature, Health, Hosts, OverrideKind, State};
use gslb_model::{Endpoint, EndpointId, Pool, PoolId, RegionId, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

impl Facts {
    /// Drops everything that could add an endpoint to the committed answers.
    pub(super) fn keep_only_removals(&mut self, base: &State) {
        self.results.retain(|subject, result| {
            if !matches!(result.degraded, Some(Degradation::Standby | Degradation::NeverReached)) {
                result.degraded = base.degradation_of(subject).filter(|_| result.failure.is_none());
            }
            !base.is_committed_down(subject)
        });
    }
}

impl Facts {
    /// Returns whether the quorum survives the loss of any site, so that this node is probably cut off from a majority.
    fn is_likely_minority(&self, base: &State) -> bool {
        !self.contact.voters.is_empty() && base.survives_site_loss(&self.contact.voters)
    }

    pub(super) fn has_failed_with(&self, failure: Failure) -> BTreeSet<&EndpointId> {
        let failed = self.results.iter().filter(|(_, it)| it.failure == Some(failure));
        failed.map(|(it, _)| &it.endpoint).collect()
    }

    /// Returns the silent endpoints whose failure in `copy` would select a declared `all_down` for some clients.
    pub(super) fn silent_last_endpoints(&self, base: &State, copy: &State) -> BTreeSet<EndpointId> {
        let (silent, mut found) = (self.has_failed_with(Failure::Timeout), BTreeSet::new());
        let names = base.config.names.values().take_while(|_| !silent.is_empty());
        let uses = names.flat_map(|name| name.pool_ids().map(|pool| (pool, &name.policy)));
        for (pool, policy) in
            BTreeSet::from_iter(uses).into_iter().filter(|_| self.is_likely_minority(base))
        {
            let policy = policy.as_ref().and_then(|id| base.config.policies.get(id));
            let policy = policy.filter(|it| it.all_down.is_declared());
            let Some((pool, policy)) = base.config.pools.get(pool).zip(policy) else { continue };
            let works = |it: &Endpoint| {
                copy.endpoint_state(pool, it).0 == EndpointState::Up
                    && !copy.held.contains_key(&it.id)
                    && (!pool.expects_one() || copy.election(it).passes())
            };
            for fence in policy.audiences() {
                let mut regions = pool.regions();
                regions.retain(|id| fence.is_none_or(|it| it.contains(id)));
                if !regions.iter().any(|id| copy.site(pool, id).has_enough(&works)) {
                    let behind = regions.iter().flat_map(|id| base.endpoints_behind(pool, id));
                    found.extend(
                        behind.map(|(_, it)| &it.id).filter(|id| silent.contains(id)).cloned(),
                    );
                }
            }
        }
        found
    }

    /// Returns the pools that only committed health may switch to another site. A 5xx from the active site shows that
    /// the path to it works, but a firewall can refuse a connection.
    pub(super) fn guarded_pools<'s>(
        &self,
        base: &'s State,
        served: &State,
    ) -> BTreeSet<&'s PoolId> {
        let (has_majority, hears_leader) =
            (self.is_likely_minority(base), self.contact.hears_leader);
        let replying = self.has_failed_with(Failure::ServerError);
        let is_guarded = |pool: &&Arc<Pool>| {
            let has_failed_over = || {
                let is_lost =
                    |id: &&RegionId| base.site(pool, id).is_up() && !served.site(pool, id).is_up();
                pool.endpoints.iter().any(|it| base.awaits_failback(&pool.id, &it.region))
                    || base.active_regions_in(pool).iter().any(is_lost)
            };
            let has_operator_left = |id: &&RegionId| match base.is_single_site(&pool.id) {
                true => base.linked_pools(&pool.id).pools.iter().any(|it| {
                    !base
                        .site(it, id)
                        .has_enough(&|e| !base.is_forced(it, e, OverrideKind::ForceDown))
                }),
                false => base.site(pool, id).is_only_taken_out(),
            };
            let reports_failure = |id: &&RegionId| {
                let linked = base.linked_pools(&pool.id).pools;
                let mut behind = linked.iter().flat_map(|it| base.endpoints_behind(it, id));
                !base.is_single_site(&pool.id) && behind.any(|(_, it)| replying.contains(&it.id))
            };
            base.has(Feature::RememberedFailovers)
                && base.has_manual_failback(&pool.id)
                && (has_majority || (hears_leader && !has_failed_over()))
                && (hears_leader
                    || !base
                        .active_regions_in(pool)
                        .iter()
                        .all(|id| has_operator_left(id) || reports_failure(id)))
        };
        base.config.pools.values().filter(is_guarded).map(|pool| &pool.id).collect()
    }
}

impl LocalChanges {
    /// Returns the pools that have failed over to a site whose committed failure this node has yet to check. Another
    /// member has probably seen that site recover.
    pub(super) fn pools_with_old_failures<'s>(
        &self,
        base: &'s State,
        results: &OwnResults,
    ) -> BTreeSet<&'s PoolId> {
        let is_old =
            |id| !(base.health.is_up(id) || self.covers(id) || results.contains_key(&id.into()));
        let mut found = BTreeSet::new();
        for pool in base.awaiting_failback.keys().filter_map(|(id, _)| base.config.pools.get(id)) {
            let is_unchecked = |id| {
                base.site(pool, id).has_failed()
                    && base.endpoints_behind(pool, id).into_iter().any(|(_, it)| is_old(&it.id))
            };
            if !found.contains(&pool.id)
                && base.active_regions_in(pool).into_iter().all(is_unchecked)
            {
                found.extend(base.linked_pools(&pool.id).pools.iter().map(|it| &it.id));
            }
        }
        found
    }
}

impl State {
    /// Returns whether this node finds an endpoint down, but a likely majority keeps some names from leaving it.
    pub fn is_guarded(&self, id: &EndpointId) -> bool {
        self.guarded_since_ms(id).is_some()
    }

    pub(crate) fn guarded_since_ms(&self, id: &EndpointId) -> Option<u64> {
        let degraded = self.lone_voter.and_then(|_| self.health.agreed.get(id)?.degraded)?;
        // No vote gives an endpoint that is up these causes.
        matches!(degraded.cause, Degradation::Unreachable | Degradation::GuardedFailure)
            .then_some(degraded.since_ms)
    }

    /// Returns the endpoints whose local health would move the clients of the `guarded` pools to another site.
    pub(super) fn switching_endpoints(
        &self,
        base: &Self,
        guarded: &BTreeSet<&PoolId>,
    ) -> BTreeSet<EndpointId> {
        let mut found = BTreeSet::new();
        for pool in guarded.iter().filter_map(|id| base.config.pools.get(*id)) {
            let active = base.active_regions_in(pool);
            let switches =
                |id: &&RegionId| match (base.site(pool, id).is_up(), self.site(pool, id).is_up()) {
                    (true, false) => active.contains(id),
                    (false, true) => active.iter().any(|it| {
                        it != id && base.site(pool, it).has_failed() && !self.site(pool, it).is_up()
                    }),
                    _ => false,
                };
            let behind = pool
                .regions()
                .into_iter()
                .filter(switches)
                .flat_map(|id| base.endpoints_behind(pool, id));
            found.extend(behind.map(|(_, it)| it.id.clone()));
        }
        found
    }

    /// Records the endpoints among `guarded` that are up here, but have failed in the state `unguarded`.
    pub(super) fn mark_guarded(
        &mut self,
        guarded: &BTreeSet<EndpointId>,
        unguarded: &Self,
        silent: &BTreeSet<EndpointId>,
    ) {
        for id in guarded {
            let is_known = !silent.contains(id) && self.has(Degradation::GuardedFailure.feature());
            let cause =
                if is_known { Degradation::GuardedFailure } else { Degradation::Unreachable };
            let down_ms = unguarded.health.agreed.get(id).filter(|it| !it.up).map(|it| it.since_ms);
            let failed_ms = down_ms.or_else(|| Some(unguarded.held.get(id)?.window_start_ms));
            let is_up = self.health.is_up(id) && !self.held.contains_key(id);
            if let Some(since_ms) = failed_ms.filter(|_| is_up && self.has(cause.feature())) {
                let health =
                    self.health.agreed.get(id).cloned().unwrap_or(Health::new(true, since_ms));
                let degraded = Some(Degraded { cause, since_ms });
                Arc::make_mut(&mut self.health)
                    .agreed
                    .insert(id.clone(), Health { degraded, ..health });
            }
        }
    }

    /// Completes the addresses that only one site has looked up. In each family, the passing addresses stay until a new
    /// one passes.
    pub fn with_passing_addresses(&self, mut hosts: Hosts) -> Hosts {
        let mut verdicts = BTreeMap::<_, Vec<_>>::new();
        for host in self.address_health.values() {
            let Target::Alias(name) = &host.target.host else { continue };
            for (address, health) in &host.addresses {
                verdicts.entry((name, *address)).or_default().push(health.verdict);
            }
        }
        for (name, found) in &mut hosts {
            let of = |address: &IpAddr| verdicts.get(&(name, *address)).into_iter().flatten();
            let passes = |address: &IpAddr| of(address).all(|it| *it == AddressVerdict::Up);
            let is_needed = |old: &&IpAddr| {
                let mut new = found.iter().filter(|it| it.is_ipv4() == old.is_ipv4());
                match of(old).next() {
                    None => new.next().is_none(),
                    Some(_) => {
                        of(old).any(|it| *it == AddressVerdict::Up)
                            && !new.any(|it| of(it).next().is_some() && passes(it))
                    }
                }
            };
            let kept = self.hosts.get(name).into_iter().flatten().filter(is_needed);
            let all = BTreeSet::from_iter(kept.chain(&*found).copied());
            *found = Vec::from_iter(all);
        }
        hosts
    }

    /// Ignores the expired overrides of passing endpoints, if a name has nothing else left.
    pub(crate) fn end_drains_as_last_resort(&mut self) {
        self.rescued = Arc::default();
        let expiries = self.overrides.values().filter_map(|it| it.expires_ms);
        let Some(expired_ms) = expiries.filter(|at_ms| *at_ms <= self.time_ms).max() else {
            return;
        };
        let (mut ended, mut pools) = (self.clone(), BTreeSet::new());
        ended.drop_expired(expired_ms);
        let works = |id: &PoolId| {
            let in_service = self.config.pools.get(id).map(|pool| self.in_service(pool));
            in_service.iter().flatten().any(|it| !self.held.contains_key(&it.id))
        };
        for name in self.config.names.values() {
            let is_stuck = name.public_pools().map(works).max() == Some(false)
                || name.groups().iter().any(|group| {
                    !group.entries.is_empty() && !group.entries.iter().any(|it| works(&it.pool))
                });
            for id in name.pool_ids().filter(|_| is_stuck) {
                if !pools.contains(id) {
                    pools.extend(self.linked_pools(id).pools.iter().map(|it| &it.id));
                }
            }
        }
        let returns = self.config.endpoints().filter(|(pool, it)| {
            pools.contains(&pool.id)
                && self.state_without_drill(pool, it).0 > EndpointState::Sick
                && ended.state_without_drill(pool, it).0 == EndpointState::Up
        });
        self.rescued = Arc::new(returns.map(|(_, it)| (it.id.clone(), expired_ms)).collect());
    }
}
