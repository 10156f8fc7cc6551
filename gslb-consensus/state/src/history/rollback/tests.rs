//! Tests of automatic rollbacks and their confirmation.

use super::{ConfirmConfig, Rollback};
use crate::bench::{
    Bench, drill, endpoint, put, read, record, region, rule, set_override, user, weigh,
};
use crate::command::{PutConfig, StageChunk};
use crate::history::tests::shop_file;
use crate::history::{Revert, RevertTarget};
use crate::{
    Command, Generation, Grant, OverrideKind, Proof, Proposal, RefusalCode, RestoreDetails,
    Revision, Role, State,
};
use gslb_model::limits::{APPLIED_MAX, ROLLBACK_MS_MAX, ROLLBACK_MS_MIN};

const WINDOW_MS: u64 = 5_000;

fn shop() -> Bench {
    Bench::new(Generation::NEWEST, 1, &shop_file())
}

fn renumbered() -> String {
    shop_file().replace("192.0.2.1\"", "192.0.2.9\"")
}

fn with(rollback: Rollback, command: Command) -> Proposal {
    let mut proposal = Proposal::from(command);
    proposal.details.rollback = Some(rollback);
    proposal
}

/// Applies a traffic file with a deadline, and returns the revision.
fn try_out(bench: &mut Bench, text: &str) -> Revision {
    bench.done(with(Rollback::After(WINDOW_MS), put(text)));
    bench.state.revision()
}

fn confirm(revision: Revision) -> Command {
    Command::ConfirmConfig(ConfirmConfig { revision, reason: String::new() })
}

fn revert(to: RevertTarget) -> Command {
    Command::Revert(Revert { to, expect: None, reason: String::new(), overrules: false })
}

/// Lets the deadline pass, and proposes the rollback as the leader does.
fn roll_back(bench: &mut Bench) {
    bench.pass(WINDOW_MS);
    let rollback = bench.state.due_rollbacks().pop().unwrap();
    bench.done_as(Proof::Node, "leader", rollback);
    assert_eq!(bench.state.pending_rollback, None);
}

fn operator_of(bench: &mut Bench, name: &str, region: &str) {
    let regions = [region.parse().unwrap()].into();
    bench.done(user(name, Grant { regions, ..Grant::new(Role::Operator) }));
}

#[test]
fn unconfirmed_change_is_rolled_back_at_the_deadline() {
    let mut bench = shop();
    let revision = try_out(&mut bench, &renumbered());
    assert!(bench.last_audit_entry().change.ends_with(", with --rollback-after 5s"));
    assert_eq!(State::decode(&bench.state.encode()).as_ref(), Ok(&bench.state));
    assert_eq!(bench.state.next_expiry(), Some(bench.now_ms + WINDOW_MS));
    bench.pass(WINDOW_MS - 1);
    assert_eq!(bench.state.due_rollbacks().pop(), None);
    bench.pass(1);
    assert!(bench.state.is_rollback_due() && bench.state.next_expiry().is_none());
    roll_back(&mut bench);
    assert_eq!(bench.state.config, read(&shop_file()));
    let entry = bench.last_audit_entry();
    assert_eq!(
        entry.change,
        format!("undo {revision}: changed pool web (f1 192.0.2.9 -> 192.0.2.1)")
    );
    assert_eq!(entry.reason, format!("automatic rollback: {revision} was not confirmed within 5s"));
    bench.refused_because(confirm(revision), RefusalCode::Conflict, "was rolled back at");
}

#[test]
fn confirmation_wins_against_a_rollback_that_is_committed_later() {
    let mut bench = shop();
    let other = bench.state.revision();
    let revision = try_out(&mut bench, &renumbered());
    let hint = format!("the unconfirmed change is {revision}");
    bench.refused_because(confirm(other), RefusalCode::NotFound, &hint);
    bench.pass(WINDOW_MS);
    let rollback = bench.state.due_rollbacks().pop().unwrap();
    bench.done(confirm(revision));
    assert_eq!(bench.refused_as(Proof::Node, "leader", rollback).0, RefusalCode::Conflict);
    assert_eq!(bench.state.config, read(&renumbered()));
    bench.put(&shop_file());
}

#[test]
fn deadline_is_within_limits_and_needs_a_change() {
    for (ms, is_valid) in [
        (ROLLBACK_MS_MIN - 1, false),
        (ROLLBACK_MS_MIN, true),
        (ROLLBACK_MS_MAX, true),
        (ROLLBACK_MS_MAX + 1, false),
    ] {
        let proposal = with(Rollback::After(ms), put(&renumbered()));
        assert_eq!(shop().state.dry_run(proposal).is_ok(), is_valid, "{ms}");
    }
    let mut bench = shop();
    try_out(&mut bench, &shop_file());
    assert_eq!(bench.state.pending_rollback, None);
}

#[test]
fn another_apply_is_refused_but_a_way_back_is_not() {
    let mut bench = shop();
    let first = bench.state.revision();
    let revision = try_out(&mut bench, &renumbered());
    let again = with(Rollback::After(WINDOW_MS), revert(RevertTarget::At(first)));
    for proposal in [put(&shop_file()).into(), put(&renumbered()).into(), again] {
        let hint = format!("gslbctl confirm {revision}");
        bench.refused_because(proposal, RefusalCode::Conflict, &hint);
    }
    for to in [RevertTarget::Undo(revision), RevertTarget::At(first)] {
        let after = bench.state.dry_run(revert(to)).unwrap();
        assert_eq!((after.config, after.pending_rollback), (read(&shop_file()), None));
    }
}

#[test]
fn no_rule_freeze_or_drill_blocks_the_rollback() {
    let mut bench = shop();
    let revision =
        try_out(&mut bench, &shop_file().replace("id = \"iad\"", "id = \"iad\"\nweight = 900"));
    bench.done(Command::StartDrill(drill("fra")));
    bench.done(rule("steps", Some("max-weight-step 10")));
    bench.done(rule("frozen", Some("freeze 0/99999999999999")));
    bench.refused_because(revert(RevertTarget::Undo(revision)), RefusalCode::SafetyRule, "rule");
    assert!(bench.state.dry_run(confirm(revision)).is_ok());
    roll_back(&mut bench);
    assert_eq!(bench.state.config, read(&shop_file()));
}

#[test]
fn drains_and_weights_stay_unless_their_object_is_removed() {
    let mut bench = shop();
    let drain = |target| set_override(target, OverrideKind::Drain, None::<u64>);
    bench.done(weigh("iad", 70));
    let next = shop_file()
        .replace("id = \"iad\"", "id = \"iad\"\nweight = 50")
        .replace("\"f1\"", "\"f2\"");
    bench.done(drain(endpoint("f1")));
    try_out(&mut bench, &next);
    bench.done(weigh("iad", 20));
    bench.done(drain(endpoint("f2")));
    bench.done(drain(region("fra")));
    roll_back(&mut bench);
    let targets: Vec<_> = bench.state.overrides.keys().cloned().collect();
    assert_eq!(targets, [region("fra"), endpoint("f1")]);
    assert_eq!(bench.state.region_weight(&"iad".parse().unwrap()), 20);
}

#[test]
fn confirmation_needs_the_rights_of_the_apply() {
    let mut bench = shop();
    operator_of(&mut bench, "fran", "fra");
    operator_of(&mut bench, "ian", "iad");
    let revision = try_out(&mut bench, &renumbered());
    let undo = with(Rollback::Now(revision), revert(RevertTarget::Undo(revision)));
    for proposal in [confirm(revision).into(), undo] {
        let (code, _) = bench.refused_as(Proof::UserCertificate, "ian", proposal.clone());
        assert_eq!(code, RefusalCode::Forbidden);
        let grant = bench.state.grant_for("fran", Proof::UserCertificate).unwrap();
        assert_eq!(bench.state.authorize("fran", &grant, &proposal), Ok(()));
    }
    bench.done_as(Proof::UserCertificate, "fran", confirm(revision));

    let forced =
        PutConfig { overrules: true, reason: "x".into(), ..PutConfig::new(read(&shop_file())) };
    bench.done(with(Rollback::After(WINDOW_MS), Command::PutConfig(forced)));
    let revision = bench.state.revision();
    let (_, message) = bench.refused_as(Proof::UserCertificate, "fran", confirm(revision));
    assert!(message.contains("needs the role admin"), "{message}");
}

#[test]
fn rollback_approves_no_endpoint_for_secret_headers() {
    let mut bench = shop();
    operator_of(&mut bench, "fran", "fra");
    bench.done_as(Proof::UserCertificate, "fran", put(&renumbered()));
    let withheld = bench.state.secrets_withheld.clone();
    assert_eq!(withheld.len(), 1);
    bench.done_as(
        Proof::UserCertificate,
        "fran",
        with(Rollback::After(WINDOW_MS), put(&shop_file())),
    );
    roll_back(&mut bench);
    assert_eq!(bench.state.secrets_withheld, withheld);
}

#[test]
fn undos_of_other_changes_stay_and_cannot_evict_the_change() {
    let mut bench = shop();
    bench.put(&shop_file().replace("\"DE\"", "\"FR\""));
    let mut other = bench.state.revision();
    try_out(&mut bench, &renumbered().replace("\"DE\"", "\"FR\""));
    // An odd number of undos leaves the other change undone.
    for _ in 0..APPLIED_MAX + 1 {
        bench.done(revert(RevertTarget::Undo(other)));
        other = bench.state.revision();
    }
    roll_back(&mut bench);
    assert_eq!(bench.state.config, read(&shop_file()));
}

#[test]
fn whole_configuration_is_restored_if_an_undo_removed_a_needed_object() {
    let policy = "[[policies]]\nid = \"p\"\nfilters = [{ kind = \"weighted\" }]\n";
    let unused = format!("{}{policy}", shop_file());
    let used = unused.replace("pool = \"web\"", "pool = \"web\"\npolicy = \"p\"");
    let mut bench = shop();
    bench.put(&unused);
    let added = bench.state.revision();
    bench.put(&used);
    try_out(&mut bench, &unused);
    bench.done(revert(RevertTarget::Undo(added)));
    roll_back(&mut bench);
    assert_eq!(bench.state.config, read(&used));
}

#[test]
fn staged_configuration_is_rolled_back() {
    let mut bench = shop();
    let cut = bench.state.chunk_config(&PutConfig::new(read(&renumbered())));
    for bytes in cut.chunks {
        bench.done(Command::StageChunk(StageChunk { bytes }));
    }
    bench.done(with(Rollback::After(WINDOW_MS), Command::PutStaged(cut.put)));
    assert_eq!(bench.state.config, read(&renumbered()));
    roll_back(&mut bench);
    assert_eq!(bench.state.config, read(&shop_file()));
}

#[test]
fn restore_from_a_backup_cancels_the_rollback() {
    let mut bench = shop();
    let revision = try_out(&mut bench, &renumbered());
    let restored = bench.state.restored(1, 1, record("n1"), RestoreDetails::default());
    assert_eq!((&restored.config, &restored.pending_rollback), (&read(&renumbered()), &None));
    let cancelled = format!("the rollback of {revision} is cancelled");
    assert!(restored.audit.entries.iter().any(|entry| entry.change.starts_with(&cancelled)));
}
