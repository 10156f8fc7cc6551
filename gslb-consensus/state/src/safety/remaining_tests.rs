//! Tests for the regions that remain without a given region, and for the checks that depend on them.

use super::{Family, Remaining};
use crate::bench::{clear, drain, endpoint, in_pool, overriding, put, region, say, weigh};
use crate::drill::StartDrill;
use crate::history::{Past, Revert};
use crate::{
    Command, Drill, EndpointState, Generation, Health, OverrideKind, RefusalCode, Reply, State,
};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

const DOCUMENT: &str = r#"
regions = [{ id = "fra" }, { id = "iad" }, { id = "sin" }, { id = "spare" }]
monitors = [{ id = "m", kind = "icmp" }]
policies = [
  { id = "nodata", all_down = "nodata" },
  { id = "servfail", all_down = "servfail" },
  { id = "sorry", all_down = "fallback", fallback = ["192.0.2.9"] },
]
[[zones]]
name = "g.example"
records = """
@ 60 SOA ns1 host 1 3600 600 86400 60
@ 60 NS ns1
ns1 60 A 192.0.2.53
"""
"#;

/// Builds a state from pools and their endpoints, where `fra4` means an IPv4 address in fra. Each pool gets the name
/// `POOL.g.example`.
fn state(pools: &[(&str, &str)]) -> State {
    let mut file = TrafficFile::extending(DOCUMENT);
    for (n, (pool, endpoints)) in pools.iter().enumerate() {
        let name = file.name(format!("{pool}.g.example"), pool);
        // A pool that is named after a policy uses that policy for its steered name.
        if matches!(*pool, "nodata" | "servfail" | "sorry") {
            name.policy(pool);
        }
        let table = file.pool(pool);
        if *pool != "unprobed" {
            table.monitor("m");
        }
        for endpoint in endpoints.split(' ') {
            let (region, family) = endpoint.split_at(endpoint.len() - 1);
            let address =
                if family == "4" { format!("192.0.2.{n}") } else { format!("2001:db8::{n}") };
            file.endpoint(format!("{pool}-{endpoint}"), region).address(address);
        }
    }
    let text = file.finish();
    State { generation: Generation::NEWEST, ..State::default() }.tried(put(&text)).unwrap()
}

fn drill(region: &str) -> Command {
    Command::StartDrill(StartDrill { ramp_ms: 0, ..crate::bench::drill(region) })
}

fn fall(state: &mut State, endpoint: &str) {
    let agreed = &mut Arc::make_mut(&mut state.health).agreed;
    agreed.insert(endpoint.parse().unwrap(), Health { up: false, since_ms: 1 });
}

#[test]
fn what_takes_the_clients_of_a_region_is_known_for_each_kind_of_address() {
    use Remaining::{Down, Nothing, Region, WithoutWeight};
    type Before<'b> = &'b dyn Fn(&mut State);
    let done =
        |state: &mut State, command| *state = state.tried(overriding("INC-1", command)).unwrap();
    let still: Before<'_> = &|_| ();
    let drained: Before<'_> = &|state| done(state, drain(region("iad")));
    let unweighted: Before<'_> = &|state| done(state, weigh("iad", 0));
    let down: Before<'_> = &|state| fall(state, "web-iad4");
    let down_unprobed: Before<'_> = &|state| fall(state, "unprobed-iad4");
    let forced: Before<'_> = &|state| {
        fall(state, "web-iad4");
        done(state, say(region("iad"), OverrideKind::ForceUp, 60_000));
    };
    let drilled: Before<'_> = &|state| {
        let drill = Drill::seen(1, "iad".parse().unwrap(), None, 0);
        Arc::make_mut(&mut state.drills).running.insert(1, drill);
    };
    let cases: [(&str, &str, Before<'_>, &str, [Remaining; 3]); 14] = [
        ("web", "fra4 fra6", still, "fra", [Nothing; 3]),
        ("web", "fra4 iad4", still, "fra", [Region, Region, Nothing]),
        ("web", "fra4 fra6 iad4 sin6", still, "fra", [Region; 3]),
        ("web", "fra4 iad4", still, "spare", [Region, Region, Nothing]),
        ("web", "fra4 iad4", unweighted, "fra", [WithoutWeight, WithoutWeight, Nothing]),
        ("web", "fra4 iad4 sin4", unweighted, "fra", [Region, Region, Nothing]),
        ("web", "fra4 iad4", down, "fra", [Down, Down, Nothing]),
        ("web", "fra4 iad4 sin6", down, "fra", [Region, Down, Region]),
        ("web", "fra4 iad4", forced, "fra", [Region, Region, Nothing]),
        ("web", "fra4 iad4", drained, "fra", [Nothing; 3]),
        ("web", "fra4 iad4", drilled, "fra", [Nothing; 3]),
        ("web", "fra4 iad4 sin4", drained, "fra", [Region, Region, Nothing]),
        ("unprobed", "fra4 iad4", still, "fra", [Region, Region, Nothing]),
        ("unprobed", "fra4 iad4", down_unprobed, "fra", [Region, Region, Nothing]),
    ];
    for (n, (pool, endpoints, before, gone, expected)) in cases.into_iter().enumerate() {
        let mut state = state(&[(pool, endpoints)]);
        before(&mut state);
        let pool = &state.config.pools[pool];
        let left = |family| state.remaining(pool, Some(&gone.parse().unwrap()), family);
        let got = [left(None), left(Some(Family::V4)), left(Some(Family::V6))];
        assert_eq!(got, expected, "case {n}: {endpoints} without {gone}");
    }
}

/// Returns the stuck names, each formatted as `region: pool answer`.
fn stuck(state: &State) -> Vec<String> {
    let told = state.stuck_names().into_iter().map(|of| {
        let name = of.names[0].to_string();
        assert_eq!((of.names.len(), name), (1, format!("{}.g.example.", of.pool)));
        format!("{}: {} {:?}", of.region, of.pool, of.get)
    });
    told.collect()
}

#[test]
fn names_stay_where_no_other_region_can_take_them() {
    let pools = [
        ("web", "fra4 fra6 iad4 iad6"),
        ("v4", "fra4 fra6 iad4"),
        ("lone", "fra4"),
        ("nodata", "fra4"),
        ("servfail", "fra4"),
        ("sorry", "fra4"),
    ];
    let before = state(&pools);
    assert_eq!(stuck(&before), Vec::<String>::new());
    let all_up = ["lone", "nodata", "servfail", "sorry"].map(|of| format!("fra: {of} Region"));
    let of_family = "fra: v4 RegionV6".to_owned();
    let of_family = std::slice::from_ref(&of_family);
    let with_family = [&all_up[..], of_family].concat();
    let by_policy =
        ["lone Region", "nodata Nodata", "servfail Servfail"].map(|of| format!("fra: {of}"));
    let out = [&by_policy[..], of_family].concat();
    for (command, expected) in [
        (drain(region("fra")), &out),
        (say(region("fra"), OverrideKind::ForceDown, 60_000), &out),
        (say(region("fra"), OverrideKind::ForceUp, 60_000), &Vec::new()),
        // The region is still up, so the all-down policies do not apply.
        (weigh("fra", 0), &with_family),
        (weigh("fra", 1), &Vec::new()),
        (drain(region("iad")), &Vec::new()),
    ] {
        let mut expected = expected.clone();
        expected.sort();
        let mut got = stuck(&before.tried(&command).unwrap());
        got.sort();
        assert_eq!(got, expected, "{}", command.summary());
    }
}

#[test]
fn a_drill_leaves_alone_what_only_its_region_serves() {
    let before = state(&[("web", "fra4 iad4"), ("nodata", "fra4")]);
    let of = |state: &State, pool: &str| {
        let pool = &state.config.pools[pool];
        state.endpoint_state(pool, &pool.endpoints[0]).0
    };
    let during = before.tried(drill("fra")).unwrap();
    assert_eq!(of(&during, "web"), EndpointState::Drained);
    assert_eq!(of(&during, "nodata"), EndpointState::Up);
    assert_eq!(stuck(&during), ["fra: nodata Region"]);
    // Generation 13 does not skip single-region pools, so it refuses this drill.
    let old = State { generation: Generation::THIRTEENTH, ..before.clone() };
    let Err(Reply::Refused { code, message, .. }) = old.tried(drill("fra")) else { panic!() };
    assert_eq!(code, RefusalCode::Drill);
    assert_eq!(message, "without region fra, no region of pool nodata is up");
}

#[test]
fn a_region_is_taken_out_only_if_something_can_move() {
    let alone = [("web", "iad4 sin4"), ("lone", "fra4"), ("api", "fra4 fra6")];
    let shared = [("web", "iad4 fra4"), ("lone", "fra4")];
    let sorry = [("sorry", "fra4"), ("lone", "fra4")];
    let (two, one) =
        ("fra is the only region of all its 2 pools: ", "fra is the only region of pool lone: ");
    for (pools, command, why) in [
        (&alone[..], drain(region("fra")), Some(two)),
        (&alone, say(region("fra"), OverrideKind::ForceDown, 60_000), Some(two)),
        (&alone, weigh("fra", 0), Some(two)),
        (&alone, drill("fra"), Some(two)),
        (&alone, drain(in_pool("lone", "fra")), Some(one)),
        (&shared, drain(in_pool("lone", "fra")), Some(one)),
        (&alone, weigh("fra", 1), None),
        (&alone, say(region("fra"), OverrideKind::ForceUp, 60_000), None),
        (&alone, drain(endpoint("lone-fra4")), None),
        (&alone, drain(region("iad")), None),
        (&alone, drain(region("spare")), None),
        (&shared, drain(region("fra")), None),
        (&shared, drill("fra"), None),
        // With a fallback, clients have somewhere to go.
        (&sorry, drain(region("fra")), None),
        (&sorry, weigh("fra", 0), Some(two)),
    ] {
        let got = state(pools).check_something_moves(&command.clone().into());
        let told = got.as_ref().err().map(|refused| match refused {
            Reply::Refused { message, .. } => message.as_str(),
            done => panic!("{done:?}"),
        });
        let fits = match (told, why) {
            (Some(told), Some(why)) => told.starts_with(why),
            (told, why) => told.is_none() && why.is_none(),
        };
        assert!(fits, "{}: {told:?}", command.summary());
        // `apply` does not repeat this check, so logged commands behave as before.
        if !matches!(command, Command::StartDrill(_)) {
            assert!(state(pools).tried(&command).is_ok(), "{}", command.summary());
        }
    }
    let meant = overriding("INC-1", drain(region("fra")));
    assert!(state(&alone).check_something_moves(&meant).is_ok());
}

#[test]
fn undoing_the_end_of_a_drain_is_a_drain() {
    let drained =
        state(&[("lone", "fra4")]).tried(overriding("INC-1", drain(region("fra")))).unwrap();
    let cleared = drained.tried(clear(region("fra"))).unwrap();
    let (to, reason) = (Past::Undo(cleared.revision()), String::new());
    let undo = Command::Revert(Revert { to, expect: None, reason, overrules: false });
    assert!(cleared.check_something_moves(&undo.into()).is_err());
}
