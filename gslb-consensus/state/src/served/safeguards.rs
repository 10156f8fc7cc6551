//! The only ways in which an isolated node decides differently from a leader. `docs/behaviour.md` has the same list.
//!
//! 1. A node whose own network may be broken changes nothing further (`Survivor::advance`).
//! 2. Only refusals and 5xx select a declared `all_down` (`mark_unproven`).
//! 3. One site's lookup never removes the last passing address (`with_passing_addresses`).
//! 4. The node does not switch a name with manual failback against a likely majority (`guarded_pools`). It checks a
//!    committed failure itself before it switches (`pools_with_old_failures`). Standbys that a failover skips under
//!    `single_site` await failback too (`skipped_standbys`).
//! 5. Drains and weights do not expire, but an expired drain gives way as a last resort (`end_drains_as_last_resort`).

use super::{Contact, Facts, Failure, LocalChanges, OwnResults};
use crate::addresses::AddressVerdict;
use crate::{EndpointState, Feature, Hosts, OverrideKind, State, Subject};
use gslb_model::{EndpointId, Pool, PoolId, RegionId, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

impl Facts {
    /// Drops everything that could add an endpoint to the committed answers.
    pub(super) fn keep_only_removals(&mut self, base: &State) {
        self.results.retain(|subject, result| {
            result.degraded = base.degradation_of(subject).filter(|_| result.failure.is_none());
            !base.is_committed_down(subject)
        });
    }
}

impl Contact {
    /// Returns the pools that only committed health may switch to another site. If the quorum survives the loss of any
    /// site, the node is probably cut off from a majority that still serves the active one.
    pub(super) fn guarded_pools<'s>(
        &self,
        base: &'s State,
        served: &State,
    ) -> BTreeSet<&'s PoolId> {
        let has_majority = !self.voters.is_empty() && base.survives_site_loss(&self.voters);
        let is_guarded = |pool: &&Arc<Pool>| {
            let has_failed_over = || {
                let is_lost = |id: &&RegionId| {
                    base.can_be_active(pool, id) && !served.can_be_active(pool, id)
                };
                pool.endpoints.iter().any(|it| base.awaits_failback(&pool.id, &it.region))
                    || base.active_regions_in(pool).iter().any(is_lost)
            };
            let has_operator_left = |id: &&RegionId| match base.is_single_site(&pool.id) {
                true => base.linked_pools(&pool.id).pools.iter().any(|it| {
                    !base.has_enough(it, id, &|e| !base.is_forced(it, e, OverrideKind::ForceDown))
                }),
                false => base.is_only_taken_out(pool, id),
            };
            base.has(Feature::RememberedFailovers)
                && base.has_manual_failback(&pool.id)
                && (has_majority || (self.hears_leader && !has_failed_over()))
                && (self.hears_leader
                    || !base.active_regions_in(pool).iter().all(has_operator_left))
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
                base.has_failed_in(pool, id)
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
                |id: &&RegionId| match (base.can_be_active(pool, id), self.can_be_active(pool, id))
                {
                    (true, false) => active.contains(id),
                    (false, true) => active.iter().any(|it| {
                        it != id && base.has_failed_in(pool, it) && !self.can_be_active(pool, it)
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

    /// Records the failures that only this node has seen, and that its own path or check could explain.
    pub(super) fn mark_unproven(&mut self, base: &Self, results: &OwnResults) {
        let mut unproven = BTreeMap::clone(&self.unproven);
        unproven.retain(|id, _| !results.contains_key(&id.into()));
        for (subject @ Subject { endpoint, .. }, result) in results {
            if result.failure.is_some_and(|it| it != Failure::Refusal)
                && !(base.is_committed_down(subject) || base.held.contains_key(endpoint))
                && let Some((pool, _)) = self.config.endpoint(endpoint)
            {
                // An adopted failure is older than this node's vote.
                let known =
                    self.health.agreed.get(endpoint).filter(|it| !it.up).map(|it| it.since_ms);
                let vote = self.lone_voter.and_then(|node| self.vote_on(subject, node));
                let since_ms = known.into_iter().chain(vote.map(|it| it.since_ms)).min();
                unproven
                    .entry(endpoint.clone())
                    .or_insert(since_ms.unwrap_or(0) + self.window_ms(pool));
            }
        }
        self.unproven = Arc::new(unproven);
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
