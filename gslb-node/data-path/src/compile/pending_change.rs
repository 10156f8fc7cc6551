//! Combines the slow-to-compile part of one state (its structure) with the traffic state of a later state.
//!
//! The *structure* takes long to compile: the configuration, records, keys, latency table and GeoIP data. The *traffic
//! state* only changes decision tables: health, overrides, weights, drills and load shedding. While a new structure is
//! being built, a node serves the previous structure with the latest traffic state.

use super::pool::changed_pools::keep_removed_objects;
use gslb_model::{Config, Endpoint, EndpointId, Pool, PoolId, differing};
use gslb_state::{HealthTable, Override, OverrideKind, OverrideTarget, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The result of combining two states.
#[derive(Debug)]
pub struct Combined {
    pub state: State,
    /// Whether an override was deferred for some pool. This happens if the override would take out the pool's last
    /// region, and the replacement region exists only in the pending configuration.
    pub defers_override: bool,
}

/// Returns `latest` with the configuration and records of `active`, but with its own keys, latency table and GeoIP data.
pub fn with_zones_of(latest: &State, active: &State) -> Combined {
    let mut combined = with_structure_of(latest, active);
    combined.state.dnssec = Arc::clone(&latest.dnssec);
    combined.state.latency = Arc::clone(&latest.latency);
    combined.state.places = Arc::clone(&latest.places);
    combined
}

/// Returns `latest` with the structure of `active`.
///
/// If the new configuration removes or changes an object, the object keeps its health, overrides and other traffic
/// state from `active`. The values in `latest` would be wrong: a removed object has none, and the health of a changed
/// endpoint refers to its new address.
pub fn with_structure_of(latest: &State, active: &State) -> Combined {
    let mut state = latest.clone().with_structure(active.structure());
    // A structure is compiled for the steering rules of one generation.
    (state.config_index, state.generation) = (active.config_index, active.generation);
    keep_excluded_addresses(&mut state, active, latest);
    keep_failed_hosts(&mut state, active, latest);
    if Arc::ptr_eq(&latest.config, &active.config) {
        return Combined { state, defers_override: false };
    }
    let pending = &*latest.config;
    keep_endpoint_states(&mut state, active, pending);
    keep_weights(&mut state, active, pending);
    keep_removed_objects(&mut state, active, pending);
    let defers_override = defer_overrides(&mut state, active, latest);
    Combined { state, defers_override }
}

/// Returns whether `pending` changes or removes a pool of the active configuration.
fn is_changed(pool: &Arc<Pool>, pending: &Config) -> bool {
    pending.pools.get(&pool.id) != Some(pool)
}

fn keep_endpoint_states(state: &mut State, active: &State, pending: &Config) {
    let is_still_probed = |endpoint: &Endpoint| {
        pending.endpoint(&endpoint.id).is_some_and(|(pool, new)| {
            pool.is_monitored(new) && new.target == endpoint.target && new.probe == endpoint.probe
        })
    };
    let keeps_state = |id: &&EndpointId| {
        let found = active.config.endpoint(id);
        found
            .is_some_and(|(pool, endpoint)| !is_still_probed(endpoint) && is_changed(pool, pending))
    };
    let (health, shares) = (Arc::clone(&state.health), Arc::clone(&state.server_shares));
    for id in active.health.agreed.differing(&health.agreed).map(|it| it.key).filter(keeps_state) {
        copy_health(&mut state.health, active, id);
    }
    for id in differing(&active.server_shares, &shares).into_iter().filter(keeps_state) {
        copy_entry(Arc::make_mut(&mut state.server_shares), &active.server_shares, id);
    }
}

/// Keeps excluding the addresses that `active` still serves and whose health `latest` has dropped with the address.
fn keep_excluded_addresses(state: &mut State, active: &State, latest: &State) {
    for id in differing(&active.excluded_addresses, &latest.excluded_addresses) {
        let alias = latest.config.endpoint(id).filter(|(_, it)| latest.alias_of(it).is_some());
        let current = alias.and_then(|(_, it)| latest.answer_addresses(it)).unwrap_or_default();
        let excluded = active.excluded_addresses.get(id).into_iter().flatten();
        for (address, exclusion) in excluded.filter(|(address, _)| !current.contains(address)) {
            let all = Arc::make_mut(&mut state.excluded_addresses);
            all.entry(id.clone()).or_default().insert(*address, *exclusion);
        }
    }
}

/// Keeps an endpoint down if it has recovered only because its host name has other addresses than `active` serves.
fn keep_failed_hosts(state: &mut State, active: &State, latest: &State) {
    if active.has_same_hosts(latest) {
        return;
    }
    for (_, endpoint @ Endpoint { id, .. }) in active.config.endpoints_with_host_names() {
        let has_moved = || {
            let both = active.answer_addresses(endpoint).zip(latest.answer_addresses(endpoint));
            both.is_some_and(|(old, new)| !old.iter().any(|address| new.contains(address)))
        };
        if !active.health.is_up(id) && latest.health.is_up(id) && has_moved() {
            copy_health(&mut state.health, active, id);
        }
    }
}

fn copy_entry<V: Clone>(
    map: &mut BTreeMap<EndpointId, V>,
    source: &BTreeMap<EndpointId, V>,
    id: &EndpointId,
) {
    match source.get(id) {
        Some(value) => map.insert(id.clone(), value.clone()),
        None => map.remove(id),
    };
}

fn copy_health(table: &mut Arc<HealthTable>, source: &State, id: &EndpointId) {
    let committed = &mut Arc::make_mut(table).agreed;
    match source.health.agreed.get(id) {
        Some(health) => committed.insert(id.clone(), health.clone()),
        None => committed.remove(id),
    };
}

/// Restores the runtime weights that the pending configuration clears. They must stay in effect until that
/// configuration is served.
fn keep_weights(state: &mut State, active: &State, pending: &Config) {
    for (key, set) in active.weights.iter() {
        let (pool, region) = &key;
        let stays = pending.regions.get(region).is_some_and(|new| new.weight == set.declared)
            && pool.as_ref().is_none_or(|pool| pending.pool_reaches(pool, region));
        if !stays && state.weights.get(&key).is_none() {
            Arc::make_mut(&mut state.weights).put(key, Some(set.clone()));
        }
    }
}

/// Defers each new override that would take out the last region of a pool, if the pending configuration gives that pool
/// a replacement region. Returns whether any override was deferred.
fn defer_overrides(state: &mut State, active: &State, latest: &State) -> bool {
    let is_up = |state: &State, pool: &Pool| state.regions_in(pool).values().any(|r| r.is_up());
    let is_stranded = |pool: &&Arc<Pool>| {
        latest.config.pools.get(&pool.id).is_some_and(|new| is_up(latest, new))
            && !is_up(state, pool)
            && is_up(active, pool)
    };
    let config = &active.config;
    let is_new = |(target, set): &(&OverrideTarget, &Override)| {
        let was_out =
            active.overrides.get(*target).is_some_and(|old| old.kind != OverrideKind::ForceUp);
        !was_out && set.kind != OverrideKind::ForceUp
    };
    let new: Vec<_> = latest.overrides.iter().filter(is_new).collect();
    let affected = new.iter().flat_map(|(target, _)| affected_pools(config, target));
    let affected: BTreeMap<&PoolId, &Arc<Pool>> = affected.map(|pool| (&pool.id, pool)).collect();
    let changed = affected.into_values().filter(|pool| is_changed(pool, &latest.config));
    let stranded: BTreeSet<&PoolId> = changed.filter(is_stranded).map(|pool| &pool.id).collect();
    let mut is_deferred = false;
    for (target, set) in new {
        let strands = match target {
            OverrideTarget::Region(region) => {
                stranded.iter().any(|pool| config.pool_reaches(pool, region))
            }
            OverrideTarget::Pool(pool, _) => stranded.contains(pool),
            OverrideTarget::Endpoint(id) => {
                config.endpoint(id).is_some_and(|(pool, _)| stranded.contains(&pool.id))
            }
        };
        if !strands {
            continue;
        }
        is_deferred = true;
        let overrides = Arc::make_mut(&mut state.overrides);
        overrides.remove(target);
        // If a region override is deferred for some pools, still apply it immediately to the region's other pools.
        if let OverrideTarget::Region(region) = target {
            let pools = config.pools.keys().filter(|pool| !stranded.contains(pool));
            for pool in pools.filter(|pool| config.pool_reaches(pool, region)) {
                overrides.insert(OverrideTarget::Pool(pool.clone(), region.clone()), set.clone());
            }
        }
    }
    is_deferred
}

/// Returns the pools whose endpoints an override applies to.
fn affected_pools<'c>(config: &'c Config, target: &OverrideTarget) -> Vec<&'c Arc<Pool>> {
    match target {
        OverrideTarget::Region(region) => {
            config.pools.values().filter(|pool| config.pool_reaches(&pool.id, region)).collect()
        }
        OverrideTarget::Pool(pool, _) => config.pools.get(pool).into_iter().collect(),
        OverrideTarget::Endpoint(id) => {
            config.endpoint(id).map(|(pool, _)| pool).into_iter().collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{set_health, state, two_regions, with_override};
    use gslb_model::RegionId;
    use gslb_state::command::{PutConfig, SetWeight};
    use gslb_state::{Command, EndpointState};
    use gslb_test_traffic::TrafficFile;

    fn applied(before: &State, configuration: &str) -> State {
        before.dry_run(Command::PutConfig(PutConfig::new(state(configuration).config))).unwrap()
    }

    fn endpoint_state(state: &State, id: &str) -> EndpointState {
        let (pool, endpoint) = state.config.endpoint(&id.parse().unwrap()).unwrap();
        state.endpoint_state(pool, endpoint).0
    }

    const F2: &str =
        "[[pools.endpoints]]\nid = \"f2\"\nregion = \"fra\"\naddress = \"192.0.2.2\"\n";

    #[test]
    fn new_health_applies_to_the_active_configuration() {
        let active = state(&two_regions());
        let mut latest = applied(&active, &two_regions().replace(F2, ""));
        set_health(&mut latest, &["i1"], false);
        assert!(!latest.has_same_structure(&active) && !latest.has_same_traffic(&active));
        let combined = with_structure_of(&latest, &active).state;
        assert!(combined.has_same_structure(&active));
        assert_eq!(endpoint_state(&combined, "i1"), EndpointState::Sick);
    }

    #[test]
    fn removed_endpoint_stays_down_or_drained() {
        let mut down = state(&two_regions());
        set_health(&mut down, &["f2"], false);
        let drained = with_override(&state(&two_regions()), "f2", OverrideKind::Drain);
        for (active, expected) in [(down, EndpointState::Sick), (drained, EndpointState::Drained)] {
            let latest = applied(&active, &two_regions().replace(F2, ""));
            assert_eq!(endpoint_state(&with_structure_of(&latest, &active).state, "f2"), expected);
        }
    }

    #[test]
    fn new_address_health_does_not_affect_old_address() {
        for (was_up, expected) in [(true, EndpointState::Up), (false, EndpointState::Sick)] {
            let mut active = state(&two_regions());
            set_health(&mut active, &["f2"], was_up);
            let mut latest = applied(&active, &two_regions().replace("192.0.2.2", "192.0.2.9"));
            set_health(&mut latest, &["f2"], !was_up);
            assert_eq!(endpoint_state(&with_structure_of(&latest, &active).state, "f2"), expected);
            let latest = with_override(&latest, "f2", OverrideKind::Drain);
            let combined = with_structure_of(&latest, &active).state;
            assert_eq!(endpoint_state(&combined, "f2"), EndpointState::Drained);
        }
    }

    #[test]
    fn failed_host_recovers_only_with_an_address_that_is_served() {
        let text = two_regions().replace("address = \"192.0.2.2\"", "alias = \"lb.example.net\"");
        let resolved = |address: &str, up| {
            let mut state = state(&text);
            let host = ("lb.example.net".parse().unwrap(), vec![address.parse().unwrap()]);
            state.hosts = Arc::new([host].into());
            set_health(&mut state, &["f2"], up);
            state
        };
        let active = resolved("192.0.2.8", false);
        for (address, expected) in
            [("192.0.2.8", EndpointState::Up), ("192.0.2.9", EndpointState::Sick)]
        {
            let combined = with_structure_of(&resolved(address, true), &active).state;
            assert_eq!(endpoint_state(&combined, "f2"), expected);
        }
    }

    #[test]
    fn runtime_weight_lasts_until_config_is_served() {
        let fra: RegionId = "fra".parse().unwrap();
        let set = SetWeight {
            region: fra.clone(),
            pool: None,
            weight: Some(0),
            reason: "t".into(),
            dial: false,
            limit: None,
            app: None,
            earlier: Vec::new(),
        };
        let active = state(&two_regions()).dry_run(Command::SetWeight(set)).unwrap();
        let latest =
            applied(&active, &two_regions().replace("id = \"fra\"", "id = \"fra\"\nweight = 7"));
        assert_eq!(latest.region_weight(&fra), 7);
        assert_eq!(with_structure_of(&latest, &active).state.region_weight(&fra), 0);
    }

    #[test]
    fn drain_deferred_only_where_replacement_is_pending() {
        let mut file = TrafficFile::extending(two_regions());
        file.pool("small");
        file.endpoint("s1", "fra").address("192.0.2.7");
        let text = file.finish();
        let active = state(&text);
        let mut file = TrafficFile::extending(text);
        file.endpoint("s2", "iad").address("192.0.2.8");
        let latest = applied(&active, &file.finish());
        let latest = with_override(&latest, "fra", OverrideKind::Drain);
        let mut combined = with_structure_of(&latest, &active);
        for _ in 0..2 {
            assert!(combined.defers_override);
            assert_eq!(endpoint_state(&combined.state, "s1"), EndpointState::Up);
            assert_eq!(endpoint_state(&combined.state, "f1"), EndpointState::Drained);
            combined = with_structure_of(&latest, &combined.state);
        }
    }
}
