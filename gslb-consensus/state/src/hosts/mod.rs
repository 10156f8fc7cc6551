//! The resolved addresses of endpoint host names, which all nodes use for answers and probes.
//!
//! The leader combines the nodes' lookup results and logs the changes ([`PutHosts`]). Names in the cluster's own zones
//! are not stored here, because their addresses come from the configuration.

mod put_hosts;

pub use put_hosts::PutHosts;

use crate::State;
use gslb_model::host_name::HostName;
use gslb_model::{DnsName, Endpoint, Pool, Target};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// Sorted addresses by host name. An empty list means that the name no longer exists.
pub type Hosts = BTreeMap<DnsName, Vec<IpAddr>>;

impl State {
    /// Returns the addresses of a host name, or `None` if no node has resolved it yet.
    pub fn addresses_of(&self, host: &DnsName) -> Option<Vec<IpAddr>> {
        match self.config.host_name(host) {
            HostName::Own(addresses) => Some(addresses),
            HostName::Foreign(name) => self.hosts.get(&name).cloned(),
        }
    }

    /// Returns a pool in which each alias endpoint is replaced by its resolved addresses. An alias without known
    /// addresses is kept, so that its region stays in the pool.
    pub fn with_addresses(&self, pool: &Pool) -> Arc<Pool> {
        let expand = |endpoint: &Endpoint| {
            let Target::Alias(host) = &endpoint.target else { return vec![endpoint.clone()] };
            let addresses = self.addresses_of(host).unwrap_or_default();
            if addresses.is_empty() {
                return vec![endpoint.clone()];
            }
            // Split the endpoint's weight among its addresses.
            let share = endpoint.weight / u16::try_from(addresses.len()).unwrap_or(u16::MAX);
            let weight = share.max(endpoint.weight.min(1));
            let one =
                |address| Endpoint { target: Target::Address(address), weight, ..endpoint.clone() };
            addresses.into_iter().map(one).collect()
        };
        let endpoints = pool.endpoints.iter().flat_map(expand).collect();
        Arc::new(Pool { endpoints, ..pool.clone() })
    }
}
