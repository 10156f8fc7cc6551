//! Tests for the expiry of committed settings without a quorum.

use super::*;
use crate::bench;
use crate::feed::Serving;

/// Returns the views of a member and of an observer at `now_ms`.
fn views(majority: &Bench, now_ms: u64) -> [EmergencyView; 2] {
    let states = [majority.state.clone(), Serving::from_state(&majority.state).state().clone()];
    states.map(|state| EmergencyView::new(&Arc::new(state), [], now_ms))
}

#[test]
fn committed_changes_expire_without_a_leader_as_they_do_with_one() {
    let mut majority = majority_with("slow_start = \"10s\"");
    majority.done(bench::weigh("iad", 7));
    let mut node = CutOff::new(&majority, 3);
    for change in [drain("fra"), weigh("iad", Some(2)), weigh("sin", Some(3))] {
        commit(&mut majority, &node.submit(change));
    }
    let expires_ms = majority.now_ms + HOUR_MS;
    for view in views(&majority, expires_ms - 1) {
        assert!(!view.is_overlaid);
        assert_eq!(view.next_update_ms(expires_ms - 1), Some(expires_ms));
    }
    let expired = views(&majority, expires_ms);
    majority.pass(HOUR_MS);
    assert_eq!(weight(&majority.state, "iad"), 7);
    for view in expired {
        let weights = |state: &State| ["iad", "sin"].map(|id| weight(state, id));
        assert!(view.is_overlaid && view.state.overrides.is_empty());
        assert_eq!(weights(&view.state), weights(&majority.state));
        assert_eq!(view.state.weights.dials(), majority.state.weights.dials());
        assert_eq!(view.state.slow_starts, majority.state.slow_starts);
        assert_eq!(view.next_update_ms(expires_ms), Some(expires_ms + 1_000));
    }
    assert_eq!(majority.state.next_local_expiry(), None);
}

#[test]
fn ordinary_force_up_expires_without_a_leader() {
    let mut majority = majority();
    majority.done(set_override(region("fra"), OverrideKind::ForceUp, HOUR_MS));
    let expires_ms = majority.state.overrides[&region("fra")].expires_ms.unwrap();
    majority.done(set_override(region("iad"), OverrideKind::ForceUp, None));

    for view in views(&majority, expires_ms - 1) {
        assert!(!view.is_overlaid);
        assert_eq!(view.next_update_ms(expires_ms - 1), Some(expires_ms));
    }
    for view in views(&majority, expires_ms) {
        assert_eq!(overrides(&view.served), ["force up region iad"]);
    }
}

#[test]
fn ordinary_drain_does_not_expire_without_a_leader() {
    let mut majority = majority();
    let change = CutOff::new(&majority, 3).submit(drain("fra"));
    commit(&mut majority, &change);
    majority.done(drain("fra"));
    for view in views(&majority, 48 * HOUR_MS) {
        assert_eq!(overrides(&view.state), ["drain region fra"]);
    }
}
