//! Tests for node roles and observers, and for their encoding.

use crate::bench::{Bench, golden, record};
use crate::command::{PassTime, RemoveNode, SetAutopilot, SetDesiredRole};
use crate::{Command, DesiredRole, Generation, ObserverRecord, RefusalCode, State};
use gslb_model::limits::OBSERVERS_MAX;

fn cluster() -> Bench {
    let mut bench = Bench::empty(Generation::FIRST);
    for name in ["n1", "n2", "n3"] {
        bench.done(Command::AddNode(record(name)));
    }
    bench
}

impl Bench {
    fn roles(&self) -> Vec<(u64, DesiredRole)> {
        self.state.desired_roles.roles.iter().map(|(id, role)| (*id, *role)).collect()
    }
}

fn role(id: u64, change: impl Fn(&mut SetDesiredRole)) -> Command {
    let reason = "CHG-1".to_owned();
    let mut set = SetDesiredRole { id, learner: None, drained: None, replaced_by: None, reason };
    change(&mut set);
    Command::SetDesiredRole(set)
}

#[test]
fn desired_role_keeps_last_request_unless_default() {
    let standby = DesiredRole { learner: true, ..DesiredRole::default() };
    let drained = DesiredRole { drained: true, ..DesiredRole::default() };
    let leaves = DesiredRole { replaced_by: Some(3), ..DesiredRole::default() };
    let stands_in = DesiredRole { learner: true, replaced_by: Some(3), ..DesiredRole::default() };
    let demote = |id| role(id, |s| s.learner = Some(true));
    let promote = |id| role(id, |s| s.learner = Some(false));
    let replace = |id, by| role(id, move |s| s.replaced_by = Some(by));
    let drain = |id, on| role(id, move |s| s.drained = Some(on));
    let cases = [
        ("demoted", vec![demote(2)], vec![(2, standby)]),
        ("demoted and promoted", vec![demote(2), promote(2)], vec![]),
        ("drained", vec![drain(1, true)], vec![(1, drained)]),
        ("drained no more", vec![drain(1, true), drain(1, false)], vec![]),
        ("replaced by one that stood by", vec![demote(3), replace(2, 3)], vec![(2, leaves)]),
        ("promoted while it was replaced", vec![replace(2, 3), promote(2)], vec![]),
        ("replaced by one that is gone", vec![replace(2, 3), remove(3)], vec![]),
        (
            "stands by instead of another",
            vec![role(2, |s| (s.learner, s.replaced_by) = (Some(true), Some(3)))],
            vec![(2, stands_in)],
        ),
    ];
    for (label, commands, wanted) in cases {
        let mut bench = cluster();
        for command in commands {
            bench.done(command);
        }
        assert_eq!(bench.roles(), wanted, "{label}");
    }
}

fn remove(id: u64) -> Command {
    Command::RemoveNode(RemoveNode { id })
}

#[test]
fn invalid_role_is_refused_with_reason() {
    let replace = |id, by| role(id, move |s| s.replaced_by = Some(by));
    let mut bench = cluster();
    bench.done(role(2, |s| s.drained = Some(true)));
    bench.done(replace(3, 1));
    for (command, code, reason) in [
        (role(9, |s| s.learner = Some(true)), RefusalCode::NotFound, "there is no node 9"),
        (replace(1, 1), RefusalCode::Invalid, "its own place"),
        (replace(1, 9), RefusalCode::Invalid, "add it first"),
        (replace(1, 2), RefusalCode::Invalid, "is drained"),
        (replace(1, 3), RefusalCode::Invalid, "is being replaced itself"),
    ] {
        let (got, message) = bench.refused(command);
        assert_eq!(got, code);
        assert!(message.contains(reason), "{message}");
    }
}

#[test]
fn autopilot_keeps_configured_dead_timeout() {
    let mut bench = cluster();
    let set =
        |on, dead_ms| Command::SetAutopilot(SetAutopilot { on, dead_ms, reason: String::new() });
    assert_eq!(bench.state.desired_roles.dead_ms(), 300_000);
    bench.done(set(true, Some(60_000)));
    bench.done(set(false, None));
    assert!(bench.state.desired_roles.autopilot_off);
    assert_eq!(bench.state.desired_roles.dead_ms(), 60_000);
    assert_eq!(bench.refused(set(true, Some(999))).0, RefusalCode::Invalid);
}

#[test]
fn the_bytes_of_the_commands_are_golden() {
    let role = SetDesiredRole {
        id: 3,
        learner: Some(true),
        drained: None,
        replaced_by: Some(4),
        reason: "r".to_owned(),
    };
    golden(Command::SetDesiredRole(role), 20, &[3, 1, 1, 0, 1, 4, 1, b'r']);
    let set = SetAutopilot { on: true, dead_ms: Some(5), reason: String::new() };
    golden(Command::SetAutopilot(set), 25, &[1, 1, 5, 0]);
    golden(observer("e"), 50, b"\x01e\x03f:1\x03a:1");
}

#[test]
fn generation_2_snapshot_stores_observers() {
    let mut bench = cluster();
    bench.state.generation = Generation::SECOND;
    bench.done(observer("e"));
    let bytes = bench.state.encode();
    // The snapshot ends with the encoded observer, followed by zero bytes for the empty fields after it.
    let tail = b"\x02\x01\x04\x01e\x03f:1\x03a:1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0";
    assert_eq!((bytes[0], &bytes[bytes.len() - tail.len()..]), (4, &tail[..]));
    assert_eq!(State::decode(&bytes), Ok(bench.state));
}

#[test]
fn snapshot_stores_desired_roles() {
    let mut bench = cluster();
    bench.done(role(2, |s| s.learner = Some(true)));
    bench.done(Command::PassTime(PassTime {}));
    let bytes = bench.state.encode();
    let tail = [1, 2, 1, 0, 0, 0, 0];
    assert_eq!((bytes[0], &bytes[bytes.len() - tail.len()..]), (3, &tail[..]));
    assert_eq!(State::decode(&bytes).as_ref(), Ok(&bench.state));
    assert!(State::decode(&bytes[..bytes.len() - 1]).is_err());
}

fn observer(name: &str) -> Command {
    let (name, feed, api) = (name.to_owned(), "f:1".to_owned(), "a:1".to_owned());
    Command::AddObserver(ObserverRecord { name, feed, api })
}

#[test]
fn observer_shares_node_ids_and_has_no_role() {
    let mut bench = cluster();
    bench.done(observer("edge"));
    assert_eq!(bench.state.observers.keys().copied().collect::<Vec<_>>(), [4]);
    assert_eq!(bench.state.node_named("edge"), Some(4));
    assert_eq!(bench.refused(observer("n1")).0, RefusalCode::Conflict);
    assert_eq!(bench.refused(Command::AddNode(record("edge"))).0, RefusalCode::Conflict);
    let (code, reason) = bench.refused(role(4, |set| set.drained = Some(true)));
    assert!(code == RefusalCode::Invalid && reason.contains("is an observer"), "{reason}");
    let by = bench.refused(role(1, |set| set.replaced_by = Some(4)));
    assert_eq!(by.0, RefusalCode::Invalid);
    // A removed observer's ID is never reused.
    bench.done(Command::RemoveNode(RemoveNode { id: 4 }));
    assert!(bench.state.observers.is_empty());
    assert_eq!(bench.refused(Command::RemoveNode(RemoveNode { id: 4 })).0, RefusalCode::NotFound);
    bench.done(observer("edge"));
    assert_eq!(bench.state.observers.keys().copied().collect::<Vec<_>>(), [5]);
}

#[test]
fn observer_limit_is_enforced() {
    let mut bench = cluster();
    for number in 0..OBSERVERS_MAX {
        bench.done(observer(&format!("edge-{number}")));
    }
    assert_eq!(bench.refused(observer("one-more")).0, RefusalCode::Limit);
}
