//! Reads the members of a catalog zone (RFC 9432).

use gslb_model::limits::ZONES_MAX;
use gslb_model::record::rtype;
use gslb_model::{DnsName, Zone};
use std::collections::BTreeMap;

/// Returns the member zones, each with the owner name of its PTR record in the catalog.
///
/// # Errors
/// Fails if the catalog is broken, in which case none of it may be used (RFC 9432 5.1).
pub(super) fn members(catalog: &Zone) -> Result<BTreeMap<DnsName, DnsName>, String> {
    let (version, zones) = (below(b"version", &catalog.name), below(b"zones", &catalog.name));
    let versions = version.iter().flat_map(|name| catalog.rrset(name, rtype::TXT));
    let (true, Some(zones)) = (versions.map(|record| record.rdata).eq([b"\x012"]), zones) else {
        return Err("the catalog needs one record `version TXT \"2\"` (RFC 9432 4.2.1)".to_owned());
    };
    let mut members = BTreeMap::new();
    let mut last = None;
    let listed = catalog.records.from_owner(&zones).take_while(|record| record.is_in(&zones));
    for record in listed.filter(|record| record.rtype == rtype::PTR) {
        let node = record.owner_name();
        // Skip member properties, which are deeper in the tree.
        if node.depth() != zones.depth() + 1 {
            continue;
        }
        if last.replace(record.owner) == Some(record.owner) {
            return Err(format!("{node} has more than one PTR record (RFC 9432 4.1)"));
        }
        let member =
            DnsName::from_wire(record.rdata).map_err(|reason| format!("{node}: {reason}"))?;
        if members.insert(member.clone(), node).is_some() {
            return Err(format!("the catalog lists {member} twice (RFC 9432 4.1)"));
        }
    }
    if members.len() > ZONES_MAX {
        return Err(format!("the catalog lists more than {ZONES_MAX} zones"));
    }
    Ok(members)
}

/// Returns the catalog that a member is migrating to, as given by its `coo` property (RFC 9432 4.3.1).
pub(super) fn next_owner(catalog: &Zone, node: &DnsName) -> Option<DnsName> {
    let mut owners = catalog.rrset(&below(b"coo", node)?, rtype::PTR);
    let only = owners.next().filter(|_| owners.next().is_none())?;
    DnsName::from_wire(only.rdata).ok()
}

fn below(label: &[u8], name: &DnsName) -> Option<DnsName> {
    DnsName::from_wire(&[&[label.len() as u8], label, name.wire()].concat()).ok()
}
