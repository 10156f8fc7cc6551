//! Describes the names that a new configuration would remove, with their query rates.

use gslb_api::{Removal, RemovedName};
use gslb_data_path::demand::QueryRates;
use gslb_model::{Config, DnsName};
use std::collections::BTreeMap;

/// Maximum number of zones, and of names, that a removal report lists.
const LISTED_MAX: usize = 100;

fn has_records(config: &Config, name: &DnsName) -> bool {
    config.zone_of(name).is_some_and(|zone| zone.records.at_owner(name).next().is_some())
}

/// Describes `removed_names`, which are pairs of zone apex and name.
pub(super) fn removal(
    old: &Config,
    new: &Config,
    removed_names: &[(DnsName, DnsName)],
    rates: &QueryRates,
) -> Removal {
    let steered = old.names.keys().filter(|name| !has_records(old, name)).count();
    let owners: usize = old.zones.values().map(|zone| zone.records.by_owner().count().max(1)).sum();
    let mut removal =
        Removal { names: removed_names.len(), of: owners + steered, ..Removal::default() };
    let lost = old.zones.keys().filter(|apex| !new.zones.contains_key(*apex));
    let mut zones: BTreeMap<&DnsName, f64> = lost.map(|apex| (apex, 0.0)).collect();
    for (apex, name) in removed_names {
        let rate = rates.name_rate(name);
        if rate > 0.0 {
            removal.queries += rate;
            removal.queried.push(RemovedName { name: name.to_string(), queries: rate });
            zones.entry(apex).and_modify(|all| *all += rate);
        }
    }
    let line = |(apex, queries): (&DnsName, f64)| RemovedName { name: apex.to_string(), queries };
    removal.zones = zones.into_iter().map(line).collect();
    for lines in [&mut removal.zones, &mut removal.queried] {
        lines.sort_by(|a, b| b.queries.total_cmp(&a.queries));
        lines.truncate(LISTED_MAX);
    }
    removal
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{as_served, declared};
    use gslb_data_path::compare::compare_names;
    use gslb_state::State;
    use gslb_test_traffic::TrafficFile;

    fn config(zones: &[(&str, &str)], names: &[&str]) -> State {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.pool("web");
        file.endpoint("f1", "fra").address("192.0.2.1");
        for (zone, records) in zones {
            let soa = "@ 60 SOA ns1 host 1 3600 600 86400 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n";
            file.zone(zone).records(format!("{soa}{records}"));
        }
        for name in names {
            file.name(name, "web");
        }
        declared(&file.finish())
    }

    fn removed(old: &State, new: &State) -> Vec<(DnsName, DnsName)> {
        compare_names(&as_served(old), &as_served(new)).removed_names().to_vec()
    }

    fn removal_with_rates(old: &State, new: &State, rates: &[(&str, f64)]) -> Removal {
        let rates =
            rates.iter().map(|(name, rate)| (name.parse::<DnsName>().unwrap(), 1_u16, *rate));
        removal(&old.config, &new.config, &removed(old, new), &rates.collect())
    }

    #[test]
    fn name_counts_as_removed_only_if_unanswered() {
        let shop = ("shop.example", "a 60 A 192.0.2.1\na 60 TXT x\nb 60 A 192.0.2.1\n");
        let old = config(&[shop, ("old.example", "")], &["www.shop.example", "old.example"]);
        assert!(removed(&old, &old).is_empty());
        // A name is not removed if its address changes, or if a static record replaces its steering.
        let moved = "a 5 A 192.0.2.9\nb 60 A 192.0.2.1\nwww 60 A 192.0.2.9\n";
        let new = config(&[("shop.example", moved), ("old.example", "")], &["old.example"]);
        assert!(removed(&old, &new).is_empty());
        let fewer = config(&[("shop.example", "b 60 A 192.0.2.1\n")], &[]);
        let lost =
            removal_with_rates(&old, &fewer, &[("www.shop.example.", 3.0), ("old.example.", 0.5)]);
        assert_eq!((lost.names, lost.of, lost.queries), (4, 7, 3.5));
        let lines = |lines: &[RemovedName]| -> Vec<(String, f64)> {
            lines.iter().map(|line| (line.name.clone(), line.queries)).collect()
        };
        assert_eq!(lines(&lost.zones), [("old.example.".to_owned(), 0.5)]);
        let queried = [("www.shop.example.".to_owned(), 3.0), ("old.example.".to_owned(), 0.5)];
        assert_eq!(lines(&lost.queried), queried);
    }
}
