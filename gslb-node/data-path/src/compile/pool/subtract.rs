//! The endpoints that a cut-off node removes because its own probes fail.
//!
//! ```text
//! agreed: up, own probes: down --+-- a sound region stays in the pool --> counts as down
//!                                +-- none does ------------------------> stays up, with all of its pool
//! ```
//!
//! One node that is cut off is a poor witness: its own network may be at fault. So its probes only ever
//! take away, and a pool loses all that they call down or nothing. A region is **sound** if without that
//! it is still up, its weight is not 0 and it was not left, the node finds an endpoint of it up, and no
//! more of it falls than the `brake` of the pool lets pass.

use gslb_model::{EndpointId, Pool, RegionId};
use gslb_state::{EndpointState, Health, State, Why};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What a node's own probes hold of endpoints: up or down; one without a verdict is not there.
pub type OwnVerdicts = BTreeMap<EndpointId, bool>;

/// What is seen of the endpoints of a region that are given out by the agreed state.
#[derive(Default)]
struct Seen {
    /// Those that own probes call down.
    fall: usize,
    /// Those that own probes find up.
    found: usize,
    /// Those that would still be given out.
    stay: usize,
}

/// Endpoints that are left out, and since when, ms since 1970.
pub type Subtracted = BTreeMap<EndpointId, u64>;

/// The endpoints that own probes take out of what is given by a state, since the time of that state.
pub fn subtracted(state: &State, own: &OwnVerdicts) -> Subtracted {
    if own.values().all(|up| *up) {
        return Subtracted::new();
    }
    // What a brake holds up is in doubt already, and the nodes have agreed to follow nobody.
    let followed =
        |pool: &&Arc<Pool>| pool.monitor.is_some() && state.brakes.since(&pool.id).is_none();
    let pools = state.config.pools.values().filter(followed);
    let endpoints = pools.flat_map(|pool| of_pool(state, pool, own));
    endpoints.map(|id| (id.clone(), state.time_ms)).collect()
}

/// The state with these endpoints down by its probes; what operators say of them goes before that.
pub fn without(state: &Arc<State>, endpoints: &Subtracted) -> Arc<State> {
    if endpoints.is_empty() {
        return Arc::clone(state);
    }
    let mut state = State::clone(state);
    let fallen = |(id, since_ms): (&EndpointId, &u64)| {
        (id.clone(), Health { up: false, since_ms: *since_ms })
    };
    Arc::make_mut(&mut state.health).agreed.extend(endpoints.iter().map(fallen));
    Arc::new(state)
}

fn of_pool<'p>(state: &State, pool: &'p Pool, own: &OwnVerdicts) -> Vec<&'p EndpointId> {
    let mut regions: BTreeMap<&RegionId, Seen> = BTreeMap::new();
    let mut fall = Vec::new();
    for endpoint in &pool.endpoints {
        let seen = regions.entry(&endpoint.region).or_default();
        let (EndpointState::Up, why) = state.endpoint_state(pool, endpoint) else { continue };
        let own = own.get(&endpoint.id);
        seen.found += usize::from(own == Some(&true));
        seen.fall += usize::from(own == Some(&false));
        // What an operator forces up stays.
        if own == Some(&false) && matches!(why, Why::Probes | Why::NoVerdictYet) {
            fall.push(&endpoint.id);
        } else {
            seen.stay += 1;
        }
    }
    let passes = usize::from(pool.brake.percent());
    let view = state.regions_in(pool);
    let is_sound = |(region, seen): (&&RegionId, &Seen)| {
        view.get(region).is_some_and(|of| {
            let is_usual = of.weight > 0 && !of.awaits_failback;
            is_usual && seen.stay >= of.needs && seen.found > 0 && seen.fall * 100 <= of.up * passes
        })
    };
    if regions.iter().any(is_sound) { fall } else { Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{self, agree};
    use gslb_state::{Brake, Override, OverrideKind, OverrideTarget, Revision};

    const CONFIG: &str = r#"
        regions = [{ id = "fra" }, { id = "iad" }, { id = "sin", weight = 0 }]
        monitors = [{ id = "m", kind = "icmp" }]
        [[pools]]
        id = "web"
        endpoints = [
            { id = "f1", region = "fra", address = "192.0.2.1" },
            { id = "f2", region = "fra", address = "192.0.2.2" },
            { id = "i1", region = "iad", address = "192.0.2.3" },
            { id = "i2", region = "iad", address = "192.0.2.4" },
            { id = "s1", region = "sin", address = "192.0.2.5" },
        ]
    "#;

    fn state(pool: &str) -> State {
        State { time_ms: 7, ..tests::state(&format!("{CONFIG}{pool}")) }
    }

    fn say(state: &mut State, target: OverrideTarget, kind: OverrideKind) {
        let (reason, owner, changed) = (String::new(), String::new(), Revision::default());
        let said = Override { kind, reason, owner, since_ms: 0, expires_ms: None, changed };
        Arc::make_mut(&mut state.overrides).insert(target, said);
    }

    /// What is taken out when own probes hold that of endpoints, as `f1- i1+`.
    fn taken(state: &State, own: &str) -> String {
        let own = own.split_whitespace().map(|held| {
            let (id, up) = held.split_at(2);
            (id.parse().unwrap(), up == "+")
        });
        let taken = subtracted(state, &own.collect());
        taken.keys().map(EndpointId::as_str).collect::<Vec<_>>().join(" ")
    }

    const MONITORED: &str = "monitor = \"m\"";

    #[test]
    fn own_probes_take_away_while_they_find_a_region_sound() {
        let half = "monitor = \"m\"\nmin_healthy = \"100%\"";
        let free = "monitor = \"m\"\nbrake = \"off\"";
        for (pool, own, expected) in [
            (MONITORED, "f1+ f2+ i1+ i2+ s1+", ""),
            (MONITORED, "f1- f2+ i1+ i2+ s1+", "f1"),
            (MONITORED, "f1- f2- i1+ i2+ s1+", "f1 f2"),
            // Half of iad falls: it is still up. More would be beyond the brake.
            (MONITORED, "f1- f2- i1- i2+ s1+", "f1 f2 i1"),
            // It needs both, so nothing would be left but a region that should get nothing.
            (half, "f1- f2- i1- i2+ s1+", ""),
            (half, "f1- f2- i1+ i2+ s1-", "f1 f2 s1"),
            // All is down, or all but what has weight 0.
            (MONITORED, "f1- f2- i1- i2- s1-", ""),
            (MONITORED, "f1- f2- i1- i2- s1+", ""),
            // Nothing was found up: the node may reach nobody.
            (MONITORED, "f1-", ""),
            (MONITORED, "f1- f2-", ""),
            (MONITORED, "f1- f2- i1+", "f1 f2"),
            (free, "f1- f2- i1- i2+", "f1 f2 i1"),
            ("", "f1- f2+ i1+ i2+ s1+", ""),
        ] {
            assert_eq!(taken(&state(pool), own), expected, "{pool}: {own}");
        }
    }

    #[test]
    fn more_of_each_region_than_the_brake_lets_pass_takes_nothing() {
        for (brake, expected) in [("50%", "f1 i1"), ("49%", ""), ("off", "f1 i1")] {
            let pool = format!("monitor = \"m\"\nbrake = \"{brake}\"");
            assert_eq!(taken(&state(&pool), "f1- f2+ i1- i2+"), expected, "{brake}");
        }
    }

    #[test]
    fn nothing_comes_back_by_own_probes() {
        let mut state = state(MONITORED);
        agree(&mut state, &["f1"], false);
        let drained = OverrideTarget::Endpoint("i1".parse().unwrap());
        say(&mut state, drained, OverrideKind::Drain);
        let state = Arc::new(state);
        let own = ["f1", "f2", "i1", "i2", "s1"].map(|id| (id.parse().unwrap(), id != "i2"));
        let out = subtracted(&state, &own.into());
        assert!(out.keys().map(EndpointId::as_str).eq(["i2"]));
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
    fn what_is_out_already_leaves_no_sound_region() {
        let iad = || OverrideTarget::Region("iad".parse().unwrap());
        let own = "f1- f2- i1+ i2+";
        let mut drained = state(MONITORED);
        say(&mut drained, iad(), OverrideKind::Drain);
        assert_eq!(taken(&drained, own), "");
        let mut down = state(MONITORED);
        agree(&mut down, &["i1"], false);
        assert_eq!(taken(&down, own), "f1 f2");
        agree(&mut down, &["i2"], false);
        assert_eq!(taken(&down, own), "");
        let mut left = state(MONITORED);
        let key = ("web".parse().unwrap(), "iad".parse().unwrap());
        Arc::make_mut(&mut left.awaiting_failback).insert(key, 1);
        assert_eq!(taken(&left, own), "");
    }

    #[test]
    fn what_operators_force_up_and_what_a_brake_holds_stays() {
        let mut forced = state(MONITORED);
        say(&mut forced, OverrideTarget::Endpoint("f1".parse().unwrap()), OverrideKind::ForceUp);
        assert_eq!(taken(&forced, "f1- f2- i1+ i2+"), "f2");
        let mut frozen = state(MONITORED);
        let brake = Brake { since_ms: 1, accepted_ms: None, ends_ms: None };
        Arc::make_mut(&mut frozen.brakes).pools.insert("web".parse().unwrap(), brake);
        assert_eq!(taken(&frozen, "f1- f2- i1+ i2+"), "");
    }
}
