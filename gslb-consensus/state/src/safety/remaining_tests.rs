//! Tests for the regions that remain without a given region, and for the checks that depend on them.

use super::Remaining;
use crate::bench::{clear, drain, endpoint, in_pool, overriding, put, region, set_override, weigh};
use crate::drill::StartDrill;
use crate::history::{Revert, RevertTarget};
use crate::{
    Command, Drill, EndpointState, Generation, Health, OverrideKind, RefusalCode, Reply, State,
};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

fn base_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("g.example").records(
        "@ 60 SOA ns1 host 1 3600 600 86400 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n",
    );
    file.region("fra");
    file.region("iad");
    file.region("sin");
    file.region("spare");
    file.monitor("m", "icmp");
    file.policy("nodata").string("all_down", "nodata");
    file.policy("servfail").string("all_down", "servfail");
    file.policy("sorry").string("all_down", "fallback").strings("fallback", ["192.0.2.9"]);
    file.finish()
}

/// Builds a state from pools and their endpoints, where `fra4` means an IPv4 address in region `fra`. Each pool gets
/// the steered name `POOL.g.example`.
fn state(pools: &[(&str, &str)]) -> State {
    let mut file = TrafficFile::extending(base_file());
    for (n, (pool, endpoints)) in pools.iter().enumerate() {
        let name = file.name(format!("{pool}.g.example"), pool);
        // The pools `nodata`, `servfail` and `sorry` each get a steered name that uses the policy of the same name.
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
    State { generation: Generation::NEWEST, ..State::default() }.dry_run(put(&text)).unwrap()
}

fn drill(region: &str) -> Command {
    Command::StartDrill(StartDrill { ramp_ms: 0, ..crate::bench::drill(region) })
}

fn mark_down(state: &mut State, endpoint: &str) {
    let agreed = &mut Arc::make_mut(&mut state.health).agreed;
    agreed.insert(endpoint.parse().unwrap(), Health::new(false, 1));
}

#[test]
fn best_remaining_region_is_found() {
    use Remaining::{Down, Nothing, Region, WithoutWeight};
    type Before<'b> = &'b dyn Fn(&mut State);
    let done =
        |state: &mut State, command| *state = state.dry_run(overriding("INC-1", command)).unwrap();
    let still: Before<'_> = &|_| ();
    let drained: Before<'_> = &|state| done(state, drain(region("iad")));
    let unweighted: Before<'_> = &|state| done(state, weigh("iad", 0));
    let down: Before<'_> = &|state| mark_down(state, "web-iad4");
    let down_unprobed: Before<'_> = &|state| mark_down(state, "unprobed-iad4");
    let forced: Before<'_> = &|state| {
        mark_down(state, "web-iad4");
        done(state, set_override(region("iad"), OverrideKind::ForceUp, 60_000));
    };
    let drilled: Before<'_> = &|state| {
        let drill = Drill::minimal(1, "iad".parse().unwrap(), None, 0);
        Arc::make_mut(&mut state.drills).running.insert(1, drill);
    };
    let cases: [(&str, &str, Before<'_>, &str, Remaining); 14] = [
        ("web", "fra4 fra6", still, "fra", Nothing),
        ("web", "fra4 iad4", still, "fra", Region),
        ("web", "fra4 fra6 iad4 sin6", still, "fra", Region),
        ("web", "fra4 iad4", still, "spare", Region),
        ("web", "fra4 iad4", unweighted, "fra", WithoutWeight),
        ("web", "fra4 iad4 sin4", unweighted, "fra", Region),
        ("web", "fra4 iad4", down, "fra", Down),
        ("web", "fra4 iad4 sin6", down, "fra", Region),
        ("web", "fra4 iad4", forced, "fra", Region),
        ("web", "fra4 iad4", drained, "fra", Nothing),
        ("web", "fra4 iad4", drilled, "fra", Nothing),
        ("web", "fra4 iad4 sin4", drained, "fra", Region),
        ("unprobed", "fra4 iad4", still, "fra", Region),
        ("unprobed", "fra4 iad4", down_unprobed, "fra", Region),
    ];
    for (n, (pool, endpoints, before, gone, expected)) in cases.into_iter().enumerate() {
        let mut state = state(&[(pool, endpoints)]);
        before(&mut state);
        let pool = &state.config.pools[pool];
        let got = state.remaining(pool, Some(&gone.parse().unwrap()));
        assert_eq!(got, expected, "case {n}: {endpoints} without {gone}");
    }
}

#[test]
fn drill_skips_single_region_pools() {
    let before = state(&[("web", "fra4 iad4"), ("nodata", "fra4")]);
    let first_state = |state: &State, pool: &str| {
        let pool = &state.config.pools[pool];
        state.endpoint_state(pool, &pool.endpoints[0]).0
    };
    let during = before.dry_run(drill("fra")).unwrap();
    assert_eq!(first_state(&during, "web"), EndpointState::Drained);
    assert_eq!(first_state(&during, "nodata"), EndpointState::Up);
    // In format generation 13, drills do not skip single-region pools, so the same drill is refused.
    let old = State { generation: Generation::THIRTEENTH, ..before.clone() };
    let Err(Reply::Refused { code, message, .. }) = old.dry_run(drill("fra")) else { panic!() };
    assert_eq!(code, RefusalCode::Drill);
    assert_eq!(message, "without region fra, no region of pool nodata is up");
}

#[test]
fn region_removal_requires_traffic_to_move() {
    let alone = [("web", "iad4 sin4"), ("lone", "fra4"), ("api", "fra4 fra6")];
    let shared = [("web", "iad4 fra4"), ("lone", "fra4")];
    let sorry = [("sorry", "fra4"), ("lone", "fra4")];
    let (two, one) =
        ("fra is the only region of all its 2 pools: ", "fra is the only region of pool lone: ");
    for (pools, command, reason) in [
        (&alone[..], drain(region("fra")), Some(two)),
        (&alone, set_override(region("fra"), OverrideKind::ForceDown, 60_000), Some(two)),
        (&alone, weigh("fra", 0), Some(two)),
        (&alone, drill("fra"), Some(two)),
        (&alone, drain(in_pool("lone", "fra")), Some(one)),
        (&shared, drain(in_pool("lone", "fra")), Some(one)),
        (&alone, weigh("fra", 1), None),
        (&alone, set_override(region("fra"), OverrideKind::ForceUp, 60_000), None),
        (&alone, drain(endpoint("lone-fra4")), None),
        (&alone, drain(region("iad")), None),
        (&alone, drain(region("spare")), None),
        (&shared, drain(region("fra")), None),
        (&shared, drill("fra"), None),
        // The drain is allowed, because the clients receive the fallback.
        (&sorry, drain(region("fra")), None),
        (&sorry, weigh("fra", 0), Some(two)),
    ] {
        let got = state(pools).check_something_moves(&command.clone().into());
        let message = got.as_ref().err().map(|refused| match refused {
            Reply::Refused { message, .. } => message.as_str(),
            done => panic!("{done:?}"),
        });
        let fits = match (message, reason) {
            (Some(message), Some(reason)) => message.starts_with(reason),
            (message, reason) => message.is_none() && reason.is_none(),
        };
        assert!(fits, "{}: {message:?}", command.summary());
        // `apply` does not check whether any traffic would move, so it accepts the same command. Replaying a logged
        // command must give the same result in every version.
        if !matches!(command, Command::StartDrill(_)) {
            assert!(state(pools).dry_run(&command).is_ok(), "{}", command.summary());
        }
    }
    let meant = overriding("INC-1", drain(region("fra")));
    assert!(state(&alone).check_something_moves(&meant).is_ok());
}

#[test]
fn clear_that_leaves_only_standbys_has_no_finding() {
    let mut state = state(&[("web", "fra4 iad4")]).dry_run(weigh("iad", 0)).unwrap();
    mark_down(&mut state, "web-fra4");
    let forced = state.dry_run(set_override(region("fra"), OverrideKind::ForceUp, 60_000)).unwrap();
    let (cleared, found) = forced
        .rehearse(crate::Sender { name: "", caller: None }, &clear(region("fra")).into(), 0)
        .unwrap();
    assert_eq!(cleared.remaining(&state.config.pools["web"], None), Remaining::WithoutWeight);
    assert!(found.is_empty());
}

#[test]
fn undoing_a_clear_is_checked_like_a_drain() {
    let drained =
        state(&[("lone", "fra4")]).dry_run(overriding("INC-1", drain(region("fra")))).unwrap();
    let cleared = drained.dry_run(clear(region("fra"))).unwrap();
    let (to, reason) = (RevertTarget::Undo(cleared.revision()), String::new());
    let undo = Command::Revert(Revert { to, expect: None, reason, overrules: false });
    assert!(cleared.check_something_moves(&undo.into()).is_err());
}
