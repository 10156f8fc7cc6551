//! Determines the addresses that are probed individually, and keeps the stored health in line with them.

use super::verdicts::{AddressHealth, AddressVerdict};
use crate::hosts::PreviousTargets;
use crate::{Feature, Hosts, State};
use gslb_model::{Config, EndpointId, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// The parts of the state that determine the addresses of endpoints.
pub(crate) struct AddressInputs(Arc<Config>, Arc<Hosts>, Arc<PreviousTargets>);

impl AddressInputs {
    /// Returns the inputs of `state`, or `None` if the state has no health of addresses that could become outdated.
    pub(crate) fn of(state: &State) -> Option<Self> {
        let State { config, hosts, previous_targets, .. } = state;
        (!state.address_health.is_empty())
            .then(|| Self(Arc::clone(config), Arc::clone(hosts), Arc::clone(previous_targets)))
    }

    pub(crate) fn differ_from(&self, state: &State) -> bool {
        !(Arc::ptr_eq(&self.0, &state.config)
            && Arc::ptr_eq(&self.1, &state.hosts)
            && Arc::ptr_eq(&self.2, &state.previous_targets))
    }
}

impl State {
    /// Returns the addresses that are probed individually, by endpoint.
    ///
    /// An endpoint qualifies if answers contain the addresses behind its alias, and probes go to the same host name.
    pub fn probed_addresses(&self) -> BTreeMap<EndpointId, Vec<IpAddr>> {
        let mut found = BTreeMap::new();
        if !self.has(Feature::AddressHealth) {
            return found;
        }
        let pools = self.config.pools_answered_with_addresses().into_iter();
        let pools = pools.filter_map(|id| self.config.pools.get(id));
        let endpoints = pools.flat_map(|pool| pool.endpoints.iter().map(move |it| (pool, it)));
        for (_, endpoint) in endpoints.filter(|(pool, endpoint)| self.is_probed(pool, endpoint)) {
            let endpoint = self.followed(endpoint);
            if let Target::Alias(host) = &endpoint.target
                && endpoint.probe_target() == endpoint.target
                && let Some(addresses) = self.addresses_of(host).filter(|all| !all.is_empty())
            {
                found.insert(endpoint.id.clone(), addresses);
            }
        }
        found
    }

    /// Drops the health of addresses that are no longer probed, and adds the new addresses of known host names.
    pub(crate) fn reconcile_addresses(&mut self) {
        let probed = self.probed_addresses();
        for (id, known) in Arc::clone(&self.address_health).iter() {
            let is_same_target = self.probed_target(id).as_ref() == Some(&known.target);
            let Some(addresses) = probed.get(id).filter(|_| is_same_target) else {
                Arc::make_mut(&mut self.address_health).remove(id);
                self.update_exclusions(id);
                continue;
            };
            let addresses: BTreeSet<&IpAddr> = addresses.iter().collect();
            if known.addresses.keys().eq(addresses.iter().copied()) {
                continue;
            }
            // No probe would end the wait during a pause.
            let verdict = match self.is_probe_paused(id) {
                true => AddressVerdict::Unknown,
                false => AddressVerdict::Waiting,
            };
            let new = AddressHealth::new(verdict, self.time_ms);
            if let Some(host) = Arc::make_mut(&mut self.address_health).get_mut(id) {
                host.addresses.retain(|address, _| addresses.contains(address));
                for address in addresses {
                    host.addresses.entry(*address).or_insert_with(|| new.clone());
                }
            }
            self.update_exclusions(id);
        }
    }
}
