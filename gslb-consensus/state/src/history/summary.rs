//! Describes a configuration change in one line, for the history and the audit trail.
//!
//! The line is part of the replicated state from format generation 15 on. It contains no settings of monitors, because
//! those may be secret.

use crate::config::changes::{Changes, Kind, Objects};
use gslb_model::zone::{Zone, type_mnemonic};
use gslb_model::{Config, DnsName, Endpoint, Pool, Region, SteeredName, differing};
use std::collections::BTreeMap;
use std::fmt::Display;

/// Maximum number of objects that a summary lists one by one, and of details for one object.
const LISTED_MAX: usize = 3;

const SOA: u16 = 6;

/// Returns a line such as `removed name old.shop.example.; changed region fra (weight 100 -> 50)`. Without the old and
/// the new configuration, the line has no details in parentheses.
pub(super) fn summarize(changes: &Changes, configs: Option<(&Config, &Config)>) -> String {
    let total: usize = changes.all().into_iter().map(Objects::len).sum();
    let is_small = total <= LISTED_MAX;

    // Only the changed objects of a small change get details.
    let detailed = if is_small { configs } else { None };
    let groups = [
        ("removed", list(&changes.removed, is_small, None)),
        ("changed", list(&changes.changed, is_small, detailed)),
        ("added", list(&changes.added, is_small, None)),
    ];

    let mut clauses = Vec::new();
    for (verb, items) in groups {
        if !items.is_empty() {
            clauses.push(format!("{verb} {}", items.join(", ")));
        }
    }
    clauses.join("; ")
}

/// Returns an item for each object, such as `region fra`. Unless the change `is_small`, several objects of one kind
/// share an item, such as `4 regions (fra, ...)`. With the old and the new configuration, the items have details.
fn list(objects: &Objects, is_small: bool, configs: Option<(&Config, &Config)>) -> Vec<String> {
    let mut items = Vec::new();
    for Kind { one, many, count, keys } in objects.by_kind(LISTED_MAX) {
        if !is_small
            && count > 1
            && let Some(first) = keys.first()
        {
            items.push(format!("{count} {many} ({first}, ...)"));
        } else {
            items.extend(keys.iter().map(|key| format!("{one} {key}")));
        }
    }

    if let Some((old, new)) = configs {
        let details = details(&objects.extract_from(old), &objects.extract_from(new));
        for (item, details) in items.iter_mut().zip(details) {
            item.push_str(&in_parentheses(&details));
        }
    }

    if objects.places {
        items.push("places".to_owned());
    }
    items
}

/// Returns the details of each object, in the order of `Objects::by_kind`. Both configurations have the same keys.
fn details(old: &Config, new: &Config) -> Vec<Vec<String>> {
    let mut all = Vec::new();
    all.extend(old.zones.values().zip(new.zones.values()).map(|(a, b)| zone(a, b)));
    all.extend(old.regions.values().zip(new.regions.values()).map(|(a, b)| region(a, b)));
    all.extend(old.monitors.keys().map(|_| Vec::new()));
    all.extend(old.pools.values().zip(new.pools.values()).map(|(a, b)| pool(a, b)));
    all.extend(old.policies.keys().map(|_| Vec::new()));
    all.extend(old.names.values().zip(new.names.values()).map(|(a, b)| name(a, b)));
    all
}

/// Returns the first details as ` (a, b, c, ...)`, or an empty string if there are none.
fn in_parentheses(details: &[String]) -> String {
    let listed: Vec<&str> = details.iter().take(LISTED_MAX).map(String::as_str).collect();
    let more = if details.len() > LISTED_MAX { ", ..." } else { "" };
    if listed.is_empty() { String::new() } else { format!(" ({}{more})", listed.join(", ")) }
}

/// Returns `LABEL OLD -> NEW`, or `None` if the values are equal.
fn setting<T: Display + PartialEq>(label: &str, old: Option<T>, new: Option<T>) -> Option<String> {
    let text = |value: &Option<T>| value.as_ref().map_or_else(|| "none".to_owned(), T::to_string);
    (old != new).then(|| format!("{label} {} -> {}", text(&old), text(&new)))
}

/// Names the first RRsets that differ. Mentions the SOA record only if no other record differs.
fn zone(old: &Zone, new: &Zone) -> Vec<String> {
    if old.cap_negative_ttl != new.cap_negative_ttl && old.records == new.records {
        return vec!["cap_negative_ttl".to_owned()];
    }
    if old.is_secondary() || new.is_secondary() {
        return vec!["primaries".to_owned()];
    }

    let removed = old.records.missing_in(&new.records);
    let added = new.records.missing_in(&old.records);
    let mut rrsets: Vec<String> = Vec::new();
    for record in removed.chain(added).filter(|record| record.rtype != SOA) {
        let owner = relative(&record.owner_name(), &new.name);
        let rrset = format!("{owner} {}", type_mnemonic(record.rtype));
        if !rrsets.contains(&rrset) {
            rrsets.push(rrset);
        }
        // One RRset beyond the limit shows that the list is incomplete.
        if rrsets.len() > LISTED_MAX {
            break;
        }
    }
    if rrsets.is_empty() { vec!["@ SOA".to_owned()] } else { rrsets }
}

/// Formats an owner name as in a zone file.
fn relative(owner: &DnsName, apex: &DnsName) -> String {
    if owner == apex {
        return "@".to_owned();
    }
    let owner = owner.to_string();
    owner.strip_suffix(&format!(".{apex}")).unwrap_or(&owner).to_owned()
}

/// Lists the changed settings of a region.
fn region(old: &Region, new: &Region) -> Vec<String> {
    let details = [
        setting("weight", Some(old.weight), Some(new.weight)),
        setting("capacity", old.capacity, new.capacity),
        setting("uplink", old.uplink.as_ref(), new.uplink.as_ref()),
        setting("bias", Some(old.bias), Some(new.bias)),
        (old.location != new.location).then(|| "location".to_owned()),
    ];
    details.into_iter().flatten().collect()
}

/// Lists the changed settings of a pool, and the first endpoints that differ.
fn pool(old: &Pool, new: &Pool) -> Vec<String> {
    let settings = [
        setting("monitor", old.monitor.as_ref(), new.monitor.as_ref()),
        setting("min_healthy", Some(old.min_healthy), Some(new.min_healthy)),
        (old.weights != new.weights).then(|| "weights".to_owned()),
    ];
    let mut details: Vec<String> = settings.into_iter().flatten().collect();

    let before = endpoints_by_id(old);
    let after = endpoints_by_id(new);
    for id in differing(&before, &after).into_iter().take(LISTED_MAX + 1) {
        let detail = match (before.get(id), after.get(id)) {
            (Some(old), Some(new)) => setting(id, Some(&old.target), Some(&new.target))
                .unwrap_or_else(|| format!("endpoint {id}")),
            (Some(_), None) => format!("{id} removed"),
            (None, _) => format!("{id} added"),
        };
        details.push(detail);
    }
    details
}

fn endpoints_by_id(pool: &Pool) -> BTreeMap<&str, &Endpoint> {
    pool.endpoints.iter().map(|endpoint| (endpoint.id.as_str(), endpoint)).collect()
}

/// Lists the changed settings of a steered name.
fn name(old: &SteeredName, new: &SteeredName) -> Vec<String> {
    let details = [
        setting("pool", Some(describe_pools(old)), Some(describe_pools(new))),
        setting("policy", old.policy.as_ref(), new.policy.as_ref()),
        setting("ttl", Some(old.ttl), Some(new.ttl)),
        (old.records != new.records).then(|| "records".to_owned()),
    ];
    details.into_iter().flatten().collect()
}

/// Returns the `pool` of a name, or its list of `pools` in parentheses.
fn describe_pools(name: &SteeredName) -> String {
    if name.pools.is_empty() {
        return name.pool.to_string();
    }
    let pools: Vec<String> = name.pools.iter().map(ToString::to_string).collect();
    format!("({})", pools.join(", "))
}

#[cfg(test)]
mod tests {
    use super::super::tests::{other_file, shop_file};
    use super::*;
    use crate::bench::{Bench, read};
    use crate::{Generation, State};
    use gslb_test_traffic::TrafficFile;

    fn summary(new: &str) -> String {
        let (old, new) = (read(&shop_file()), read(new));
        summarize(&Changes::new(&old, &new), Some((&old, &new)))
    }

    #[test]
    fn small_change_names_objects_and_values() {
        for (from, to, expected) in [
            ("192.0.2.1\"", "192.0.2.9\"", "changed pool web (f1 192.0.2.1 -> 192.0.2.9)"),
            ("\"f1\"", "\"f2\"", "changed pool web (f1 removed, f2 added)"),
            ("id = \"fra\"", "id = \"fra\"\nweight = 5", "changed region fra (weight 100 -> 5)"),
            ("192.0.2.53", "192.0.2.54", "changed zone shop.example. (ns1 A)"),
            ("hostmaster 10", "hostmaster 11", "changed zone shop.example. (@ SOA)"),
            ("\"DE\"", "\"FR\"", "changed places"),
            ("www.", "api.", "removed name www.shop.example.; added name api.shop.example."),
        ] {
            assert_eq!(summary(&shop_file().replace(from, to)), expected);
        }
    }

    #[test]
    fn details_and_objects_are_limited() {
        let with_records = |count: usize| {
            let records: String = (0..count).map(|n| format!("h{n} 60 A 192.0.2.7\n")).collect();
            summary(&shop_file().replace("ns1 60 A", &format!("{records}ns1 60 A")))
        };
        assert_eq!(with_records(LISTED_MAX), "changed zone shop.example. (h0 A, h1 A, h2 A)");
        assert!(with_records(LISTED_MAX + 1).ends_with("(h0 A, h1 A, h2 A, ...)"));
        let with_regions = |count: usize| {
            let mut file = TrafficFile::extending(shop_file());
            for n in 0..count {
                file.region(format!("r{n}"));
            }
            summary(&file.finish())
        };
        assert_eq!(with_regions(LISTED_MAX), "added region r0, region r1, region r2");
        assert_eq!(with_regions(LISTED_MAX + 1), "added 4 regions (r0, ...)");
        let expected = "removed zone shop.example., region fra, pool web, name www.shop.example.; \
                        changed region iad, places; added zone mail.example.";
        assert_eq!(summary(&other_file()), expected);
    }

    #[test]
    fn replicated_texts_have_the_summary_from_generation_15_on() {
        let totals = "apply: now 1 zone, 2 regions, 1 pool, 0 policies, 1 name";
        let detailed = "changed zone shop.example. (ns1 A)";
        for (generation, in_history, in_audit) in [
            (Generation::FOURTEENTH, "changed zone shop.example.", totals.to_owned()),
            (Generation::FIFTEENTH, detailed, format!("apply: {detailed}")),
        ] {
            let mut bench = Bench::new(generation, 1, &shop_file());
            bench.put(&shop_file().replace("2.53", "2.54"));
            assert_eq!(bench.last_audit_entry().change, in_audit);
            let state = State::decode(&bench.state.encode()).unwrap();
            assert_eq!(state.applied.iter().last().unwrap().summary(), in_history);
        }
        let mut bench = Bench::new(Generation::FIFTEENTH, 1, &shop_file());
        bench.put(&shop_file());
        assert_eq!(bench.last_audit_entry().change, "apply: no changes");
    }
}
