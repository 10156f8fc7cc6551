//! The only ways in which an isolated node decides differently from a leader. `docs/no-quorum.md` has the same list.
//!
//! 1. A node whose own network may be broken changes nothing further (`own_network`).
//! 2. One site's lookup never removes the last passing address (`with_passing_addresses`).
//! 3. Against a likely majority, the node does not switch a name with manual failback (`guarded_pools`), and silence
//!    selects no declared `all_down` (`silent_last_endpoints`). Such failures are recorded as a degradation, which
//!    only the other names treat as a failure (`is_guarded`). Only these names use a standby that recovers meanwhile
//!    (`pools_with_recovered_standby`). The node checks a committed failure itself before it switches
//!    (`pools_with_old_failures`). Standbys that a failover skips under `single_site` await failback too
//!    (`skipped_standbys`).
//! 4. Drains and weights do not expire, but an expired drain gives way as a last resort (`end_drains_as_last_resort`).

use super::{Connectivity, Facts, Failure, LocalChanges, OwnResults};
use crate::addresses::AddressVerdict;
use crate::health::CheckOutcome;
use crate::is_nonempty_and_all;
use crate::{
    Degradation, Degraded, EndpointState, Health, Hosts, OverrideKind, OverrideTarget, State,
    StateSource,
};
use gslb_model::{DnsName, Endpoint, EndpointId, Pool, PoolId, RegionId, SteeredName, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// Returns whether the exception *own network* applies: the node keeps its last answers, because its probes prove
/// nothing while its network may be broken.
pub(super) fn own_network(facts: &Facts) -> bool {
    facts.connectivity == Connectivity::Broken
}

impl Facts {
    /// Drops everything that could add an endpoint to the committed answers.
    pub(super) fn keep_only_removals(&mut self, base: &State) {
        self.results.retain(|subject, result| {
            result.outcome = match result.outcome {
                CheckOutcome::Works(_) => CheckOutcome::Works(base.degradation_of(subject)),
                CheckOutcome::Fails(failure, Some(Degradation::Unreachable)) => {
                    CheckOutcome::Fails(failure, None)
                }
                other => other,
            };
            !base.is_committed_down(subject)
        });
    }

    /// Returns whether the quorum survives the loss of any site, so that this node is probably cut off from a majority.
    fn is_likely_minority(&self, base: &State) -> bool {
        !self.contact.voters.is_empty() && base.survives_site_loss(&self.contact.voters)
    }

    /// Returns the endpoints that have this failure, themselves or at one of their addresses.
    pub(super) fn has_failed_with(&self, failure: Failure) -> BTreeSet<&EndpointId> {
        let failed = self.results.iter().filter(|(_, result)| result.failure() == Some(failure));
        failed.map(|(subject, _)| &subject.endpoint).collect()
    }

    /// Returns the silent endpoints whose failure in `copy` would select a declared `all_down` for some clients.
    /// Returns no endpoint unless the node is probably cut off from a majority.
    pub(super) fn silent_last_endpoints(&self, base: &State, copy: &State) -> BTreeSet<EndpointId> {
        let silent = self.has_failed_with(Failure::Timeout);
        if silent.is_empty() || !self.is_likely_minority(base) {
            return BTreeSet::new();
        }

        // Many names can share a pool and a policy, so each pair is examined once.
        let mut uses = BTreeSet::new();
        for name in base.config.names.values() {
            if let Some(policy) = &name.policy {
                uses.extend(name.pool_ids().map(|pool| (pool, policy)));
            }
        }

        let mut found = BTreeSet::new();
        for (pool, policy) in uses {
            let Some(pool) = base.config.pools.get(pool) else { continue };
            let Some(policy) = base.config.policies.get(policy) else { continue };
            if !policy.all_down.is_declared() {
                continue;
            }

            for fence in policy.audiences() {
                let mut regions = pool.regions();
                if let Some(permitted) = fence {
                    regions.retain(|region| permitted.contains(region));
                }
                if regions.iter().any(|region| copy.has_working_site(pool, region)) {
                    continue;
                }

                let behind = regions.iter().flat_map(|region| base.endpoints_behind(pool, region));
                for (_, endpoint) in behind {
                    if silent.contains(&endpoint.id) {
                        found.insert(endpoint.id.clone());
                    }
                }
            }
        }
        found
    }

    /// Returns the pools with manual failback that only committed health may switch to another site. `served` is `base`
    /// with the node's changes so far.
    pub(super) fn guarded_pools<'s>(
        &self,
        base: &'s State,
        served: &State,
    ) -> BTreeSet<&'s PoolId> {
        let is_minority = self.is_likely_minority(base);
        let server_errors = self.has_failed_with(Failure::ServerError);

        // Linked pools switch together, so a failover of one counts for all.
        let pools = base.config.pools.values().filter(|pool| base.has_manual_failback(&pool.id));
        let mut failed_over = BTreeSet::new();
        for pool in pools.clone().filter(|_| self.contact.hears_leader) {
            if !failed_over.contains(&pool.id) && has_failed_over(base, served, pool) {
                failed_over.extend(base.linked_pools(&pool.id).pools.iter().map(|it| &it.id));
            }
        }

        let mut guarded = BTreeSet::new();
        for pool in pools {
            let is_guarded = if self.contact.hears_leader {
                is_minority || !failed_over.contains(&pool.id)
            } else {
                is_minority && !base.may_leave_active_sites(pool, &server_errors)
            };
            if is_guarded {
                guarded.insert(&pool.id);
            }
        }
        guarded
    }
}

/// Returns whether a region of a pool awaits failback, or an active site that is up in `base` is down in `served`.
fn has_failed_over(base: &State, served: &State, pool: &Pool) -> bool {
    if pool.endpoints.iter().any(|endpoint| base.awaits_failback(&pool.id, &endpoint.region)) {
        return true;
    }
    let active = base.active_regions_in(pool);
    active
        .iter()
        .any(|region| base.site(pool, region).is_up() && !served.site(pool, region).is_up())
}

impl LocalChanges {
    /// Returns the pools that have failed over to a site whose committed failure this node has yet to check. Another
    /// member has probably seen that site recover.
    pub(super) fn pools_with_old_failures<'s>(
        &self,
        base: &'s State,
        results: &OwnResults,
    ) -> BTreeSet<&'s PoolId> {
        let mut found = BTreeSet::new();
        for (id, _) in base.awaiting_failback.keys() {
            if found.contains(id) {
                continue;
            }
            let Some(pool) = base.config.pools.get(id) else { continue };

            let active = base.active_regions_in(pool);
            if active.iter().all(|region| self.has_unchecked_failure(base, results, pool, region)) {
                found.extend(base.linked_pools(id).pools.iter().map(|linked| &linked.id));
            }
        }
        found
    }

    /// Returns whether a site has failed in `base`, and the node has neither an earlier nor a new result for one of the
    /// endpoints that are down there.
    fn has_unchecked_failure(
        &self,
        base: &State,
        results: &OwnResults,
        pool: &Pool,
        region: &RegionId,
    ) -> bool {
        if !base.site(pool, region).has_failed() {
            return false;
        }
        base.endpoints_behind(pool, region).into_iter().any(|(_, endpoint)| {
            let id = &endpoint.id;
            !base.health.is_up(id) && !self.covers(id) && !results.contains_key(&id.into())
        })
    }
}

impl Health {
    /// Returns the degradation that stands for a guarded failure, or `None` if the endpoint has no such mark.
    pub(super) fn guard_mark(&self) -> Option<Degraded> {
        // No vote gives an endpoint that is up these causes.
        self.degraded.filter(|degraded| {
            matches!(degraded.cause, Degradation::Unreachable | Degradation::GuardedFailure)
        })
    }
}

impl State {
    /// Returns whether this node finds an endpoint down, but a likely majority keeps some names from leaving it.
    pub fn is_guarded(&self, id: &EndpointId) -> bool {
        self.guarded_since_ms(id).is_some()
    }

    /// Returns the start of the failure of a guarded endpoint, or `None` if the endpoint is not guarded.
    pub(crate) fn guarded_since_ms(&self, id: &EndpointId) -> Option<u64> {
        // Only the state of a node that votes alone has guarded endpoints.
        self.lone_voter?;

        Some(self.health.agreed.get(id)?.guard_mark()?.since_ms)
    }

    /// Returns whether a site has enough endpoints that are up, have no held failure, and pass the pool's election if
    /// there is one.
    fn has_working_site(&self, pool: &Pool, region: &RegionId) -> bool {
        self.site(pool, region).has_enough(&|endpoint: &Endpoint| {
            self.endpoint_state(pool, endpoint).0 == EndpointState::Up
                && !self.held.contains_key(&endpoint.id)
                && (!pool.expects_one() || self.election(endpoint).passes())
        })
    }

    /// Returns whether a node may leave all active sites of a pool even against a likely majority. `server_errors` are
    /// the endpoints that reply with a failure, such as HTTP 503.
    fn may_leave_active_sites(&self, pool: &Pool, server_errors: &BTreeSet<&EndpointId>) -> bool {
        let active = self.active_regions_in(pool);
        if self.is_single_site(&pool.id) {
            return active.iter().all(|region| self.is_site_forced_down(pool, region));
        }

        // A 5xx from the active site shows that the path to it works, but a firewall can refuse a connection.
        active.iter().all(|region| {
            self.site(pool, region).is_only_taken_out()
                || self.site_has_any_of(pool, region, server_errors)
        })
    }

    /// Returns whether a region has too few endpoints that are not forced down, in any of the linked pools.
    fn is_site_forced_down(&self, pool: &Pool, region: &RegionId) -> bool {
        self.linked_pools(&pool.id).pools.iter().any(|linked| {
            let site = self.site(linked, region);
            !site.has_enough(&|endpoint| !self.is_forced(linked, endpoint, OverrideKind::ForceDown))
        })
    }

    /// Returns whether one of the endpoints `ids` is behind a region, in any of the linked pools.
    fn site_has_any_of(&self, pool: &Pool, region: &RegionId, ids: &BTreeSet<&EndpointId>) -> bool {
        let pools = self.linked_pools(&pool.id).pools;
        let mut behind = pools.iter().flat_map(|linked| self.endpoints_behind(linked, region));
        behind.any(|(_, endpoint)| ids.contains(&endpoint.id))
    }

    /// Returns the endpoints behind the active sites of the `guarded` pools that have gone down since `base`. Omits
    /// those that the brake keeps up as a possibly broken check, and those that the cluster had confirmed itself.
    pub(super) fn switching_failures(
        &self,
        base: &Self,
        guarded: &BTreeSet<&PoolId>,
    ) -> BTreeSet<EndpointId> {
        let mut found = BTreeSet::new();
        for pool in guarded.iter().filter_map(|id| base.config.pools.get(*id)) {
            for region in base.active_regions_in(pool) {
                if !base.site(pool, region).is_up() || self.site(pool, region).is_up() {
                    continue;
                }
                for (_, endpoint) in base.endpoints_behind(pool, region) {
                    let id = &endpoint.id;
                    let is_doubtful = self.held.get(id).is_some_and(|held| !held.is_confirmed);
                    let was_confirmed = base.held.get(id).is_some_and(|held| held.is_confirmed);
                    if !is_doubtful && !was_confirmed {
                        found.insert(id.clone());
                    }
                }
            }
        }
        found
    }

    /// Returns the `guarded` pools whose active site remains failed, while another region has recovered since `base`.
    pub(super) fn pools_with_recovered_standby<'p>(
        &self,
        base: &Self,
        guarded: &BTreeSet<&'p PoolId>,
    ) -> Vec<&'p PoolId> {
        let mut found = Vec::new();
        for &id in guarded {
            let Some(pool) = base.config.pools.get(id) else { continue };
            let mut failed = pool.regions();
            failed.retain(|region| base.site(pool, region).has_failed());

            let is_up = |region: &RegionId| self.site(pool, region).is_up();
            let active = base.active_regions_in(pool);
            let remains_failed =
                active.iter().any(|region| failed.contains(region) && !is_up(region));
            if remains_failed && failed.iter().any(|region| is_up(region)) {
                found.push(id);
            }
        }
        found
    }

    /// Turns the failures of the `guarded` endpoints since `base` into marks: each endpoint is up but degraded, and has
    /// its committed addresses. The `silent` endpoints have timed out.
    pub(super) fn mark_guarded(
        &mut self,
        base: &Self,
        guarded: &BTreeSet<EndpointId>,
        silent: &BTreeSet<&EndpointId>,
    ) {
        if !guarded.is_empty() {
            self.restore_addresses(base, guarded);
        }

        for id in guarded.iter().filter(|id| base.health.is_up(id)) {
            let Some(since_ms) = self.down_or_held_since_ms(id) else { continue };

            let cause = if silent.contains(id) {
                Degradation::Unreachable
            } else {
                Degradation::GuardedFailure
            };

            let mut health =
                base.health.agreed.get(id).cloned().unwrap_or(Health::new(true, since_ms));
            health.degraded = Some(Degraded { cause, since_ms });
            health.unconfirmed_until_ms = self.unconfirmed_until_ms(id);
            health.has_reply = self.fails_with_reply(id);
            Arc::make_mut(&mut self.health).agreed.insert(id.clone(), health);
        }
        self.mark_guarded_slow_starts(guarded);
    }

    /// Returns the addresses of some endpoints to their health in `base`.
    fn restore_addresses(&mut self, base: &Self, ids: &BTreeSet<EndpointId>) {
        let mut changes = LocalChanges::between(base, self);
        for id in ids.iter().filter(|id| base.health.is_up(id)) {
            changes.forget_addresses(id);
        }
        let restored = changes.applied_to(base);
        self.address_health = restored.address_health;
        self.excluded_addresses = restored.excluded_addresses;
        self.degraded_addresses = restored.degraded_addresses;

        // The node's own lookups may have changed the addresses.
        self.reconcile_addresses();
    }

    /// Returns the time since which an endpoint is down, or else the start of the window of its held failure. Returns
    /// `None` if the endpoint is neither down nor held.
    fn down_or_held_since_ms(&self, id: &EndpointId) -> Option<u64> {
        if let Some(health) = self.health.agreed.get(id)
            && !health.up
        {
            return Some(health.since_ms);
        }
        self.held.get(id).map(|failure| failure.window_start_ms)
    }

    /// Completes the addresses that only one site has looked up. In each family, the passing addresses stay until a new
    /// one passes.
    pub fn with_passing_addresses(&self, mut hosts: Hosts) -> Hosts {
        let verdicts = HostVerdicts::new(self);
        for (name, found) in &mut hosts {
            let mut addresses: BTreeSet<IpAddr> = found.iter().copied().collect();
            for old in self.hosts.get(name).into_iter().flatten() {
                if verdicts.is_still_needed(name, *old, found) {
                    addresses.insert(*old);
                }
            }
            *found = Vec::from_iter(addresses);
        }
        hosts
    }

    /// Ignores the expired overrides of passing endpoints, if a name has nothing else left.
    pub(crate) fn end_drains_as_last_resort(&mut self) {
        self.rescued = Arc::default();
        let expiries = self.overrides.values().filter_map(|entry| entry.expires_ms);
        let Some(expired_ms) = expiries.filter(|at_ms| *at_ms <= self.time_ms).max() else {
            return;
        };

        let mut after_expiry = self.clone();
        after_expiry.drop_expired(expired_ms);
        let pools = self.pools_of_stranded_names();

        // The states after `Sick` are those of drained and forced-down endpoints.
        let returning = self.config.endpoints().filter(|(pool, endpoint)| {
            pools.contains(&pool.id)
                && self.state_without_drill(pool, endpoint).0 > EndpointState::Sick
                && after_expiry.state_without_drill(pool, endpoint).0 == EndpointState::Up
        });
        let rescued = returning.map(|(_, endpoint)| (endpoint.id.clone(), expired_ms)).collect();
        self.rescued = Arc::new(rescued);
    }

    /// Returns the pools of the [stranded](Self::is_name_stranded) names, and the pools that are linked to them.
    fn pools_of_stranded_names(&self) -> BTreeSet<&PoolId> {
        let mut pools = BTreeSet::new();
        for name in self.config.names.values() {
            if !self.is_name_stranded(name) {
                continue;
            }
            for id in name.pool_ids() {
                if !pools.contains(id) {
                    pools.extend(self.linked_pools(id).pools.iter().map(|linked| &linked.id));
                }
            }
        }
        pools
    }

    /// Returns the source of the narrowest override that an endpoint ignores as a last resort, or `None` if it ignores
    /// no override.
    pub fn ignored_override(&self, pool: &Pool, endpoint: &Endpoint) -> Option<StateSource> {
        let rescued_ms = *self.rescued.get(&endpoint.id)?;
        OverrideTarget::covering(pool, endpoint).find_map(|(target, source)| {
            self.overrides.get(&target)?.has_expired(rescued_ms).then_some(source)
        })
    }

    /// Returns whether all public pools of a name, or all pools of one of its groups, lack a working endpoint.
    fn is_name_stranded(&self, name: &SteeredName) -> bool {
        if is_nonempty_and_all(name.public_pools().map(|id| !self.has_working_endpoint(id))) {
            return true;
        }
        name.groups().iter().any(|group| {
            !group.entries.is_empty()
                && !group.entries.iter().any(|entry| self.has_working_endpoint(&entry.pool))
        })
    }

    /// Returns whether a pool has an endpoint that is in service and has no held failure.
    fn has_working_endpoint(&self, id: &PoolId) -> bool {
        let Some(pool) = self.config.pools.get(id) else { return false };
        self.in_service(pool).iter().any(|endpoint| !self.held.contains_key(&endpoint.id))
    }
}

/// The verdicts on the addresses of host names. An address has one verdict for each endpoint that probes it.
struct HostVerdicts<'s>(BTreeMap<(&'s DnsName, IpAddr), Vec<AddressVerdict>>);

impl<'s> HostVerdicts<'s> {
    fn new(state: &'s State) -> Self {
        let mut verdicts = BTreeMap::<_, Vec<_>>::new();
        for host in state.address_health.values() {
            let Target::Alias(name) = &host.target.host else { continue };
            for (address, health) in &host.addresses {
                verdicts.entry((name, *address)).or_default().push(health.verdict);
            }
        }
        Self(verdicts)
    }

    /// Returns whether an `old` address must stay after a lookup has `found` these addresses.
    fn is_still_needed(&self, name: &DnsName, old: IpAddr, found: &[IpAddr]) -> bool {
        let mut same_family = found.iter().filter(|new| new.is_ipv4() == old.is_ipv4());
        let Some(verdicts) = self.0.get(&(name, old)) else {
            // Any address of its family replaces an address that is not probed.
            return same_family.next().is_none();
        };
        verdicts.contains(&AddressVerdict::Up) && !same_family.any(|new| self.passes(name, *new))
    }

    /// Returns whether an address is probed, and is up for every endpoint that probes it.
    fn passes(&self, name: &DnsName, address: IpAddr) -> bool {
        let Some(verdicts) = self.0.get(&(name, address)) else { return false };
        verdicts.iter().all(|verdict| *verdict == AddressVerdict::Up)
    }
}
