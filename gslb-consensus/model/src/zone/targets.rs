//! Checks that records do not point to nonexistent names within their own zone.

use super::declared::Zone;
use crate::config::Config;
use crate::dns::name::DnsName;
use crate::dns::record::{RecordRef, rtype};
use crate::dns::wire_name;

/// Returns an error message if a name server inside the zone has no address or is an alias.
pub(super) fn name_server_error(zone: &Zone, config: &Config, server: &DnsName) -> Option<String> {
    if !belongs_to(zone, config, server) {
        return None;
    }
    let alias = "is an alias (CNAME): a name server needs its own addresses (RFC 2181 10.3)";
    if zone.rrset(server, rtype::CNAME).next().is_some() {
        return Some(format!("the name server {server} {alias}"));
    }
    if has_address(zone, config, server) {
        return None;
    }
    Some(match intended_name(zone, server) {
        Some(intended) => format!(
            "the name server {server} is in this zone and has no address: if you mean {intended}, add the final dot"
        ),
        None => format!("the name server {server} has no address: add its A or AAAA record"),
    })
}

/// Returns a warning for a likely mistake in a record: a target without its final dot, or a SOA mailbox with an `@`.
pub(super) fn target_warning(
    zone: &Zone,
    config: &Config,
    record: &RecordRef<'_>,
) -> Option<String> {
    let skipped = match record.rtype {
        rtype::SOA => return mailbox_warning(record.rdata),
        rtype::CNAME | rtype::DNAME | rtype::PTR => 0,
        rtype::MX => 2,
        rtype::SRV => 6,
        _ => return None,
    };
    let target = DnsName::from_wire(record.rdata.get(skipped..)?).ok()?;
    if !belongs_to(zone, config, &target) || name_exists(zone, config, &target) {
        return None;
    }
    let intended = intended_name(zone, &target).filter(|name| looks_absolute(zone, name))?;
    // Quote the names, so that the summary of omitted diagnostics counts all these warnings as one kind. The summary
    // ignores quoted text when it compares messages.
    Some(format!("\"{target}\" does not exist: if you mean \"{intended}\", add the final dot"))
}

/// Returns a warning if the mailbox of a SOA record is written with an `@`, like an email address.
fn mailbox_warning(rdata: &[u8]) -> Option<String> {
    let names = rdata.get(..rdata.len().checked_sub(20)?)?;
    let server: usize = wire_name::labels(names).map(|label| label.len() + 1).sum();
    let mailbox = DnsName::from_wire(names.get(server + 1..)?).ok()?;
    let has_at = mailbox.labels().flatten().any(|byte| *byte == b'@');
    let advice =
        "write the mailbox of the SOA record with a dot instead of @, and with a final dot";
    has_at.then(|| format!("{advice}: hostmaster.example.com."))
}

/// Returns whether a name belongs to this zone rather than to a zone below it.
fn belongs_to(zone: &Zone, config: &Config, name: &DnsName) -> bool {
    name.is_in(&zone.name) && config.zone_of(name).is_some_and(|closest| closest.name == zone.name)
}

/// Returns the name that was probably intended, if `name` looks like a full name that lacked its final dot.
fn intended_name(zone: &Zone, name: &DnsName) -> Option<String> {
    let shown = name.to_string();
    let intended = shown.strip_suffix(&zone.name.to_string())?;
    intended.trim_end_matches('.').contains('.').then(|| intended.to_owned())
}

/// Common top-level domains. A name that ends in one of them is probably meant as a full name rather than a relative
/// name.
const COMMON_TLDS: [&str; 12] =
    ["com", "net", "org", "info", "biz", "io", "dev", "app", "cloud", "edu", "gov", "arpa"];

/// Returns whether a name without a final dot looks fully qualified, rather than like a relative name with several
/// labels.
fn looks_absolute(zone: &Zone, name: &str) -> bool {
    let (name, own) = (name.trim_end_matches('.'), zone.name.to_string());
    let own = own.trim_end_matches('.');
    let is_own = name.strip_suffix(own).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    is_own || COMMON_TLDS.contains(&name.rsplit('.').next().unwrap_or_default())
}

/// Returns whether a name in the zone has an address, directly or through a wildcard.
pub(super) fn has_address(zone: &Zone, config: &Config, name: &DnsName) -> bool {
    let is_address = |r: RecordRef<'_>| [rtype::A, rtype::AAAA].contains(&r.rtype);
    self_or_wildcard(zone, name, |name| {
        config.names.contains_key(name) || zone.records_of(name).any(is_address)
    })
}

/// Returns whether a name in the zone has any record, or is below a delegation or DNAME.
fn name_exists(zone: &Zone, config: &Config, name: &DnsName) -> bool {
    let redirects = |r: RecordRef<'_>| [rtype::NS, rtype::DNAME].contains(&r.rtype);
    let above = std::iter::successors(name.parent(), DnsName::parent);
    let mut above = above.take_while(|above| *above != zone.name && above.is_in(&zone.name));
    self_or_wildcard(zone, name, |name| {
        config.names.contains_key(name) || zone.records_of(name).next().is_some()
    }) || above.any(|above| zone.records_of(&above).any(redirects))
}

/// Returns whether `predicate` is true for a name or for any wildcard above it.
fn self_or_wildcard(zone: &Zone, name: &DnsName, predicate: impl Fn(&DnsName) -> bool) -> bool {
    let above = std::iter::successors(name.parent(), DnsName::parent);
    let mut wildcards = above
        .take_while(|above| above.is_in(&zone.name))
        .filter_map(|above| DnsName::from_wire(&[b"\x01*", above.wire()].concat()).ok());
    predicate(name) || wildcards.any(|wildcard| predicate(&wildcard))
}
