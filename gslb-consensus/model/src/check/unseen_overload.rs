//! Notes the pools in which `degrade = "auto"` could overload a region without noticing it.

use crate::config::Config;
use crate::error::Fault;
use crate::traffic::steered::SteeredName;
use crate::{Endpoint, Filter, Pool, Target};
use std::collections::{BTreeMap, BTreeSet};

/// Returns one note for each monitor with `"auto"` that checks such a pool.
pub(super) fn notes(config: &Config) -> Vec<Fault> {
    let has_auto = config.monitors.values().any(|it| it.degrade.is_auto);
    let (mut found, mut seen) = (BTreeMap::new(), BTreeSet::new());
    for name in config.names.values().take_while(|_| has_auto) {
        let is_new = !name.pools.is_empty() || seen.insert((&name.pool, &name.policy));
        let active = if is_new { active_endpoints(config, name, true) } else { Vec::new() };
        if BTreeSet::from_iter(active.iter().map(|(_, it)| &it.region)).len() < 2 {
            continue;
        }
        for (pool, endpoint) in active {
            let monitors =
                config.monitor_of(pool, endpoint).map(|it| config.leaves(it)).unwrap_or_default();
            let is_watched = monitors
                .iter()
                .any(|it| it.sheds_errors() || it.degrade.errors_per_mille.is_some())
                || config
                    .regions
                    .get(&endpoint.region)
                    .is_some_and(|it| it.capacity.is_some() || it.limits.is_some());
            if let Some(monitor) = monitors.into_iter().find(|it| it.degrade.is_auto && !is_watched)
            {
                found.entry(&monitor.id).or_insert((&pool.id, &endpoint.region));
            }
        }
    }

    let mut notes = Vec::new();
    for (monitor, (pool, region)) in found {
        let message = format!(
            "the clients of a slow region could overload {region} in pool {pool}, and a fast health check would not show \
             it; give each active region a `capacity`, or add a load balancer's monitor that counts errors, with degrade = \"auto\""
        );
        notes.push(Fault::new(format!("monitors[{monitor}].degrade"), message));
    }
    notes
}

/// Returns the endpoints that get clients while all is well. With `expands`, aliases count as the names behind them.
fn active_endpoints<'c>(
    config: &'c Config,
    name: &'c SteeredName,
    expands: bool,
) -> Vec<(&'c Pool, &'c Endpoint)> {
    let first_tier =
        match name.policy.as_ref().and_then(|id| config.policies.get(id)?.filters.first()) {
            Some(Filter::Failover(order)) => order.tiers.first(),
            _ => None,
        };
    let pools = name.pool_ids().filter(|id| name.entry_of(id).is_none_or(|it| it.weight > 0));
    let mut found = Vec::new();
    for pool in pools.filter_map(|id| config.pools.get(id)) {
        for it in pool.endpoints.iter().filter(|it| {
            pool.weights.get(&it.region) != Some(&0)
                && first_tier.is_none_or(|tier| tier.regions.contains(&it.region))
        }) {
            match &it.target {
                Target::Alias(host) if expands && let Some(inner) = config.names.get(host) => {
                    found.extend(active_endpoints(config, inner, false));
                }
                _ => found.push((&**pool, it)),
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use crate::document;

    #[test]
    fn active_regions_need_a_capacity_or_a_load_balancers_monitor() {
        let file = r#"
            regions = [{ id = "fra", weight = 100 }, { id = "iad", weight = 100 }]
            monitors = [{ id = "m", kind = "http", degrade = "auto" }]
            pools = [{ id = "web", monitor = "m", endpoints = [
                { id = "a", region = "fra", address = "192.0.2.1" },
                { id = "b", region = "iad", address = "192.0.2.2" },
            ] }]
            policies = [{ id = "p", filters = [{ kind = "weighted" }] }]
            names = [{ name = "www.z.example", pool = "web", policy = "p" }]
            zones = [{ name = "z.example", records = "@ 60 SOA ns.example. h.example. 1 7200 900 1209600 60\n@ 60 NS ns.example." }]
        "#;
        for (from, to, count) in [
            ("", "", 1),
            ("auto", "20%", 0),
            ("weight = 100", "capacity = 100", 0),
            ("\"fra\", weight", "\"fra\", capacity", 1),
            ("http", "haproxy", 0),
            ("http", "nginx", 1),
            ("\"weighted\"", "\"failover\", order = [\"fra\", \"iad\"]", 0),
        ] {
            let config =
                document::read(&file.replace(from, to), None, &|_| Err(String::new())).unwrap();
            assert_eq!(super::notes(&config).len(), count, "{to}");
        }
    }
}
