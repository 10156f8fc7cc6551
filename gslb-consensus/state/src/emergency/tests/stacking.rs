//! Tests for emergency changes on a target that has an override of another author.

use super::*;
use crate::bench::{in_pool, user};
use crate::command::OverrideApp;
use crate::feed::Serving;
use crate::{Grant, LastChange, Role};
use gslb_model::AppId;

/// Returns the views of a node and of an observer that follows it.
fn views(node: &CutOff) -> [EmergencyView; 2] {
    let copy = |change: &Arc<EmergencyChange>| {
        Arc::new(change.for_observers_among(&node.committed, node.changes.iter()))
    };
    let copies = Vec::from_iter(node.changes.iter().map(copy));
    let served = Arc::new(Serving::from_state(&node.committed).state().clone());
    [node.view(), EmergencyView::new(&served, &copies, node.now_ms)]
}

#[test]
fn short_emergency_drain_ends_only_that_of_its_own_author() {
    for (second, left) in [("bob", vec!["drain region fra"]), ("eve", vec![])] {
        let mut majority = majority();
        let mut node = CutOff::new(&majority, 3);
        node.submit(drain("fra"));
        node.author.0 = second;
        node.submit(drain_for("fra", 2_000));
        assert_eq!(node.outcomes()[0] == Outcome::Applied, second == "bob");
        node.now_ms += 2_000;
        for view in views(&node) {
            assert_eq!(overrides(&view.state), left, "{second}");
        }
        majority.pass(2_000);
        for change in &node.changes {
            commit(&mut majority, change);
        }
        assert_eq!(overrides(&majority.state), left, "{second}");
    }
}

#[test]
fn committed_emergency_drain_keeps_its_expiry_under_a_shorter_one() {
    let mut majority = majority();
    for (author, for_ms) in [("eve", HOUR_MS), ("bob", 2_000)] {
        let mut node = CutOff::new(&majority, 3);
        node.author.0 = author;
        assert_eq!(commit(&mut majority, &node.submit(drain_for("fra", for_ms))), Outcome::Applied);
    }
    assert_eq!(majority.state.overrides_on(&region("fra")).len(), 2);
    for (passed_ms, count) in [(HOUR_MS - 1, 1), (HOUR_MS, 0)] {
        let node = CutOff { now_ms: majority.now_ms + passed_ms, ..CutOff::new(&majority, 3) };
        assert_eq!(views(&node).map(|view| view.state.overrides.len()), [count; 2]);
    }
}

#[test]
fn emergency_clear_ends_all_overrides_or_is_refused() {
    let mut majority = majority();
    majority.done(drain("fra"));
    majority.done_as(Proof::AdminCertificate, "bob", drain_for("fra", 2_000));
    let expect = Some(LastChange::At(majority.state.revision()));
    let mut node = CutOff::new(&majority, 3);
    let clear_one = Proposal { expect, ..clear(region("fra")).into() };
    node.refuses(clear_one, RefusalCode::Conflict, "can only clear all");
    node.submit(clear(region("fra")));
    assert!(node.view().state.overrides.is_empty());
}

#[test]
fn emergency_change_of_an_app_keeps_the_limits_of_its_caller() {
    let mut majority = majority();
    let app: AppId = "shop".parse().unwrap();
    let owners = Arc::make_mut(&mut Arc::make_mut(&mut majority.state.apps).owners);
    owners.pools.insert("web".parse().unwrap(), app.clone());
    majority.done(user("team", Grant { apps: [app.clone()].into(), ..Grant::new(Role::Operator) }));
    let of_app = |kind| {
        let (app, region, reason) = (app.clone(), "fra".parse().unwrap(), "test".to_owned());
        Command::OverrideApp(OverrideApp {
            app,
            region,
            kind: Some(kind),
            for_ms: Some(HOUR_MS),
            reason,
        })
    };
    let (mut platform, mut team) = (CutOff::new(&majority, 2), CutOff::new(&majority, 3));
    team.author = ("team", Proof::UserCertificate);
    let foreign = platform.submit(of_app(OverrideKind::Drain));
    let own = [OverrideKind::Drain, OverrideKind::ForceUp].map(|kind| team.submit(of_app(kind)));
    let outcomes = [&foreign, &own[0], &own[1]].map(|change| commit(&mut majority, change));
    assert_eq!(
        outcomes,
        [Outcome::Applied, Outcome::Applied, Outcome::Dropped(DropCause::Forbidden)]
    );
    let apps = majority.state.overrides_on(&in_pool("web", "fra")).into_iter().map(|it| it.app);
    assert_eq!(Vec::from_iter(apps), [None, Some(app)]);
}
