//! Checks a whole configuration, except its steered names.

use super::{
    elections, equal_regions, families, fences, held_fallbacks, host_names, names, pool_weights,
    same_endpoints, single_site, unmonitored_limits,
};
use crate::config::Config;
use crate::error::{Fault, Faults, ObjectKind};
use crate::filter::Filter;
use crate::limits;
use crate::monitor::{Check, Monitor};
use crate::traffic::endpoint::{Endpoint, EndpointMonitor, Target};
use crate::traffic::policy::Policy;
use crate::traffic::pool::Pool;

use crate::{differing, zone};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub fn check(config: &Config) -> Faults {
    let mut errors = Faults::default();
    check_counts(config, &mut errors);
    for zone in config.zones.values().filter(|zone| !zone.is_secondary()) {
        zone::check::check(zone, &mut errors);
    }
    check_monitors(config, &mut errors);
    config.pools.values().for_each(|pool| check_pool(config, pool, &mut errors));
    check_endpoint_ids(config, &mut errors);
    check_policies(config, &mut errors);
    names::check(config, config.names.values(), &mut errors);
    errors.0.extend(single_site::check(config).0);
    errors.0.extend(elections::check(config).0);
    let mut prefixes = BTreeSet::new();
    for patch in config.places.iter() {
        if !prefixes.insert(patch.prefix) {
            errors.add(format!("places[{}]", patch.prefix), "this prefix is declared twice");
        }
    }
    errors
}

/// Returns the same errors as [`check`], given a valid previous configuration. If the zones, regions and places are the
/// same, only the objects that a change can affect are checked.
pub fn check_next(previous: &Config, next: &Config) -> Faults {
    let Config { zones, regions, monitors, pools, policies, names, places } = next;
    if zones != &previous.zones
        || regions != &previous.regions
        || places != &previous.places
        || !single_site::check(next).0.is_empty()
        || !elections::check(next).0.is_empty()
    {
        return check(next);
    }
    let changed_pools = BTreeSet::from_iter(differing(&previous.pools, pools));
    let has_same_monitors = *monitors == previous.monitors;
    let mut changed_policies = BTreeSet::from_iter(differing(&previous.policies, policies));
    let mut errors = Faults::default();
    if changed_pools.is_empty() && has_same_monitors && changed_policies.is_empty() {
        let changed = differing(&previous.names, names).into_iter();
        names::check(next, changed.filter_map(|name| names.get(name)), &mut errors);
        return errors;
    }

    check_counts(next, &mut errors);
    check_monitors(next, &mut errors);
    check_policies(next, &mut errors);
    for pool in pools.values().filter(|pool| !has_same_monitors || changed_pools.contains(&pool.id))
    {
        check_pool(next, pool, &mut errors);
    }
    let falls_back =
        |policy: &&Arc<Policy>| policy.all_down.pool().is_some_and(|id| changed_pools.contains(id));
    changed_policies.extend(policies.values().filter(falls_back).map(|policy| &policy.id));
    let changed_names = BTreeSet::from_iter(differing(&previous.names, names));
    let affected = names.values().filter(|name| {
        name.pool_ids().any(|id| changed_pools.contains(id))
            || name.policy.as_ref().is_some_and(|id| changed_policies.contains(id))
            || changed_names.contains(&name.name)
    });
    names::check(next, affected, &mut errors);

    let mut seen = BTreeSet::new();
    let is_unique = |Endpoint { id, .. }: &'_ Endpoint| {
        !regions.contains_key(id.as_str())
            && previous.endpoint(id).is_none_or(|(pool, _)| changed_pools.contains(&pool.id))
    };
    let mut endpoints =
        changed_pools.iter().filter_map(|id| pools.get(*id)).flat_map(|pool| &pool.endpoints);
    // Errors are replicated, so their order must be that of the whole check.
    match errors.0.is_empty()
        && endpoints.all(|endpoint| is_unique(endpoint) && seen.insert(&endpoint.id))
    {
        true => errors,
        false => check(next),
    }
}

/// Runs the checks that apply only to new traffic files. A committed configuration may fail these checks, and every
/// node must still accept that configuration.
pub fn check_new(config: &Config) -> Faults {
    let mut errors = Faults::default();
    names::check_hints(config, &mut errors);
    pool_weights::check(config, &mut errors);
    super::region_records::check_regexps(config, &mut errors);
    fences::check(config, &mut errors);
    super::probing_sites::check(config, &mut errors);
    host_names::check_aliases(config, &mut errors);
    host_names::check_addresses(config, &mut errors);
    host_names::check_names(config, &mut errors);
    config.zones.values().for_each(|zone| zone::check::check_new(zone, config, &mut errors));
    errors
}

/// Returns warnings about records that are never served and other likely mistakes.
///
/// A warning fails `validate --strict`, so new advice about settings of a released version belongs in [`notes`].
pub fn warnings(config: &Config) -> Vec<Fault> {
    let zone_warnings = config.zones.values().flat_map(|zone| zone::check::warnings(zone, config));
    let pool_warnings =
        same_endpoints::warnings(config).into_iter().chain(held_fallbacks::warnings(config));
    let other_warnings =
        equal_regions::warnings(config).into_iter().chain(unmonitored_limits::warnings(config));
    zone_warnings
        .chain(pool_warnings)
        .chain(other_warnings)
        .chain(families::unequal_pools(config))
        .collect()
}

/// Returns advice that does not fail `validate --strict`.
pub fn notes(config: &Config) -> Vec<Fault> {
    [
        families::standbys_with_ipv6(config),
        host_names::fenced_fallbacks(config),
        super::probing_sites::notes(config),
    ]
    .concat()
}

fn check_counts(config: &Config, errors: &mut Faults) {
    let records = config.zones.values().map(|z| z.records.len()).sum();
    for (section, count, max) in [
        ("zones", config.zones.len(), limits::ZONES_MAX),
        ("regions", config.regions.len(), limits::REGIONS_MAX),
        ("endpoints", config.declared_endpoint_count(), limits::ENDPOINTS_MAX),
        ("records", records, limits::RECORDS_MAX),
        ("places", config.places.len(), limits::PLACES_MAX),
    ] {
        if count > max {
            errors.add(section, format!("{count} are declared; at most {max} are served"));
        }
    }
}

fn check_pool(config: &Config, pool: &Pool, errors: &mut Faults) {
    let path = format!("pools[{}]", pool.id);
    if !pool.disabled.is_empty() {
        check_disabled(config, pool, &path, errors);
    } else if pool.endpoints.is_empty() {
        errors.add(&path, "a pool has at least one endpoint");
    }
    if let Some(monitor) = pool.monitor.as_ref().filter(|m| !config.monitors.contains_key(*m)) {
        errors.0.push(Fault::missing(
            format!("{path}.monitor"),
            ObjectKind::Monitor,
            monitor.as_str(),
        ));
    }
    for (region, endpoints) in pool.endpoints_by_region() {
        if !config.regions.contains_key(region) {
            let mut here = endpoints.iter();
            let first = here
                .next()
                .map_or_else(String::new, |endpoint| format!("[{}].region", endpoint.id));
            let others = match here.count() {
                0 => String::new(),
                count => format!(" (named by {count} more of this pool)"),
            };
            let mut error = Fault::missing(
                format!("{path}.endpoints{first}"),
                ObjectKind::Region,
                region.as_str(),
            );
            error.message.push_str(&others);
            errors.0.push(error);
        }
        let count = endpoints.len();
        if count > limits::ENDPOINTS_PER_REGION_MAX {
            errors.add(
                &path,
                format!(
                    "region {region} has {count} endpoints; at most {} are served",
                    limits::ENDPOINTS_PER_REGION_MAX
                ),
            );
        }
        if usize::from(pool.min_healthy) > count {
            let endpoints =
                if pool.disabled.is_empty() { "endpoints" } else { "enabled endpoints" };
            errors.add(
                format!("{path}.min_healthy"),
                format!("region {region} has only {count} {endpoints}: it could never be up"),
            );
        }
    }
    let mut by_monitor: BTreeMap<_, Vec<&Endpoint>> = BTreeMap::new();
    for endpoint in &pool.endpoints {
        check_own_monitor(config, pool, endpoint, errors);
        check_site(config, pool, endpoint, errors);
        by_monitor.entry(pool.monitor_of(endpoint)).or_default().push(endpoint);
    }
    for (id, endpoints) in by_monitor {
        let monitor = id.and_then(|id| config.monitors.get(id));
        for leaf in monitor.iter().flat_map(|monitor| config.leaves(monitor)) {
            endpoints.iter().for_each(|endpoint| check_probe(endpoint, leaf, &path, errors));
        }
    }
}

/// Checks a pool with disabled endpoints. The other checks of an endpoint run when it is enabled.
fn check_disabled(config: &Config, pool: &Pool, path: &str, errors: &mut Faults) {
    if pool.endpoints.is_empty() {
        errors
            .add(path, "a pool needs an enabled endpoint: remove the pool from its names instead");
    }
    let mut ids = BTreeSet::from_iter(pool.endpoints.iter().map(|it| &it.id));
    for endpoint @ Endpoint { id, region, .. } in &pool.disabled {
        let path = format!("{path}.endpoints[{id}]");
        if !ids.insert(id) {
            errors.add(&path, "an endpoint id is declared twice");
        }
        if !config.regions.contains_key(region) {
            errors.0.push(Fault::missing(
                format!("{path}.region"),
                ObjectKind::Region,
                region.as_str(),
            ));
        }
        check_site(config, pool, endpoint, errors);
    }
}

fn check_site(config: &Config, pool: &Pool, endpoint: &Endpoint, errors: &mut Faults) {
    if let Some(site) = endpoint.site.as_ref().filter(|site| !config.regions.contains_key(*site)) {
        let path = format!("pools[{}].endpoints[{}].site", pool.id, endpoint.id);
        errors.0.push(Fault::missing(path, ObjectKind::Region, site.as_str()));
    }
}

fn check_own_monitor(config: &Config, pool: &Pool, endpoint: &Endpoint, errors: &mut Faults) {
    let EndpointMonitor::Own(monitor) = &endpoint.monitor else { return };
    let path = format!("pools[{}].endpoints[{}].monitor", pool.id, endpoint.id);
    if !config.monitors.contains_key(monitor) {
        errors.0.push(Fault::missing(path, ObjectKind::Monitor, monitor.as_str()));
    } else if pool.monitor.is_none() {
        let message = "the pool has no monitor to replace: set `monitor` in the pool, and `monitor = false` in the \
             endpoints that need no health check";
        errors.add(path, message);
    }
}

fn check_probe(endpoint: &Endpoint, monitor: &Monitor, path: &str, errors: &mut Faults) {
    let at = || format!("{path}.endpoints[{}]", endpoint.id);
    match endpoint.probe_target() {
        Target::Address(address) if monitor.check.sends_probes() => {
            if let Err(kind) = monitor.may_probe(address) {
                let id = &monitor.id;
                let message = format!(
                    "probes to {address} are refused: monitor {id} would have to `allow` {:?}",
                    kind.keyword()
                );
                errors.add(at(), message);
            }
        }
        _ => {}
    }
}

/// Checks that the inputs of each calculated monitor exist, are listed once, and are not calculated themselves.
fn check_monitors(config: &Config, errors: &mut Faults) {
    for monitor in config.monitors.values() {
        let Check::Calculated(calculated) = &monitor.check else { continue };
        let path = format!("monitors[{}].of", monitor.id);
        let mut seen = BTreeSet::new();
        for id in &calculated.of {
            match config.monitors.get(id).map(|other| &other.check) {
                None => errors.0.push(Fault::missing(&path, ObjectKind::Monitor, id.as_str())),
                Some(Check::Calculated(_)) => {
                    errors.add(&path, format!("{id} is calculated itself: name what it looks at"));
                }
                Some(_) if !seen.insert(id) => {
                    errors.add(&path, format!("{id} is named twice"));
                }
                Some(_) => {}
            }
        }
    }
}

fn check_endpoint_ids(config: &Config, errors: &mut Faults) {
    let mut seen = BTreeSet::new();
    for (pool, endpoint) in config.endpoints() {
        let path = format!("pools[{}].endpoints[{}]", pool.id, endpoint.id);
        if !seen.insert(&endpoint.id) {
            errors.add(&path, "an endpoint id is declared twice");
        }
        if config.regions.contains_key(endpoint.id.as_str()) {
            errors.add(&path, "an endpoint cannot have the id of a region: commands name both");
        }
    }
}

fn check_policies(config: &Config, errors: &mut Faults) {
    for policy in config.policies.values() {
        let mut named: BTreeSet<&crate::RegionId> = BTreeSet::new();
        named.extend(policy.filters.iter().flat_map(Filter::regions));
        for region in named.into_iter().filter(|r| !config.regions.contains_key(*r)) {
            errors.0.push(Fault::missing(
                format!("policies[{}]", policy.id),
                ObjectKind::Region,
                region.as_str(),
            ));
        }
        check_failover(policy, errors);
        let fences = policy.filters.iter().filter(|filter| matches!(filter, Filter::Fence(_)));
        if fences.count() > 1 {
            let message = "a policy has one `fence`: put the rules together";
            errors.add(format!("policies[{}].filters", policy.id), message);
        }
        if policy.has_fence() && policy.all_down.pool().is_some() {
            let path = format!("policies[{}].fallback_pool", policy.id);
            errors.add(path, "with a `fence` the fallback must be addresses");
        }
        if let Some(pool) = policy.all_down.pool().filter(|id| !config.pools.contains_key(*id)) {
            let path = format!("policies[{}].fallback_pool", policy.id);
            errors.0.push(Fault::missing(path, ObjectKind::Pool, pool.as_str()));
        }
    }
}

/// Checks that no other filter of a policy conflicts with its failover tiers.
fn check_failover(policy: &Policy, errors: &mut Faults) {
    let tiered = |filter: &Filter| matches!(filter, Filter::Failover(f) if !f.is_plain());
    let Some(position) = policy.filters.iter().position(tiered) else { return };
    let path = format!("policies[{}].filters[{position}]", policy.id);
    let is_failover = |filter: &&Filter| matches!(filter, Filter::Failover(_));
    if policy.filters.iter().filter(is_failover).count() > 1 {
        errors.add(&path, "a policy whose tiers share what is asked has no other failover filter");
    }
    let draws = |filter: &&Filter| {
        matches!(filter, Filter::Weighted | Filter::Weights(_) | Filter::Sticky | Filter::All)
    };
    if let Some(filter) = policy.filters.iter().take(position).find(draws) {
        let word = filter.keyword();
        errors.add(
            &path,
            format!("`{word}` before it leaves no tiers: what it draws is split no more"),
        );
    }
}

#[cfg(test)]
mod tests {
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn address_hints_at_steered_name_are_rejected() {
        for (hints, is_fine) in [
            ("alpn=h2", true),
            ("alpn=h2 ipv4hint=192.0.2.1", false),
            ("ipv6hint=2001:db8::1", false),
        ] {
            let mut file = TrafficFile::default();
            file.zone("a.example").records(format!(
                "@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\nwww 60 HTTPS 1 . {hints}\n"
            ));
            file.region("fra");
            file.pool("web");
            file.endpoint("f1", "fra").address("192.0.2.1");
            file.name("www.a.example", "web");
            let read = crate::document::read_new(&file.finish(), None, &|_| Err(String::new()));
            let errors = read.unwrap().strict_errors;
            assert_eq!(errors.is_empty(), is_fine, "{hints}: {errors:?}");
            assert!(is_fine || errors[0].message.contains("RFC 9460 7.3"), "{errors:?}");
        }
    }
}
