//! Zone validation (RFC 1034, 1035, 2181).

use super::declared::Zone;
use super::digests::digest_error;
use super::naptr::regexp_error;
use super::rdata::type_mnemonic;
use super::targets::{has_address, name_server_error, target_warning};
use crate::config::Config;
use crate::dns::name::DnsName;
use crate::dns::record::{RecordRef, rtype};
use crate::error::{Fault, Faults};
use crate::limits;

/// Reports violations of the zone rules that every version enforces.
pub(crate) fn check(zone: &Zone, errors: &mut Faults) {
    let count = |rtype: u16| zone.rrset(&zone.name, rtype).count();
    if count(rtype::SOA) != 1 {
        let message =
            format!("a zone has one SOA record at its apex; this has {}", count(rtype::SOA));
        errors.add(format!("zones[{}]", zone.name), message);
    }
    if count(rtype::NS) == 0 {
        errors
            .add(format!("zones[{}]", zone.name), "a zone has at least one NS record at its apex");
    }
    for records in zone.records.by_owner() {
        let Some(first) = records.clone().next() else { continue };
        let has = |rtype: u16| records.clone().any(|r| r.rtype == rtype);
        let at_apex = first.owner == zone.name.wire();
        if has(rtype::CNAME) && records.clone().count() > 1 {
            errors
                .add(path(zone, first), "a CNAME stands alone at its owner name (RFC 1034 3.6.2)");
        }
        if has(rtype::SOA) && !at_apex {
            let apex = zone.name.wire().strip_suffix(&[0]).unwrap_or_default();
            let is_doubled = first.owner == [apex, zone.name.wire()].concat();
            let hint = format!(": if you mean {}, add the final dot", zone.name);
            let hint = if is_doubled { &*hint } else { "" };
            errors.add(path(zone, first), format!("a SOA record stands only at the apex{hint}"));
        }
        if first.owner.starts_with(b"\x01*") && has(rtype::NS) {
            errors.add(path(zone, first), "a wildcard cannot be delegated (RFC 4592 4.2)");
        }
        for record in records.clone().filter(|r| r.ttl > limits::RECORD_TTL_MAX) {
            let max = limits::RECORD_TTL_MAX;
            errors.add(path(zone, record), format!("a TTL is at most {max} (RFC 2181 8)"));
        }
    }
}

/// Returns the path of the first record of each name that a delegation occludes, and the name of that delegation.
pub fn hidden_records(zone: &Zone) -> Vec<(String, DnsName)> {
    let mut hidden = Vec::new();
    for (records, cut) in with_cuts(zone) {
        let Some(cut) = cut else { continue };
        if let Some(record) = records.clone().find(|record| is_hidden(record, &cut)) {
            hidden.push((path(zone, record), cut.owner_name()));
        }
    }
    hidden
}

/// Runs the zone checks that apply only to new traffic files: name servers without an address, truncated digests,
/// invalid NAPTR expressions, and data below a DNAME.
pub(crate) fn check_new(zone: &Zone, config: &Config, errors: &mut Faults) {
    for server in zone.rrset(&zone.name, rtype::NS) {
        if let Some(message) = name_server_error(zone, config, &target(server)) {
            errors.add(rrset_path(zone, server), message);
        }
    }
    for record in zone.records.iter() {
        let error = digest_error(&record).or_else(|| regexp_error(record.rtype, record.rdata));
        if let Some(message) = error {
            errors.add(rrset_path(zone, record), message);
        }
        if record.rtype == rtype::DNAME && record.owner.starts_with(b"\x01*") {
            errors.add(
                rrset_path(zone, record),
                "a wildcard cannot have a DNAME record (RFC 4592 4.4)",
            );
        }
    }
    let mut above: Option<RecordRef<'_>> = None;
    for (records, _) in with_cuts(zone).filter(|(_, cut)| cut.is_none()) {
        let Some(first) = records.clone().next() else { continue };
        above = above.filter(|above| first.is_below(above));
        let has_dname = records.clone().any(|r| r.rtype == rtype::DNAME);
        match above {
            Some(above) => errors.add(path(zone, first), below_dname(&above.owner_name())),
            None if has_dname => {
                above = Some(first);
                if records.filter(|r| r.rtype == rtype::DNAME).count() > 1 {
                    errors.add(
                        path(zone, first),
                        "a name can have only one DNAME record (RFC 6672 2.4)",
                    );
                }
                let owner = first.owner_name();
                let following = config.names.range(&owner..).map(|(name, _)| name);
                let steered = following.take_while(|name| name.is_in(&owner));
                for name in steered.filter(|name| **name != owner) {
                    errors.add(format!("names[{name}]"), below_dname(&owner));
                }
            }
            None => {}
        }
    }
}

fn below_dname(owner: &DnsName) -> String {
    format!("no records are allowed below {owner}, because it has a DNAME record (RFC 6672 2.4)")
}

/// Returns warnings about records that are never served, point to names that do not exist, or belong in another zone.
pub(crate) fn warnings(zone: &Zone, config: &Config) -> Vec<Fault> {
    let mut hidden: Vec<(DnsName, usize)> = Vec::new();
    let mut warnings = Vec::new();
    for (records, cut) in with_cuts(zone) {
        let Some(cut) = cut else {
            let found = records.filter_map(|record| {
                let message =
                    target_warning(zone, config, &record).or_else(|| ds_warning(zone, &record));
                Some(Fault::new(rrset_path(zone, record), message?))
            });
            warnings.extend(found.take(limits::DIAGNOSTICS_MAX.saturating_sub(warnings.len())));
            continue;
        };
        let count = records.clone().filter(|record| is_hidden(record, &cut)).count();
        let name = cut.owner_name();
        match hidden.last_mut().filter(|(last, _)| *last == name) {
            Some((_, sum)) => *sum += count,
            None => hidden.push((name.clone(), count)),
        }
        let is_here = config.zones.contains_key(&name);
        for server in records.filter(|r| r.rtype == rtype::NS && r.owner == cut.owner) {
            let server = target(server);
            if !is_here && server.is_in(&name) && !has_address(zone, config, &server) {
                let message = format!(
                    "{name} is delegated to {server}, which has no address here: resolvers cannot reach it"
                );
                warnings.push(Fault::new(format!("zones[{}]", zone.name), message));
            }
        }
    }
    let hidden = hidden.into_iter().filter(|(_, count)| *count > 0);
    warnings.extend(hidden.map(|(name, count)| {
        let records = if count == 1 { "1 record".to_owned() } else { format!("{count} records") };
        let message =
            format!("{name} is delegated: {records} at and below it are kept, but never served");
        Fault::new(format!("zones[{}]", zone.name), message)
    }));
    warnings
}

fn ds_warning(zone: &Zone, record: &RecordRef<'_>) -> Option<String> {
    let message =
        "the DS record of a zone belongs to its parent zone: no resolver asks for it here";
    (record.rtype == rtype::DS && record.owner == zone.name.wire()).then(|| message.to_owned())
}

/// Returns the records of each owner, together with the delegation at or above that owner, if any.
fn with_cuts(
    zone: &Zone,
) -> impl Iterator<Item = (impl Iterator<Item = RecordRef<'_>> + Clone, Option<RecordRef<'_>>)> {
    // In canonical order, the names below a zone cut follow it directly, with no other names in between.
    let mut cut: Option<RecordRef<'_>> = None;
    zone.records.by_owner().filter_map(move |records| {
        let first = records.clone().next()?;
        cut = cut.filter(|cut| first.is_below(cut));
        let is_inside = first.owner != zone.name.wire() && first.is_in(&zone.name);
        if cut.is_none() && is_inside && records.clone().any(|r| r.rtype == rtype::NS) {
            cut = Some(first);
        }
        Some((records, cut))
    })
}

/// Returns whether a record at or below a delegation is occluded, and therefore never served.
fn is_hidden(record: &RecordRef<'_>, cut: &RecordRef<'_>) -> bool {
    let is_glue = [rtype::A, rtype::AAAA].contains(&record.rtype);
    let is_cut = [rtype::NS, rtype::DS].contains(&record.rtype) && record.owner == cut.owner;
    !is_glue && !is_cut
}

/// Returns the target name of an NS record.
fn target(record: RecordRef<'_>) -> DnsName {
    DnsName::from_wire(record.rdata).unwrap_or_else(|_| DnsName::root())
}

fn path(zone: &Zone, record: RecordRef<'_>) -> String {
    format!("zones[{}].{}", zone.name, record.owner_name())
}

/// Returns the error path of a record, including its type, because an owner can have many records.
fn rrset_path(zone: &Zone, record: RecordRef<'_>) -> String {
    format!("{} {}", path(zone, record), type_mnemonic(record.rtype))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zone;

    /// Builds a configuration with one minimal zone plus the given line.
    fn config(line: &str) -> Config {
        let apex: DnsName = "example.org.".parse().unwrap();
        let text = format!("$TTL 60\n@ SOA ns host 1 2 3 4 5\n@ NS ns\nns A 192.0.2.1\n{line}\n");
        let zone = zone::read::read(&apex, &text).unwrap();
        Config { zones: [(apex, zone.into())].into(), ..Config::default() }
    }

    fn errors_for(line: &str, check: impl Fn(&Zone, &Config, &mut Faults)) -> String {
        let config = config(line);
        let mut errors = Faults::default();
        config.zones.values().for_each(|zone| check(zone, &config, &mut errors));
        errors.to_string()
    }

    #[test]
    fn zone_rules_are_enforced() {
        for (line, expected) in [
            ("w A 192.0.2.2", ""),
            ("*.w NS ns.example.net.", "a wildcard cannot be delegated"),
            ("w 2147483648 A 192.0.2.2", "a TTL is at most 2147483647"),
            ("w CNAME ns\nw A 192.0.2.2", "a CNAME stands alone"),
            ("w SOA ns host 1 2 3 4 5", "only at the apex"),
            ("w NS ns\nw TXT a\nx.w TXT a\n", ""),
        ] {
            let reported = errors_for(line, |zone, _, errors| check(zone, errors));
            assert!(
                reported.contains(expected) && reported.is_empty() == expected.is_empty(),
                "{line}: {reported}"
            );
        }
    }

    #[test]
    fn occluded_records_warn() {
        for (line, hidden) in [
            ("w NS ns\nx.w TXT a\ny.w MX 10 ns", Some("2 records")),
            ("w NS ns\nw TXT a", Some("1 record")),
            ("w NS ns\na.w NS ns\nb.a.w TXT a", Some("2 records")),
            ("w NS ns\nw DS 1 8 2 aa\na.w A 192.0.2.3\nw-w TXT a\nx TXT a", None),
            ("*.w.x TXT a\nw NS ns\nw.x TXT a\nww TXT a", None),
        ] {
            let config = config(line);
            let found = hidden_records(config.zones.values().next().unwrap());
            let is_found = found.iter().any(|(_, cut)| cut.to_string() == "w.example.org.");
            assert_eq!(is_found, hidden.is_some(), "{line}");
            let warnings = warnings(config.zones.values().next().unwrap(), &config);
            assert_eq!(warnings.len(), hidden.iter().count(), "{line}: {warnings:?}");
            assert!(hidden.is_none_or(|count| warnings[0].message.contains(count)), "{warnings:?}");
        }
        let config = config("w NS ns.w\nv NS ns.v\nns.v A 192.0.2.9\n");
        let warnings = warnings(config.zones.values().next().unwrap(), &config);
        assert_eq!(warnings.len(), 1);
        assert!(warnings[0].message.contains("ns.w.example.org., which has no address"));
    }

    #[test]
    fn new_files_get_stricter_zone_checks() {
        for (line, expected) in [
            ("@ NS ns1.example.net", "if you mean ns1.example.net., add the final dot"),
            ("@ NS ns2", "add its A or AAAA record"),
            ("@ NS ns2\nns2 CNAME ns", "is an alias"),
            ("@ NS ns2.example.net.", ""),
            ("@ NS a.b\n*.b AAAA 2001:db8::1", ""),
            ("@ NS ns.w\nw NS ns.w\nns.w A 192.0.2.3", ""),
            ("a DNAME example.net.\nb.a TXT x", "no records are allowed below a.example.org."),
            ("a DNAME example.net.\na DNAME example.com.", "one DNAME record"),
            ("a DNAME example.net.\na TXT x\nb TXT x", ""),
            ("*.a DNAME example.net.", "a wildcard cannot have a DNAME record"),
            ("h SSHFP 4 2 D4FC3CFD95", "the digest has 5 bytes, but SHA-256 (type 2) has 32"),
            ("w NS ns\nw DS 1 13 1 2BB183AF5F22588179A53B0A98631FAD1A292118", ""),
            (
                "w NS ns\nw DS 1 13 1 2BB183AF5F22588179A53B0A98631FAD1A2921",
                "has 19 bytes, but SHA-1",
            ),
            ("@ CDS 0 0 0 00", ""),
            ("_443._tcp TLSA 3 1 2 D4FC", "the digest has 2 bytes, but SHA-512 (type 2) has 64"),
            ("_443._tcp TLSA 3 1 0 D4FC", ""),
        ] {
            let reported = errors_for(line, check_new);
            assert!(
                reported.contains(expected) && reported.is_empty() == expected.is_empty(),
                "{line}: {reported}"
            );
        }
    }

    #[test]
    fn likely_mistakes_produce_warnings() {
        for (line, expected) in [
            (
                "@ MX 10 mail.example.org",
                "\"mail.example.org.example.org.\" does not exist: if you mean \"mail.example.org.\", add",
            ),
            ("_s._tcp SRV 0 0 1 sip.example.net", "if you mean \"sip.example.net.\", add"),
            ("w CNAME www.example.net", "if you mean \"www.example.net.\", add"),
            ("w PTR www.example.net", "if you mean \"www.example.net.\", add"),
            ("w CNAME gone", ""),
            ("w CNAME a.b\na.b A 192.0.2.3", ""),
            ("w CNAME a.b\n*.b A 192.0.2.3", ""),
            ("w CNAME a.b\nb NS ns.example.net.", ""),
            ("@ MX 10 mail.example.org.\nmail A 192.0.2.3", ""),
            ("@ DS 1 13 1 2BB183AF5F22588179A53B0A98631FAD1A292118", "belongs to its parent zone"),
            ("w DS 1 13 1 2BB183AF5F22588179A53B0A98631FAD1A292118", ""),
            ("w CNAME web.eu", ""),
        ] {
            let config = config(line);
            let warnings = warnings(config.zones.values().next().unwrap(), &config);
            let messages: Vec<String> = warnings.iter().map(ToString::to_string).collect();
            assert_eq!(messages.len(), usize::from(!expected.is_empty()), "{line}: {messages:?}");
            assert!(messages.iter().all(|text| text.contains(expected)), "{line}: {messages:?}");
        }
        let apex: DnsName = "example.org.".parse().unwrap();
        let text = "@ 60 SOA ns host@example.org 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.1\n";
        let zone = zone::read::read(&apex, text).unwrap();
        let config = Config { zones: [(apex, zone.into())].into(), ..Config::default() };
        let warnings = warnings(config.zones.values().next().unwrap(), &config);
        assert!(
            warnings.len() == 1 && warnings[0].message.contains("instead of @"),
            "{warnings:?}"
        );
    }
}
