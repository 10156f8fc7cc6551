//! An address or prefix as the target of an override, and the endpoints that match it.

use crate::State;
use geo::Prefix;
use gslb_model::document::input::Address;
use gslb_model::filter::as_ipv4;
use gslb_model::record::rtype;
use gslb_model::{
    AllDown, DnsName, Endpoint, Fallback, PolicyId, Pool, PoolId, SteeredName, Target,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

/// One address, or all addresses of a prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddressRange(pub Prefix);

impl AddressRange {
    /// Returns whether the range contains an address. An IPv4-mapped address counts as IPv4.
    pub fn contains(self, address: IpAddr) -> bool {
        self.0.contains(address.to_canonical())
    }

    pub fn has_family_of(self, address: IpAddr) -> bool {
        self.0.address().is_ipv4() == address.to_canonical().is_ipv4()
    }

    /// Returns whether `text` was probably meant as an address or prefix, even if it is not a valid one.
    pub fn resembles(text: &str) -> bool {
        let is_dotted = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        text.contains([':', '/']) || (is_dotted && text.contains('.'))
    }
}

impl FromStr for AddressRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let prefix = if text.contains('/') {
            text.trim().parse::<Prefix>().map_err(|error| error.to_string())?
        } else {
            Prefix::host(text.parse::<Address>()?.0)
        };
        Ok(Self(as_ipv4(prefix)))
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = self.0.address();
        if self.0 == Prefix::host(address) {
            write!(f, "address {address}")
        } else {
            write!(f, "prefix {}", self.0)
        }
    }
}

/// An endpoint that has an address within a range.
#[derive(Clone, Debug)]
pub struct AddressMatch<'s> {
    pub pool: &'s Pool,
    pub endpoint: &'s Endpoint,
    /// The addresses of the endpoint's host name that lie outside the range, in the range's address family.
    pub outside: Vec<IpAddr>,
}

impl AddressMatch<'_> {
    /// Returns whether an override of the range covers the endpoint. A host name that also stands for other servers is
    /// not covered, because an override always applies to all addresses of an endpoint.
    pub fn is_covered(&self) -> bool {
        self.outside.is_empty()
    }
}

impl State {
    /// Returns the policies whose `fallback` has an address within `range`. No override applies to such an address.
    pub fn fallbacks_at(&self, range: AddressRange) -> Vec<&PolicyId> {
        let mut policies = Vec::new();
        for policy in self.config.policies.values() {
            if let AllDown::Fallback(Fallback::Addresses(addresses)) = &policy.all_down
                && addresses.iter().any(|address| range.contains(*address))
            {
                policies.push(&policy.id);
            }
        }
        policies
    }

    /// Returns the endpoints that have an address within `range`, in one pool or in all pools. A host name has the
    /// addresses that are committed for it. A steered name has those of its public pools, without its fallback.
    pub fn endpoints_at(
        &self,
        range: AddressRange,
        pool: Option<&PoolId>,
    ) -> Vec<AddressMatch<'_>> {
        let searched_pools =
            self.config.pools.values().filter(|other| pool.is_none_or(|only| *only == other.id));

        let mut found = Vec::new();
        let mut confined = BTreeMap::new();
        for pool in searched_pools {
            for endpoint in &pool.endpoints {
                let mut addresses = match &self.followed(endpoint).target {
                    Target::Address(address) if !range.contains(*address) => continue,
                    Target::Address(address) => vec![*address],
                    Target::Alias(host) => self.addresses_to_match(host, range, &mut confined),
                };
                if !addresses.iter().any(|address| range.contains(*address)) {
                    continue;
                }

                addresses.retain(|other| range.has_family_of(*other) && !range.contains(*other));
                found.push(AddressMatch { pool, endpoint, outside: addresses });
            }
        }
        found
    }

    /// Returns the addresses by which a host name can match a range. An unresolved host name has none.
    ///
    /// A steered name has the addresses of its public pools. Before [`crate::OldFeature::OwnAliases`] it has none, and is
    /// represented by the result of [`Self::confined_address`]. `confined` caches those results for one range.
    fn addresses_to_match(
        &self,
        host: &DnsName,
        range: AddressRange,
        confined: &mut BTreeMap<DnsName, Option<IpAddr>>,
    ) -> Vec<IpAddr> {
        let Some(own) = self.addresses_of(host) else { return Vec::new() };
        if !own.is_empty() {
            return own;
        }

        let address =
            *confined.entry(host.clone()).or_insert_with(|| self.confined_address(host, range));
        address.into_iter().collect()
    }

    /// Follows a host name through steered names, their fallbacks and CNAME records. Returns one of the addresses at the
    /// end if all of them are known, and those of the range's family all lie within the range.
    fn confined_address(&self, host: &DnsName, range: AddressRange) -> Option<IpAddr> {
        let mut pending = vec![Target::Alias(host.clone())];
        let mut seen = BTreeSet::new();
        let mut inside = None;
        while let Some(target) = pending.pop() {
            match target {
                Target::Address(address) if range.contains(address) => inside = Some(address),
                Target::Address(address) if range.has_family_of(address) => return None,
                Target::Address(_) => {}
                Target::Alias(host) => {
                    // Aliases can form a loop.
                    if seen.insert(host.clone()) {
                        pending.extend(self.targets_of(&host)?);
                    }
                }
            }
        }
        inside
    }

    /// Returns everything that an answer for `host` can contain, or `None` if that is unknown.
    fn targets_of(&self, host: &DnsName) -> Option<Vec<Target>> {
        if let Some(name) = self.config.names.get(host) {
            return self.targets_of_steered_name(name);
        }

        let zone = self.config.zone_of(host);
        if let Some(cname) = zone.and_then(|zone| zone.rrset(host, rtype::CNAME).next()) {
            let canonical = DnsName::from_wire(cname.rdata).ok()?;
            return Some(vec![Target::Alias(canonical)]);
        }

        let addresses = self.addresses_of(host)?;
        Some(addresses.into_iter().map(Target::Address).collect())
    }

    /// Returns the targets in the pools and the fallback of a steered name, or `None` if one of the pools is missing.
    fn targets_of_steered_name(&self, name: &SteeredName) -> Option<Vec<Target>> {
        let mut pools: Vec<&PoolId> = name.pool_ids().collect();
        let mut targets = Vec::new();

        let policy = name.policy.as_ref().and_then(|id| self.config.policies.get(id));
        match policy.map(|policy| &policy.all_down) {
            Some(AllDown::Fallback(Fallback::Pool(pool))) => pools.push(pool),
            Some(AllDown::Fallback(Fallback::Addresses(addresses))) => {
                targets.extend(addresses.iter().copied().map(Target::Address));
            }
            _ => {}
        }

        for pool in pools {
            for endpoint in &self.config.pools.get(pool)?.endpoints {
                targets.push(self.followed(endpoint).target.clone());
            }
        }
        Some(targets)
    }
}
