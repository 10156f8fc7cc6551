//! Checks a whole configuration, except its steered names.

use super::{
    equal_regions, fences, held_fallbacks, host_names, names, pool_weights, same_endpoints,
    unheard_limits,
};
use crate::config::Config;
use crate::error::{Fault, Faults};
use crate::filter::Filter;
use crate::limits;
use crate::monitor::{Check, Monitor};
use crate::traffic::endpoint::{Endpoint, Target};
use crate::traffic::policy::Policy;
use crate::traffic::pool::Pool;
use crate::traffic::steered::SteeredName;
use crate::{differing, zone};
use std::collections::BTreeSet;
use std::sync::Arc;

pub fn check(config: &Config) -> Faults {
    let mut faults = Faults::default();
    counts(config, &mut faults);
    for zone in config.zones.values().filter(|zone| zone.primaries().is_none()) {
        zone::check::check(zone, &mut faults);
    }
    check_monitors(config, &mut faults);
    config.pools.values().for_each(|pool| check_pool(config, pool, &mut faults));
    check_endpoint_ids(config, &mut faults);
    check_policies(config, &mut faults);
    names::check(config, config.names.values(), &mut faults);
    let mut prefixes = BTreeSet::new();
    for place in config.places.iter() {
        if !prefixes.insert(place.prefix) {
            faults.add(format!("places[{}]", place.prefix), "this prefix is declared twice");
        }
    }
    faults
}

/// Validates `next`, given a valid previous configuration. If only steered names differ, only the changed names are
/// checked.
pub fn check_next(sound: &Config, next: &Config) -> Faults {
    let Config { zones, regions, monitors, pools, policies, names: _, places } = next;
    let is_rest_same = (zones == &sound.zones && regions == &sound.regions)
        && (monitors == &sound.monitors && pools == &sound.pools)
        && (policies == &sound.policies && places == &sound.places);
    if !is_rest_same {
        return check(next);
    }
    let mut faults = Faults::default();
    names::check(next, changed_names(sound, next), &mut faults);
    faults
}

/// Returns the steered names that are new or changed in `new`.
fn changed_names<'c>(
    old: &'c Config,
    new: &'c Config,
) -> impl Iterator<Item = &'c Arc<SteeredName>> {
    differing(&old.names, &new.names).into_iter().filter_map(|name| new.names.get(name))
}

/// Runs the checks that apply only to new traffic files. A committed configuration may violate them, and every node
/// must still accept it.
pub fn check_new(config: &Config) -> Faults {
    let mut faults = Faults::default();
    names::check_hints(config, &mut faults);
    pool_weights::check(config, &mut faults);
    fences::check(config, &mut faults);
    host_names::check_aliases(config, &mut faults);
    host_names::check_addresses(config, &mut faults);
    host_names::check_names(config, &mut faults);
    config.zones.values().for_each(|zone| zone::check::check_new(zone, config, &mut faults));
    faults
}

/// Returns warnings about records that are never served and other likely mistakes.
pub fn warnings(config: &Config) -> Vec<Fault> {
    let of_zones = config.zones.values().flat_map(|zone| zone::check::warnings(zone, config));
    let of_pools = same_endpoints::notes(config).into_iter().chain(held_fallbacks::notes(config));
    let of_others = equal_regions::notes(config).into_iter().chain(unheard_limits::notes(config));
    of_zones.chain(of_pools).chain(of_others).collect()
}

fn counts(config: &Config, faults: &mut Faults) {
    let records = config.zones.values().map(|z| z.records.len()).sum();
    for (what, count, most) in [
        ("zones", config.zones.len(), limits::ZONES_MAX),
        ("regions", config.regions.len(), limits::REGIONS_MAX),
        ("endpoints", config.endpoints().count(), limits::ENDPOINTS_MAX),
        ("records", records, limits::RECORDS_MAX),
        ("places", config.places.len(), limits::PLACES_MAX),
    ] {
        if count > most {
            faults.add(what, format!("{count} are declared; at most {most} are served"));
        }
    }
}

fn check_pool(config: &Config, pool: &Pool, faults: &mut Faults) {
    let path = format!("pools[{}]", pool.id);
    if pool.endpoints.is_empty() {
        faults.add(&path, "a pool has at least one endpoint");
    }
    if let Some(monitor) = pool.monitor.as_ref().filter(|m| !config.monitors.contains_key(*m)) {
        faults.add(format!("{path}.monitor"), format!("there is no monitor {monitor}"));
    }
    for (region, endpoints) in pool.endpoints_by_region() {
        if !config.regions.contains_key(region) {
            let mut here = endpoints.iter();
            let first = here.next().map_or_else(String::new, |of| format!("[{}].region", of.id));
            let others = match here.count() {
                0 => String::new(),
                count => format!(" (named by {count} more of this pool)"),
            };
            let what = format!("there is no region {region}{others}");
            faults.add(format!("{path}.endpoints{first}"), what);
        }
        let count = endpoints.len();
        if count > limits::ENDPOINTS_PER_REGION_MAX {
            faults.add(
                &path,
                format!(
                    "region {region} has {count} endpoints; at most {} are served",
                    limits::ENDPOINTS_PER_REGION_MAX
                ),
            );
        }
        if usize::from(pool.min_healthy) > count {
            faults.add(
                format!("{path}.min_healthy"),
                format!("region {region} has only {count} endpoints: it could never be up"),
            );
        }
    }
    let monitor = pool.monitor.as_ref().and_then(|id| config.monitors.get(id));
    for leaf in monitor.iter().flat_map(|monitor| config.leaves(monitor)) {
        pool.endpoints.iter().for_each(|e| check_probe(e, leaf, &path, faults));
    }
}

fn check_probe(endpoint: &Endpoint, monitor: &Monitor, path: &str, faults: &mut Faults) {
    let at = || format!("{path}.endpoints[{}]", endpoint.id);
    match endpoint.probed_at() {
        Target::Address(address) if monitor.check.is_sent() => {
            if let Err(kind) = monitor.may_probe(address) {
                let id = &monitor.id;
                let what = format!(
                    "probes to {address} are refused: monitor {id} would have to `allow` {:?}",
                    kind.word()
                );
                faults.add(at(), what);
            }
        }
        _ => {}
    }
}

/// Checks that the inputs of each calculated monitor exist, are listed once, and are not calculated themselves.
fn check_monitors(config: &Config, faults: &mut Faults) {
    for monitor in config.monitors.values() {
        let Check::Calculated(calculated) = &monitor.check else { continue };
        let path = format!("monitors[{}].of", monitor.id);
        let mut seen = BTreeSet::new();
        for id in &calculated.of {
            match config.monitors.get(id).map(|other| &other.check) {
                None => faults.add(&path, format!("there is no monitor {id}")),
                Some(Check::Calculated(_)) => {
                    faults.add(&path, format!("{id} is calculated itself: name what it looks at"));
                }
                Some(_) if !seen.insert(id) => {
                    faults.add(&path, format!("{id} is named twice"));
                }
                Some(_) => {}
            }
        }
    }
}

fn check_endpoint_ids(config: &Config, faults: &mut Faults) {
    let mut seen = BTreeSet::new();
    for (pool, endpoint) in config.endpoints() {
        let path = format!("pools[{}].endpoints[{}]", pool.id, endpoint.id);
        if !seen.insert(&endpoint.id) {
            faults.add(&path, "an endpoint id is declared twice");
        }
        if config.regions.contains_key(endpoint.id.as_str()) {
            faults.add(&path, "an endpoint cannot have the id of a region: commands name both");
        }
    }
}

fn check_policies(config: &Config, faults: &mut Faults) {
    for policy in config.policies.values() {
        let mut named: BTreeSet<&crate::RegionId> = BTreeSet::new();
        named.extend(policy.filters.iter().flat_map(Filter::regions));
        for region in named.into_iter().filter(|r| !config.regions.contains_key(*r)) {
            faults.add(format!("policies[{}]", policy.id), format!("there is no region {region}"));
        }
        check_failover(policy, faults);
        let fences = policy.filters.iter().filter(|filter| matches!(filter, Filter::Fence(_)));
        if fences.count() > 1 {
            let what = "a policy has one `fence`: put the rules together";
            faults.add(format!("policies[{}].filters", policy.id), what);
        }
        if policy.has_fence() && policy.all_down.pool().is_some() {
            let path = format!("policies[{}].fallback_pool", policy.id);
            faults.add(path, "with a `fence` the fallback must be addresses");
        }
        if let Some(pool) = policy.all_down.pool().filter(|id| !config.pools.contains_key(*id)) {
            let path = format!("policies[{}].fallback_pool", policy.id);
            faults.add(path, format!("there is no pool {pool}"));
        }
    }
}

/// Checks that no other filter of a policy conflicts with its failover tiers.
fn check_failover(policy: &Policy, faults: &mut Faults) {
    let tiered = |filter: &Filter| matches!(filter, Filter::Failover(f) if !f.is_plain());
    let Some(position) = policy.filters.iter().position(tiered) else { return };
    let path = format!("policies[{}].filters[{position}]", policy.id);
    let is_failover = |filter: &&Filter| matches!(filter, Filter::Failover(_));
    if policy.filters.iter().filter(is_failover).count() > 1 {
        faults.add(&path, "a policy whose tiers share what is asked has no other failover filter");
    }
    let draws = |filter: &&Filter| {
        matches!(filter, Filter::Weighted | Filter::Weights(_) | Filter::Sticky | Filter::All)
    };
    if let Some(filter) = policy.filters.iter().take(position).find(draws) {
        let word = filter.word();
        faults.add(
            &path,
            format!("`{word}` before it leaves no tiers: what it draws is split no more"),
        );
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn addresses_in_an_https_record_beside_a_steered_name_are_refused() {
        for (hints, is_fine) in [
            ("alpn=h2", true),
            ("alpn=h2 ipv4hint=192.0.2.1", false),
            ("ipv6hint=2001:db8::1", false),
        ] {
            let text = format!(
                "[[zones]]\nname = \"a.example\"\nrecords = \"\"\"\n@ 60 SOA ns1 host 1 2 3 4 5\n\
                 @ 60 NS ns1\nns1 60 A 192.0.2.53\nwww 60 HTTPS 1 . {hints}\n\"\"\"\n[[regions]]\n\
                 id = \"fra\"\n[[pools]]\nid = \"web\"\nendpoints = [{{ id = \"f1\", region = \"fra\", \
                 address = \"192.0.2.1\" }}]\n[[names]]\nname = \"www.a.example\"\npool = \"web\"\n"
            );
            let read = crate::document::read_new(&text, None, &|_| Err(String::new()));
            let doubts = read.unwrap().doubts;
            assert_eq!(doubts.is_empty(), is_fine, "{hints}: {doubts:?}");
            assert!(is_fine || doubts[0].message.contains("RFC 9460 7.3"), "{doubts:?}");
        }
    }
}
