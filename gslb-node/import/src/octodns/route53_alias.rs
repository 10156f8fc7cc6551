//! Converts records of the type `Route53Provider/ALIAS`. Each value is an alias for one record type. It points to an
//! AWS resource, or to a record of the same type in the same zone.

use super::{Record, Records, add_as, rdata};
use crate::Draft;
use crate::route53::{ALIAS_TTL, COPY_NOTE, DEPTH_MAX, ONE_FAMILY_NOTE};
use crate::yaml::Node;
use gslb_model::DnsName;

/// The type of the record, in upper case.
pub(super) const KIND: &str = "ROUTE53PROVIDER/ALIAS";

/// The end of an alias chain.
enum End<'r> {
    Record(&'r Record),
    Host(DnsName),
}

pub(super) fn add(zone: &DnsName, alias: &Record, records: &Records, draft: &mut Draft) {
    let Record { origin, owner, .. } = alias;
    let mut hosts = Vec::new();
    if alias.values().next().is_none() {
        draft.left_out(origin, "it has no value");
    }
    for value in alias.values() {
        let kind = kind_of(value);
        match follow(zone, value, records) {
            Ok(End::Record(record)) => {
                if !record.is_steered() {
                    draft.harmless_guess(origin, COPY_NOTE);
                }
                add_as(zone, alias, record, draft);
            }
            Ok(End::Host(host)) if kind == "A" || kind == "AAAA" => hosts.push((kind, host)),
            Ok(End::Host(_)) => {
                draft.left_out(
                    origin,
                    format!("its {kind} alias: only the addresses of a host name are looked up"),
                );
            }
            Err(reason) => draft.left_out(origin, reason),
        }
    }
    hosts.sort();
    let Some((kind, host)) = hosts.first() else { return };
    let other = if kind == "A" { "AAAA" } else { "A" };
    if hosts.iter().any(|(_, another)| another != host) {
        draft.guess(origin, "A and AAAA have different targets: both now use the target of A");
    } else if alias.values().all(|value| kind_of(value) != other)
        && !records.contains_key(&(zone.clone(), owner.clone(), other.to_owned()))
    {
        draft.guess(origin, ONE_FAMILY_NOTE);
    }
    // Route 53 ignores the TTL of an alias.
    draft.add_alias(origin, owner, ALIAS_TTL, host.clone());
}

fn kind_of(value: &Node) -> String {
    value.text("type").unwrap_or_default().to_uppercase()
}

fn follow<'r>(
    zone: &DnsName,
    mut value: &'r Node,
    records: &'r Records,
) -> Result<End<'r>, String> {
    let kind = kind_of(value);
    if kind.is_empty() {
        return Err("a value without `type`".to_owned());
    }
    for _ in 0..DEPTH_MAX {
        let target = target_of(zone, value)?;
        let find = |kind: &str| records.get(&(zone.clone(), target.clone(), kind.to_owned()));
        let next = find(KIND).and_then(|alias| alias.values().find(|it| kind_of(it) == kind));
        value = match (find(&kind), next) {
            (Some(record), _) => return Ok(End::Record(record)),
            (None, Some(next)) => next,
            (None, None) if target.is_in(zone) => {
                return Err(format!(
                    "its {kind} alias: {target} has no such record in these files"
                ));
            }
            (None, None) => return Ok(End::Host(target)),
        };
    }
    Err("its aliases form a loop".to_owned())
}

/// Returns the target of a value. Only an AWS resource has a `hosted-zone-id` and a final dot. Any other name is
/// relative to the zone.
fn target_of(zone: &DnsName, value: &Node) -> Result<DnsName, String> {
    let name = match value.text("name").unwrap_or_default() {
        "" => return Ok(zone.clone()),
        name if name.ends_with('.') || value.get("hosted-zone-id").is_some() => rdata::host(name),
        name => format!("{}{zone}", rdata::host(name)),
    };
    name.parse().map_err(|error| format!("{name}: {error}"))
}
