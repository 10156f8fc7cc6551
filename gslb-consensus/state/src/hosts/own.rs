//! Resolves host names in the cluster's own zones as a query would.
//!
//! ```text
//! configuration, dynamic records --> addresses, a steered name, or a name for the resolvers --> `own_hosts`
//! ```
//!
//! The results are part of the state, so a DNS update recompiles pools and restarts probes only if it changes one.

use crate::records::ServedZone;
use crate::schedule::Scheduled;
use crate::{OldFeature, State};
use gslb_model::host_name::{CHAIN_MAX, HostName};
use gslb_model::record::rtype;
use gslb_model::{Config, DnsName, RecordRef, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;

/// The result for each `alias` and `probe` name in the cluster's own zones.
pub type OwnHosts = BTreeMap<DnsName, HostName>;

impl State {
    /// Resolves a host name within the cluster's zones.
    pub fn host_name(&self, host: &DnsName) -> HostName {
        self.own_hosts.get(host).cloned().unwrap_or_else(|| self.host_name_in(&self.config, host))
    }

    /// Resolves a host name as if the cluster had the configuration `config`.
    pub fn host_name_in(&self, config: &Config, host: &DnsName) -> HostName {
        if !self.has(OldFeature::OwnAliases) {
            return match config.host_name(host) {
                HostName::Steered(_) => HostName::Own(Vec::new()),
                other => other,
            };
        }
        let (dynamic, rules) = (&*self.dynamic_records, self.record_rules());
        let step = |name: DnsName, _| match config.zone_of(&name) {
            _ if config.names.contains_key(&name) => Break(HostName::Steered(name)),
            Some(zone) if !zone.is_secondary() => {
                look_up(ServedZone { config, zone, dynamic, rules }, name)
            }
            _ => Break(HostName::Foreign(name)),
        };
        let found = (0..CHAIN_MAX).try_fold(host.clone(), step);
        found.break_value().unwrap_or(HostName::Own(Vec::new()))
    }

    /// Returns the name that the resolvers must look up for a host name, or `None` if the cluster serves its addresses.
    pub fn foreign_name(&self, host: &DnsName) -> Option<DnsName> {
        match self.host_name(host) {
            HostName::Foreign(name) => Some(name),
            HostName::Own(_) | HostName::Steered(_) => None,
        }
    }

    /// Returns this state with another configuration, and with the host names of that configuration resolved.
    #[must_use]
    pub fn with_hosts_of(&self, config: &Arc<Config>) -> Self {
        let mut next = Self { config: Arc::clone(config), ..self.clone() };
        next.resolve_own_hosts();
        next
    }

    /// Resolves the host names of all endpoints again, after a change of the configuration or the generation.
    pub(crate) fn resolve_own_hosts(&mut self) {
        if !self.has(OldFeature::OwnAliases) {
            return;
        }
        let (config, mut hosts) = (&self.config, BTreeSet::new());
        let is_own = |host: &DnsName| {
            config.names.contains_key(host)
                || config.zone_of(host).is_some_and(|zone| !zone.is_secondary())
        };
        let held = self.previous_targets.keys().filter_map(|id| config.endpoint(id));
        for (_, endpoint) in config.endpoints_with_host_names().chain(held) {
            let endpoints = [endpoint, &self.followed(endpoint)];
            for target in endpoints.iter().flat_map(|it| [it.target.clone(), it.probe_target()]) {
                if let Target::Alias(host) = target
                    && is_own(&host)
                {
                    hosts.insert(host);
                }
            }
        }
        self.set_own_hosts(hosts);
    }

    fn set_own_hosts(&mut self, hosts: BTreeSet<DnsName>) {
        let resolve = |host: DnsName| (host.clone(), self.host_name_in(&self.config, &host));
        let resolved: OwnHosts = hosts.into_iter().map(resolve).collect();
        if resolved != *self.own_hosts {
            self.own_hosts = Arc::new(resolved);
        }
    }

    /// Updates the host names after a command has changed the state `before`.
    pub(crate) fn follow_own_hosts(&mut self, _: Scheduled, before: &Self) {
        if !Arc::ptr_eq(&before.config, &self.config) {
            return self.release_changed_endpoints(before);
        }
        if !Arc::ptr_eq(&before.dynamic_records, &self.dynamic_records) {
            self.set_own_hosts(self.own_hosts.keys().cloned().collect());
        }
        if !Arc::ptr_eq(&before.own_hosts, &self.own_hosts) {
            self.keep_delegated_addresses(before);
            self.keep_deleted_addresses(before);
        }
    }

    /// Stores the addresses of the names that are now below a delegation. Successful lookups replace the addresses.
    fn keep_delegated_addresses(&mut self, before: &Self) {
        for found in Arc::clone(&self.own_hosts).values() {
            if let HostName::Foreign(name) = found
                && !self.resolves(name)
                && let HostName::Own(addresses) = before.host_name(name)
                && !addresses.is_empty()
            {
                Arc::make_mut(&mut self.hosts).insert(name.clone(), addresses);
            }
        }
    }
}

/// Looks up a name in one zone (RFC 1034 4.3.2). Continues with the target of a CNAME or DNAME record.
fn look_up(served: ServedZone<'_>, name: DnsName) -> ControlFlow<HostName, DnsName> {
    let apex = &served.zone.name;
    let ancestry: Vec<DnsName> =
        successors(Some(name.clone()), DnsName::parent).take_while(|it| it.is_in(apex)).collect();
    for above in ancestry.iter().rev() {
        if above != apex && served.records_of(above).iter().any(|it| it.rtype == rtype::NS) {
            return Break(HostName::Foreign(name));
        }
        if let Some(dname) = served.zone.rrset(above, rtype::DNAME).find(|_| *above != name) {
            let prefix = name.wire().strip_suffix(above.wire()).unwrap_or_default();
            return follow(&[prefix, dname.rdata].concat());
        }
    }
    // A name that does not exist matches the wildcard below its closest encloser (RFC 4592 3.3.1).
    let source = match ancestry.iter().find(|it| served.one_at_or_below(it).is_some()) {
        Some(encloser) if *encloser != name => encloser.wildcard_below().unwrap_or(name),
        _ => name,
    };
    if let Some(steered) = served.config.names.get(&source).or_else(|| served.answered_as(&source))
    {
        return Break(HostName::Steered(steered.name.clone()));
    }
    let records = served.records_of(&source);
    if let Some(cname) = records.iter().find(|record| record.rtype == rtype::CNAME) {
        return follow(cname.rdata);
    }
    let addresses: BTreeSet<_> = records.iter().filter_map(RecordRef::address).collect();
    Break(HostName::Own(addresses.into_iter().collect()))
}

fn follow(wire: &[u8]) -> ControlFlow<HostName, DnsName> {
    DnsName::from_wire(wire).map_or(Break(HostName::Own(Vec::new())), Continue)
}
