//! Endpoint host names that must be resolved, either to answer with their addresses or to probe them.
//!
//! An alias endpoint is normally returned as a CNAME. A CNAME cannot coexist with other records, so the alias is
//! resolved to addresses if the steered name has other records or its pools also have address endpoints or
//! `flatten`.
//!
//! ```text
//! alias alone below the apex                        answered with a CNAME
//! at the apex, beside other records or addresses    answered with the addresses behind the alias
//! ```

use crate::config::Config;
use crate::dns::name::DnsName;
use crate::dns::record::rtype;
use crate::id::PoolId;
use crate::traffic::endpoint::{Endpoint, Target};
use crate::traffic::pool::{Families, Pool};
use crate::traffic::steered::SteeredName;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// Maximum number of CNAME records that a node follows within the cluster's zones.
pub const CHAIN_MAX: usize = 10;

/// The result of resolving a host name within the cluster's zones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostName {
    /// The addresses of the name in the cluster's zones.
    Own(Vec<IpAddr>),
    /// A name whose addresses are not in the configuration and must be looked up.
    Foreign(DnsName),
    /// The steered name that answers for the host name.
    Steered(DnsName),
}

impl Config {
    /// Returns whether the aliases in a name's pools are resolved to addresses instead of being returned as a CNAME.
    pub fn resolves_aliases(&self, name: &SteeredName) -> bool {
        self.flattens(name, self.targets_in(name.pool_ids(), None))
    }

    fn flattens(&self, name: &SteeredName, families: Families) -> bool {
        let has_records = || {
            let zone = self.zone_of(&name.name);
            !name.records.is_empty()
                || zone.is_some_and(|zone| zone.records_of(&name.name).next().is_some())
        };
        let is_requested = || self.pools_of(name).any(|pool| pool.flatten);
        families.alias && (families.v4 || families.v6 || is_requested() || has_records())
    }

    /// Returns the record types of a steered name, as far as the configuration determines them.
    pub fn families_of(&self, name: &SteeredName) -> Families {
        match self.resolves_aliases(name) {
            true => Families { v4: true, v6: true, alias: false },
            false => self.targets_in(name.pool_ids(), None),
        }
    }

    /// Returns the steered names whose aliases are resolved to addresses.
    pub fn resolved_names<'c>(&'c self) -> Vec<&'c SteeredName> {
        let with_hosts = BTreeSet::from_iter(self.endpoints_with_host_names().map(|it| &it.0.id));
        if with_hosts.is_empty() {
            return Vec::new();
        }
        // Scan each pool once, because thousands of names may share one large pool.
        let mut scanned = BTreeMap::new();
        let mut targets = |id: &'c PoolId| {
            *scanned.entry(id).or_insert_with(|| self.pools.get(id).map(|pool| pool.families(None)))
        };
        let is_resolved = |&name: &&'c SteeredName| {
            name.pool_ids().any(|id| with_hosts.contains(id))
                && self.flattens(name, name.pool_ids().filter_map(&mut targets).sum())
        };
        self.names.values().map(AsRef::as_ref).filter(is_resolved).collect()
    }

    /// Returns the pools of the names whose aliases are resolved to addresses, including their fallback pools.
    pub fn pools_answered_with_addresses(&self) -> BTreeSet<&PoolId> {
        let mut pools = BTreeSet::new();
        for name in self.resolved_names() {
            let policy = name.policy.as_ref().and_then(|id| self.policies.get(id));
            pools.extend(name.pool_ids());
            pools.extend(policy.and_then(|policy| policy.all_down.pool()));
        }
        pools
    }

    /// Returns each endpoint with a host name that must be resolved, together with its pool and that host name.
    pub fn hosts_to_resolve(&self) -> Vec<(&Pool, &Endpoint, DnsName)> {
        let answered: BTreeSet<_> =
            self.resolved_names().into_iter().flat_map(SteeredName::pool_ids).collect();
        let mut found = Vec::new();
        for (pool, endpoint) in self.endpoints_with_host_names() {
            if let Target::Alias(host) = &endpoint.target
                && answered.contains(&pool.id)
            {
                found.push((&**pool, endpoint, host.clone()));
            }
            if let Target::Alias(host) = endpoint.probe_target()
                && self.sends_probes(pool, endpoint)
            {
                found.push((pool, endpoint, host));
            }
        }
        found
    }

    /// Returns whether an endpoint of `pool` has a monitor that sends probes.
    pub fn sends_probes(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        let monitor = self.monitor_of(pool, endpoint);
        monitor.is_some_and(|it| self.leaves(it).iter().any(|leaf| leaf.check.sends_probes()))
    }

    /// Resolves a host name with only the exact names and CNAME records of the configuration. From format generation 16
    /// on, the nodes resolve it from everything that they serve.
    pub fn host_name(&self, host: &DnsName) -> HostName {
        let mut host = host.clone();
        for _ in 0..CHAIN_MAX {
            if self.names.contains_key(&host) {
                return HostName::Steered(host);
            }
            // The records of a secondary zone are not part of the configuration.
            let Some(zone) = self.zone_of(&host).filter(|zone| !zone.is_secondary()) else {
                return HostName::Foreign(host);
            };
            let alias = zone.rrset(&host, rtype::CNAME).next();
            match alias.and_then(|record| DnsName::from_wire(record.rdata).ok()) {
                Some(next) => host = next,
                None => return HostName::Own(zone.addresses_of(&host)),
            }
        }
        HostName::Own(Vec::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn aliases_resolve_where_cname_is_not_allowed() {
        let mut file = TrafficFile::default();
        file.zone("a.example").records(
            "@ 60 SOA ns1 host 1 2 3 4 5\n\
             @ 60 NS ns1\n\
             ns1 60 A 192.0.2.53\n\
             txt 60 TXT \"x\"\n\
             lb 60 CNAME lb2\n\
             lb2 60 A 192.0.2.7\n\
             lb2 60 AAAA 2001:db8::7\n\
             out 60 CNAME lb.example.net.\n\
             loop 60 CNAME loop\n\
                         ",
        );
        file.region("fra");
        file.pool("lb");
        file.endpoint("f1", "fra").alias("lb.a.example");
        file.pool("mixed");
        file.endpoint("m1", "fra").alias("lb.example.net");
        file.endpoint("m2", "fra").address("192.0.2.9");
        file.name("a.example", "lb");
        file.name("www.a.example", "lb");
        file.name("txt.a.example", "lb");
        file.name("both.a.example", "mixed");
        let text = file.finish();
        let config = document::read(&text, None, &|_| Err(String::new())).unwrap();
        let names = config.resolved_names().into_iter().map(|steered| steered.name.to_string());
        assert_eq!(names.collect::<Vec<_>>(), ["a.example.", "both.a.example.", "txt.a.example."]);
        let hosts = config.hosts_to_resolve().into_iter().map(|(_, _, host)| host.to_string());
        assert_eq!(hosts.collect::<Vec<_>>(), ["lb.a.example.", "lb.example.net."]);
        let resolve = |host: &str| config.host_name(&host.parse().unwrap());
        let own = ["192.0.2.7", "2001:db8::7"].map(|text| text.parse().unwrap());
        assert_eq!(resolve("lb.a.example"), HostName::Own(own.into()));
        assert_eq!(resolve("out.a.example"), HostName::Foreign("lb.example.net".parse().unwrap()));
        assert_eq!(resolve("www.a.example"), HostName::Steered("www.a.example".parse().unwrap()));
        for nowhere in ["loop.a.example", "ns9.a.example"] {
            assert_eq!(resolve(nowhere), HostName::Own(Vec::new()), "{nowhere}");
        }
    }
}
