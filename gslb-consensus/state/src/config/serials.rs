//! Computes the SOA serial of each zone.

use crate::{SharedMap, State};
use gslb_model::limits::ZONES_MAX;
use gslb_model::zone::is_newer;
use gslb_model::{Config, DnsName, Zone, differing};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::sync::Arc;

/// Returns the new serial of each zone. An unchanged zone keeps its serial. A changed zone gets the greater of the old
/// serial plus 1 and the serial in the file, compared as in RFC 1982.
pub(super) fn next_serials(
    old: &Config,
    new: &Config,
    with_other_names: &BTreeSet<DnsName>,
    serials: &SharedMap<DnsName, u32>,
) -> SharedMap<DnsName, u32> {
    let same = |name: &DnsName, zone: &Arc<Zone>| {
        old.zones.get(name) == Some(zone) && !with_other_names.contains(name)
    };
    let serial = |name: &DnsName, zone: &Arc<Zone>| {
        let declared = zone.soa().map_or(0, |s| s.serial);
        match serials.get(name) {
            None => declared,
            Some(serial) if same(name, zone) => *serial,
            // A secondary zone has no serial in the configuration.
            Some(serial) if zone.is_secondary() => serial.wrapping_add(1),
            Some(serial) => next_serial(*serial, declared),
        }
    };
    // A new secondary zone gets its serial from its first transfer.
    let zones =
        new.zones.iter().filter(|(name, zone)| !zone.is_secondary() || serials.contains_key(*name));
    zones.map(|(name, zone)| (name.clone(), serial(name, zone))).collect()
}

/// Returns the next serial of a changed zone: the configured serial if it is newer, otherwise the served serial plus 1.
pub(crate) fn next_serial(served: u32, declared: u32) -> u32 {
    let next = served.wrapping_add(1);
    if is_newer(declared, next) { declared } else { next }
}

/// Retains the serials of zones that are not in the configuration, which are catalog member zones and removed zones. If
/// a removed zone is added again, its serial continues from the retained value.
pub(super) fn retain_absent_zones(old: &State, next: &mut SharedMap<DnsName, u32>) {
    for (zone, serial) in old.serials.iter() {
        let has_room = next.len() < 2 * ZONES_MAX || old.secondary_zones.contains_key(zone);
        if has_room && !next.contains_key(zone) {
            next.insert(zone.clone(), *serial);
        }
    }
}

/// Raises the serial of each otherwise unchanged zone whose dynamic records are hidden by a new child zone, or are served
/// again because the child zone is removed.
pub(super) fn raise_for_moved_records(
    old: &State,
    new: &Config,
    next: &mut SharedMap<DnsName, u32>,
) {
    let added = new.zones.keys().filter(|apex| !old.config.zones.contains_key(*apex));
    let removed = old.config.zones.keys().filter(|apex| !new.zones.contains_key(*apex));
    for child in added.chain(removed) {
        for parent in successors(child.parent(), DnsName::parent) {
            if new.zones.get(&parent).is_some_and(|zone| !zone.is_secondary())
                && old.dynamic_records.count_at_and_below(&parent, child) > 0
                && let Some(serial) = old.serials.get(&parent)
                && next.get(&parent) == Some(serial)
            {
                next.insert(parent, serial.wrapping_add(1));
            }
        }
    }
}

/// Returns the zones that gain or lose steered names. Adding or removing a steered name changes a zone's serial, but a
/// change of the name's answers does not.
pub(super) fn zones_with_other_names(old: &Config, new: &Config) -> BTreeSet<DnsName> {
    if !old.zones.keys().eq(new.zones.keys()) {
        // When zones are added or removed, an unchanged name may move to another zone.
        let (old, new) = (names_by_zone(old), names_by_zone(new));
        let zones = old.keys().chain(new.keys());
        return zones.filter(|zone| old.get(zone) != new.get(zone)).cloned().collect();
    }
    let names = differing(&old.names, &new.names).into_iter();
    let comes_or_goes = names.filter(|n| old.names.contains_key(*n) != new.names.contains_key(*n));
    comes_or_goes.filter_map(|name| new.zone_of(name)).map(|zone| zone.name.clone()).collect()
}

fn names_by_zone(config: &Config) -> BTreeMap<DnsName, Vec<&DnsName>> {
    let mut names: BTreeMap<DnsName, Vec<&DnsName>> = BTreeMap::new();
    for name in config.names.keys() {
        if let Some(zone) = config.zone_of(name) {
            names.entry(zone.name.clone()).or_default().push(name);
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Generation;
    use crate::bench::{Bench, read};
    use crate::records::update_records::tests::{add, traffic_file, update};
    use gslb_test_traffic::TrafficFile;

    fn config(zones: &[&str], names: &[(&str, u32)]) -> Arc<Config> {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.pool("web");
        file.endpoint("f1", "fra").address("192.0.2.1");
        for zone in zones {
            file.zone(zone)
                .records("@ 60 SOA ns1 host 7 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
        }
        for (name, ttl) in names {
            file.name(name, "web").ttl(*ttl);
        }
        read(&file.finish())
    }

    #[test]
    fn child_zone_that_hides_dynamic_records_raises_the_serial_of_its_parent() {
        let mut child = TrafficFile::extending(traffic_file());
        child.zone("x.a.example").records("@ 60 SOA ns1 host 7 2 3 4 5\n@ 60 NS ns.example.\n");
        let (child, apex) = (child.finish(), "a.example.".parse::<DnsName>().unwrap());
        for (generation, step) in [(Generation::FOURTEENTH, 0), (Generation::FIFTEENTH, 1)] {
            let mut bench = Bench::new(generation, 1, &traffic_file());
            bench.done(update(vec![add("t.x.a.example.", "TXT", "text")]));
            for file in [child.as_str(), &traffic_file()] {
                let before = *bench.state.serials.get(&apex).unwrap();
                bench.put(file);
                assert_eq!(bench.state.serials.get(&apex), Some(&(before + step)));
            }
        }
    }

    #[test]
    fn serial_increases_only_when_names_are_added_or_removed() {
        let (zones, inner) =
            (["a.example", "b.example"], ["a.example", "b.example", "x.a.example"]);
        let names = [("w.a.example", 30), ("w.x.a.example", 30)];
        let old = config(&zones, &names);
        let serials = SharedMap::from_iter(zones.map(|zone| (zone.parse().unwrap(), 40)));
        for (new, expected) in [
            (config(&zones, &names), vec![40, 40]),
            (config(&zones, &[("w.a.example", 60), names[1]]), vec![40, 40]),
            (config(&zones, &names[..1]), vec![41, 40]),
            (config(&zones, &[names[0], names[1], ("n.b.example", 30)]), vec![40, 41]),
            // An unchanged name moves into a new child zone.
            (config(&inner, &names), vec![41, 7, 40]),
        ] {
            let zones = zones_with_other_names(&old, &new);
            let next: Vec<u32> =
                next_serials(&old, &new, &zones, &serials).values().copied().collect();
            assert_eq!(next, expected);
        }
    }
}
