//! Tests of temporary runtime weights.

use super::{AfterExpiry, SetWeight, TimeLimit};
use crate::bench::{Bench, drill, golden, rule, weigh};
use crate::feed::Serving;
use crate::history::RevertTarget;
use crate::{Command, Generation, RefusalCode, Revert, Revision, State};
use gslb_model::limits::OVERRIDE_MS_MAX;
use gslb_test_traffic::TrafficFile;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.region("fra").weight(100);
    file.region("iad");
    file.pool("web");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("i1", "iad").address("192.0.2.2");
    file.finish()
}

fn bench() -> Bench {
    Bench::new(Generation::NEWEST, 1, &traffic_file())
}

fn timed(pool: Option<&str>, weight: Option<u16>, for_ms: u64) -> Command {
    let (region, pool) = ("fra".parse().unwrap(), pool.map(|id| id.parse().unwrap()));
    let limit = Some(TimeLimit { for_ms, then: AfterExpiry::Previous });
    Command::SetWeight(SetWeight {
        region,
        pool,
        weight,
        reason: String::new(),
        dial: true,
        limit,
        app: None,
        earlier: Vec::new(),
    })
}

fn weigh_for(weight: u16, for_ms: u64) -> Command {
    timed(None, Some(weight), for_ms)
}

fn undo(revision: Revision) -> Command {
    let (to, reason) = (RevertTarget::Undo(revision), String::new());
    Command::Revert(Revert { to, expect: None, reason, overrules: false })
}

fn fra(state: &State) -> u16 {
    state.weight(&"web".parse().unwrap(), &"fra".parse().unwrap())
}

/// Asserts that `fra` has the weight `during` for exactly `ms` more, and the lasting weight `after` from then on.
#[track_caller]
fn assert_expires(bench: &mut Bench, during: u16, ms: u64, after: u16) {
    assert_eq!(bench.state.next_expiry(), Some(bench.now_ms + ms));
    bench.pass(ms - 1);
    assert_eq!(fra(&bench.state), during);
    bench.pass(1);
    assert_eq!((fra(&bench.state), bench.state.next_expiry()), (after, None));
    assert!(bench.state.is_up_to_date());
}

#[test]
fn declared_weight_returns_and_the_expiry_is_audited() {
    let mut bench = bench();
    bench.done(weigh_for(20, 60_000));
    let described = "weight 20 until 61000 ms, then cleared";
    let entry = bench.last_audit_entry();
    assert_eq!([&entry.change, &entry.after], ["set-weight fra 20 --for 1m", described]);
    assert_expires(&mut bench, 20, 60_000, 100);
    let entry = bench.last_audit_entry();
    assert_eq!([&entry.change, &entry.before], ["weight 20 of region fra has expired", described]);
    assert_eq!(bench.state.weights, State::default().weights);
}

#[test]
fn previous_runtime_weight_returns_unchanged() {
    let mut bench = bench();
    bench.done(weigh("fra", 50));
    let before = bench.state.weights.clone();
    bench.actor = "bob";
    bench.done(weigh_for(20, 60_000));
    assert_expires(&mut bench, 20, 60_000, 50);
    assert_eq!(bench.state.weights, before);
    assert_eq!(bench.last_audit_entry().after, "weight 50");
}

#[test]
fn weight_of_a_pool_gives_way_to_the_weight_of_the_region() {
    let mut bench = bench();
    bench.done(timed(Some("web"), Some(20), 60_000));
    bench.done(weigh("fra", 70));
    let key = (Some("web".parse().unwrap()), "fra".parse().unwrap());
    assert_eq!(bench.state.weight_after_expiry(&key), Some(70));
    assert_expires(&mut bench, 20, 60_000, 70);
}

#[test]
fn second_temporary_weight_replaces_the_first() {
    let mut bench = bench();
    bench.done(weigh("fra", 50));
    bench.done(weigh_for(20, 600_000));
    bench.done(weigh_for(10, 60_000));
    assert_expires(&mut bench, 10, 60_000, 50);
}

#[test]
fn lasting_weight_or_clear_cancels_the_expiry() {
    for (weight, expected) in [(Some(30), 30), (None, 100)] {
        let mut bench = bench();
        bench.done(weigh("fra", 50));
        bench.done(weigh_for(20, 60_000));
        bench.done(weigh("fra", weight));
        assert_eq!((fra(&bench.state), bench.state.next_expiry()), (expected, None));
    }
}

#[test]
fn undo_restores_a_temporary_weight_with_its_original_expiry() {
    let mut bench = bench();
    bench.done(weigh("fra", 50));
    bench.done(weigh_for(20, 60_000));
    let first = bench.state.revision();
    bench.done(weigh("fra", 30));
    let second = bench.state.revision();
    bench.pass(10_000);
    bench.done(undo(second));
    let undone_twice = bench.state.dry_run(undo(first)).unwrap();
    assert_eq!((fra(&undone_twice), undone_twice.next_expiry()), (50, None));
    assert_expires(&mut bench, 20, 50_000, 50);
    bench.refused_because(undo(first), RefusalCode::Conflict, "it is now weight 50");
}

#[test]
fn undo_after_the_original_expiry_restores_the_previous_weight() {
    for (previous, expected) in [(Some(50), 50), (None, 100)] {
        let mut bench = bench();
        bench.done(weigh("fra", previous));
        bench.done(weigh_for(20, 60_000));
        bench.done(weigh("fra", 30));
        let replaced = bench.state.revision();
        bench.pass(60_000);
        bench.done(undo(replaced));
        assert_eq!((fra(&bench.state), bench.state.next_expiry()), (expected, None));
    }
}

#[test]
fn apply_that_ends_a_temporary_weight_can_be_undone() {
    let redeclared = traffic_file().replace("weight = 100", "weight = 80");
    for next in [redeclared, traffic_file().replace("fra", "ams")] {
        let mut bench = bench();
        bench.done(weigh("fra", 50));
        bench.done(weigh_for(20, 60_000));
        bench.pass(10_000);
        bench.put(&next);
        let applied = bench.state.revision();
        assert_eq!(bench.state.weights, State::default().weights);
        assert!(!bench.state.applied.at(applied).unwrap().summary().is_empty());
        bench.pass(600_000);
        bench.done(undo(applied));
        assert_expires(&mut bench, 20, 50_000, 50);
    }
}

#[test]
fn duration_is_limited_and_needs_a_weight() {
    let mut bench = bench();
    bench.done(weigh_for(20, OVERRIDE_MS_MAX));
    for for_ms in [0, OVERRIDE_MS_MAX + 1] {
        bench.refused_because(weigh_for(20, for_ms), RefusalCode::Invalid, "at most 72h");
    }
    bench.refused_because(timed(None, None, 60_000), RefusalCode::Invalid, "needs a weight");
}

#[test]
fn weight_step_rule_also_limits_the_step_at_the_expiry() {
    let mut bench = bench();
    bench.done(rule("gently", Some("max-weight-step 20")));
    bench.done(weigh_for(80, 60_000));
    let expected = "fra would go from 60 to 100 when it expires";
    bench.refused_because(weigh_for(60, 60_000), RefusalCode::SafetyRule, expected);
    bench.done(weigh("fra", 60));
}

#[test]
fn neither_a_rule_nor_a_drill_delays_the_expiry() {
    let mut bench = bench();
    bench.done(weigh_for(20, 1_000));
    bench.done(rule("gently", Some("max-weight-step 5")));
    bench.done(weigh("iad", 98));
    bench.done(Command::StartDrill(drill("fra")));
    bench.pass(1_000);
    assert_eq!((fra(&bench.state), bench.state.drills.running.len()), (100, 1));
}

#[test]
fn expiry_survives_a_snapshot_and_a_backup() {
    let mut bench = bench();
    bench.done(weigh("fra", 50));
    bench.done(weigh_for(20, 60_000));
    let saved = bench.state.encode();
    bench.state = State::decode(&saved).unwrap();
    assert_expires(&mut bench, 20, 60_000, 50);
}

#[test]
fn observers_receive_a_temporary_weight() {
    let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
    bench.done(weigh_for(20, 60_000));
    assert_eq!(fra(Serving::from_state(&bench.state).state()), 20);
}

#[test]
fn temporary_weight_needs_generation_15() {
    let mut upgrading = Bench::new(Generation::FOURTEENTH, 1, &traffic_file());
    upgrading.refused_because(weigh_for(7, 5), RefusalCode::UpgradeUnfinished, "version 0.4");
    golden(weigh_for(7, 5), 241, b"\x03fra\x00\x01\x07\x00\x01\x05\x00");
}
