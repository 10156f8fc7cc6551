//! The only ways in which an isolated node decides differently from a leader. `docs/no-quorum.md` has the same list.
//!
//! 1. A node whose own network may be broken changes nothing further (`own_network`).
//! 2. One site's lookup never removes the last passing address (`with_passing_addresses`).
//! 3. Against a likely majority, the node does not switch a name with manual failback (`guarded_pools`), and silence
//!    selects no declared `all_down` (`silent_last_endpoints`). Such failures are recorded as a degradation, which
//!    only the other names treat as a failure (`is_guarded`). The node checks a committed failure itself before it
//!    switches (`pools_with_old_failures`). Standbys that a failover skips under `single_site` await failback too
//!    (`skipped_standbys`).
//! 4. Drains and weights do not expire, but an expired drain gives way as a last resort (`end_drains_as_last_resort`).

use super::{Connectivity, Facts, Failure, LocalChanges, OwnResults};
use crate::addresses::AddressVerdict;
use crate::health::CheckOutcome;
use crate::is_nonempty_and_all;
use crate::{Degradation, Degraded, EndpointState, Feature, Health, Hosts, OverrideKind, State};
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
        if !base.has(Feature::RememberedFailovers) {
            return BTreeSet::new();
        }
        let is_minority = self.is_likely_minority(base);
        let server_errors = self.has_failed_with(Failure::ServerError);

        let mut guarded = BTreeSet::new();
        for pool in base.config.pools.values() {
            if !base.has_manual_failback(&pool.id) {
                continue;
            }
            let is_guarded = if self.contact.hears_leader {
                is_minority || !has_failed_over(base, served, pool)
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

impl State {
    /// Returns whether this node finds an endpoint down, but a likely majority keeps some names from leaving it.
    pub fn is_guarded(&self, id: &EndpointId) -> bool {
        self.guarded_since_ms(id).is_some()
    }

    /// Returns the start of the failure of a guarded endpoint, or `None` if the endpoint is not guarded.
    pub(crate) fn guarded_since_ms(&self, id: &EndpointId) -> Option<u64> {
        // Only the state of a node that votes alone has guarded endpoints.
        self.lone_voter?;

        let degraded = self.health.agreed.get(id)?.degraded?;
        // No vote gives an endpoint that is up these causes.
        let is_mark =
            matches!(degraded.cause, Degradation::Unreachable | Degradation::GuardedFailure);
        is_mark.then_some(degraded.since_ms)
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

    /// Returns the endpoints whose local health would move the clients of the `guarded` pools to another site.
    pub(super) fn switching_endpoints(
        &self,
        base: &Self,
        guarded: &BTreeSet<&PoolId>,
    ) -> BTreeSet<EndpointId> {
        let mut found = BTreeSet::new();
        for pool in guarded.iter().filter_map(|id| base.config.pools.get(*id)) {
            let active = base.active_regions_in(pool);
            for region in pool.regions() {
                if !self.causes_switch(base, pool, region, &active) {
                    continue;
                }
                let has_gone_down = base.site(pool, region).is_up();
                for (_, endpoint) in base.endpoints_behind(pool, region) {
                    if !has_gone_down || self.may_take_site_down(base, &endpoint.id) {
                        found.insert(endpoint.id.clone());
                    }
                }
            }
        }
        found
    }

    /// Returns `false` if an endpoint has recovered since `base`, or if the brake keeps it up as a possibly broken check.
    /// The other names of its pool need both results.
    fn may_take_site_down(&self, base: &Self, id: &EndpointId) -> bool {
        let has_recovered = !base.health.is_up(id) && self.health.is_up(id);
        let is_doubtful = self.held.get(id).is_some_and(|held| !held.is_confirmed);
        !has_recovered && !is_doubtful
    }

    /// Returns whether a site has changed since `base` in a way that moves clients: it is `active` and has gone down,
    /// or it has come up while another active site remains failed.
    fn causes_switch(
        &self,
        base: &Self,
        pool: &Pool,
        region: &RegionId,
        active: &[&RegionId],
    ) -> bool {
        let was_up = base.site(pool, region).is_up();
        if self.site(pool, region).is_up() == was_up {
            return false;
        }
        if was_up {
            return active.contains(&region);
        }

        active.iter().any(|other| {
            *other != region
                && base.site(pool, other).has_failed()
                && !self.site(pool, other).is_up()
        })
    }

    /// Marks the endpoints among `guarded` as degraded if they are up here, but have failed in the state `unguarded`.
    /// The `silent` endpoints have timed out.
    pub(super) fn mark_guarded(
        &mut self,
        guarded: &BTreeSet<EndpointId>,
        unguarded: &Self,
        silent: &BTreeSet<EndpointId>,
    ) {
        for id in guarded {
            if !self.health.is_up(id) || self.held.contains_key(id) {
                continue;
            }
            let Some(since_ms) = unguarded.down_or_held_since_ms(id) else { continue };

            // An older format generation lacks `GuardedFailure`, or both causes.
            let cause = if !silent.contains(id) && self.has(Degradation::GuardedFailure.feature()) {
                Degradation::GuardedFailure
            } else {
                Degradation::Unreachable
            };
            if !self.has(cause.feature()) {
                continue;
            }

            let mut health =
                self.health.agreed.get(id).cloned().unwrap_or(Health::new(true, since_ms));
            health.degraded = Some(Degraded { cause, since_ms });
            Arc::make_mut(&mut self.health).agreed.insert(id.clone(), health);
        }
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
