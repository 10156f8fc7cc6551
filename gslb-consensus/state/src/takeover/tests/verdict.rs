//! Tests the decision of a node that meets another side.

use super::{
    choose, chosen, cluster, copy, give_way, rejoin, remove_node, remove_user, request, taken_over,
    taken_over_by, token, traffic_file, zone,
};
use crate::bench::{Bench, drain, record, region, user, weigh};
use crate::command::{SetGeneration, SetSite};
use crate::dnssec::SignZone;
use crate::takeover::{ConflictReason, NoteConflict, TakeoverRequest, Verdict};
use crate::{Command, Generation, Grant, Proof, RefusalCode, RestoreDetails, Role};
use gslb_model::SigningAlgorithm;
use gslb_model::limits::{AUDIT_MAX, RECENT_CHANGES_MAX};

fn judge(own: &Bench, other: &Bench) -> Verdict {
    let side = other.state.side();
    own.state.judge(*side.members.keys().next().unwrap(), &side)
}

fn missing(count: u64) -> Verdict {
    Verdict::Conflict(ConflictReason::MissingChanges { count })
}

/// Fills the audit records in the state with automatic ones.
fn overflow_audit(bench: &mut Bench) {
    for number in 0..=AUDIT_MAX {
        bench.done_by_node(Command::SetSite(SetSite { node: 1, site: format!("s{number}") }));
    }
}

fn note(about: &Bench, reason: ConflictReason) -> Command {
    Command::NoteConflict(NoteConflict::about(&about.state.side(), reason))
}

#[test]
fn automatic_records_do_not_prevent_a_rejoin() {
    let mut old = cluster();
    old.done(drain(region("fra")));
    let mut new = taken_over(&old, 7, &[3]);
    new.done(weigh("iad", 5));
    old.vote(1, false, &["f1"]);
    old.pass(60_000);
    assert!(old.last_audit_entry().change.contains("has expired"));
    assert_eq!(judge(&old, &new), Verdict::Rejoin);
    overflow_audit(&mut old);
    assert_eq!((judge(&old, &new), judge(&new, &old)), (Verdict::Rejoin, Verdict::Stay));
    assert_eq!(judge(&new, &new), Verdict::SameSide);
}

#[test]
fn operator_change_dns_update_or_key_step_is_a_conflict() {
    let changes: [fn(&mut Bench); 4] = [
        |old| assert_eq!(old.done(weigh("fra", 5)), None),
        |old| old.update_dns("x"),
        |old| old.done_by_node(remove_node(2)),
        |old| {
            let (algorithm, public, sealed) = (SigningAlgorithm::Ed25519, vec![7; 32], vec![1]);
            let sign = SignZone { zone: zone(), algorithm, public, sealed, reason: String::new() };
            old.done_by_node(Command::SignZone(sign));
        },
    ];
    for change in changes {
        let mut old = cluster();
        let new = taken_over(&old, 7, &[3]);
        change(&mut old);
        assert_eq!(judge(&old, &new), missing(1));
        overflow_audit(&mut old);
        assert_eq!(judge(&old, &new), missing(1), "the audit record has left the state");
        let list = old.state.discarded_changes(1, &new.state.side(), String::new());
        assert_eq!((list.changes.len(), list.omitted), (1, 0));
    }
}

#[test]
fn uncommitted_tail_counts_only_if_both_logs_have_it() {
    let committed = cluster();
    let mut tail = copy(&committed);
    tail.done(weigh("fra", 5));
    let half_tail = copy(&tail);
    tail.done(weigh("iad", 5));
    let committed_index = committed.state.index;
    let request = TakeoverRequest { committed_index, ..request(&tail.state, 7, &[3]) };
    let mut new = taken_over_by(&tail, request);
    (0..RECENT_CHANGES_MAX).for_each(|number| new.update_dns(&format!("n{number}")));
    for old in [&committed, &half_tail, &tail] {
        assert_eq!(judge(old, &new), Verdict::Rejoin);
    }
    // A new leader of the lost nodes has replaced the last entry of the tail.
    let mut replaced = copy(&half_tail);
    replaced.done(weigh("iad", 6));
    assert_eq!((replaced.state.index, judge(&replaced, &new)), (tail.state.index, missing(1)));
}

#[test]
fn entry_that_was_never_committed_is_no_conflict() {
    let mut old = cluster();
    let mut deposed_leader = copy(&old);
    deposed_leader.done(weigh("fra", 9));
    old.done(weigh("fra", 5));
    assert_eq!(judge(&deposed_leader, &taken_over(&old, 7, &[3])), Verdict::Rejoin);
}

#[test]
fn changes_beyond_the_limit_are_counted() {
    let mut old = cluster();
    let new = taken_over(&old, 7, &[3]);
    (0..RECENT_CHANGES_MAX).for_each(|number| old.update_dns(&format!("n{number}")));
    for omitted in [0, 1] {
        let list = old.state.discarded_changes(1, &new.state.side(), String::new());
        assert_eq!((list.changes.len(), list.omitted), (RECENT_CHANGES_MAX, omitted));
        assert_eq!(judge(&old, &new), missing(RECENT_CHANGES_MAX as u64 + omitted));
        old.update_dns(&format!("more{omitted}"));
    }
}

#[test]
fn takeover_must_be_valid_in_the_own_state() {
    let mut old = cluster();
    old.done(token("ci", "secret", Some(10_000)));
    let new = taken_over(&old, 7, &[3]);
    let mut by_token = request(&old.state, 8, &[3]);
    (by_token.by.actor, by_token.by.caller.proof) = ("ci".to_owned(), Proof::Token);
    let by_token = taken_over_by(&old, by_token);
    old.pass(10_000);
    assert_eq!(judge(&old, &by_token), Verdict::Rejoin, "the token expired after the takeover");

    let mut without_node = copy(&old);
    without_node.done(remove_node(3));
    assert_eq!(
        judge(&without_node, &new),
        Verdict::Conflict(ConflictReason::RemovedNode { id: 3 })
    );
    old.done_as(Proof::AdminCertificate, "bo", user("ann", Grant::new(Role::Viewer)));
    let actor = "ann".to_owned();
    assert_eq!(judge(&old, &new), Verdict::Conflict(ConflictReason::InvalidAdmin { actor }));
}

#[test]
fn removed_node_is_never_followed() {
    let mut old = cluster();
    old.done(remove_node(2));
    let new = taken_over(&old, 7, &[3]);
    let removed = |id| Verdict::Conflict(ConflictReason::RemovedNode { id });
    assert_eq!(old.state.judge(3, &new.state.side()), Verdict::Rejoin);
    assert_eq!(old.state.judge(2, &new.state.side()), removed(2));

    // The discarded side removes the only chosen node before it learns of the choice.
    let winner = chosen(&new, &[3], &old);
    assert_eq!(judge(&old, &winner), Verdict::GiveWay);
    old.done(remove_node(3));
    assert_eq!(judge(&old, &winner), removed(3));
    assert_eq!(judge(&winner, &chosen(&old, &[1], &winner)), Verdict::GiveWay);
}

#[test]
fn older_generation_with_further_entries_is_a_conflict() {
    let mut old = Bench::new(Generation::FOURTEENTH, 3, &traffic_file());
    let mut tail = copy(&old);
    tail.done_by_node(Command::SetGeneration(SetGeneration { to: Generation::FIFTEENTH }));
    let request =
        TakeoverRequest { committed_index: old.state.index, ..request(&tail.state, 7, &[3]) };
    let new = taken_over_by(&tail, request);
    assert_eq!(judge(&old, &new), Verdict::Rejoin);
    old.done(weigh("fra", 5));
    assert_eq!(judge(&old, &new), missing(1));
    let list = old.state.discarded_changes(1, &new.state.side(), String::new());
    assert_eq!(list.omitted, 1, "the node must save its state when it gives way");
}

#[test]
fn node_is_compared_with_the_takeover_that_left_it_behind() {
    let mut old = cluster();
    let mut first = taken_over(&old, 7, &[2, 3]);
    (0..5).for_each(|number| first.update_dns(&format!("n{number}")));
    let second = taken_over(&first, 8, &[3]);
    assert_eq!((judge(&old, &second), judge(&first, &second)), (Verdict::Rejoin, Verdict::Rejoin));
    old.update_dns("late");
    assert_eq!(judge(&old, &second), missing(1));
}

#[test]
fn recorded_conflict_holds_back_every_node_until_the_side_is_gone() {
    let lagging = cluster();
    let (mut old, mut new) = (copy(&lagging), taken_over(&lagging, 7, &[3]));
    old.update_dns("x");
    let reason = ConflictReason::MissingChanges { count: 1 };
    new.done_by_node(note(&old, reason.clone()));
    old.done_by_node(note(&new, reason.clone()));
    assert!(new.state.takeovers.conflicts[0].nodes.keys().eq(&[1, 2]));
    assert!(old.state.takeovers.conflicts[0].nodes.keys().eq(&[3]) && old.state.rollovers_paused());
    for (own, other) in [(&lagging, &new), (&old, &new), (&new, &old)] {
        assert_eq!(judge(own, other), missing(1));
    }
    new.refused_because(note(&old, reason), RefusalCode::Conflict, "already recorded");
    new.refused_because(rejoin(2, &lagging), RefusalCode::Conflict, "cluster choose");
    let giving_way = give_way(1, &old, &new);
    new.refused_because(giving_way, RefusalCode::Conflict, "cluster choose");
    new.done(remove_node(1));
    assert_eq!(new.state.takeovers.conflicts.len(), 1);
    new.done(remove_node(2));
    assert!(!new.state.rollovers_paused());
}

#[test]
fn rivals_wait_for_a_choice_that_covers_the_whole_other_side() {
    let old = cluster();
    let parent = taken_over(&old, 6, &[1, 2]);
    let (mut west, east) = (taken_over(&old, 7, &[3]), taken_over(&parent, 8, &[1]));
    let rivals = Verdict::Conflict(ConflictReason::RivalTakeovers);
    assert_eq!((judge(&west, &east), judge(&east, &west)), (rivals.clone(), rivals.clone()));
    west.done_by_node(note(&east, ConflictReason::RivalTakeovers));

    let mut winner = chosen(&west, &[3], &east);
    assert!(
        winner.state.takeovers.conflicts.is_empty() && winner.state.history > east.state.history
    );
    for loser in [&east, &parent] {
        assert_eq!(
            (judge(loser, &winner), judge(&winner, loser)),
            (Verdict::GiveWay, Verdict::Stay)
        );
    }
    assert_eq!((judge(&old, &winner), judge(&west, &winner)), (Verdict::Rejoin, Verdict::Rejoin));
    assert_eq!(judge(&taken_over(&east, 9, &[1]), &winner), rivals, "a later takeover is new");
    winner.refused_because(
        note(&east, ConflictReason::RivalTakeovers),
        RefusalCode::Conflict,
        "resolved",
    );
}

#[test]
fn choice_needs_an_admin_of_both_sides() {
    let mut old = cluster();
    let mut new = taken_over(&old, 7, &[3]);
    old.refused_because(choose(&new), RefusalCode::Conflict, "together with a takeover");
    old.done(remove_user("cy"));
    new.done(user("bo", Grant::new(Role::Admin)));
    let mut winner = taken_over(&new, 8, &[3]);
    let (code, _) = winner.refused_as(Proof::AdminCertificate, "cy", choose(&old));
    assert_eq!(code, RefusalCode::Forbidden);

    winner.done_as(Proof::UserCertificate, "bo", choose(&old));
    let reason = ConflictReason::InvalidChoice { actor: "bo".to_owned() };
    assert_eq!(judge(&old, &winner), Verdict::Conflict(reason.clone()));
    winner.done_by_node(note(&old, reason.clone()));
    assert_eq!(judge(&winner, &old), Verdict::Conflict(reason));
    assert_eq!(judge(&old, &chosen(&winner, &[3], &old)), Verdict::GiveWay);
}

#[test]
fn restored_cluster_ignores_the_nodes_that_it_left_behind() {
    let old = cluster();
    let winner = chosen(&taken_over(&old, 7, &[3]), &[3], &old);
    let state = old.state.clone().restored(1, 1, record("n1"), RestoreDetails::default());
    let restored = Bench { state, ..old };
    assert_eq!(
        (judge(&restored, &winner), judge(&winner, &restored)),
        (Verdict::Stay, Verdict::Stay)
    );
}
