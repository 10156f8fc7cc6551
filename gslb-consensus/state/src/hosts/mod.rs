//! The resolved addresses of endpoint host names, which all nodes use for answers and probes.
//!
//! The leader combines the nodes' lookup results and logs the changes ([`PutHosts`]). The addresses of new names are
//! committed with the configuration ([`NewHosts`]), and an endpoint whose new name has none keeps its
//! [`PreviousTarget`]. Names in the cluster's own zones need no lookup: each member resolves them when it applies a
//! change ([`OwnHosts`]). Of a name that clients resolve themselves, only its existence is recorded ([`CnameTargets`]).

mod aliases;
mod cname_targets;
mod kept;
mod nested;
mod own;
#[cfg(test)]
mod own_tests;
mod previous;
#[cfg(test)]
mod previous_tests;
mod put_hosts;

pub use aliases::NestedPools;
pub use cname_targets::{CnameTargets, Existence, PutCnameTargets};
pub use kept::KeptAddresses;
pub use own::OwnHosts;
pub use previous::{NewHosts, PreviousTarget, PreviousTargets};
pub use put_hosts::PutHosts;

use crate::State;
use gslb_model::endpoint::{ProbeAddress, ProbeHost};
use gslb_model::host_name::HostName;
use gslb_model::limits::ALIAS_ADDRESSES_MAX;
use gslb_model::{DnsName, Endpoint, Pool, Target};
use nested::Walk;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};

/// Sorted addresses by host name. An empty list means that the name does not exist or has no addresses.
pub type Hosts = BTreeMap<DnsName, Vec<IpAddr>>;

impl State {
    /// Returns the addresses of a host name, or `None` if no node has resolved it yet.
    pub fn addresses_of(&self, host: &DnsName) -> Option<Vec<IpAddr>> {
        let mut addresses = self.all_addresses_of(host)?;
        // The limit does not apply to the records of the traffic file.
        if addresses.len() > ALIAS_ADDRESSES_MAX
            && !matches!(self.config.host_name(host), HostName::Own(all) if all.len() == addresses.len())
        {
            // Each family can have at least half of the limit.
            let mut v6 = addresses.split_off(addresses.partition_point(IpAddr::is_ipv4));
            addresses.truncate(ALIAS_ADDRESSES_MAX - v6.len().min(ALIAS_ADDRESSES_MAX / 2));
            v6.truncate(ALIAS_ADDRESSES_MAX - addresses.len());
            addresses.append(&mut v6);
        }
        Some(addresses)
    }

    /// Like `addresses_of`, but includes the addresses beyond the limit.
    pub fn all_addresses_of(&self, host: &DnsName) -> Option<Vec<IpAddr>> {
        match self.host_name(host) {
            HostName::Own(addresses) => Some(addresses),
            HostName::Foreign(name) => self.hosts.get(&name).cloned(),
            HostName::Steered(name) => {
                let walk = Walk::new(self, None, &name);
                let addresses: Vec<IpAddr> = walk.addresses().into_keys().collect();
                (!addresses.is_empty() || walk.foreign_names().next().is_none())
                    .then_some(addresses)
            }
        }
    }

    /// Returns the alias that an endpoint follows, or `None` if the endpoint has an address.
    pub fn alias_of<'s>(&'s self, endpoint: &'s Endpoint) -> Option<&'s DnsName> {
        match self.target_of(endpoint) {
            Target::Alias(host) => Some(host),
            Target::Address(_) => None,
        }
    }

    fn target_of<'s>(&'s self, endpoint: &'s Endpoint) -> &'s Target {
        self.previous_targets.get(&endpoint.id).map_or(&endpoint.target, |it| &it.target)
    }

    /// Returns the addresses that flattened answers can contain for an endpoint, or `None` if they are not known yet.
    pub fn answer_addresses(&self, endpoint: &Endpoint) -> Option<Vec<IpAddr>> {
        let current = self.current_addresses(endpoint);
        let Some(kept) = self.kept_addresses.get(&endpoint.id) else { return current };
        let all: BTreeSet<IpAddr> = current.iter().flatten().chain(kept.keys()).copied().collect();
        Some(all.into_iter().collect())
    }

    /// Like `answer_addresses`, but omits deleted addresses.
    pub fn current_addresses(&self, endpoint: &Endpoint) -> Option<Vec<IpAddr>> {
        match self.target_of(endpoint) {
            Target::Address(address) => Some(vec![*address]),
            Target::Alias(host) if self.is_fenced(host) => Some(Vec::new()),
            Target::Alias(host) => self.addresses_of(host),
        }
    }

    /// Returns a state with only the configuration and the fields that `has_same_hosts` compares.
    pub fn host_inputs(&self) -> Self {
        static EMPTY: LazyLock<State> = LazyLock::new(State::default);
        Self {
            config: Arc::clone(&self.config),
            hosts: Arc::clone(&self.hosts),
            previous_targets: Arc::clone(&self.previous_targets),
            own_hosts: Arc::clone(&self.own_hosts),
            kept_addresses: Arc::clone(&self.kept_addresses),
            ..EMPTY.clone()
        }
    }

    /// Returns whether two states share the addresses of all host names, given that they share their configuration.
    pub fn has_same_hosts(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.hosts, &other.hosts)
            && Arc::ptr_eq(&self.previous_targets, &other.previous_targets)
            && Arc::ptr_eq(&self.own_hosts, &other.own_hosts)
            && Arc::ptr_eq(&self.kept_addresses, &other.kept_addresses)
    }

    /// Returns the external host names that provide the addresses of a host name.
    pub fn foreign_names_behind(&self, host: &DnsName) -> Vec<DnsName> {
        match self.host_name(host) {
            HostName::Own(_) => Vec::new(),
            HostName::Foreign(name) => vec![name],
            HostName::Steered(name) => Walk::new(self, None, &name).foreign_names().collect(),
        }
    }

    /// Returns the external host names that the configuration needs for answers or probes.
    fn foreign_names(&self) -> BTreeSet<DnsName> {
        let hosts = self.config.hosts_to_resolve().into_iter();
        hosts.flat_map(|(_, _, host)| self.foreign_names_behind(&host)).collect()
    }

    /// Returns whether an external host name has committed addresses.
    pub fn resolves(&self, name: &DnsName) -> bool {
        self.hosts.get(name).is_some_and(|addresses| !addresses.is_empty())
    }

    /// Returns the external host names whose addresses are needed: for answers, for probes, or to switch an endpoint
    /// from its previous target.
    pub fn hosts_in_use(&self) -> BTreeSet<DnsName> {
        let mut names = self.foreign_names();
        for previous in self.previous_targets.values() {
            names.extend(previous.waits_for.iter().cloned());
            if let Target::Alias(host) = &previous.target {
                names.extend(self.foreign_names_behind(host));
            }
            if let Some(ProbeAddress { address: ProbeHost::Name(host), .. }) = &previous.probe {
                names.extend(self.foreign_names_behind(host));
            }
        }
        names
    }

    /// Returns a pool in which each alias endpoint is replaced by its resolved addresses, each with the ID and
    /// whole weight of the endpoint. An alias without known addresses is kept, so that its region stays in the pool.
    pub fn with_addresses(&self, pool: &Pool) -> Arc<Pool> {
        let expand = |endpoint: &Endpoint| {
            let endpoint = &*self.followed(endpoint);
            let addresses = self.answer_addresses(endpoint).unwrap_or_default();
            if addresses.is_empty() {
                return vec![endpoint.clone()];
            }
            let one = |address| Endpoint { target: Target::Address(address), ..endpoint.clone() };
            addresses.into_iter().map(one).collect()
        };
        let endpoints = pool.endpoints.iter().flat_map(expand).collect();
        Arc::new(Pool { endpoints, ..pool.clone() })
    }
}
