//! Addresses that a monitored pool with `flatten` still serves after a DNS update has deleted them.
//!
//! ```text
//!                            +-- its replacement has no verdict yet --+
//! deleted healthy address ---+-- the pool has no other healthy one ---+--> kept, until it fails or for an hour
//!                            +-- otherwise --> removed
//! ```
//!
//! Controllers such as external-dns have deleted all their records after an API timeout, while the servers still ran.

use crate::addresses::AddressVerdict;
use crate::{EndpointState, State};
use gslb_model::limits::DELETED_ADDRESS_KEPT_MS;
use gslb_model::{Endpoint, EndpointId, Pool};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// The deleted addresses of one endpoint, each with the time at which it expires, in ms of cluster time.
pub type KeptAddresses = BTreeMap<IpAddr, u64>;

/// Selects the addresses of one family, or of both.
type Family = fn(&IpAddr) -> bool;

const ANY: Family = |_| true;

impl State {
    /// Keeps the healthy addresses that the aliases had in `before`. `release_kept_addresses` then drops those that are
    /// not needed.
    pub(super) fn keep_deleted_addresses(&mut self, before: &Self) {
        let (mut healthy, mut unproven) = (Vec::new(), Vec::new());
        let endpoints = before.config.endpoints_with_host_names();
        for (pool, endpoint) in endpoints.filter(|(pool, it)| can_keep(pool, it)) {
            let Some(host) = before.alias_of(endpoint) else { continue };
            if before.own_hosts.get(host) == self.own_hosts.get(host) || before.is_fenced(host) {
                continue;
            }
            let (id, remaining) = (&endpoint.id, self.addresses_of(host).unwrap_or_default());
            let is_served = |address| {
                before.health.is_up(id)
                    && before.excluded_addresses.get(id).is_none_or(|it| !it.contains_key(&address))
            };
            for address in before.addresses_of(host).unwrap_or_default() {
                match before.verdict_on(pool, endpoint, address) {
                    Some(true) => healthy.push((id.clone(), address)),
                    // An endpoint can be up before its addresses have their own verdicts.
                    None if is_served(address) && !remaining.contains(&address) => {
                        unproven.push((id.clone(), address));
                    }
                    _ => {}
                }
            }
        }
        let has_unproven = !unproven.is_empty();
        if has_unproven {
            healthy.extend(self.presume_up(before, unproven));
        }
        let expires_ms = self.time_ms.saturating_add(DELETED_ADDRESS_KEPT_MS);
        for (id, address) in healthy {
            Arc::make_mut(&mut self.kept_addresses)
                .entry(id)
                .or_default()
                .insert(address, expires_ms);
        }
        if has_unproven {
            self.release_kept_addresses();
            self.reconcile_addresses();
        }
    }

    /// Drops the kept addresses of the endpoints that a new configuration removes or changes.
    pub(super) fn release_changed_endpoints(&mut self, before: &Self) {
        for id in before.kept_addresses.keys() {
            let both = before.config.endpoint(id).zip(self.config.endpoint(id));
            if !both.is_some_and(|((_, old), (pool, new))| {
                can_keep(pool, new) && old.target == new.target
            }) {
                Arc::make_mut(&mut self.kept_addresses).remove(id);
            }
        }
    }

    /// Drops the kept addresses that have failed, have expired or are not needed. Returns whether any were dropped.
    pub(crate) fn release_kept_addresses(&mut self) -> bool {
        if self.kept_addresses.is_empty() {
            return false;
        }
        let needed = |(id, kept): (&EndpointId, &KeptAddresses)| {
            let (pool, endpoint) = self.config.endpoint(id)?;
            let (mut kept, needs_all) = (kept.clone(), self.needs_kept_addresses(pool, endpoint));
            let [needs_v4, needs_v6] = [IpAddr::is_ipv4, IpAddr::is_ipv6]
                .map(|family| self.needs_kept_family(pool, endpoint, family));
            // Nodes without a route to one family would never verify the replacement.
            let has_votes = |address| {
                self.health_of_address(id, address)
                    .is_some_and(|health| health.votes.values().any(|it| !it.abstains()))
            };
            let current = self.current_addresses(endpoint).unwrap_or_default();
            kept.retain(|address, expires_ms| {
                let needs_family = if address.is_ipv4() { needs_v4 } else { needs_v6 };
                (needs_all || (needs_family && has_votes(*address)))
                    && *expires_ms > self.time_ms
                    && !current.contains(address)
                    && self.verdict_on(pool, endpoint, *address) != Some(false)
            });
            (!kept.is_empty()).then(|| (id.clone(), kept))
        };
        let needed: BTreeMap<_, _> = self.kept_addresses.iter().filter_map(needed).collect();
        let has_changed = needed != *self.kept_addresses;
        if has_changed {
            self.kept_addresses = Arc::new(needed);
        }
        has_changed
    }

    pub(crate) fn next_kept_address_expiry(&self) -> Option<u64> {
        self.kept_addresses.values().flat_map(BTreeMap::values).copied().min()
    }

    /// Returns whether an endpoint has kept addresses, and its pool has no other healthy address. Only then do the kept
    /// addresses count for the endpoint's health. Otherwise the endpoint fails with their replacements, which releases
    /// the kept addresses without a moment in which the failed replacements are served.
    pub fn depends_on_kept_addresses(&self, id: &EndpointId) -> bool {
        self.kept_addresses.contains_key(id)
            && self
                .config
                .endpoint(id)
                .is_some_and(|(pool, it)| !self.has_substitute(pool, it, ANY))
    }

    fn needs_kept_addresses(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        let has_replacement = self.current_addresses(endpoint).is_none_or(|all| !all.is_empty());
        !self.has_healthy_address(pool, endpoint, ANY)
            && (has_replacement || !self.has_substitute(pool, endpoint, ANY))
    }

    /// Returns whether the addresses of one family were replaced, and its clients cannot use the replacements yet. A
    /// healthy address of the other family does not help these clients.
    fn needs_kept_family(&self, pool: &Pool, endpoint: &Endpoint, family: Family) -> bool {
        let current = self.current_addresses(endpoint).into_iter().flatten().filter(family);
        let verdicts = Vec::from_iter(current.map(|it| self.verdict_on(pool, endpoint, it)));
        !(verdicts.is_empty() || verdicts.contains(&Some(true)))
            && (verdicts.contains(&None) || !self.has_substitute(pool, endpoint, family))
    }

    /// Returns whether the pool has a healthy address for the clients of an endpoint. Under a fence, these clients may
    /// be unable to use any other region.
    fn has_substitute(&self, pool: &Pool, endpoint: &Endpoint, family: Family) -> bool {
        let mut policies = self
            .config
            .names
            .index()
            .for_pool(&pool.id)
            .filter_map(|id| self.config.policies.get(id));
        let is_fenced = policies.any(|policy| policy.has_fence());
        let usable = pool.endpoints.iter().filter(|it| !is_fenced || it.region == endpoint.region);
        let is_up = |it: &&Endpoint| self.endpoint_state(pool, it).0 == EndpointState::Up;
        usable.filter(is_up).any(|it| self.has_healthy_address(pool, it, family))
    }

    fn has_healthy_address(&self, pool: &Pool, endpoint: &Endpoint, family: Family) -> bool {
        let mut current = self.current_addresses(endpoint).into_iter().flatten().filter(family);
        current.any(|address| self.verdict_on(pool, endpoint, address) == Some(true))
    }

    /// Returns whether an address of an endpoint is healthy, or `None` if it waits for its first verdict.
    fn verdict_on(&self, pool: &Pool, endpoint: &Endpoint, address: IpAddr) -> Option<bool> {
        let is_up = self.health.is_up(&endpoint.id);
        match self.health_of_address(&endpoint.id, address).map(|health| health.verdict) {
            Some(AddressVerdict::Down) => Some(false),
            Some(AddressVerdict::Up) => Some(is_up),
            _ if self.probes_each_address(pool, endpoint)
                && !self.is_probe_paused(&endpoint.id) =>
            {
                None
            }
            _ => Some(is_up),
        }
    }
}

fn can_keep(pool: &Pool, endpoint: &Endpoint) -> bool {
    pool.flatten && pool.is_monitored(endpoint)
}
