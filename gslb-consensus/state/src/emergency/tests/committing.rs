//! Tests for the return of the quorum: commits, conflicts, warnings and stored formats.

use super::super::ledger::{SETTLED_MAX, TARGETS_MAX};
use super::*;
use crate::bench::{self, drill, overriding, user};
use crate::command::PutToken;
use crate::feed::Serving;
use crate::history::RevertTarget;
use crate::takeover::{Author, ConflictReason, TakeoverId, TakeoverRequest, Verdict};
use crate::{AuditEntry, Grant, Revert, Role};
use gslb_model::limits::{EMERGENCY_CHANGES_MAX, OVERRIDES_MAX};

const CHANGED: Outcome = Outcome::Dropped(DropCause::ChangedByOperator);
const NO_REGION: Outcome = Outcome::Dropped(DropCause::PoolWithoutRegion);

fn acknowledge(id: Option<EmergencyId>) -> Command {
    Command::AcknowledgeEmergency(AcknowledgeEmergency { id, reason: String::new() })
}

/// Returns the outcome of an emergency change if the majority commits `meanwhile` first. Asserts that the overlay
/// predicts the outcome, and that a dropped change moves no traffic.
fn outcome_after(emergency: impl Into<Proposal>, meanwhile: &[Command]) -> Outcome {
    let mut majority = majority();
    let mut node = CutOff::new(&majority, 3);
    let change = node.submit(emergency);
    for command in meanwhile {
        majority.done(command);
    }
    node.committed = Arc::new(majority.state.clone());
    let outcome = commit(&mut majority, &change);
    assert_eq!(node.outcomes(), [outcome]);
    assert_eq!(overrides(&node.view().state), overrides(&majority.state));
    if outcome != Outcome::Applied {
        assert_eq!(majority.state.overrides, node.committed.overrides);
        assert_eq!(majority.state.weights, node.committed.weights);
    }
    outcome
}

#[test]
fn commit_keeps_the_author_time_and_expiry_and_can_be_undone() {
    let mut majority = majority();
    let mut node = CutOff { now_ms: 60_000, ..CutOff::new(&majority, 3) };
    let change = node.submit(drain("fra"));
    majority.now_ms = 600_000;
    assert_eq!(commit(&mut majority, &change), Outcome::Applied);
    let set = &majority.state.overrides[&region("fra")];
    assert_eq!(
        (&*set.owner, set.since_ms, set.expires_ms),
        ("eve", 60_000, Some(60_000 + HOUR_MS))
    );
    let record = majority.last_audit_entry().clone();
    assert_eq!((&*record.actor, &*record.role, &*record.reason), ("eve", "admin", "test"));
    assert_eq!(record.caller.from, "192.0.2.7");
    assert_eq!(
        record.change,
        "drain region fra (emergency change 60000-3, made at 1970-01-01 00:01:00Z on node cut)"
    );
    let origin = majority.state.emergencies.origin_of(&record).unwrap();
    assert_eq!((origin.id, origin.made_ms, record.at_ms), (change.id, 60_000, 600_000));
    assert_eq!(majority.state.emergencies.origin_of(&majority.state.audit.entries[0]), None);
    node.committed = Arc::new(majority.state.clone());
    assert!(Arc::ptr_eq(&node.view().state, &node.committed));

    let to = RevertTarget::Undo(record.revision());
    majority.done(Command::Revert(Revert {
        to,
        expect: None,
        reason: "x".into(),
        overrules: false,
    }));
    let records = majority.state.audit.count;
    commit(&mut majority, &change);
    assert!(majority.state.overrides.is_empty(), "a repeated commit must do nothing");
    assert_eq!((majority.state.audit.count, majority.state.audit.verify()), (records, Ok(())));
}

#[test]
fn majority_wins_on_the_same_target_even_if_it_cleared_it() {
    assert_eq!(outcome_after(drain("fra"), &[drain_for("fra", 5_000)]), CHANGED);
    assert_eq!(outcome_after(drain("fra"), &[drain("fra"), clear(region("fra"))]), CHANGED);
    assert_eq!(outcome_after(weigh("fra", Some(5)), &[weigh("fra", None)]), CHANGED);
    let one_endpoint = bench::drain(bench::endpoint("fra-2"));
    assert_eq!(outcome_after(drain_addresses("192.0.2.8/29"), &[one_endpoint]), CHANGED);
    let others = [drain("iad"), weigh("fra", Some(5))];
    assert_eq!(outcome_after(drain("fra"), &others), Outcome::Applied);
}

#[test]
fn majority_wins_through_the_configuration_or_a_drill() {
    let renamed = bench::put(&traffic_file("").replace("fra", "ams"));
    assert_eq!(outcome_after(drain("fra"), &[renamed]), Outcome::Dropped(DropCause::TargetGone));
    let declared =
        bench::put(&traffic_file("").replace("id = \"fra\"", "id = \"fra\"\nweight = 7"));
    assert_eq!(outcome_after(weigh("fra", Some(5)), &[declared]), CHANGED);
    let drill = Command::StartDrill(drill("fra"));
    assert_eq!(outcome_after(drain("fra"), &[drill]), Outcome::Dropped(DropCause::Drill));
}

#[test]
fn majority_wins_if_a_pool_would_have_no_region() {
    let others = [drain("iad"), weigh("sin", Some(0))];
    assert_eq!(outcome_after(drain("fra"), &others), NO_REGION);
    assert_eq!(outcome_after(overriding("test", drain("fra")), &others), NO_REGION);
}

#[test]
fn failed_probes_drop_a_change_only_together_with_an_operator() {
    for (has_operator, expected) in [(false, Outcome::Applied), (true, NO_REGION)] {
        let mut majority = majority();
        let change = CutOff::new(&majority, 3).submit(drain("fra"));
        majority.vote(1, false, &["sin-1", "sin-2"]);
        if has_operator {
            majority.done(drain("iad"));
        } else {
            majority.vote(1, false, &["iad-1", "iad-2"]);
        }
        assert_eq!(commit(&mut majority, &change), expected);
    }
}

#[test]
fn rights_are_checked_again() {
    let demoted = user("eve", Grant::new(Role::Viewer));
    assert_eq!(outcome_after(drain("fra"), &[demoted]), Outcome::Dropped(DropCause::Forbidden));
}

#[test]
fn new_token_does_not_authorize_the_change_of_a_revoked_one() {
    let put_token = |secret: u8| {
        let (name, grant, reason) = ("bot".to_owned(), Grant::new(Role::Operator), String::new());
        Command::PutToken(PutToken { name, sha256: [secret; 32], grant, for_ms: None, reason })
    };
    let mut majority = majority();
    majority.done(put_token(1));
    let mut node = CutOff { author: ("bot", Proof::Token), ..CutOff::new(&majority, 3) };
    let [first, second] = ["fra", "iad"].map(|id| node.submit(drain(id)));
    assert_eq!(commit(&mut majority, &first), Outcome::Applied);
    majority.pass(1);
    Arc::make_mut(&mut majority.state.access).tokens.clear();
    majority.done(put_token(2));
    assert_eq!(commit(&mut majority, &second), Outcome::Dropped(DropCause::Forbidden));
}

#[test]
fn expired_token_is_refused_without_a_leader() {
    let mut majority = majority();
    let (name, grant, reason) = ("bot".to_owned(), Grant::new(Role::Operator), String::new());
    let token = PutToken { name, sha256: [1; 32], grant, for_ms: Some(HOUR_MS), reason };
    majority.done(Command::PutToken(token));
    let mut node = CutOff { author: ("bot", Proof::Token), ..CutOff::new(&majority, 3) };
    node.now_ms += HOUR_MS - 1;
    node.submit(drain("fra"));
    node.now_ms += 1;
    node.refuses(drain("iad"), RefusalCode::Forbidden, "the token bot has expired");
}

#[test]
fn change_aborts_a_drill_at_once_on_members_and_observers() {
    let mut majority = majority();
    majority.done(Command::StartDrill(drill("fra")));
    let mut node = CutOff::new(&majority, 3);
    node.refuses(drain("fra"), RefusalCode::Drill, "drill stop needs a quorum");
    let change = node.submit(drain("iad"));
    assert!(node.view().state.drills.running.is_empty());
    let observer = Arc::new(Serving::from_state(&majority.state).state().clone());
    let view = EmergencyView::new(&observer, [&Arc::new(change.for_observers())], node.now_ms);
    assert_eq!((observer.drills.running.len(), view.state.drills.running.len()), (1, 0));
    assert_eq!(commit(&mut majority, &change), Outcome::Applied);
    assert!(majority.state.drills.running.is_empty());
}

#[test]
fn change_past_the_limit_on_overrides_is_dropped() {
    let mut majority = majority();
    let mut node = CutOff::new(&majority, 3);
    let [last, excess] = ["fra", "iad"].map(|id| node.submit(drain(id)));
    majority.done(bench::drain(bench::endpoint("sin-1")));
    let set = majority.state.overrides[&bench::endpoint("sin-1")].clone();
    let others = (2..OVERRIDES_MAX).map(|n| (bench::endpoint(&format!("e{n}")), set.clone()));
    Arc::make_mut(&mut majority.state.overrides).extend(others);
    assert_eq!(commit(&mut majority, &last), Outcome::Applied);
    assert_eq!(commit(&mut majority, &excess), Outcome::Dropped(DropCause::TooManyOverrides));
    assert_eq!(majority.state.overrides.len(), OVERRIDES_MAX);
}

#[test]
fn commit_does_not_change_which_regions_await_a_failback() {
    let mut file = TrafficFile::extending(traffic_file(""));
    file.policy("order");
    file.filter("failover").strings("order", ["fra", "iad", "sin"]).string("resume", "manual");
    file.name("app.a.example", "web").policy("order");
    let mut majority = Bench::new(Generation::NEWEST, 1, &file.finish());
    majority.vote(1, true, &ALL);
    majority.vote(1, false, &["fra-1", "fra-2", "sin-1", "sin-2"]);
    majority.pass(HOUR_MS);
    majority.vote(1, true, &["fra-1", "fra-2"]);
    assert_eq!(majority.state.awaiting_failback.len(), 1);

    // The drain leaves only the waiting region, which serves only while the drain lasts.
    let mut node = CutOff::new(&majority, 3);
    for command in [drain("iad"), clear(region("iad"))] {
        let change = node.submit(command);
        assert_eq!(commit(&mut majority, &change), Outcome::Applied);
        assert_eq!(majority.state.awaiting_failback.len(), 1);
        assert_eq!(node.view().state.awaiting_failback, majority.state.awaiting_failback);
    }
}

#[test]
fn renewals_of_a_dropped_change_leave_one_warning() {
    let mut majority = majority();
    let mut node = CutOff::new(&majority, 3);
    let changes = [drain("fra"), drain_for("fra", 2 * HOUR_MS)].map(|it| node.submit(it));
    majority.pass(1);
    majority.done(drain("fra"));
    for change in &changes {
        commit(&mut majority, change);
    }
    assert_eq!(majority.state.emergencies.outcome(changes[0].id), Some(Outcome::Superseded));

    // A change in a later outage does not end the warning.
    let later = CutOff::new(&majority, 3).submit(drain("fra"));
    assert_eq!(commit(&mut majority, &later), Outcome::Applied);
    let warnings = majority.state.emergencies.dropped.iter().map(|it| it.change.id);
    assert_eq!(warnings.collect::<Vec<_>>(), [changes[1].id]);
}

#[test]
fn failed_attempt_that_commits_late_is_no_conflict() {
    let mut majority = majority();
    let mut node = CutOff::new(&majority, 3);
    node.recent_requests = vec![RequestTag::new(7, majority.state.index + 1)];
    node.submit(drain("fra"));
    node.submit(clear(region("fra")));
    majority.done(drain("fra"));
    for change in &node.changes {
        assert_eq!(commit(&mut majority, change), Outcome::Applied);
    }
    assert!(majority.state.overrides.is_empty());
}

#[test]
fn change_that_returns_days_later_is_audited_and_moves_nothing() {
    let mut majority = majority();
    majority.done(set_override(region("fra"), OverrideKind::ForceDown, None));
    let force_up = set_override(region("fra"), OverrideKind::ForceUp, HOUR_MS);
    let change = CutOff::new(&majority, 3).submit(force_up);
    majority.pass(72 * HOUR_MS);
    assert_eq!(commit(&mut majority, &change), Outcome::Expired);
    assert_eq!(overrides(&majority.state), ["force down region fra"]);
    assert!(majority.last_audit_entry().change.starts_with("expired: force up region fra"));
    assert!(majority.state.emergencies.dropped.is_empty());
}

#[test]
fn clock_that_is_ahead_does_not_extend_a_change() {
    let mut majority = majority();
    let mut node = CutOff { now_ms: 9_000 * HOUR_MS, ..CutOff::new(&majority, 3) };
    commit(&mut majority, &node.submit(drain("fra")));
    majority.pass(HOUR_MS);
    assert!(majority.state.overrides.is_empty());
}

#[test]
fn slow_start_continues_across_the_commit() {
    let mut majority = majority_with("slow_start = \"10s\"");
    majority.done(drain("fra"));
    let mut node = CutOff::new(&majority, 3);
    let change = node.submit(clear(region("fra")));
    let share = |state: &State| state.kept_share(&"web".parse().unwrap(), &"fra".parse().unwrap());
    assert_eq!(share(&node.view().state), 100);
    assert_eq!(node.view().next_update_ms(node.now_ms), Some(node.now_ms + 1_000));
    node.now_ms += 5_000;
    let halfway = share(&node.view().state);
    assert!((400..700).contains(&halfway), "{halfway}");
    majority.now_ms = node.now_ms;
    commit(&mut majority, &change);
    assert_eq!(share(&majority.state), halfway);
    assert!(majority.state.is_up_to_date());
}

#[test]
fn dropped_change_is_a_warning_until_acknowledged() {
    let mut majority = majority();
    let regions = ["fra".parse().unwrap()].into();
    majority.done(user("bob", Grant { regions, ..Grant::new(Role::Operator) }));
    let mut node = CutOff::new(&majority, 3);
    let changes = ["fra", "iad"].map(|id| node.submit(drain(id)));
    for (id, change) in ["fra", "iad"].iter().zip(&changes) {
        majority.done(drain(id));
        commit(&mut majority, change);
    }
    let record = &majority.last_audit_entry().change;
    assert!(record.starts_with("dropped: drain region iad"), "{record}");
    assert!(record.contains("ann changed the override of region iad meanwhile"), "{record}");
    let backup = State::decode(&majority.state.encode()).unwrap();
    assert_eq!(backup.emergencies, majority.state.emergencies);

    let (code, _) = majority.refused_as(Proof::UserCertificate, "bob", acknowledge(None));
    assert_eq!(code, RefusalCode::Forbidden);
    majority.done_as(Proof::UserCertificate, "bob", acknowledge(Some(changes[0].id)));
    majority.refused_because(acknowledge(Some(changes[0].id)), RefusalCode::NotFound, "no dropped");
    assert_eq!(majority.state.emergencies.dropped.len(), 1);
    majority.done(acknowledge(None));
    assert!(majority.state.emergencies.dropped.is_empty());
}

#[test]
fn observer_reaches_the_same_verdicts() {
    let mut majority = majority();
    let mut node = CutOff::new(&majority, 3);
    let changes = [drain("fra"), drain("iad"), weigh("sin", Some(5))].map(|it| node.submit(it));
    let fed = changes.each_ref().map(|change| Arc::new(change.for_observers()));
    assert!(fed.iter().all(|change| change.author.is_empty() && change.reason.is_empty()));
    let on_observer = |majority: &Bench| {
        let state = Arc::new(Serving::from_state(&majority.state).state().clone());
        let view = EmergencyView::new(&state, &fed, majority.now_ms);
        view.changes.iter().map(|pending| pending.outcome).collect::<Vec<_>>()
    };
    majority.done(drain("iad"));
    assert_eq!(on_observer(&majority), [Outcome::Applied, CHANGED, Outcome::Applied]);
    commit(&mut majority, &changes[0]);
    majority.done(clear(region("iad")));
    assert_eq!(on_observer(&majority), [CHANGED, Outcome::Applied]);
}

#[test]
fn rejoin_after_a_takeover_loses_no_emergency_change() {
    let mut lost = majority();
    lost.done(Command::AddNode(bench::record("n2")));
    let mut node = CutOff::new(&lost, 2);
    let [shared, only_lost] = ["fra", "iad"].map(|id| node.submit(drain(id)));
    let caller = Caller { proof: Proof::AdminCertificate, ..Caller::default() };
    let by = Author { actor: "ann".to_owned(), caller, at_ms: 0, reason: "test".to_owned() };
    let (survivors, committed_index) = ([2].into(), lost.state.index);
    let request = TakeoverRequest { id: TakeoverId(1), by, survivors, committed_index };
    let mut survivor = Bench { state: lost.state.clone().taken_over(request).unwrap(), ..lost };

    assert_eq!(commit(&mut survivor, &shared), Outcome::Applied);
    commit(&mut lost, &shared);
    assert_eq!(lost.state.judge(2, &survivor.state.side()), Verdict::Rejoin);
    commit(&mut lost, &only_lost);
    let missing = ConflictReason::MissingChanges { count: 1 };
    assert_eq!(lost.state.judge(2, &survivor.state.side()), Verdict::Conflict(missing));
}

#[test]
fn records_are_bounded() {
    let majority = majority();
    let change = CutOff::new(&majority, 3).submit(drain("fra"));
    let id = |at_ms: usize| EmergencyId { at_ms: at_ms as u64, node: 9 };
    let mut records = Emergencies::default();
    (0..=SETTLED_MAX).for_each(|at| records.settle(id(at), Outcome::Applied));
    assert_eq!((records.outcome(id(0)), records.outcome(id(1))), (None, Some(Outcome::Applied)));
    (0..=SETTLED_MAX).for_each(|number| records.note_audited(&change, number as u64));
    let origin = |number| records.origin_of(&AuditEntry { number, ..AuditEntry::default() });
    assert!(origin(0).is_none() && origin(1).is_some());
    for at in 0..=EMERGENCY_CHANGES_MAX {
        let change = EmergencyChange { id: id(at), ..EmergencyChange::clone(&change) };
        let (cause, detail) = (DropCause::Drill, String::new());
        records.add_dropped(DroppedChange { change, cause, detail, at_ms: 0 });
    }
    assert_eq!(
        (records.dropped.len(), records.dropped[0].change.id),
        (EMERGENCY_CHANGES_MAX, id(1))
    );

    let outcome = |records: &Emergencies| {
        let state = State { emergencies: Arc::new(records.clone()), ..majority.state.clone() };
        EmergencyView::new(&Arc::new(state), [&change], majority.now_ms).changes[0].outcome
    };
    let target = |n: usize| EmergencyTarget::Override(bench::endpoint(&format!("e{n}")));
    records.update_targets((0..TARGETS_MAX).map(target).collect(), majority.now_ms + 1, |_| {});
    assert_eq!(outcome(&records), Outcome::Applied);
    records.update_targets(vec![target(TARGETS_MAX)], majority.now_ms + 2, |_| {});
    assert_eq!((records.targets.len(), outcome(&records)), (TARGETS_MAX, CHANGED));
}
