//! Notes on valid configurations that defeat their purpose: regions with the same server, and a second SPF record.

use crate::context::text::first_and_more;
use gslb_model::host_name::HostName;
use gslb_model::record::rtype;
use gslb_model::{DnsName, Pool, RegionId, Target, Zone};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns the notes on the pools and zones that differ in `after`.
pub(super) fn failover_notes(state: &State, after: &State) -> Vec<String> {
    let next = &after.config;
    let pools = next.pools.values().filter(|it| state.config.pools.get(&it.id) != Some(*it));
    let same = Vec::from_iter(pools.filter_map(|pool| same_servers(after, pool)));
    let zones = next
        .zones
        .values()
        .filter(|it| state.config.zones.get(&it.name).is_none_or(|old| !Arc::ptr_eq(old, it)));
    let owners =
        Vec::from_iter(zones.flat_map(|it| with_second_spf(state.config.zones.get(&it.name), it)));
    let mut notes = Vec::new();
    if !same.is_empty() {
        notes.push(format!(
            "failover cannot work between regions with the same server: {}",
            first_and_more(&same)
        ));
    }
    if !owners.is_empty() {
        notes.push(format!(
            "{} has more than one SPF record, so receivers of mail reject them all (RFC 7208 4.5): merge them",
            first_and_more(&owners)
        ));
    }
    notes
}

/// Describes two regions of a pool whose clients get the same addresses, as far as these are known.
fn same_servers(state: &State, pool: &Pool) -> Option<String> {
    let mut by_region: BTreeMap<&RegionId, BTreeSet<String>> = BTreeMap::new();
    for endpoint in &pool.endpoints {
        let (addresses, name) = match &endpoint.target {
            Target::Address(address) => (vec![*address], None),
            Target::Alias(host) => match state.host_name(host) {
                HostName::Own(addresses) => (Vec::from_iter(addresses), Some(host.clone())),
                HostName::Foreign(name) | HostName::Steered(name) => (
                    Vec::from_iter(state.hosts.get(&name).into_iter().flatten().copied()),
                    Some(name),
                ),
            },
        };
        let servers = by_region.entry(&endpoint.region).or_default();
        servers.extend(name.filter(|_| addresses.is_empty()).map(|it| it.to_string()));
        servers.extend(addresses.iter().map(ToString::to_string));
    }
    let mut seen = BTreeMap::new();
    by_region.iter().find_map(|(region, servers)| {
        let first = seen.insert(servers, region)?;
        Some(format!("{first} and {region} of pool {} ({})", pool.id, first_and_more(servers)))
    })
}

/// Returns the owners of several SPF records, of which at least one is new.
fn with_second_spf(old: Option<&Arc<Zone>>, zone: &Zone) -> BTreeSet<DnsName> {
    let is_spf = |rdata: &[u8]| {
        rdata.get(1..7).is_some_and(|it| it.eq_ignore_ascii_case(b"v=spf1"))
            && matches!(rdata.get(7), None | Some(b' '))
    };
    let records = zone.records.iter().filter(|it| it.rtype == rtype::TXT && is_spf(it.rdata));
    let doubled = records.filter_map(|record| {
        let owner = DnsName::from_wire(record.owner).ok()?;
        let is_new =
            old.is_none_or(|old| old.rrset(&owner, rtype::TXT).all(|it| it.rdata != record.rdata));
        let count = zone.rrset(&owner, rtype::TXT).filter(|it| is_spf(it.rdata)).count();
        (is_new && count > 1).then_some(owner)
    });
    doubled.collect()
}
