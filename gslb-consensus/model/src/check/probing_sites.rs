//! Checks the monitors that choose their probing sites.

use crate::{Config, Fault, Faults, Target};
use std::collections::{BTreeMap, BTreeSet};

/// Refuses a calculated monitor that would probe from a site which one of its parts excludes.
pub(super) fn check(config: &Config, errors: &mut Faults) {
    for monitor in config.monitors.values() {
        for part in config.leaves(monitor).into_iter().filter(|it| !it.sites.is_empty()) {
            if monitor.sites.is_empty() || !monitor.sites.iter().all(|it| part.probes_from(it)) {
                let message = format!(
                    "one node runs all parts of a calculated monitor: set the same `sites` as in {}",
                    part.id
                );
                errors.add(format!("monitors[{}]", monitor.id), message);
            }
        }
    }
}

/// Returns one note for each monitor with `sites` behind a name with manual failback.
pub(super) fn notes(config: &Config) -> Vec<Fault> {
    let has_sites = config.monitors.values().any(|it| !it.sites.is_empty());
    let (mut found, mut seen) = (BTreeMap::new(), BTreeSet::new());
    for name in config.names.values().filter(|it| has_sites && config.manual_order(it).is_some()) {
        let mut pending = Vec::from_iter(name.pool_ids());
        while let Some(id) = pending.pop() {
            let Some(pool) = config.pools.get(id).filter(|_| seen.insert(id)) else { continue };
            found.extend(
                config
                    .monitors_in(pool)
                    .filter(|it| !it.sites.is_empty())
                    .map(|it| (&it.id, &name.name)),
            );
            for endpoint in &pool.endpoints {
                if let Target::Alias(host) = &endpoint.target {
                    pending.extend(config.names.get(host).into_iter().flat_map(|it| it.pool_ids()));
                }
            }
        }
    }

    let mut notes = Vec::new();
    for (monitor, name) in found {
        let message = format!(
            "if these sites fail with their nodes, the endpoints count only as degraded, and {name} has manual \
             failback: an operator must then run gslbctl switchover"
        );
        notes.push(Fault::new(format!("monitors[{monitor}].sites"), message));
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the errors or notes on a name whose calculated monitor has `outer`, and whose only part has `inner`.
    fn findings(inner: &str, outer: &str, resume: &str) -> String {
        let text = format!(
            "regions = [{{ id = 'fra' }}]
            zones = [{{ name = 'z.example', records = \"@ 60 SOA n.example. h 1 60 60 60 60\\n@ 60 NS n.example.\" }}]
            monitors = [{{ {inner} id = 'a', kind = 'icmp' }}, {{ {outer} id = 'm', kind = 'calculated', of = ['a'] }}]
            pools = [{{ id = 'p', monitor = 'm', endpoints = [{{ id = 'e', region = 'fra', address = '10.0.0.1' }}] }}]
            policies = [{{ id = 'o', filters = [{{ kind = 'failover', order = ['fra'], resume = '{resume}' }}] }}]
            names = [{{ name = 'db.z.example', pool = 'p', policy = 'o' }}]"
        );
        match crate::document::read(&text, None, &|_| Err(String::new())) {
            Ok(config) => crate::check::check_new(&config)
                .0
                .iter()
                .chain(&notes(&config))
                .map(Fault::to_string)
                .collect(),
            Err(errors) => errors.to_string(),
        }
    }

    #[test]
    fn mistakes_and_manual_failback_are_reported() {
        let fra = "sites = ['fra'],";
        assert_eq!(findings(fra, "sites = [' fra'],", "auto"), "");
        for (inner, outer, resume, expected) in [
            ("", fra, "manual", "an operator must"),
            (fra, "", "auto", "the same `sites` as in a"),
            ("", "sites = [],", "auto", "at least one node"),
            ("", "sites = ['fra'], min_regions = 2,", "auto", "could never be down"),
        ] {
            let found = findings(inner, outer, resume);
            assert!(found.contains(expected), "{found}");
        }
    }
}
