//! The format generation that each setting requires. A setting is committed only once all members support it.
//!
//! The format generations of filter and monitor kinds are in the registries of those kinds. Any other new field or rule
//! needs an entry in this module.

use crate::config::Config;
use crate::error::Faults;
use crate::filter::Filter;
use crate::monitor::{Check, HttpMethod};
use crate::traffic::policy::Policy;
use crate::traffic::pool::Pool;
use crate::{FamilyTiers, Feature, Generation, zone};
use std::sync::Arc;

type Find = fn(&Config, &mut Faults);

/// Features added after format generation 1. Each has a function that reports its uses.
const FEATURES: [(Feature, Find); 25] = [
    (Feature::HiddenRecords, |config, errors| {
        config.zones.values().for_each(|zone| zone::check::hidden_records(zone, errors));
    }),
    (Feature::MixedFamilies, |config, errors| {
        config.pools.values().for_each(|pool| missing_families(pool, errors))
    }),
    (Feature::SecondaryZones, |config, errors| {
        for zone in config.zones.values().filter(|zone| zone.is_secondary()) {
            let message = "secondary zones are possible once every node runs the new version";
            errors.add(format!("zones[{}].primaries", zone.name), message);
        }
    }),
    (Feature::PoolWeights, |config, errors| {
        for pool in config.pools.values().filter(|pool| !pool.weights.is_empty()) {
            let message = "weights of a pool are possible once every node runs the new version";
            errors.add(format!("pools[{}].weights", pool.id), message);
        }
    }),
    (Feature::RegionRecords, |config, errors| {
        for name in config.names.values().filter(|name| !name.records.is_empty()) {
            let message = "records by region are possible once every node runs the new version";
            errors.add(format!("names[{}].records", name.name), message);
        }
    }),
    (Feature::LoadLimits, |config, errors| {
        for region in config.regions.values().filter(|region| region.limits.is_some()) {
            let message = "limits are possible once every node runs the new version";
            errors.add(format!("regions[{}].limits", region.id), message);
        }
    }),
    (Feature::GeoOrder, |config, errors| {
        let has_order = |policy: &&Arc<Policy>| {
            let mut filters = policy.filters.iter();
            filters.any(
                |filter| matches!(filter, Filter::Geo(geo) if geo.rules.iter().any(|r| r.is_order)),
            )
        };
        for policy in config.policies.values().filter(has_order) {
            let message = "`order` in a rule is possible once every node runs the new version";
            errors.add(format!("policies[{}]", policy.id), message);
        }
    }),
    (Feature::CheckDialogues, |config, errors| {
        let is_new = |check: &Check| match check {
            Check::Http(http) => http.method == HttpMethod::Post,
            Check::Tcp(tcp) => !tcp.steps.is_empty(),
            Check::Tls(tls) => tls.starttls.is_some(),
            _ => false,
        };
        for monitor in config.monitors.values().filter(|monitor| is_new(&monitor.check)) {
            let message =
                "`send`, `steps` and `starttls` are possible once every node runs the new version";
            errors.add(format!("monitors[{}]", monitor.id), message);
        }
    }),
    (Feature::HostNames, |config, errors| {
        for (pool, endpoint, host) in config.hosts_to_resolve() {
            let message = format!(
                "the addresses of {host} are looked up once every node runs the new version: until then an alias needs a \
                 `probe` address, and stands alone below the apex"
            );
            errors.add(format!("pools[{}].endpoints[{}]", pool.id, endpoint.id), message);
        }
    }),
    (Feature::EndpointSites, |config, errors| {
        for (pool, endpoint) in config.endpoints().filter(|(_, it)| it.site.is_some()) {
            let message = "`site` of an endpoint is possible once every node runs the new version";
            errors.add(format!("pools[{}].endpoints[{}].site", pool.id, endpoint.id), message);
        }
    }),
    (Feature::EndpointMonitors, |config, errors| {
        for (pool, endpoint) in config.endpoints().filter(|(_, it)| !it.monitor.is_inherited()) {
            let message =
                "`monitor` of an endpoint is possible once every node runs the new version";
            errors.add(format!("pools[{}].endpoints[{}].monitor", pool.id, endpoint.id), message);
        }
    }),
    (Feature::BalancerTls, |config, errors| {
        let is_new = |check: &Check| matches!(check, Check::Balancer(_)) && check.tls().is_some();
        for monitor in config.monitors.values().filter(|monitor| is_new(&monitor.check)) {
            let message = "TLS to a load balancer is possible once every node runs the new version";
            errors.add(format!("monitors[{}].tls", monitor.id), message);
        }
    }),
    (Feature::BalancerFrontends, |config, errors| {
        for monitor in config.monitors.values() {
            if matches!(&monitor.check, Check::Balancer(check) if !check.frontends.is_empty()) {
                let message = "`frontend` is possible once every node runs the new version";
                errors.add(format!("monitors[{}].frontend", monitor.id), message);
            }
        }
    }),
    (Feature::DegradedState, |config, errors| {
        for monitor in config.monitors.values().filter(|monitor| !monitor.degrade.is_default()) {
            let message = "`degrade`, `max_response_time` and `max_errors` are possible after \
                gslbctl cluster finish-upgrade";
            errors.add(format!("monitors[{}]", monitor.id), message);
        }
    }),
    (Feature::Apps, |config, errors| {
        for monitor in config.monitors.values().filter(|monitor| !monitor.apps.is_empty()) {
            let message = "`apps` is possible after gslbctl cluster finish-upgrade";
            errors.add(format!("monitors[{}].apps", monitor.id), message);
        }
    }),
    (Feature::OwnAliases, |config, errors| {
        for pool in config.pools.values().filter(|pool| pool.flatten) {
            let message = "`flatten` is possible after gslbctl cluster finish-upgrade";
            errors.add(format!("pools[{}].flatten", pool.id), message);
        }
    }),
    (Feature::Uplinks, |config, errors| {
        for region in config.regions.values().filter(|region| region.uplink.is_some()) {
            let message = "`uplink` is possible after gslbctl cluster finish-upgrade";
            errors.add(format!("regions[{}].uplink", region.id), message);
        }
    }),
    (Feature::SeveralPools, |config, errors| {
        for name in config.names.values().filter(|name| !name.pools.is_empty()) {
            let message = "`pools` is possible after gslbctl cluster finish-upgrade";
            errors.add(format!("names[{}].pools", name.name), message);
        }
    }),
    (Feature::FamilyFailover, |config, errors| {
        for policy in config.policies.values().filter(|it| it.families == FamilyTiers::Together) {
            let message = "`families` is possible after gslbctl cluster finish-upgrade";
            errors.add(format!("policies[{}].families", policy.id), message);
        }
    }),
    (Feature::DisabledEndpoints, |config, errors| {
        for pool in config.pools.values() {
            for endpoint in &pool.disabled {
                let message = "`enabled` is possible after gslbctl cluster finish-upgrade";
                errors
                    .add(format!("pools[{}].endpoints[{}].enabled", pool.id, endpoint.id), message);
            }
        }
    }),
    (Feature::AutoDegrade, |config, errors| {
        for monitor in config.monitors.values().filter(|monitor| monitor.degrade.is_auto) {
            let message = "\"auto\" is possible after gslbctl cluster finish-upgrade";
            errors.add(format!("monitors[{}].degrade", monitor.id), message);
        }
    }),
    (Feature::Paths, |config, errors| {
        for monitor in config.monitors.values().filter(|monitor| !monitor.sites.is_empty()) {
            let message = "`sites` is possible after gslbctl cluster finish-upgrade";
            errors.add(format!("monitors[{}].sites", monitor.id), message);
        }
    }),
    (Feature::Switchovers, |config, errors| {
        for name in config.names.values().filter(|name| name.single_site) {
            let message = "`single_site` is possible after gslbctl cluster finish-upgrade";
            errors.add(format!("names[{}].single_site", name.name), message);
        }
    }),
    (Feature::Elections, |config, errors| {
        for pool in config.pools.values().filter(|pool| pool.expects_one()) {
            let message = "`expect` is possible after gslbctl cluster finish-upgrade";
            errors.add(format!("pools[{}].expect", pool.id), message);
        }
    }),
    (Feature::UncappedDenials, |config, errors| {
        for zone in config.zones.values().filter(|zone| !zone.cap_negative_ttl) {
            let message = "`cap_negative_ttl` is possible after gslbctl cluster finish-upgrade";
            errors.add(format!("zones[{}].cap_negative_ttl", zone.name), message);
        }
    }),
];

/// Returns the oldest format generation that supports every setting in the configuration.
pub fn required_generation(config: &Config) -> Generation {
    let filters = config.policies.values().flat_map(|policy| &policy.filters);
    let checks = config.monitors.values().map(|monitor| monitor.check.required_generation());
    let rows = FEATURES.iter().filter(|(_, find)| {
        let mut found = Faults::default();
        find(config, &mut found);
        !found.0.is_empty()
    });
    let all = filters
        .map(|filter| filter.required_generation())
        .chain(checks)
        .chain(rows.map(|(feature, _)| feature.generation()));
    all.max().unwrap_or_default()
}

/// Returns an error for each setting that is not supported in the given format generation.
pub fn unsupported_by(generation: Generation, config: &Config) -> Faults {
    let mut errors = Faults::default();
    let mut report = |path: String, (category, keyword): (&str, &str)| {
        errors.add(
            path,
            format!("the {category} {keyword} is possible once every node runs the new version"),
        );
    };
    for policy in config.policies.values() {
        for filter in
            policy.filters.iter().filter(|filter| filter.required_generation() > generation)
        {
            let setting = match filter {
                Filter::SubnetOrder(_) => ("field", "`order` in a subnet rule"),
                _ => ("filter", filter.keyword()),
            };
            report(format!("policies[{}]", policy.id), setting);
        }
    }
    for monitor in
        config.monitors.values().filter(|monitor| monitor.check.required_generation() > generation)
    {
        report(format!("monitors[{}]", monitor.id), ("monitor", monitor.check.keyword()));
    }
    let rows = FEATURES.iter().filter(|(feature, _)| !generation.has(*feature));
    rows.for_each(|(_, find)| find(config, &mut errors));
    errors
}

/// Reports each region that lacks an address family, if another region of the same pool has that family.
fn missing_families(pool: &Pool, errors: &mut Faults) {
    let all = pool.families(None);
    for region in pool.regions() {
        let here = pool.families(Some(region));
        let missing = [(all.v4 && !here.v4, "IPv4"), (all.v6 && !here.v6, "IPv6")];
        for (_, family) in missing.iter().filter(|(is_missing, _)| *is_missing) {
            let message = format!(
                "region {region} has no {family} endpoint but other regions have: possible once every node runs the \
                 new version"
            );
            errors.add(format!("pools[{}]", pool.id), message);
        }
    }
}
