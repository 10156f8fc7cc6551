//! Finds the delegations to other servers whose NS, DS or glue records differ between two states.

use gslb_dns_client::keys::Ds;
use gslb_model::record::rtype;
use gslb_model::{DnsName, RecordRef};
use gslb_state::State;
use gslb_state::records::ServedZone;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The records of a delegation, from the traffic file and from dynamic records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Delegation {
    /// The name servers, each with the addresses that the cluster's zones have for it.
    pub(super) servers: BTreeMap<DnsName, BTreeSet<IpAddr>>,
    /// The DS records, sorted.
    pub(super) ds: Vec<Ds>,
}

#[derive(Debug)]
pub(super) struct ChangedDelegation {
    pub(super) child: DnsName,
    /// The records that remain. A removed delegation has none.
    pub(super) records: Delegation,
    /// The records before the change. A new delegation has none.
    pub(super) previous: Delegation,
}

impl ChangedDelegation {
    pub(super) fn is_new(&self) -> bool {
        self.previous.servers.is_empty()
    }
}

pub(super) fn changed_delegations(before: &State, after: &State) -> Vec<ChangedDelegation> {
    let mut children = delegated_names(before);
    children.append(&mut delegated_names(after));

    let mut changed = Vec::new();
    for child in children {
        if after.config.zones.contains_key(&child) {
            continue;
        }
        let previous = delegation(before, &child);
        let records = delegation(after, &child);
        let is_new = previous.servers.is_empty();
        // The names of a new zone have no queries yet.
        let is_in_new_zone = is_new && before.config.zone_of(&child).is_none();
        if records == previous || is_in_new_zone {
            continue;
        }
        changed.push(ChangedDelegation { child, records, previous });
    }
    changed
}

/// Returns the names that have NS records, except for the apexes of the cluster's zones.
fn delegated_names(state: &State) -> BTreeSet<DnsName> {
    let declared = state.config.zones.values().flat_map(|zone| zone.records.iter());
    declared
        .filter(|record| record.rtype == rtype::NS)
        .map(|record| record.owner_name())
        .chain(state.dynamic_records.pointers().delegated_names().cloned())
        .filter(|name| !state.config.zones.contains_key(name))
        .collect()
}

/// Returns the records of `child`. For a zone of the cluster, these are the records at its apex.
fn delegation(state: &State, child: &DnsName) -> Delegation {
    let mut delegation = Delegation::default();
    for record in served_records(state, child) {
        if record.rtype == rtype::DS {
            delegation.ds.push(Ds(record.rdata.to_vec()));
        } else if record.rtype == rtype::NS
            && let Ok(host) = DnsName::from_wire(record.rdata)
        {
            let records = served_records(state, &host);
            let addresses = records.iter().filter_map(|record| record.address()).collect();
            delegation.servers.insert(host, addresses);
        }
    }
    delegation.ds.sort();
    delegation
}

fn served_records<'s>(state: &'s State, name: &'s DnsName) -> Vec<RecordRef<'s>> {
    let Some(zone) = state.config.zone_of(name) else { return Vec::new() };
    ServedZone::new(&state.config, zone, &state.dynamic_records).records_of(name)
}
