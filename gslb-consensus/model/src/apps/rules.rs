//! The content and the size that an app's file may have.

use crate::limits::{APP_ENDPOINTS_MAX, APP_OBJECTS_MAX, APP_PROBES_PER_S_MAX};
use crate::{Config, Faults, Target};

/// The number of addresses that a host name is assumed to have, for the limit on probes.
const ADDRESSES_PER_HOST: u64 = 4;

/// Checks that a configuration has no zones, regions or places.
pub fn contains_only_app_objects(own: &Config) -> Faults {
    let mut errors = Faults::default();
    let zones = own.zones.keys().map(|apex| format!("zones[{apex}]"));
    let regions = own.regions.keys().map(|id| format!("regions[{id}]"));
    let places = own.places.iter().map(|place| format!("places[{}]", place.prefix));
    for path in zones.chain(regions).chain(places) {
        errors.add(
            path,
            "an app has only monitors, pools, policies and names: put this into the main file",
        );
    }
    errors
}

/// Checks a new file of an app. `config` is the whole configuration with the objects of `own`.
pub fn app_errors(own: &Config, config: &Config) -> Faults {
    let mut errors = contains_only_app_objects(own);
    for (id, monitor) in &own.monitors {
        for (field, is_set) in
            [("allow", !monitor.allow.is_empty()), ("apps", !monitor.apps.is_empty())]
        {
            if is_set {
                errors.add(
                    format!("monitors[{id}].{field}"),
                    "only a monitor of the main file can set this",
                );
            }
        }
    }
    let objects = own.monitors.len() + own.pools.len() + own.policies.len() + own.names.len();
    let counts = [
        ("monitors, pools, policies and names", objects, APP_OBJECTS_MAX),
        ("endpoints", own.endpoints().count(), APP_ENDPOINTS_MAX),
    ];
    for (kind, count, max) in counts.into_iter().filter(|(_, count, max)| count > max) {
        errors.add("", format!("the app has {count} {kind}; the limit is {max}"));
    }
    let rate = probes_per_second(own, config);
    if rate > APP_PROBES_PER_S_MAX {
        let message = format!(
            "the app needs {rate} probes per second; the limit is {APP_PROBES_PER_S_MAX}: raise the `interval` of its \
             monitors"
        );
        errors.add("", message);
    }
    errors
}

fn probes_per_second(own: &Config, config: &Config) -> u64 {
    let mut per_million_s = 0;
    for (pool, endpoint) in own.endpoints() {
        let addresses = match endpoint.probe_target() {
            Target::Address(_) => 1,
            Target::Alias(_) => ADDRESSES_PER_HOST,
        };
        let leaves = config.monitor_of(pool, endpoint).into_iter().flat_map(|it| config.leaves(it));
        for monitor in leaves.filter(|monitor| monitor.check.sends_probes()) {
            per_million_s += addresses * 1_000_000_000 / monitor.interval_ms.max(1);
        }
    }
    per_million_s.div_ceil(1_000_000)
}
