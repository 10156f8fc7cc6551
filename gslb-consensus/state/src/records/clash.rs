//! Detects conflicts between the traffic file and dynamic records.

use super::RecordRules;
use crate::Reply;
use gslb_model::record::rtype;
use gslb_model::zone::{type_mnemonic, type_number};
use gslb_model::{Config, DnsName, RecordRef, SteeredName, Zone};
use std::iter::successors;
use std::sync::Arc;

/// The types that the cluster generates itself: RRSIG, NSEC, DNSKEY, NSEC3, NSEC3PARAM, CDS and CDNSKEY.
const DNSSEC_TYPES: [u16; 7] = [46, 47, 48, 50, 51, 59, 60];

/// Returns why dynamic records of this name and type conflict with the traffic file, or `None` if they can be served.
pub(super) fn clash(
    config: &Config,
    rules: RecordRules,
    zone: &Zone,
    name: &DnsName,
    rtype: u16,
) -> Option<String> {
    let (type_name, here) =
        (type_mnemonic(rtype), || zone.records_of(name).map(|record| record.rtype));
    if zone.is_secondary() {
        return Some(format!("{} is a secondary zone: change it at its primary", zone.name));
    }
    // QTYPEs and meta-types are not zone data (RFC 6895 3.1).
    if DNSSEC_TYPES.contains(&rtype) || matches!(rtype, 0 | 41 | 128..=255) {
        return Some(format!("{type_name} records cannot be set"));
    }
    if [rtype::SOA, rtype::DNAME].contains(&rtype) {
        return Some(format!("{type_name} records belong into the traffic file"));
    }
    if here().any(|known| known == rtype) {
        return Some(format!("the {type_name} records of {name} are in the traffic file"));
    }
    if here().any(|known| known == rtype::CNAME || rtype == rtype::CNAME) {
        return Some(format!(
            "{name} has records in the traffic file, and a CNAME stands alone (RFC 1034 3.6.2)"
        ));
    }
    let is_address = [rtype::A, rtype::AAAA, rtype::CNAME].contains(&rtype);
    if let Some(steered) = config.names.get(name) {
        if is_address || steered.records.contains_key(&type_name) {
            return Some(format!(
                "{name} is a steered name: the traffic file says what it answers"
            ));
        }
        if config.families_of(steered).alias {
            return Some(format!("{name} is answered with a CNAME, which stands alone"));
        }
    }
    clash_above(config, rules, zone, name, rtype)
        .or_else(|| if rtype == rtype::NS { clash_below(config, zone, name) } else { None })
}

/// Refuses to remove records that the traffic file defines. A type or data of `None` matches any value.
pub(super) fn check_removal(
    config: &Config,
    rules: RecordRules,
    zone: &Zone,
    name: &DnsName,
    rtype: Option<u16>,
    data: Option<&[u8]>,
) -> Result<(), Reply> {
    let matches_type = |candidate: u16| rtype.is_none_or(|rtype| rtype == candidate);
    if steered_types(config, name).into_iter().any(matches_type) {
        refuse!(Conflict, "{name} is a steered name: the traffic file says what it answers");
    }
    // Requests to delete the SOA record, the whole apex NS RRset or the last apex NS record are silently ignored (RFC
    // 2136 3.4.2.3, 3.4.2.4).
    let is_all = || data.is_none() || zone.rrset(name, rtype::NS).count() == 1;
    let stays = |candidate: u16| {
        *name == zone.name && (candidate == rtype::SOA || candidate == rtype::NS && is_all())
    };
    let would_go = |record: &RecordRef<'_>| {
        matches_type(record.rtype)
            && data.is_none_or(|data| rules.is_same(record.rtype, data, record.rdata))
            && !stays(record.rtype)
    };
    if let Some(record) = zone.records_of(name).find(would_go) {
        let type_name = type_mnemonic(record.rtype);
        refuse!(Conflict, "the {type_name} records of {name} are in the traffic file");
    }
    Ok(())
}

/// Returns the record types of a name whose answers depend on the client.
pub(super) fn steered_types(config: &Config, name: &DnsName) -> Vec<u16> {
    let Some(steered) = config.names.get(name) else { return Vec::new() };
    let has = config.families_of(steered);
    let all = [(has.v4, rtype::A), (has.v6, rtype::AAAA), (has.alias, rtype::CNAME)];
    let given = all.into_iter().filter_map(|(has, rtype)| has.then_some(rtype));
    given.chain(steered.records.keys().filter_map(|type_name| type_number(type_name))).collect()
}

/// Returns the reason why a dynamic record at `name` conflicts with a zone, delegation, DNAME or steered wildcard at or
/// above that name. Returns `None` if there is no conflict.
fn clash_above(
    config: &Config,
    rules: RecordRules,
    zone: &Zone,
    name: &DnsName,
    rtype: u16,
) -> Option<String> {
    if let Some(other) = config.zone_of(name).filter(|parent| parent.name != zone.name) {
        return Some(format!("{name} is in the zone {}", other.name));
    }
    let is_glue = [rtype::A, rtype::AAAA].contains(&rtype);
    let has = |name: &DnsName, rtype: u16| zone.rrset(name, rtype).next().is_some();
    let own = successors(Some(name.clone()), DnsName::parent);
    for above in own.take_while(|above| above.is_in(&zone.name)) {
        let is_ds = rtype == rtype::DS && above == *name;
        if above != zone.name && !(is_glue || is_ds) && has(&above, rtype::NS) {
            return Some(format!("{above} is delegated"));
        }
        if above != *name && has(&above, rtype::DNAME) {
            let reason = "has a DNAME record: nothing stands below it (RFC 6672 2.4)";
            return Some(format!("{above} {reason}"));
        }
    }
    let wildcard = steered_wildcard(config, zone, name)?;
    let (steered, below) = (&wildcard.name, name.depth().saturating_sub(wildcard.name.depth()));
    if let Some(hint) = rules.underscore_error(name, steered) {
        return Some(format!("{name} is answered by the steered name {steered}: {hint}"));
    }
    (below > WILDCARD_DEPTH_MAX)
        .then(|| format!("{name} lies too far below the steered name {steered}"))
}

/// Maximum number of labels between a steered wildcard and a dynamic name below it. Each intermediate name needs a copy
/// of the wildcard.
const WILDCARD_DEPTH_MAX: usize = 4;

/// Returns the conflict, if any, that delegating `name` would cause, such as hiding a name of the traffic file.
fn clash_below(config: &Config, zone: &Zone, name: &DnsName) -> Option<String> {
    if name.is_wildcard() {
        return Some("a wildcard cannot be delegated (RFC 4592 4.2)".to_owned());
    }
    let steered = config.names.range(name..).next().filter(|(steered, _)| steered.is_in(name));
    let mut records = zone.records.from_owner(name).take_while(|record| record.is_in(name));
    let hidden = steered.map(|(steered, _)| steered.clone());
    let hidden = hidden.or_else(|| records.next().map(|record| record.owner_name()))?;
    Some(format!("a delegation would hide {hidden}, which the traffic file has"))
}

/// Returns the steered wildcard that matches a name that is not in the traffic file (RFC 4592 3.3.1).
pub(super) fn steered_wildcard<'c>(
    config: &'c Config,
    zone: &Zone,
    name: &DnsName,
) -> Option<&'c Arc<SteeredName>> {
    let exists = |name: &DnsName| {
        let steered = config.names.range(name..).next();
        *name == zone.name
            || steered.is_some_and(|(first, _)| first.is_in(name))
            || zone.records.from_owner(name).next().is_some_and(|first| first.is_in(name))
    };
    if exists(name) {
        return None;
    }
    let encloser = successors(name.parent(), DnsName::parent).find(exists)?;
    config.names.get(&encloser.wildcard_below()?)
}
