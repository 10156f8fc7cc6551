//! The records that one name and type can be answered with, and the differences between two such sets.

use super::fences::Fenced;
use gslb_api::{AnswerChange, AnswerEffect};
use gslb_model::RegionId;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// A set of RDATA.
pub(super) type Values = BTreeSet<Vec<u8>>;

/// The possible records of one name and type.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Data {
    /// The records that clients can get now, by region.
    pub(super) served: BTreeMap<Option<RegionId>, Values>,
    /// The served records and the standby records. Standby records belong to fallbacks, and to endpoints that are down,
    /// out of service or have weight 0.
    pub(super) all: Values,
    /// The records of the pools that only some `sources` get.
    pub(super) restricted: Values,
    /// What clients get instead of the records, because no region of the pool is up.
    pub(super) outage: Option<AnswerEffect>,
    /// Whether a `subnet` filter chooses the region, so that private addresses may be meant for internal clients.
    pub(super) is_split: bool,
    pub(super) fenced: Fenced,
}

impl Data {
    /// Creates the data of records that all clients get.
    pub(super) fn fixed(values: Values) -> Self {
        Self { served: [(None, values.clone())].into(), all: values, ..Self::default() }
    }

    pub(super) fn served_values(&self) -> BTreeSet<&Vec<u8>> {
        self.served.values().flatten().collect()
    }

    pub(super) fn serves_private(&self) -> bool {
        !private_addresses(self.served_values()).is_empty()
    }

    /// Returns a multicast, broadcast or reserved address among the records.
    pub(super) fn reserved(&self) -> Option<IpAddr> {
        let mut addresses = self.all.iter().filter_map(|rdata| address(rdata));
        addresses.find(|address| AnswerChange::is_reserved_address(*address))
    }

    /// Returns the first reserved address of `new`, unless this data has one too.
    fn gains_reserved(&self, new: &Self) -> Option<IpAddr> {
        new.reserved().filter(|_| self.reserved().is_none())
    }

    /// Returns the harmless difference from this data to `new`, if there is one. If only some records are replaced,
    /// also returns the fraction of the first region's records that is replaced.
    pub(super) fn difference(&self, new: &Self) -> Option<(AnswerEffect, Option<f64>)> {
        let (before, after) = (self.served_values(), new.served_values());
        // Compare each region with itself, so that addresses that swap regions count as changed.
        let fraction = |(region, values): (&Option<RegionId>, &Values)| {
            let own = new.served.get(region);
            let is_gone = |value: &&Vec<u8>| match own {
                Some(own) => !own.contains(*value),
                None => !after.contains(value),
            };
            values.iter().filter(is_gone).count() as f64 / values.len() as f64
        };
        let fractions = Vec::from_iter(self.served.iter().map(fraction));
        if !fractions.is_empty() && fractions.iter().all(|gone| *gone >= 1.0) {
            return Some((AnswerEffect::Replaced, None));
        }
        if fractions.iter().any(|gone| *gone > 0.0) || !self.restricted.is_subset(&new.restricted) {
            return Some((AnswerEffect::Changed, fractions.first().copied()));
        }
        if before != after
            || self.restricted != new.restricted
            || (self.outage.is_some() && new.outage.is_none())
        {
            return Some((AnswerEffect::Added, None));
        }
        (self.all != new.all).then_some((AnswerEffect::Standby, None))
    }

    /// Returns a private address that `new` has in place of a public one, or serves next to purely public ones. A
    /// reserved address also counts in place of a private one.
    pub(super) fn turns_private(&self, new: &Self) -> Option<IpAddr> {
        if let Some(reserved) = self.gains_reserved(new) {
            return Some(reserved);
        }
        let (before, after) = (private_addresses(&self.all), private_addresses(&new.all));
        if after.len() <= before.len() || before.len() == self.all.len() {
            return None;
        }
        let mut gone = self.all.difference(&new.all).filter_map(|rdata| address(rdata));
        if gone.any(|address| !is_private(address)) {
            return after.difference(&before).next().copied();
        }
        self.adds_private(new)
    }

    /// Returns a private address that `new` serves to any client, if this data has only public addresses. A
    /// reserved address also counts next to private ones.
    pub(super) fn adds_private(&self, new: &Self) -> Option<IpAddr> {
        if let Some(reserved) = self.gains_reserved(new) {
            return Some(reserved);
        }
        if new.is_split || !private_addresses(&self.all).is_empty() {
            return None;
        }
        private_addresses(new.served_values()).first().copied()
    }
}

fn private_addresses<'v>(values: impl IntoIterator<Item = &'v Vec<u8>>) -> BTreeSet<IpAddr> {
    let addresses = values.into_iter().filter_map(|rdata| address(rdata));
    addresses.filter(|address| is_private(*address)).collect()
}

pub(super) fn address(rdata: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(rdata).ok().map(IpAddr::from);
    v4.or_else(|| <[u8; 16]>::try_from(rdata).ok().map(IpAddr::from))
}

/// Returns whether clients on the Internet cannot reach an address. Documentation prefixes count as public.
pub fn is_private(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(v4) => {
            // 0.0.0.0/8 is "this network" (RFC 791), and 100.64.0.0/10 is for carrier-grade NAT (RFC 6598).
            let is_special = matches!(v4.octets(), [0, ..] | [100, 64..=127, ..]);
            is_special || v4.is_private() || v4.is_loopback() || v4.is_link_local()
        }
        IpAddr::V6(v6) => {
            v6.is_unspecified()
                || v6.is_loopback()
                || v6.is_unique_local()
                || v6.is_unicast_link_local()
        }
    }
}
