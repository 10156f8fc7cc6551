//! Tests that a restore returns no writer to an earlier site.

use super::{LocalFailover, Switchover};
use crate::bench::{Bench, clear, record, region, set_override, user};
use crate::command::{PutToken, RemoveToken};
use crate::sites::tests::{TRAFFIC, two_and_one};
use crate::{Command, Generation, Grant, OverrideKind, Proof, RestoreDetails, Role, State};

fn file() -> String {
    TRAFFIC.replace("policy = ", "single_site = true, policy = ")
}

fn cluster() -> Bench {
    two_and_one(Generation::NEWEST, &file())
}

fn switch_to(bench: &mut Bench, region: &str) {
    let (name, region) = ("db.shop.example".parse().unwrap(), region.parse().unwrap());
    bench.done(Command::Switchover(Switchover { name, region, reason: "CHG-7".to_owned() }));
}

fn vote(bench: &mut Bench, up: bool, endpoint: &str) {
    (1..=3).for_each(|node| bench.vote(node, up, &[endpoint]));
}

fn alone(backup: State) -> State {
    backup.restored(1, 1, record("n1"), RestoreDetails::default())
}

fn restore(backup: State, newer: &Bench) -> Bench {
    let state = alone(backup).with_decisions_of(&newer.state).unwrap().with_starting_sites(&[]);
    Bench { state, ..*newer }
}

fn active(state: &State) -> String {
    state.describe_active_sites().concat()
}

#[test]
fn switchover_outlasts_a_restore_whatever_the_later_file_calls_its_objects() {
    let later_files = [
        file(),
        file().replace("\"db\"", "\"renamed\""),
        file().replace("\"db", "\"renamed"),
        file().replace("\"iad\"", "\"east\""),
        file().replace("names = ", "# names = "),
    ];
    for later in later_files {
        let mut bench = cluster();
        let backup = bench.state.clone();
        switch_to(&mut bench, "iad");
        bench.put(&later);
        assert_eq!(active(&restore(backup, &bench).state), "iad: db.shop.example", "{later}");
    }
}

#[test]
fn failed_site_still_awaits_failback() {
    let mut bench = cluster();
    let backup = bench.state.clone();
    vote(&mut bench, false, "f");
    vote(&mut bench, true, "f");

    let state = restore(backup, &bench).state;
    assert_eq!(active(&state), "iad: db.shop.example");
    assert!(state.awaits_failback(&"db".parse().unwrap(), &"fra".parse().unwrap()));
}

#[test]
fn only_a_failure_after_the_restore_causes_a_failover() {
    let mut bench = cluster();
    vote(&mut bench, false, "i");
    bench.done(set_override(region("iad"), OverrideKind::ForceDown, None));
    let backup = bench.state.clone();
    vote(&mut bench, true, "i");
    bench.done(clear(region("iad")));
    switch_to(&mut bench, "iad");

    let mut restored = restore(backup, &bench);
    restored.pass(600_000);
    restored.vote(1, true, &["f", "i"]);
    assert_eq!(active(&restored.state), "iad: db.shop.example");
    restored.vote(1, false, &["i"]);
    assert_eq!(active(&restored.state), "fra: db.shop.example");
}

#[test]
fn failure_in_the_backup_switches_nothing_when_the_drain_of_the_standby_ends() {
    let mut bench = cluster();
    bench.done(set_override(region("iad"), OverrideKind::Drain, None));
    vote(&mut bench, false, "f");

    bench.state = alone(bench.state.clone()).with_starting_sites(&[]);
    bench.done(clear(region("iad")));
    bench.pass(600_000);
    assert_eq!(active(&bench.state), "fra: db.shop.example");
}

#[test]
fn later_backup_overrules_the_restore_of_an_earlier_one() {
    let mut bench = cluster();
    let first_restore = Bench { state: alone(bench.state.clone()), ..bench };
    switch_to(&mut bench, "iad");
    assert_eq!(active(&restore(bench.state, &first_restore).state), "iad: db.shop.example");
}

#[test]
fn failover_without_a_quorum_outlasts_a_restore() {
    let bench = cluster();
    let key = ("db".parse().unwrap(), "fra".parse().unwrap());
    let failovers = [LocalFailover::new(key, bench.now_ms)];
    assert_eq!(active(&alone(bench.state).with_starting_sites(&failovers)), "iad: db.shop.example");
}

#[test]
fn backup_without_the_active_site_is_refused() {
    let mut bench = cluster();
    let backup = bench.state.clone();
    bench.put(&file().replace("\"iad\"", "\"sin\"").replace("192.0.2.81", "192.0.2.82"));
    vote(&mut bench, true, "i");
    switch_to(&mut bench, "sin");

    let names = alone(backup).with_decisions_of(&bench.state).err();
    assert_eq!(names, Some(vec!["db.shop.example".parse().unwrap()]));
}

#[test]
fn removed_token_stays_removed() {
    let mut bench = cluster();
    for (name, secret) in [("kept", 1), ("leaked", 2)] {
        let (name, grant, reason) = (name.to_owned(), Grant::new(Role::Viewer), String::new());
        let sha256 = [secret; 32];
        bench.done(Command::PutToken(PutToken { name, sha256, grant, for_ms: None, reason }));
    }
    let backup = bench.state.clone();
    bench.done(Command::RemoveToken(RemoveToken { name: "leaked".into(), reason: String::new() }));

    let state = restore(backup, &bench).state;
    assert_eq!(Vec::from_iter(state.access.tokens.keys()), ["kept"]);
}

#[test]
fn restore_keeps_the_lowered_roles_of_a_newer_state() {
    let mut bench = cluster();
    bench.done(user("lowered", Grant::new(Role::Operator)));
    bench.done(user("raised", Grant::new(Role::Viewer)));
    let backup = bench.state.clone();
    bench.done(user("lowered", Grant::new(Role::Viewer)));
    bench.done(user("unlisted-admin", Grant::new(Role::Viewer)));
    bench.done(user("raised", Grant::new(Role::Operator)));

    let state = restore(backup, &bench).state;
    for name in ["lowered", "unlisted-admin", "raised"] {
        let grant = state.grant_for(name, Proof::AdminCertificate);
        assert_eq!(grant, Ok(Grant::new(Role::Viewer)), "{name}");
    }
}
