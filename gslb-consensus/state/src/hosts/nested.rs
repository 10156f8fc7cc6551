//! Aliases to the cluster's own steered names.
//!
//! ```text
//! alias --> steered name --> its pools --> endpoints with their states --> state of the alias, and of each address
//!                ^                             |
//!                '------ nested aliases -------'
//! ```
//!
//! Nothing here is stored. The state of an alias therefore also follows emergency changes, the probes of a node without
//! a quorum, and the assumptions of a preview.

use crate::OldFeature;
use crate::schedule::Trigger;
use crate::{EndpointState, State, StateSource};
use gslb_model::SteeredName;
use gslb_model::host_name::HostName;
use gslb_model::limits::NESTED_ALIASES_MAX;
use gslb_model::{DnsName, Endpoint, EndpointId, Pool, PoolId, RegionId};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// A walk through the pools behind a steered name.
pub(super) struct Walk<'s> {
    state: &'s State,
    /// The pools whose aliases are being followed, outermost first.
    path: Vec<&'s PoolId>,
    /// The number of nested aliases that were followed.
    steps: usize,
    /// The endpoints that are not aliases to steered names, each with the worst state on the path to it.
    leaves: Vec<(&'s Endpoint, EndpointState)>,
    /// Whether any of the steered names has a fence.
    pub(super) is_fenced: bool,
    /// Whether the first alias is in a loop, or has too many aliases behind it.
    is_loop: bool,
}

impl<'s> Walk<'s> {
    /// Follows an alias to the steered name `name`. `from` is the pool of that alias, if known.
    pub(super) fn new(state: &'s State, from: Option<&'s PoolId>, name: &DnsName) -> Self {
        let (path, leaves) = (Vec::from_iter(from), Vec::new());
        let mut walk = Self { state, path, steps: 0, leaves, is_fenced: false, is_loop: false };
        walk.is_loop = walk.visit_name(name).is_some() || walk.steps > NESTED_ALIASES_MAX;
        if walk.is_loop {
            walk.leaves.clear();
        }
        walk
    }

    /// Adds the endpoints behind a name. Returns the first position in `path` to which the name's aliases return.
    fn visit_name(&mut self, name: &DnsName) -> Option<usize> {
        let config = &*self.state.config;
        let name = config.names.get(name)?;
        let policy = name.policy.as_ref().and_then(|id| config.policies.get(id));
        self.is_fenced |= policy.is_some_and(|policy| policy.has_fence());
        // Pools with `sources` must stay invisible, because any client can get the alias.
        let pools = name.public_pools().filter_map(|id| config.pools.get(id));
        pools.filter_map(|pool| self.visit_pool(pool, name.single_site)).min()
    }

    fn visit_pool(&mut self, pool: &'s Pool, is_single_site: bool) -> Option<usize> {
        if let Some(position) = self.path.iter().position(|id| **id == pool.id) {
            return Some(position);
        }
        self.path.push(&pool.id);
        // With a nested name in the pool, these rules would start a new walk.
        let site = (is_single_site
            && pool.endpoints.iter().all(|it| self.state.steered_target(it).is_none()))
        .then(|| self.state.single_site(pool))
        .flatten();
        let (mut returns_to, mut ranges) = (Vec::new(), Vec::new());
        // `State::regions_if` would start a new walk for each alias, and never end in a loop.
        let mut regions: BTreeMap<&RegionId, (usize, usize)> = BTreeMap::new();
        for endpoint in &pool.endpoints {
            let start = self.leaves.len();
            returns_to.extend(self.visit_endpoint(endpoint));
            let own = match site {
                None => self.state.state_without_nesting(pool, endpoint).0,
                Some(site) if *site == endpoint.region => {
                    self.state.state_at_single_site(pool, endpoint)
                }
                Some(_) => EndpointState::ForcedDown,
            };
            let is_up = self.limit(start..self.leaves.len(), own);
            ranges.push(start..self.leaves.len());
            let (up, declared) = regions.entry(&endpoint.region).or_default();
            (*up, *declared) = (*up + usize::from(is_up), *declared + 1);
        }
        self.path.pop();
        for (endpoint, range) in pool.endpoints.iter().zip(ranges) {
            let counts = regions.get(&endpoint.region);
            if counts.is_some_and(|(up, declared)| *up < pool.required_endpoints(*declared)) {
                self.limit(range, EndpointState::Sick);
            }
        }
        returns_to.into_iter().min().filter(|position| *position < self.path.len())
    }

    fn visit_endpoint(&mut self, endpoint: &'s Endpoint) -> Option<usize> {
        let found = self.state.alias_of(endpoint).map(|host| self.state.host_name(host));
        let Some(HostName::Steered(name)) = found else {
            if self.state.answer_addresses(endpoint).is_none_or(|all| !all.is_empty()) {
                self.leaves.push((endpoint, EndpointState::Up));
            }
            return None;
        };
        self.steps += 1;
        if self.steps > NESTED_ALIASES_MAX {
            return None;
        }
        let start = self.leaves.len();
        let returns_to = self.visit_name(&name);
        if returns_to.is_some() {
            self.leaves.truncate(start);
        }
        returns_to
    }

    /// Makes the states of some leaves no better than `best`. Returns whether any of them is still up.
    fn limit(&mut self, range: std::ops::Range<usize>, best: EndpointState) -> bool {
        let leaves = self.leaves.get_mut(range).unwrap_or_default();
        leaves.iter_mut().for_each(|(_, state)| *state = best.max(*state));
        leaves.iter().any(|(_, state)| *state == EndpointState::Up)
    }

    /// Returns the known addresses of the leaves, each with its best state.
    pub(super) fn addresses(&self) -> BTreeMap<IpAddr, EndpointState> {
        let mut found = BTreeMap::new();
        for (endpoint, whole) in &self.leaves {
            let excluded = self.state.excluded_addresses.get(&endpoint.id);
            for address in self.state.answer_addresses(endpoint).unwrap_or_default() {
                let state = match excluded.is_some_and(|all| all.contains_key(&address)) {
                    true => EndpointState::Sick.max(*whole),
                    false => *whole,
                };
                let best = found.entry(address).or_insert(state);
                *best = state.min(*best);
            }
        }
        found
    }

    /// Returns the external host names of the leaves.
    pub(super) fn foreign_names(&self) -> impl Iterator<Item = DnsName> {
        let hosts = self.leaves.iter().filter_map(|(endpoint, _)| self.state.alias_of(endpoint));
        hosts.filter_map(|host| self.state.foreign_name(host))
    }
}

impl State {
    /// Returns the steered name that answers for the alias of an endpoint, if any.
    pub fn steered_target(&self, endpoint: &Endpoint) -> Option<&DnsName> {
        if self.own_hosts.is_empty() {
            return None;
        }
        self.steered_name_of(self.alias_of(endpoint)?)
    }

    pub(super) fn steered_name_of(&self, host: &DnsName) -> Option<&DnsName> {
        match self.own_hosts.get(host)? {
            HostName::Steered(name) => Some(name),
            HostName::Own(_) | HostName::Foreign(_) => None,
        }
    }

    /// Returns why an alias to a steered name is down, or `None` if it is up or the endpoint has another target.
    pub fn nested_failure(&self, pool: &Pool, endpoint: &Endpoint) -> Option<StateSource> {
        let walk = Walk::new(self, Some(&pool.id), self.steered_target(endpoint)?);
        let is_up = walk.leaves.iter().any(|(_, state)| *state == EndpointState::Up);
        (!is_up).then_some(if walk.is_loop {
            StateSource::AliasLoop
        } else {
            StateSource::SteeredName
        })
    }

    /// Returns the aliases that are down with their steered names.
    pub(crate) fn nested_failures(&self) -> BTreeSet<EndpointId> {
        if !self.has_nested_names() {
            return BTreeSet::new();
        }
        let failed =
            self.config.endpoints().filter(|(pool, it)| self.nested_failure(pool, it).is_some());
        failed.map(|(_, endpoint)| endpoint.id.clone()).collect()
    }

    pub(crate) fn has_nested_names(&self) -> bool {
        self.own_hosts.values().any(|found| matches!(found, HostName::Steered(_)))
    }

    /// Returns the state that each address of a host name has in the steered name that answers for the host name. The
    /// result is empty for other host names.
    pub fn nested_states(&self, host: &DnsName) -> BTreeMap<IpAddr, EndpointState> {
        let name = self.steered_name_of(host);
        name.map(|name| Walk::new(self, None, name).addresses()).unwrap_or_default()
    }

    /// Returns whether a steered name with a fence is behind a host name. Its addresses must not appear in the answers
    /// of other names, which would bypass the fence.
    pub fn is_fenced(&self, host: &DnsName) -> bool {
        self.steered_name_of(host).is_some_and(|name| Walk::new(self, None, name).is_fenced)
    }

    /// Returns the pools that an alias to a name can lead to, including the fallback pool.
    pub(super) fn reachable_pools<'s>(
        &'s self,
        name: &'s SteeredName,
    ) -> impl Iterator<Item = &'s PoolId> {
        name.public_pools().chain(self.all_down(name).pool())
    }

    /// Returns whether the clients of `pool` can move to an endpoint of another pool that is up and eligible.
    pub(crate) fn has_alternative(
        &self,
        pool: &Pool,
        is_eligible: impl Fn(&Endpoint) -> bool,
    ) -> bool {
        let can_take_over = |other: &Pool| {
            let in_service = self.in_service(other);
            other.id != pool.id
                && in_service.iter().any(|it| self.steered_target(it).is_none() && is_eligible(it))
        };
        self.has(OldFeature::WholeNames)
            && self.with_alternatives([pool.id.clone()].into()).into_iter().any(can_take_over)
    }

    /// Updates manual failback and slow start in the pools with aliases to steered names. A command that touches only
    /// other pools can change the state of such an alias.
    pub(crate) fn reconcile_outer_pools(&mut self) {
        if !self.has_nested_names() {
            return;
        }
        let config = Arc::clone(&self.config);
        let outer = config.pools.values().filter(|pool| {
            (pool.slow_start_ms > 0 || self.has_manual_failback(&pool.id))
                && pool.endpoints.iter().any(|endpoint| self.steered_target(endpoint).is_some())
        });
        let outer = Vec::from_iter(outer);
        self.settle(Trigger::SettingsChanged, outer);
    }
}
