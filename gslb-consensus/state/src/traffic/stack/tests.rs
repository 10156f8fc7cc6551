//! Tests for the overrides of several authors on one target.

use crate::bench::{Bench, clear, endpoint, region, set_override};
use crate::command::{AddressAction, OverrideAddresses};
use crate::history::RevertTarget;
use crate::{
    Command, EndpointState, Generation, LastChange, OverrideKind, OverrideTarget, Proof, Proposal,
    RefusalCode, Revert, Revision, State,
};
use gslb_model::limits::STACKED_OVERRIDES_MAX;
use gslb_test_traffic::TrafficFile;

const HOUR_MS: u64 = 3_600_000;

fn traffic_file(has_w2: bool) -> String {
    let mut file = TrafficFile::default();
    file.region("fra");
    file.region("iad");
    file.pool("web");
    file.endpoint("w1", "fra").address("192.0.2.1");
    file.endpoint("w3", "iad").address("198.51.100.1");
    if has_w2 {
        file.endpoint("w2", "fra").address("192.0.2.2");
    }
    file.finish()
}

fn cluster() -> Bench {
    Bench::new(Generation::NEWEST, 1, &traffic_file(true))
}

pub(super) fn drain(target: OverrideTarget, hours: u64) -> Command {
    set_override(target, OverrideKind::Drain, hours * HOUR_MS)
}

pub(super) fn force_up(target: OverrideTarget) -> Command {
    set_override(target, OverrideKind::ForceUp, HOUR_MS)
}

pub(super) fn network(action: AddressAction) -> Command {
    let (range, reason) = ("192.0.2.0/24".parse().unwrap(), "rack".to_owned());
    Command::OverrideAddresses(OverrideAddresses { range, pool: None, action, reason, app: None })
}

pub(super) const DRAIN: AddressAction =
    AddressAction::Set { kind: OverrideKind::Drain, for_ms: Some(HOUR_MS) };

pub(super) fn undo(revision: Revision) -> Command {
    let to = RevertTarget::Undo(revision);
    Command::Revert(Revert { to, expect: None, reason: String::new(), overrules: false })
}

pub(super) fn expecting(seen: Option<Revision>, command: Command) -> Proposal {
    Proposal { expect: Some(LastChange::from(seen)), ..command.into() }
}

pub(super) fn by(bench: &mut Bench, actor: &str, proposal: impl Into<Proposal>) -> Revision {
    bench.done_as(Proof::AdminCertificate, actor, proposal);
    assert_eq!(State::decode(&bench.state.encode()).as_ref(), Ok(&bench.state));
    bench.state.revision()
}

/// Lists the authors of a target's overrides, starting with the one in force.
pub(super) fn authors(bench: &Bench, target: OverrideTarget) -> String {
    Vec::from_iter(bench.state.overrides_on(&target).into_iter().map(|it| it.owner)).join(" ")
}

/// Returns a cluster in which ann drains `fra` for 8 h and then bob for 1 h, with the revisions of both drains.
fn stacked() -> (Bench, [Revision; 2]) {
    let mut bench = cluster();
    let revisions = [("ann", 8), ("bob", 1)]
        .map(|(actor, hours)| by(&mut bench, actor, drain(region("fra"), hours)));
    (bench, revisions)
}

#[test]
fn target_stays_out_until_the_last_override_expires() {
    for order in [[("ann", 8), ("bob", 1)], [("bob", 1), ("ann", 8)]] {
        let mut bench = cluster();
        for (actor, hours) in order {
            by(&mut bench, actor, drain(region("fra"), hours));
        }
        assert_eq!(bench.state.next_expiry(), Some(bench.now_ms + HOUR_MS));
        bench.pass(HOUR_MS);
        assert_eq!(bench.state_of("w1").0, EndpointState::Drained);
        assert_eq!(authors(&bench, region("fra")), "ann");
        let record = bench.last_audit_entry();
        assert_eq!(record.change, "drain region fra has expired");
        assert!(record.before.contains("by bob") && record.after.contains("by ann"), "{record:?}");
        bench.pass(7 * HOUR_MS);
        assert_eq!(bench.state_of("w1").0, EndpointState::Up);
    }
}

#[test]
fn author_replaces_only_their_own_override() {
    let (mut bench, _) = stacked();
    by(&mut bench, "ann", set_override(region("fra"), OverrideKind::ForceDown, 1_000));
    assert_eq!(authors(&bench, region("fra")), "bob ann");
    bench.pass(HOUR_MS);
    assert!(bench.state.overrides.is_empty());
}

#[test]
fn clear_and_force_up_end_all_and_their_undo_restores_all() {
    for (command, left) in [(clear(region("fra")), ""), (force_up(region("fra")), "eve")] {
        let (mut bench, _) = stacked();
        let before = bench.state.overrides.clone();
        let ended = by(&mut bench, "eve", command);
        assert_eq!(authors(&bench, region("fra")), left);
        bench.pass(1_000);
        let undone = by(&mut bench, "eve", undo(ended));
        assert_eq!(bench.state.overrides, before);
        assert_eq!(bench.refused(undo(ended)).0, RefusalCode::Conflict);
        by(&mut bench, "eve", undo(undone));
        assert_eq!(authors(&bench, region("fra")), left);
    }
}

#[test]
fn drain_ends_a_force_up_of_any_author() {
    let mut bench = cluster();
    by(&mut bench, "ann", set_override(region("fra"), OverrideKind::ForceUp, None));
    by(&mut bench, "bob", drain(region("fra"), 1));
    assert_eq!(authors(&bench, region("fra")), "bob");
}

#[test]
fn expect_selects_the_override_to_clear() {
    for (cleared, left) in [(0, "bob"), (1, "ann")] {
        let (mut bench, revisions) = stacked();
        let again = || drain(region("fra"), 2);
        for seen in [None, Some(revisions[0])] {
            assert_eq!(bench.refused(expecting(seen, again())).0, RefusalCode::Conflict);
        }
        let clear_one = expecting(Some(revisions[cleared]), clear(region("fra")));
        by(&mut bench, "eve", &clear_one);
        assert_eq!(authors(&bench, region("fra")), left);
        assert_eq!(bench.refused(clear_one).0, RefusalCode::Conflict);
    }
}

#[test]
fn undo_of_a_drain_ends_only_that_drain() {
    for (undone, left) in [(0, "bob"), (1, "ann")] {
        let (mut bench, revisions) = stacked();
        by(&mut bench, "eve", undo(revisions[undone]));
        assert_eq!(authors(&bench, region("fra")), left);
        assert_eq!(bench.refused(undo(revisions[undone])).0, RefusalCode::Conflict);
    }
}

#[test]
fn undo_of_a_clear_skips_expired_overrides_and_keeps_newer_ones() {
    let (mut bench, _) = stacked();
    let cleared = by(&mut bench, "eve", clear(region("fra")));
    let forced = by(&mut bench, "eve", force_up(region("fra")));
    assert_eq!(bench.refused(undo(cleared)).0, RefusalCode::Conflict);
    by(&mut bench, "eve", undo(forced));
    by(&mut bench, "eve", drain(region("fra"), 2));
    bench.pass(HOUR_MS);
    by(&mut bench, "eve", undo(cleared));
    assert_eq!(authors(&bench, region("fra")), "ann eve");
}

#[test]
fn address_range_stacks_on_each_endpoint() {
    for way in ["expiry", "clear", "undo"] {
        let mut bench = cluster();
        by(&mut bench, "ann", set_override(endpoint("w1"), OverrideKind::ForceDown, None));
        let drained = by(&mut bench, "bob", network(DRAIN));
        assert_eq!(["w1", "w2"].map(|id| authors(&bench, endpoint(id))), ["ann bob", "bob"]);
        match way {
            "expiry" => bench.pass(HOUR_MS),
            "clear" => _ = bench.done(expecting(Some(drained), network(AddressAction::Clear))),
            _ => _ = bench.done(undo(drained)),
        }
        assert_eq!(["w1", "w2"].map(|id| authors(&bench, endpoint(id))), ["ann", ""], "{way}");
    }
}

#[test]
fn undo_of_an_apply_restores_the_whole_stack() {
    let mut bench = cluster();
    by(&mut bench, "ann", drain(endpoint("w2"), 8));
    by(&mut bench, "bob", drain(endpoint("w2"), 1));
    bench.put(&traffic_file(false));
    let applied = bench.state.revision();
    assert!(bench.state.overrides.is_empty());
    bench.pass(2 * HOUR_MS);
    by(&mut bench, "eve", undo(applied));
    let ends = bench.state.overrides_on(&endpoint("w2")).into_iter().map(|it| it.expires_ms);
    assert_eq!(Vec::from_iter(ends), [8, 1].map(|hours| Some(bench.now_ms + hours * HOUR_MS)));
}

#[test]
fn stack_has_a_limit() {
    let mut bench = cluster();
    for author in 0..STACKED_OVERRIDES_MAX {
        by(&mut bench, &format!("job-{author}"), drain(region("fra"), 1));
    }
    by(&mut bench, "job-0", drain(region("fra"), 2));
    bench.refused_because(drain(region("fra"), 1), RefusalCode::Limit, "clear --expect");
    let newest = bench.state.newest_override(&region("fra"));
    bench.done(expecting(newest, drain(region("fra"), 1)));
}

#[test]
fn overrides_replace_each_other_until_the_upgrade_is_finished() {
    let mut bench = Bench::new(Generation::FIFTEENTH, 1, &traffic_file(true));
    by(&mut bench, "ann", drain(region("fra"), 1));
    let replaced = by(&mut bench, "bob", drain(region("fra"), 8));
    assert_eq!(authors(&bench, region("fra")), "bob");
    bench.state.generation = Generation::NEWEST;
    by(&mut bench, "eve", undo(replaced));
    bench.pass(HOUR_MS);
    assert!(bench.state.overrides.is_empty());
}

#[test]
fn expect_replaces_the_named_override_once_the_upgrade_is_finished() {
    for (generation, left) in
        [(Generation::SIXTEENTH, "ann bob job"), (Generation::NEWEST, "ann job")]
    {
        for command in [drain(endpoint("w1"), 1), network(DRAIN)] {
            let mut bench = Bench::new(generation, 1, &traffic_file(true));
            by(&mut bench, "ann", drain(endpoint("w1"), 8));
            let named = by(&mut bench, "bob", drain(endpoint("w1"), 4));
            let replaced = by(&mut bench, "job", expecting(Some(named), command));
            assert_eq!(authors(&bench, endpoint("w1")), left);
            by(&mut bench, "job", undo(replaced));
            assert_eq!(authors(&bench, endpoint("w1")), "ann bob");
        }
    }
}
