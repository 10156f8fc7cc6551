//! Tests the state that a takeover starts from, and its way through snapshots, backups and the feed.

use super::{cluster, remove_node, request, taken_over, token, traffic_file};
use crate::bench::{Bench, drain, put, record, region, user};
use crate::command::SetDesiredRole;
use crate::feed::Serving;
use crate::history::Rollback;
use crate::nodes::AddWitness;
use crate::takeover::{Lineage, TakeoverId};
use crate::{
    Command, EndpointState, Generation, Grant, ObserverRecord, Proof, Proposal, RefusalCode, Reply,
    RestoreDetails, Role, State,
};
use gslb_model::limits::REASON_LEN_MAX;
use std::assert_matches;
use std::collections::BTreeSet;

#[test]
fn token_that_expired_during_the_outage_cannot_take_over() {
    let mut old = cluster();
    old.done(token("ci", "secret", Some(10_000)));
    let expires_ms = old.state.access.tokens["ci"].expires_ms.unwrap();
    let take_over_at = |at_ms| {
        let mut request = request(&old.state, 7, &[3]);
        (request.by.actor, request.by.at_ms) = ("ci".to_owned(), at_ms);
        request.by.caller.proof = Proof::Token;
        old.state.clone().taken_over(request).err()
    };
    assert_eq!(take_over_at(expires_ms - 1), None);
    let refused = take_over_at(expires_ms);
    assert_matches!(refused, Some(Reply::Refused { code: RefusalCode::Forbidden, .. }));
}

#[test]
fn log_index_from_before_a_takeover_keeps_its_history_number() {
    let old = cluster();
    let mut first = taken_over(&old, 7, &[2, 3]);
    first.done(drain(region("fra")));
    let second = taken_over(&first, 8, &[3]).state;
    let indexes = [old.state.index, first.state.index, first.state.index + 1];
    assert_eq!(indexes.map(|index| second.revision_at(index).history), [0, 1, 2]);
}

#[test]
fn takeover_changes_only_the_history_the_membership_and_the_serials() {
    let mut old = cluster();
    old.done(drain(region("fra")));
    old.done(Command::AddObserver(ObserverRecord { name: "o1".into(), ..Default::default() }));
    let (learner, reason) = (Some(true), String::new());
    let standby = SetDesiredRole { id: 3, learner, drained: None, replaced_by: None, reason };
    old.done(Command::SetDesiredRole(standby));
    let (old, new) = (old.state.clone(), taken_over(&old, 7, &[3]).state);

    assert_eq!((new.history, new.index), (old.history + 1, old.index));
    assert_eq!(
        (new.lineage(), &new.takeovers.lost),
        (Lineage(vec![TakeoverId(7)]), &[1, 2].into())
    );
    assert_eq!(new.draw_history(), old.draw_history(), "sticky clients keep their regions");
    assert!(!new.desired_roles.role(3).learner);
    assert_eq!(new.health.agreed, old.health.agreed);
    assert!(new.health.votes.values().all(|votes| votes.keys().eq([&3])));
    let entry = new.audit.entries.back().unwrap();
    assert_eq!((entry.actor.as_str(), entry.reason.as_str()), ("ann", "INC-1"));
    assert_eq!(
        (entry.after.as_str(), new.audit.verify()),
        ("history 1, lost nodes: n1, n2", Ok(()))
    );
    let State {
        history,
        last_node_id,
        health,
        audit,
        desired_roles,
        sticky,
        takeovers,
        serials,
        ..
    } = new.clone();
    assert!(
        new == State {
            serials,
            history,
            last_node_id,
            health,
            audit,
            desired_roles,
            sticky,
            takeovers,
            ..old
        }
    );
}

#[test]
fn survivor_alone_decides_the_health() {
    let mut new = taken_over(&cluster(), 7, &[3]);
    assert_eq!(new.state_of("f1").0, EndpointState::Up);
    new.vote(3, false, &["f1"]);
    assert_eq!(new.state_of("f1").0, EndpointState::Sick);
}

#[test]
fn pending_rollback_runs_after_the_takeover() {
    let mut old = cluster();
    let before = old.state.config.clone();
    let mut change = Proposal::from(put(&traffic_file().replace("192.0.2.53", "192.0.2.54")));
    change.details.rollback = Some(Rollback::After(5_000));
    old.done(change);
    let mut new = taken_over(&old, 7, &[3]);
    for side in [&mut old, &mut new] {
        side.pass(5_000);
        let rollback = side.state.due_rollbacks().pop().unwrap();
        side.done_as(Proof::Node, "leader", rollback);
        assert_eq!(side.state.config, before);
    }
    assert_eq!(old.state.judge(3, &new.state.side()), crate::takeover::Verdict::Rejoin);
}

#[test]
fn takeover_is_refused_without_rights_members_or_format() {
    let mut old = cluster();
    let witness = old.done(Command::AddWitness(AddWitness { record: record("w") })).unwrap();
    old.done(user("bo", Grant::new(Role::Operator)));
    let refusal = |state: &State, survivors: &[u64], actor: &str, reason_len: usize| {
        let mut request = request(state, 7, survivors);
        (request.by.actor, request.by.reason) = (actor.to_owned(), "x".repeat(reason_len));
        match state.clone().taken_over(request) {
            Err(Reply::Refused { code, .. }) => Some(code),
            _ => None,
        }
    };
    let state = &old.state;
    assert_eq!(refusal(state, &[3, witness], "ann", REASON_LEN_MAX), None);
    assert_eq!(refusal(state, &[3], "ann", REASON_LEN_MAX + 1), Some(RefusalCode::Invalid));
    assert_eq!(refusal(state, &[3], "bo", 0), Some(RefusalCode::Forbidden));
    assert_eq!(refusal(state, &[3, 9], "ann", 0), Some(RefusalCode::NotFound));
    assert_eq!(refusal(state, &[witness], "ann", 0), Some(RefusalCode::Invalid));
    assert_eq!(refusal(state, &[], "ann", 0), Some(RefusalCode::Invalid));
    let older = Bench::new(Generation::FOURTEENTH, 3, &traffic_file()).state;
    assert_eq!(refusal(&older, &[3], "ann", 0), Some(RefusalCode::UpgradeUnfinished));
}

#[test]
fn every_side_assigns_its_own_node_ids() {
    let old = cluster();
    let mut sides = [taken_over(&old, 7, &[3]), taken_over(&old, 8, &[1, 2]), old];
    let ids = sides.each_mut().map(|side| side.done(Command::AddNode(record("new"))).unwrap());
    assert_eq!(ids, [3_001, 1_001, 4]);
    let [new, ..] = &mut sides;
    new.done(remove_node(1));
    let removed: BTreeSet<u64> = (1..4_000).filter(|id| new.state.has_removed(*id)).collect();
    assert_eq!((removed, &new.state.takeovers.lost), ([1].into(), &[2].into()));
}

#[test]
fn snapshots_and_the_feed_carry_a_takeover_and_a_restore_ends_it() {
    let state = taken_over(&cluster(), 7, &[3]).state;
    assert!(State::decode(&state.encode()).unwrap() == state);

    let serving = Serving::from_state(&state);
    let fed = serving.state();
    assert_eq!((fed.lineage(), &fed.takeovers.lost), (state.lineage(), &state.takeovers.lost));
    assert_eq!(fed.takeovers.records[0].by.actor, "");
    assert_eq!(Serving::from_state(fed), serving, "an observer passes the same objects on");

    let restored = state.restored(2, 3, record("n3"), RestoreDetails::default());
    assert!(restored.takeovers.is_empty() && !restored.rollovers_paused());
}
