//! Endpoints that keep their previous target until their new host name resolves.
//!
//! ```text
//! apply: blue -> green   green has addresses ---> answers and probes use green
//!                        green has none --------> they keep using blue --(PutHosts: green)--> they use green
//! ```
//!
//! The configuration always has the new name, so exports, the history and `undo` are not affected.

use super::Hosts;
use crate::State;
use gslb_model::endpoint::{ProbeAddress, ProbeHost};
use gslb_model::host_name::HostName;
use gslb_model::{DnsName, Endpoint, EndpointId, Pool, PoolId, RegionId, Target, Zone};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The target that an endpoint follows instead of its configured one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousTarget {
    pub target: Target,
    pub probe: Option<ProbeAddress>,
    /// The external host names that must resolve before the endpoint switches to its configured target.
    pub waits_for: BTreeSet<DnsName>,
    /// Whether probes of the previous target omit the monitor's secret headers.
    withholds_secrets: bool,
}

pub type PreviousTargets = BTreeMap<EndpointId, PreviousTarget>;

/// The results of looking up the new host names of a configuration before it was proposed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewHosts {
    /// The addresses of the new names that answers or probes need.
    pub addresses: Hosts,
    /// The new names that do not exist, and the new targets of unmonitored CNAME endpoints that did not resolve. The
    /// nodes do not otherwise look up such targets.
    pub missing: BTreeSet<DnsName>,
    /// Whether unmonitored CNAME endpoints switch although their names do not resolve for the nodes.
    pub forces_cnames: bool,
}

impl NewHosts {
    /// Stores the addresses in `state`, which already has the new configuration, and determines the endpoints that keep
    /// their previous targets.
    pub fn apply(&self, before: &State, state: &mut State) {
        state.resolve_own_hosts();
        for (name, addresses) in &self.addresses {
            // Addresses that the leader has committed since the lookup are newer.
            if !state.resolves(name) {
                Arc::make_mut(&mut state.hosts).insert(name.clone(), addresses.clone());
            }
        }
        self.keep_own_addresses(before, state);
        let previous = self.previous_targets(before, state);
        state.set_previous_targets(previous);
        if state.previous_targets != before.previous_targets {
            state.resolve_own_hosts();
        }
    }

    /// Stores the addresses that host names had in the cluster's own zones, if the names must be looked up from now on.
    /// That happens when their zone becomes a secondary or is removed. Successful lookups replace the addresses.
    fn keep_own_addresses(&self, before: &State, state: &mut State) {
        let (old, new) = (&before.config, Arc::clone(&state.config));
        let is_same_kind = |(apex, zone): (&DnsName, &Arc<Zone>)| {
            old.zones.get(apex).is_some_and(|was| was.is_secondary() == zone.is_secondary())
        };
        if old.zones.len() == new.zones.len() && new.zones.iter().all(is_same_kind) {
            return;
        }
        for name in state.foreign_names() {
            let HostName::Own(mut addresses) = before.host_name(&name) else { continue };
            // The leader would remove the addresses of such a name, so its endpoints need previous targets instead.
            let is_gone = self.missing.contains(&name) && new.zone_of(&name).is_none();
            if !addresses.is_empty() && !is_gone && !state.resolves(&name) {
                addresses.sort_unstable();
                Arc::make_mut(&mut state.hosts).insert(name, addresses);
            }
        }
    }

    fn previous_targets(&self, before: &State, state: &State) -> PreviousTargets {
        let unresolved = self.unresolved(before, state);
        if unresolved.is_empty() {
            return PreviousTargets::new();
        }
        let config = &state.config;
        let flattened: BTreeSet<&DnsName> =
            config.resolved_names().into_iter().map(|name| &name.name).collect();
        let mut uses: BTreeMap<&PoolId, PoolUse> = BTreeMap::new();
        let names = config.names.values();
        for (name, pool) in names.flat_map(|name| name.pool_ids().map(move |pool| (name, pool))) {
            let used = uses.entry(pool).or_default();
            match flattened.contains(&name.name) {
                true => used.as_addresses = true,
                false => used.as_cname = true,
            }
            if !before.config.pools.contains_key(pool) {
                let old = before.config.names.get(&name.name).into_iter();
                // A pool with `sources` must not lend its addresses to other clients.
                used.replaces.extend(old.flat_map(|old| old.public_pools()).cloned());
            }
        }
        let (mut found, unused) = (PreviousTargets::new(), PoolUse::default());
        for pool in config.pools.values() {
            if !pool.endpoints.iter().any(|endpoint| unresolved.contains_key(&endpoint.id)) {
                continue;
            }
            let used = uses.get(&pool.id).unwrap_or(&unused);
            for (endpoint, old) in predecessors(before, pool, used) {
                let Some(waits_for) = unresolved.get(&endpoint.id) else { continue };
                let change = EndpointChange { before, state, pool, used, endpoint, old };
                found.extend(change.previous_target(waits_for).map(|it| (endpoint.id.clone(), it)));
            }
        }
        found
    }

    /// Returns the external host names without addresses, by endpoint.
    fn unresolved<'s>(
        &self,
        before: &State,
        state: &'s State,
    ) -> BTreeMap<&'s EndpointId, BTreeSet<DnsName>> {
        let config = &state.config;
        let mut unresolved: BTreeMap<_, BTreeSet<DnsName>> = BTreeMap::new();
        for (_, endpoint, host) in config.hosts_to_resolve() {
            if let Some(name) = state.foreign_name(&host).filter(|name| !state.resolves(name)) {
                unresolved.entry(&endpoint.id).or_default().insert(name);
            }
        }
        if self.forces_cnames || (self.missing.is_empty() && before.previous_targets.is_empty()) {
            return unresolved;
        }
        for (_, endpoint) in config.endpoints_with_host_names() {
            let Target::Alias(host) = &endpoint.target else { continue };
            let Some(name) = state.foreign_name(host) else { continue };
            let previous = before.previous_targets.get(&endpoint.id);
            let is_awaited = previous.is_some_and(|previous| previous.waits_for.contains(&name));
            if (is_awaited || self.missing.contains(&name)) && !state.resolves(&name) {
                unresolved.entry(&endpoint.id).or_default().insert(name);
            }
        }
        unresolved
    }
}

/// How the steered names of the new configuration use a pool.
#[derive(Default)]
struct PoolUse {
    /// Whether some name answers with the addresses of the pool's aliases.
    as_addresses: bool,
    /// Whether some name answers with the pool's targets as they are.
    as_cname: bool,
    /// For a new pool, the pools that its names used before.
    replaces: BTreeSet<PoolId>,
}

/// Pairs the endpoints of a pool with the endpoints that they replace. An endpoint with a new ID replaces an endpoint
/// of the same region that has left the pool.
fn predecessors<'s>(
    before: &'s State,
    pool: &'s Pool,
    used: &PoolUse,
) -> Vec<(&'s Endpoint, (&'s Arc<Pool>, &'s Endpoint))> {
    let staying: BTreeSet<&EndpointId> = pool.endpoints.iter().map(|it| &it.id).collect();
    let mut gone: BTreeMap<&RegionId, Vec<(&Arc<Pool>, &Endpoint)>> = BTreeMap::new();
    let old_pools = [&pool.id].into_iter().chain(&used.replaces);
    for old_pool in old_pools.filter_map(|id| before.config.pools.get(id)) {
        for old in old_pool.endpoints.iter().rev().filter(|old| !staying.contains(&old.id)) {
            gone.entry(&old.region).or_default().push((old_pool, old));
        }
    }
    let pair = |endpoint: &'s Endpoint| {
        let same_id = before.config.endpoint(&endpoint.id);
        Some((endpoint, same_id.or_else(|| gone.get_mut(&endpoint.region)?.pop())?))
    };
    pool.endpoints.iter().filter_map(pair).collect()
}

/// An endpoint of the new configuration whose host name has no addresses, and the endpoint that it replaces.
struct EndpointChange<'s> {
    before: &'s State,
    state: &'s State,
    pool: &'s Pool,
    used: &'s PoolUse,
    endpoint: &'s Endpoint,
    old: (&'s Arc<Pool>, &'s Endpoint),
}

impl EndpointChange<'_> {
    /// Returns the target to keep, or `None` if the target has not changed or the previous one is of no use.
    fn previous_target(&self, waits_for: &BTreeSet<DnsName>) -> Option<PreviousTarget> {
        let Self { before, state, pool, used, endpoint, old: (old_pool, old) } = *self;
        let followed = before.followed(old);
        let probe = match &followed.probe {
            Some(ProbeAddress { port, .. }) => {
                let address = match self.pinned(followed.probe_target())? {
                    Target::Address(address) => ProbeHost::Address(address),
                    Target::Alias(name) => ProbeHost::Name(name),
                };
                Some(ProbeAddress { address, port: *port })
            }
            None => None,
        };
        let kept =
            Endpoint { target: self.pinned(followed.target.clone())?, probe, ..endpoint.clone() };
        let has_addresses = |target: &Target| match target {
            Target::Address(_) => true,
            Target::Alias(host) => state.addresses_of(host).is_some_and(|all| !all.is_empty()),
        };
        // A name that answers with a CNAME cannot mix it with addresses, and the reverse.
        let is_alias = |endpoint: &Endpoint| matches!(endpoint.target, Target::Alias(_));
        let is_usable = (!used.as_cname || is_alias(&kept) == is_alias(endpoint))
            && (!used.as_addresses || has_addresses(&kept.target))
            && (!state.config.sends_probes(pool, endpoint) || has_addresses(&kept.probe_target()));
        let withholds_secrets = before.withholds_secrets(&old.id)
            || (old_pool.monitor_of(old) != pool.monitor_of(endpoint)
                && state.secrets_withheld.contains(&endpoint.id));
        (is_usable && kept != *endpoint).then(|| PreviousTarget {
            target: kept.target,
            probe: kept.probe,
            waits_for: waits_for.clone(),
            withholds_secrets,
        })
    }

    /// Returns a target that means in the new configuration what `target` meant in the old one. They differ if the
    /// change edits the records of a host name in the cluster's own zones.
    fn pinned(&self, target: Target) -> Option<Target> {
        let Target::Alias(host) = &target else { return Some(target) };
        match self.before.host_name(host) {
            old if old == self.state.host_name(host) => Some(target),
            HostName::Foreign(name) | HostName::Steered(name) => Some(Target::Alias(name)),
            HostName::Own(addresses) => addresses.first().copied().map(Target::Address),
        }
    }
}

impl State {
    /// Returns an endpoint with the target that answers and probes use.
    pub fn followed<'e>(&self, endpoint: &'e Endpoint) -> Cow<'e, Endpoint> {
        match self.previous_targets.get(&endpoint.id) {
            None => Cow::Borrowed(endpoint),
            Some(PreviousTarget { target, probe, .. }) => Cow::Owned(Endpoint {
                target: target.clone(),
                probe: probe.clone(),
                ..endpoint.clone()
            }),
        }
    }

    /// Returns a pool with the targets that answers and probes use.
    pub fn followed_pool<'p>(&self, pool: &'p Arc<Pool>) -> Cow<'p, Arc<Pool>> {
        let is_held = |endpoint: &Endpoint| self.previous_targets.contains_key(&endpoint.id);
        if self.previous_targets.is_empty() || !pool.endpoints.iter().any(is_held) {
            return Cow::Borrowed(pool);
        }
        let endpoints = pool.endpoints.iter().map(|it| self.followed(it).into_owned()).collect();
        Cow::Owned(Arc::new(Pool { endpoints, ..Pool::clone(pool) }))
    }

    /// Returns whether the probes of an endpoint omit the monitor's secret headers.
    pub fn withholds_secrets(&self, endpoint: &EndpointId) -> bool {
        match self.previous_targets.get(endpoint) {
            Some(previous) => previous.withholds_secrets,
            None => self.secrets_withheld.contains(endpoint),
        }
    }

    /// Switches the endpoints whose new host names have resolved to their configured targets.
    pub(super) fn release_previous_targets(&mut self) {
        let mut previous = PreviousTargets::clone(&self.previous_targets);
        previous.retain(|_, previous| !previous.waits_for.iter().all(|name| self.resolves(name)));
        self.set_previous_targets(previous);
    }

    fn set_previous_targets(&mut self, previous: PreviousTargets) {
        if previous == *self.previous_targets {
            return;
        }
        let old = std::mem::replace(&mut self.previous_targets, Arc::new(previous));
        for id in old.keys() {
            // The votes of a released endpoint are about its previous target.
            if !self.previous_targets.contains_key(id) && self.health.votes.contains_key(id) {
                Arc::make_mut(&mut self.health).votes.remove(id);
                self.update_dispute(id);
            }
        }
    }
}
