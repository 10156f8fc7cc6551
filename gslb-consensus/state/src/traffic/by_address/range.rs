//! An address or prefix as the target of an override, and the endpoints that match it.

use crate::State;
use geo::Prefix;
use gslb_model::document::input::Address;
use gslb_model::filter::as_ipv4;
use gslb_model::record::rtype;
use gslb_model::{AllDown, DnsName, Endpoint, Fallback, PolicyId, Pool, PoolId, Target};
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
        let prefix = match text.contains('/') {
            true => text.trim().parse::<Prefix>().map_err(|error| error.to_string())?,
            false => Prefix::host(text.parse::<Address>()?.0),
        };
        Ok(Self(as_ipv4(prefix)))
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.address() {
            address if self.0 == Prefix::host(address) => write!(f, "address {address}"),
            _ => write!(f, "prefix {}", self.0),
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
        let policies = self.config.policies.values().filter(|policy| match &policy.all_down {
            AllDown::Fallback(Fallback::Addresses(all)) => all.iter().any(|it| range.contains(*it)),
            _ => false,
        });
        policies.map(|policy| &policy.id).collect()
    }

    /// Returns the endpoints that have an address within `range`, in one pool or in all pools. A host name has the
    /// addresses that are committed for it. An alias of a steered name matches if that name cannot leave the range.
    pub fn endpoints_at(
        &self,
        range: AddressRange,
        pool: Option<&PoolId>,
    ) -> Vec<AddressMatch<'_>> {
        let pools = self.config.pools.values().filter(|it| pool.is_none_or(|only| *only == it.id));
        let (mut found, mut confined) = (Vec::new(), BTreeMap::new());
        for pool in pools {
            for endpoint in &pool.endpoints {
                let mut addresses = match &self.followed(endpoint).target {
                    Target::Address(address) if !range.contains(*address) => continue,
                    Target::Address(address) => vec![*address],
                    Target::Alias(host) => match self.addresses_of(host) {
                        Some(own) if own.is_empty() => {
                            let entry = confined.entry(host.clone());
                            Vec::from_iter(
                                *entry.or_insert_with(|| self.confined_address(host, range)),
                            )
                        }
                        own => own.unwrap_or_default(),
                    },
                };
                if addresses.iter().any(|address| range.contains(*address)) {
                    addresses
                        .retain(|other| range.has_family_of(*other) && !range.contains(*other));
                    found.push(AddressMatch { pool, endpoint, outside: addresses });
                }
            }
        }
        found
    }

    /// Follows a host name through steered names, their fallbacks and CNAME records. Returns one of the addresses at the
    /// end if all of them are known, and those of the range's family all lie within the range.
    fn confined_address(&self, host: &DnsName, range: AddressRange) -> Option<IpAddr> {
        let (mut pending, mut seen) = (vec![Target::Alias(host.clone())], BTreeSet::new());
        let mut inside = None;
        while let Some(target) = pending.pop() {
            match target {
                Target::Address(address) if range.contains(address) => inside = Some(address),
                Target::Address(address) if range.has_family_of(address) => return None,
                Target::Alias(host) if seen.insert(host.clone()) => {
                    pending.extend(self.targets_of(&host)?)
                }
                Target::Address(_) | Target::Alias(_) => {}
            }
        }
        inside
    }

    /// Returns everything that an answer for `host` can contain, or `None` if that is unknown.
    fn targets_of(&self, host: &DnsName) -> Option<Vec<Target>> {
        let config = &self.config;
        let Some(name) = config.names.get(host) else {
            let cname = config.zone_of(host).and_then(|zone| zone.rrset(host, rtype::CNAME).next());
            return Some(match cname {
                Some(record) => vec![Target::Alias(DnsName::from_wire(record.rdata).ok()?)],
                None => self.addresses_of(host)?.into_iter().map(Target::Address).collect(),
            });
        };
        let (mut pools, mut targets) = (Vec::from_iter(name.pool_ids()), Vec::new());
        match name.policy.as_ref().and_then(|id| Some(&config.policies.get(id)?.all_down)) {
            Some(AllDown::Fallback(Fallback::Pool(pool))) => pools.push(pool),
            Some(AllDown::Fallback(Fallback::Addresses(all))) => {
                targets.extend(all.iter().copied().map(Target::Address))
            }
            _ => {}
        }
        for pool in pools {
            let endpoints = config.pools.get(pool)?.endpoints.iter();
            targets.extend(endpoints.map(|own| self.followed(own).target.clone()));
        }
        Some(targets)
    }
}
