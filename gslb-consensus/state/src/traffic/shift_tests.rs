//! Tests of shifts, and of the safety checks for names with several pools.

use super::{ShiftPool, ShiftTo};
use crate::bench::{Bench, drain, drill, region, rule};
use crate::drill::StartDrill;
use crate::history::RevertTarget;
use crate::{Command, EndpointState, Generation, RefusalCode, Revert, Revision, State};
use gslb_model::limits::OVERRIDE_MS_MAX;

const FILE: &str = r#"
regions = [{ id = "fra" }, { id = "iad" }, { id = "sin" }]
zones = [{ name = "g.example", records = "@ 60 SOA ns1 host 1 3600 600 86400 60\n@ 60 NS ns.example.net." }]
pools = [
    { id = "blue", endpoints = [
        { id = "b1", region = "fra", address = "192.0.2.1" },
        { id = "b2", region = "iad", address = "192.0.2.2" },
    ] },
    { id = "green", endpoints = [{ id = "g1", region = "fra", address = "192.0.2.3" }] },
    { id = "spare", endpoints = [{ id = "s1", region = "sin", address = "192.0.2.4" }] },
    { id = "office", endpoints = [{ id = "o1", region = "fra", address = "10.0.0.1" }] },
]
[[names]]
name = "www.g.example"
pools = [
    { pool = "blue", weight = 95 },
    { pool = "green", weight = 5 },
    { pool = "spare", weight = 0 },
    { pool = "office", sources = ["10.0.0.0/8"] },
]
"#;

fn bench() -> Bench {
    Bench::new(Generation::NEWEST, 1, FILE)
}

fn command(pool: &str, to: ShiftTo) -> Command {
    let (name, pool) = ("www.g.example".parse().unwrap(), pool.parse().unwrap());
    Command::ShiftPool(ShiftPool { name, pool, to, reason: String::new() })
}

fn shift(pool: &str, per_mille: u16) -> Command {
    command(pool, ShiftTo::Share { per_mille, for_ms: None })
}

fn shift_for(pool: &str, per_mille: u16, ms: u64) -> Command {
    command(pool, ShiftTo::Share { per_mille, for_ms: Some(ms) })
}

fn undo(revision: Revision) -> Command {
    let (to, reason) = (RevertTarget::Undo(revision), String::new());
    Command::Revert(Revert { to, expect: None, reason, overrules: false })
}

/// Returns the shares of blue, green and spare, in per mille.
fn shares(state: &State) -> Vec<u32> {
    let name = state.config.names.values().next().unwrap();
    let shares = state.pool_millionths(name, &name.groups()[0]);
    shares.into_iter().map(|share| share / 1_000).collect()
}

#[test]
fn newest_shift_gets_its_share_first() {
    let mut bench = bench();
    for (command, expected) in [
        (shift("green", 100), [900, 100, 0]),
        (shift("spare", 200), [700, 100, 200]),
        (command("spare", ShiftTo::Declared), [900, 100, 0]),
        (shift("green", 1000), [0, 1000, 0]),
        (shift("blue", 300), [300, 700, 0]),
        (shift("green", 0), [1000, 0, 0]),
        (command("blue", ShiftTo::Declared), [1000, 0, 0]),
        (command("green", ShiftTo::Declared), [950, 50, 0]),
    ] {
        bench.done(command.clone());
        assert_eq!(shares(&bench.state), expected, "{}", command.summary());
    }
    assert!(bench.state.shifts.is_empty());
}

#[test]
fn temporary_shift_returns_to_the_lasting_one_and_can_be_undone() {
    let mut bench = bench();
    bench.done(shift("green", 100));
    bench.done(shift_for("green", 500, 5_000));
    bench.done(shift("green", 1000));
    bench.pass(1_000);
    bench.done(undo(Revision { index: bench.state.index - 1, ..bench.state.revision() }));
    bench.pass(3_999);
    assert_eq!(shares(&bench.state), [500, 500, 0]);
    bench.pass(1);
    assert_eq!(shares(&bench.state), [900, 100, 0]);
    assert_eq!(
        bench.last_audit_entry().change,
        "shift of pool green in www.g.example. has expired"
    );
    assert_eq!(State::decode(&bench.state.encode()).as_ref(), Ok(&bench.state));
}

#[test]
fn shift_ends_only_if_the_weights_of_its_group_change() {
    let mut bench = bench();
    bench.done(shift("green", 1000));
    bench.put(&FILE.replace("10.0.0.0/8", "10.0.0.0/9"));
    assert_eq!(shares(&bench.state), [0, 1000, 0]);
    bench.put(&FILE.replace("weight = 95", "weight = 45"));
    assert_eq!(shares(&bench.state), [900, 100, 0]);
}

#[test]
fn invalid_shifts_are_refused() {
    let mut bench = bench();
    bench.refused_because(
        shift("red", 1),
        RefusalCode::NotFound,
        "it has blue, green, spare, office",
    );
    bench.refused_because(shift("office", 1), RefusalCode::Invalid, "no other pool");
    bench.refused_because(shift("green", 1001), RefusalCode::Invalid, "0% to 100%");
    bench.refused_because(shift_for("green", 1, OVERRIDE_MS_MAX + 1), RefusalCode::Invalid, "72h");
    bench.refused_because(
        command("green", ShiftTo::Declared),
        RefusalCode::NotFound,
        "has no shift",
    );
    bench.done(shift_for("green", 1000, OVERRIDE_MS_MAX));
}

#[test]
fn weight_step_limits_shifts_and_their_expiry() {
    let mut bench = bench();
    bench.done(rule("slow", Some("max-weight-step 20")));
    bench.refused_because(shift("green", 251), RefusalCode::SafetyRule, "from 95.0 % to 74.9 %");
    bench.done(shift_for("green", 250, 5_000));
    bench.refused_because(
        shift_for("green", 400, 5_000),
        RefusalCode::SafetyRule,
        "when it expires",
    );
    bench.done(shift("green", 400));
}

#[test]
fn last_region_is_judged_for_the_whole_group() {
    let mut bench = Bench::new(
        Generation::NEWEST,
        1,
        &FILE.replace("\"g1\", region = \"fra", "\"g1\", region = \"sin"),
    );
    bench.done(drain(region("fra")));
    // Blue loses its last region, but green takes its clients.
    bench.done(drain(region("iad")));
    let (_, message) = bench.refused(drain(region("sin")));
    assert!(message.contains("no pool of www.g.example. would have a region left"), "{message}");

    let mut bench = self::bench();
    bench.done(drain(region("fra")));
    let (_, message) = bench.refused(drain(region("iad")));
    assert!(message.contains("only pools or regions of weight 0"), "{message}");
}

#[test]
fn drill_takes_out_a_canary_but_spares_a_pool_without_alternative() {
    let mut bench = bench();
    bench.done(Command::StartDrill(StartDrill { ramp_ms: 0, ..drill("fra") }));
    assert_eq!(bench.state_of("g1").0, EndpointState::Drained);
    assert_eq!(bench.state_of("o1").0, EndpointState::Up);
}
