//! The format generation that each setting requires. A setting is committed only once all members support it.
//!
//! Each kind of filter or monitor has its generation in its own table. Any other new field or rule needs a row here.

use crate::config::Config;
use crate::error::Faults;
use crate::filter::Filter;
use crate::monitor::{Check, HttpMethod};
use crate::traffic::policy::Policy;
use crate::traffic::pool::Pool;
use crate::zone;
use std::sync::Arc;

type Find = fn(&Config, &mut Faults);

/// Features added after the first format. Each row has the required generation and a function that reports uses of the
/// feature.
const SINCE: [(u16, Find); 9] = [
    (13, |config, faults| {
        config.zones.values().for_each(|zone| zone::check::hidden_records(zone, faults));
    }),
    (13, |config, faults| config.pools.values().for_each(|pool| missing_families(pool, faults))),
    (14, |config, faults| {
        for zone in config.zones.values().filter(|zone| zone.is_secondary()) {
            let what = "secondary zones are possible once every node runs the new version";
            faults.add(format!("zones[{}].primaries", zone.name), what);
        }
    }),
    (14, |config, faults| {
        for pool in config.pools.values().filter(|pool| !pool.weights.is_empty()) {
            let what = "weights of a pool are possible once every node runs the new version";
            faults.add(format!("pools[{}].weights", pool.id), what);
        }
    }),
    (14, |config, faults| {
        for name in config.names.values().filter(|name| !name.records.is_empty()) {
            let what = "records by region are possible once every node runs the new version";
            faults.add(format!("names[{}].records", name.name), what);
        }
    }),
    (14, |config, faults| {
        for region in config.regions.values().filter(|region| region.limits.is_some()) {
            let what = "limits are possible once every node runs the new version";
            faults.add(format!("regions[{}].limits", region.id), what);
        }
    }),
    (14, |config, faults| {
        let has_order = |policy: &&Arc<Policy>| {
            let mut filters = policy.filters.iter();
            filters.any(|of| matches!(of, Filter::Geo(geo) if geo.rules.iter().any(|r| r.is_order)))
        };
        for policy in config.policies.values().filter(has_order) {
            let what = "`order` in a rule is possible once every node runs the new version";
            faults.add(format!("policies[{}]", policy.id), what);
        }
    }),
    (14, |config, faults| {
        let is_new = |check: &Check| match check {
            Check::Http(http) => http.method == HttpMethod::Post,
            Check::Tcp(tcp) => !tcp.steps.is_empty(),
            Check::Tls(tls) => tls.starttls.is_some(),
            _ => false,
        };
        for monitor in config.monitors.values().filter(|monitor| is_new(&monitor.check)) {
            let what =
                "`send`, `steps` and `starttls` are possible once every node runs the new version";
            faults.add(format!("monitors[{}]", monitor.id), what);
        }
    }),
    (14, |config, faults| {
        for (pool, endpoint, host) in config.looked_up() {
            let what = format!(
                "the addresses of {host} are looked up once every node runs the new version: until then an alias needs a \
                 `probe` address, and stands alone below the apex"
            );
            faults.add(format!("pools[{}].endpoints[{}]", pool.id, endpoint.id), what);
        }
    }),
];

/// Returns the oldest format generation that supports every setting in the configuration.
pub fn since(config: &Config) -> u16 {
    let filters = config.policies.values().flat_map(|policy| &policy.filters);
    let checks = config.monitors.values().map(|monitor| monitor.check.since());
    let rows = SINCE.iter().filter(|(_, find)| {
        let mut found = Faults::default();
        find(config, &mut found);
        !found.0.is_empty()
    });
    let all =
        filters.map(|filter| filter.since()).chain(checks).chain(rows.map(|(since, _)| *since));
    all.max().unwrap_or(1)
}

/// Returns an error for each setting that members of the given generation do not support.
pub fn unknown_to(generation: u16, config: &Config) -> Faults {
    let mut faults = Faults::default();
    let mut kind = |path: String, (of, word): (&str, &str)| {
        faults
            .add(path, format!("the {of} {word} is possible once every node runs the new version"));
    };
    for policy in config.policies.values() {
        for filter in policy.filters.iter().filter(|filter| filter.since() > generation) {
            kind(format!("policies[{}]", policy.id), ("filter", filter.word()));
        }
    }
    for monitor in config.monitors.values().filter(|of| of.check.since() > generation) {
        kind(format!("monitors[{}]", monitor.id), ("monitor", monitor.check.word()));
    }
    let rows = SINCE.iter().filter(|(since, _)| *since > generation);
    rows.for_each(|(_, find)| find(config, &mut faults));
    faults
}

/// Reports regions that lack an address family that other regions of their pool have.
fn missing_families(pool: &Pool, faults: &mut Faults) {
    let all = pool.families(None);
    for region in pool.regions() {
        let here = pool.families(Some(region));
        let missing = [(all.v4 && !here.v4, "IPv4"), (all.v6 && !here.v6, "IPv6")];
        for (_, family) in missing.iter().filter(|(is_missing, _)| *is_missing) {
            let what = format!(
                "region {region} has no {family} endpoint but other regions have: possible once every node runs the \
                 new version"
            );
            faults.add(format!("pools[{}]", pool.id), what);
        }
    }
}
