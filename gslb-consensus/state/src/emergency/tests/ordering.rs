//! Tests for the order of emergency changes from several nodes.

use super::*;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

#[test]
fn new_change_follows_known_changes_despite_a_slow_clock() {
    let majority = majority();
    let mut fast = CutOff { now_ms: 50_000, ..CutOff::new(&majority, 3) };
    let first = fast.submit(drain("fra"));
    let mut slow = CutOff { changes: fast.changes, ..CutOff::new(&majority, 2) };
    assert!(slow.submit(clear(region("fra"))).id > first.id);
    assert!(slow.view().state.overrides.is_empty());
    assert_eq!(slow.outcomes(), [Outcome::Superseded, Outcome::Applied]);
}

#[test]
fn node_id_breaks_a_tie_and_a_late_older_change_is_superseded() {
    let mut majority = majority();
    let lower = CutOff::new(&majority, 2).submit(weigh("fra", Some(20)));
    let higher = CutOff::new(&majority, 3).submit(weigh("fra", Some(30)));
    assert_eq!(commit(&mut majority, &higher), Outcome::Applied);
    assert_eq!(commit(&mut majority, &lower), Outcome::Superseded);
    assert_eq!(weight(&majority.state, "fra"), 30);
    assert!(majority.last_audit_entry().change.starts_with("superseded: set-weight fra 20"));
}

#[test]
fn expired_change_does_not_revive_an_older_one() {
    let mut majority = majority();
    let mut node = CutOff::new(&majority, 3);
    node.submit(drain("fra"));
    node.submit(drain_for("fra", 1_000));
    node.now_ms += 1_000;
    assert!(node.view().state.overrides.is_empty());
    majority.now_ms = node.now_ms;
    let mut reversed = Bench { state: majority.state.clone(), ..majority };
    for (change, other) in node.changes.iter().zip(node.changes.iter().rev()) {
        commit(&mut majority, change);
        commit(&mut reversed, other);
    }
    assert!(majority.state.overrides.is_empty() && reversed.state.overrides.is_empty());
}

#[test]
fn changes_from_two_sides_never_take_every_region() {
    let mut majority = majority();
    majority.vote(1, false, &["sin-1", "sin-2"]);
    let (mut one, mut other) = (CutOff::new(&majority, 2), CutOff::new(&majority, 3));
    one.submit(drain("fra"));
    one.changes.push(other.submit(drain("iad")));
    assert_eq!(one.outcomes(), [Outcome::Applied, Outcome::Dropped(DropCause::PoolWithoutRegion)]);
}

fn command() -> impl Strategy<Value = Command> {
    let region_id = prop::sample::select(vec!["fra", "iad", "sin"]);
    (0..7, region_id, 1..4_000_000_u64).prop_map(|(kind, id, for_ms)| match kind {
        0 | 1 => drain_for(id, for_ms),
        2 => set_override(region(id), OverrideKind::ForceUp, for_ms),
        3 => clear(region(id)),
        4 => weigh(id, [None, Some(0), Some(40)][for_ms as usize % 3]),
        5 => drain_addresses("192.0.2.0/27"),
        _ => by_address("192.0.2.21", AddressAction::Clear),
    })
}

/// Returns the settings that determine the answers, with their authors and expiries.
fn settings(state: &State) -> Vec<String> {
    let overrides =
        state.overrides.keys().map(|it| format!("{it} {}", state.describe_override(it)));
    let weights = ["fra", "iad", "sin"].map(|id| weight(state, id).to_string());
    let expiries = state.weights.expiries().map(|(key, it)| format!("{key:?} {}", it.at_ms));
    overrides.chain(weights).chain(expiries).collect()
}

proptest! {
    #![proptest_config(Config {
        cases: 100,
        rng_seed: RngSeed::Fixed(59),
        failure_persistence: None,
        ..Config::default()
    })]

    /// Three cut-off nodes and the majority (side 0) make changes. The effective state must depend neither on the order
    /// in which a node receives the emergency changes, nor on how many of them are committed.
    #[test]
    fn effective_state_is_independent_of_arrival_order_and_commits(
        steps in prop::collection::vec((0..4_usize, command(), 0..600_000_u64, any::<u32>()), 1..14),
    ) {
        let mut majority = majority();
        let mut nodes = [1, 2, 3].map(|node| CutOff::new(&majority, node));
        let mut arrivals = Vec::new();
        for (side, command, pause_ms, arrival) in steps {
            majority.pass(pause_ms);
            if side == 0 {
                majority.send(command);
                continue;
            }
            nodes[side - 1].now_ms = majority.now_ms;
            arrivals.extend(nodes[side - 1].try_submit(command).ok().map(|it| (arrival, it)));
        }
        arrivals.sort_by_key(|(arrival, _)| *arrival);
        let arrived: Vec<_> = arrivals.into_iter().map(|(_, change)| change).collect();
        let view = |majority: &Bench, changes: &[Arc<EmergencyChange>]| {
            EmergencyView::new(&Arc::new(majority.state.clone()), changes, majority.now_ms)
        };
        let expected = view(&majority, &arrived);
        let by_node = nodes.map(|node| node.changes).concat();
        prop_assert!(view(&majority, &[by_node.clone(), by_node].concat()) == expected);
        for pending in &expected.changes {
            commit(&mut majority, &pending.change);
            prop_assert_eq!(settings(&view(&majority, &arrived).state), settings(&expected.state));
        }
        prop_assert!(view(&majority, &arrived).changes.is_empty());
        prop_assert!(State::decode(&majority.state.encode()) == Ok(majority.state.clone()));
    }
}
