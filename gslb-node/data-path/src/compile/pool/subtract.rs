//! Determines the endpoints that a node removes from its answers, based on its own probes, while it is cut off from the
//! cluster.
//!
//! ```text
//! committed: up, own probes: down --+-- a healthy region remains in the pool --> the endpoint counts as down
//!                                   +-- no healthy region remains -------------> each name decides
//! ```
//!
//! The probes of a single cut-off node are unreliable, because its own network may be broken. They add endpoints
//! only if everything in service fails (`State::rescuable`). Otherwise they only remove endpoints.
//!
//! The node removes the endpoints that fail its probes only if the pool has at least
//! one **sound** region. Otherwise only the names that have a sound region in another pool leave them.
//!
//! A region is sound if it stays up without the failed endpoints, has a nonzero weight, and is not awaiting failback.
//! The node's probes must also find at least one of the region's endpoints up. Finally, the share of the region's
//! endpoints that fail must not exceed the pool's `brake` setting (the mass-failure brake).
//!
//! The node removes an address behind a host name only if another address of the same endpoint and family passes its
//! probes. If all addresses of one family fail, the endpoint must have a passing address of the other family, and
//! another endpoint of the pool must pass in the failed family. That shows that the node's own network is not the cause.

use gslb_model::{EndpointId, Pool, PoolId, RegionId, Target};
use gslb_state::addresses::Exclusion;
use gslb_state::{EndpointState, Health, State, StateSource, Subject};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The node's own probe verdicts: `true` for up and `false` for down. Subjects without a verdict are absent.
pub type OwnVerdicts = BTreeMap<Subject, bool>;

/// Local probe results for the endpoints of a region that are up in the committed state.
#[derive(Default)]
struct LocalCounts {
    /// Number of endpoints that the node's own probes find down.
    down: usize,
    /// Number of endpoints that the node's own probes find up.
    up: usize,
    /// Number of endpoints that would remain in the answers.
    remaining: usize,
}

/// The effect of the node's own probes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtracted {
    /// The endpoints and addresses that the node has removed (down) or rescued (up) for all names.
    pub health: BTreeMap<Subject, Health>,
    /// The value of `State::own_results`, by which each name can leave a pool without a sound region.
    pub results: BTreeMap<EndpointId, bool>,
}

/// Returns the endpoints that the node's own probes remove from the answers of `state`, or return to them.
pub fn subtracted(state: &State, own: &OwnVerdicts, now_ms: u64) -> Subtracted {
    if own.is_empty() {
        return Subtracted::default();
    }
    // Skip pools whose mass-failure brake is engaged. The cluster already distrusts their probe results.
    let is_eligible =
        |pool: &&Arc<Pool>| pool.monitor.is_some() && state.brakes.since(&pool.id).is_none();
    let pools = state.config.pools.values().filter(is_eligible);
    let mut results = BTreeMap::new();
    let endpoints = pools.flat_map(|pool| changes_in_pool(state, pool, own, now_ms, &mut results));
    let addresses = removable_addresses(state, own).into_iter().map(|subject| (subject, false));
    let subjects = endpoints.map(|(id, up)| (id.into(), up)).chain(addresses);
    let health = subjects
        .map(|(subject, up)| (subject, Health::new(up, if up { now_ms } else { state.time_ms })))
        .collect();
    if results.values().all(|passes| *passes) {
        results.clear();
    }
    Subtracted { health, results }
}

fn removable_addresses(state: &State, own: &OwnVerdicts) -> Vec<Subject> {
    // Returns the endpoint and the family of an address that is in the committed answers.
    let group = |subject: &Subject| {
        let (id, address) = (&subject.endpoint, subject.address?);
        let is_out = state.excluded_addresses.get(id).is_some_and(|all| all.contains_key(&address));
        let (pool, endpoint) = state.config.endpoint(id)?;
        let is_kept = state.is_forced_up(pool, endpoint) || state.brakes.since(&pool.id).is_some();
        (!is_out && !is_kept).then(|| (id.clone(), address.is_ipv4()))
    };
    let with_verdict = |up: bool| own.iter().filter(move |it| *it.1 == up).map(|it| it.0);
    let live: BTreeSet<(EndpointId, bool)> = with_verdict(true).filter_map(group).collect();
    let mut replacements: BTreeMap<(&PoolId, bool), bool> = BTreeMap::new();
    let mut removed = Vec::new();
    for subject in with_verdict(false) {
        let Some((id, is_v4)) = group(subject) else { continue };
        let Some((pool, _)) = state.config.endpoint(&id) else { continue };
        let find = || has_live_endpoint(state, pool, own, &live, is_v4);
        if live.contains(&(id.clone(), is_v4))
            || (live.contains(&(id.clone(), !is_v4))
                && *replacements.entry((&pool.id, is_v4)).or_insert_with(find))
        {
            removed.push(subject.clone());
        }
    }
    removed
}

/// Returns whether a region that takes traffic has an endpoint that passes the node's probes in one address family.
/// `live` holds the endpoints with a host name and their passing families (`true` for IPv4).
fn has_live_endpoint(
    state: &State,
    pool: &Pool,
    own: &OwnVerdicts,
    live: &BTreeSet<(EndpointId, bool)>,
    is_v4: bool,
) -> bool {
    let regions = state.regions_in(pool);
    pool.endpoints.iter().any(|endpoint| {
        let passes = match endpoint.target {
            Target::Address(address) => {
                let has_passed = own.get(&Subject::from(&endpoint.id)) == Some(&true);
                address.is_ipv4() == is_v4 && (has_passed || !pool.is_monitored(endpoint))
            }
            Target::Alias(_) => live.contains(&(endpoint.id.clone(), is_v4)),
        };
        let region = regions.get(&endpoint.region);
        passes
            && state.endpoint_state(pool, endpoint).0 == EndpointState::Up
            && region.is_some_and(|it| it.is_up() && it.weight > 0 && !it.awaits_failback)
    })
}

/// Returns `state` with these endpoints and addresses removed or rescued. Overrides that are in effect take precedence.
pub fn without(state: &Arc<State>, local: &Subtracted) -> Arc<State> {
    if *local == Subtracted::default() {
        return Arc::clone(state);
    }
    let mut state = State { own_results: Arc::new(local.results.clone()), ..State::clone(state) };
    for (Subject { endpoint, address }, health) in &local.health {
        if let Some(address) = address {
            let excluded = Arc::make_mut(&mut state.excluded_addresses);
            excluded.entry(endpoint.clone()).or_default().insert(*address, Exclusion::Down);
        } else if health.up {
            state.rescue(endpoint, health.since_ms);
        } else {
            Arc::make_mut(&mut state.health).agreed.insert(endpoint.clone(), health.clone());
        }
    }
    Arc::new(state)
}

/// Returns the endpoints of a pool whose health changes, each with its local verdict. Adds the failed endpoints
/// and their possible replacements to `results`.
fn changes_in_pool<'p>(
    state: &State,
    pool: &'p Pool,
    own: &OwnVerdicts,
    now_ms: u64,
    results: &mut BTreeMap<EndpointId, bool>,
) -> Vec<(&'p EndpointId, bool)> {
    let mut regions: BTreeMap<&RegionId, LocalCounts> = BTreeMap::new();
    let mut removed = Vec::new();
    for endpoint in &pool.endpoints {
        let counts = regions.entry(&endpoint.region).or_default();
        let (EndpointState::Up, reason) = state.endpoint_state(pool, endpoint) else { continue };
        let own = own.get(&Subject::from(&endpoint.id));
        counts.up += usize::from(own == Some(&true) || !pool.is_monitored(endpoint));
        counts.down += usize::from(own == Some(&false));
        // An endpoint that an operator forced up is never removed.
        if own == Some(&false) && matches!(reason, StateSource::Probes | StateSource::NoVerdictYet)
        {
            removed.push((&endpoint.id, false));
        } else {
            counts.remaining += 1;
        }
    }
    let brake_percent = usize::from(pool.brake.percent());
    let view = state.regions_in(pool);
    let is_sound = |(region, counts): &(&&RegionId, &LocalCounts)| {
        view.get(*region).is_some_and(|summary| {
            let takes_traffic = summary.weight > 0
                && !summary.awaits_failback
                && !state.is_held_back(&pool.id, region);
            takes_traffic
                && counts.remaining >= summary.needs
                && counts.up > 0
                && counts.down * 100 <= summary.up * brake_percent
        })
    };
    let sound = BTreeSet::from_iter(regions.iter().filter(is_sound).map(|(region, _)| *region));
    let in_sound = pool.endpoints.iter().filter(|it| sound.contains(&it.region));
    results.extend(in_sound.map(|it| (it.id.clone(), true)));
    results.extend(removed.iter().map(|(id, _)| (EndpointId::clone(id), false)));
    if !sound.is_empty() {
        return removed;
    }
    let rescuable = state.rescuable(pool, own, now_ms);
    results.extend(rescuable.iter().map(|it| (it.id.clone(), true)));
    let rescued = rescuable.iter().filter(|it| {
        state.endpoint_state(pool, it).0 != EndpointState::Up
            || state.is_held_back(&pool.id, &it.region)
    });
    removed.extend(rescued.map(|it| (&it.id, true)));
    if rescuable.is_empty() { Vec::new() } else { removed }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{self, set_health};
    use gslb_state::{Brake, Override, OverrideKind, OverrideTarget};
    use gslb_test_traffic::TrafficFile;

    /// Returns a traffic file whose pool has the additional lines in `settings`.
    fn traffic_file(settings: &str) -> String {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        file.region("sin").weight(0);
        file.monitor("m", "icmp");
        file.pool("web").raw(settings);
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.endpoint("f2", "fra").address("192.0.2.2");
        file.endpoint("i1", "iad").address("192.0.2.3");
        file.endpoint("i2", "iad").address("192.0.2.4");
        file.endpoint("s1", "sin").address("192.0.2.5");
        file.finish()
    }

    fn state(pool: &str) -> State {
        State { time_ms: 7, ..tests::state(&traffic_file(pool)) }
    }

    fn subject(id: &str) -> Subject {
        id.parse::<EndpointId>().unwrap().into()
    }

    fn set_override(state: &mut State, target: OverrideTarget, kind: OverrideKind) {
        Arc::make_mut(&mut state.overrides).insert(target, Override::anonymous(kind));
    }

    /// Returns the IDs of the endpoints that the local verdicts in `own` remove. For example, `f1- i1+` means that the
    /// node finds endpoint `f1` down and endpoint `i1` up.
    fn removed(state: &State, own: &str) -> String {
        let own = own.split_whitespace().map(|verdict| {
            let (id, up) = verdict.split_at(2);
            (subject(id), up == "+")
        });
        let taken = subtracted(state, &own.collect(), 0);
        taken.health.keys().map(Subject::to_string).collect::<Vec<_>>().join(" ")
    }

    const MONITORED: &str = "monitor = \"m\"";

    #[test]
    fn dead_family_of_a_host_name_is_removed_if_another_endpoint_serves_it() {
        let file = traffic_file(MONITORED)
            .replace("address = \"192.0.2.1\"", "alias = \"lb.example.net\"");
        let state = tests::state(&file);
        let at = |text: &str| Subject::at(&"f1".parse().unwrap(), text.parse().unwrap());
        // Region `sin` has weight 0, so it does not replace the failed address.
        for (other, is_v6_up, expected) in [("i1", true, 1), ("s1", true, 0), ("i1", false, 0)] {
            let own = [
                (at("198.51.100.1"), false),
                (at("2001:db8::1"), is_v6_up),
                (subject(other), true),
            ];
            assert_eq!(
                subtracted(&state, &own.into(), 0).health.len(),
                expected,
                "{other} {is_v6_up}"
            );
        }
    }

    #[test]
    fn local_probes_remove_only_with_sound_region() {
        let half = "monitor = \"m\"\nmin_healthy = \"100%\"";
        let free = "monitor = \"m\"\nbrake = \"off\"";
        for (pool, own, expected) in [
            (MONITORED, "f1+ f2+ i1+ i2+ s1+", ""),
            (MONITORED, "f1- f2+ i1+ i2+ s1+", "f1"),
            (MONITORED, "f1- f2- i1+ i2+ s1+", "f1 f2"),
            // Region `fra` fails entirely, and half of region `iad` fails. Region `iad` is still up, so all three
            // failed endpoints are removed. More failures in `iad` would exceed the threshold of the mass-failure
            // brake.
            (MONITORED, "f1- f2- i1- i2+ s1+", "f1 f2 i1"),
            // Region `iad` needs both its endpoints, so only region `sin` with weight 0 would remain. No endpoint is
            // removed.
            (half, "f1- f2- i1- i2+ s1+", ""),
            (half, "f1- f2- i1+ i2+ s1-", "f1 f2 s1"),
            // No endpoint is removed if all endpoints are down, or if only the endpoint in the region with weight 0 is
            // up.
            (MONITORED, "f1- f2- i1- i2- s1-", ""),
            (MONITORED, "f1- f2- i1- i2- s1+", ""),
            // No endpoint is removed until the node finds at least one endpoint up, because the node may have lost all
            // connectivity.
            (MONITORED, "f1-", ""),
            (MONITORED, "f1- f2-", ""),
            (MONITORED, "f1- f2- i1+", "f1 f2"),
            (free, "f1- f2- i1- i2+", "f1 f2 i1"),
            ("", "f1- f2+ i1+ i2+ s1+", ""),
        ] {
            assert_eq!(removed(&state(pool), own), expected, "{pool}: {own}");
        }
    }

    #[test]
    fn failures_beyond_brake_remove_nothing() {
        for (brake, expected) in [("50%", "f1 i1"), ("49%", ""), ("off", "f1 i1")] {
            let pool = format!("monitor = \"m\"\nbrake = \"{brake}\"");
            assert_eq!(removed(&state(&pool), "f1- f2+ i1- i2+"), expected, "{brake}");
        }
    }

    #[test]
    fn local_probes_never_restore_endpoints() {
        let mut state = state(MONITORED);
        set_health(&mut state, &["f1"], false);
        let drained = OverrideTarget::Endpoint("i1".parse().unwrap());
        set_override(&mut state, drained, OverrideKind::Drain);
        let state = Arc::new(state);
        let own = ["f1", "f2", "i1", "i2", "s1"].map(|id| (subject(id), id != "i2"));
        let out = subtracted(&state, &own.into(), 0);
        assert!(out.health.keys().eq([&subject("i2")]));
        let without = without(&state, &out);
        let pool = &state.config.pools["web"];
        let states = |state: &State| {
            pool.endpoints.iter().map(|e| state.endpoint_state(pool, e).0).collect::<Vec<_>>()
        };
        use EndpointState::{Drained, Sick, Up};
        assert_eq!(states(&state), [Sick, Up, Drained, Up, Up]);
        assert_eq!(states(&without), [Sick, Up, Drained, Sick, Up]);
        assert_eq!(without.revision(), state.revision());
    }

    #[test]
    fn unavailable_region_is_not_sound() {
        let iad = || OverrideTarget::Region("iad".parse().unwrap());
        let own = "f1- f2- i1+ i2+";
        let mut drained = state(MONITORED);
        set_override(&mut drained, iad(), OverrideKind::Drain);
        assert_eq!(removed(&drained, own), "");
        let mut down = state(MONITORED);
        set_health(&mut down, &["i1"], false);
        assert_eq!(removed(&down, own), "f1 f2");
        set_health(&mut down, &["i2"], false);
        assert_eq!(removed(&down, own), "");
        let mut left = state(MONITORED);
        let key = ("web".parse().unwrap(), "iad".parse().unwrap());
        Arc::make_mut(&mut left.awaiting_failback).insert(key, 1);
        assert_eq!(removed(&left, own), "");
    }

    #[test]
    fn forced_up_and_braked_endpoints_stay() {
        let mut forced = state(MONITORED);
        set_override(
            &mut forced,
            OverrideTarget::Endpoint("f1".parse().unwrap()),
            OverrideKind::ForceUp,
        );
        assert_eq!(removed(&forced, "f1- f2- i1+ i2+"), "f2");
        let mut frozen = state(MONITORED);
        let brake = Brake { since_ms: 1, accepted_ms: None, ends_ms: None };
        Arc::make_mut(&mut frozen.brakes).pools.insert("web".parse().unwrap(), brake);
        assert_eq!(removed(&frozen, "f1- f2- i1+ i2+"), "");
    }
}
