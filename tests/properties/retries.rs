//! Checks that a retried command is not applied twice.

use gslb_state::command::SetWeight;
use gslb_state::{Command, Envelope, NodeRecord};
use gslb_test_model::states::Fixture;

fn envelope(client: u128, seq: u64, command: Command) -> Envelope {
    Envelope {
        client,
        seq,
        actor: "ann".to_owned(),
        caller: None,
        stamp_ms: 5,
        proposal: command.into(),
    }
}

fn weight(weight: u16) -> Command {
    let region = "east".parse().unwrap();
    Command::SetWeight(SetWeight {
        region,
        pool: None,
        weight: Some(weight),
        reason: String::new(),
        dial: false,
        limit: None,
        app: None,
        earlier: Vec::new(),
    })
}

#[test]
fn retry_returns_first_reply_without_changes() {
    let mut fixture = Fixture::new(0);
    let record =
        NodeRecord { name: "n1".into(), raft: "192.0.2.1:1".into(), api: "192.0.2.1:2".into() };
    let add = envelope(77, 1, Command::AddNode(record));
    let first = fixture.send(&add);
    let nodes = fixture.state.nodes.clone();
    assert_eq!(fixture.send(&add), first, "the same id, at the same revision");
    assert_eq!(fixture.state.nodes, nodes);
    assert_eq!(fixture.state.audit.entries.len(), 2, "the retry adds no audit record");
}

#[test]
fn late_retry_does_not_undo_newer_command() {
    let mut fixture = Fixture::new(0);
    let region = "east".parse().unwrap();
    fixture.send(&envelope(77, 1, weight(1)));
    fixture.send(&envelope(77, 2, weight(2)));
    fixture.send(&envelope(77, 1, weight(1)));
    assert_eq!(fixture.state.region_weight(&region), 2);
    fixture.send(&envelope(78, 1, weight(3)));
    assert_eq!(fixture.state.region_weight(&region), 3, "each client has its own sequence numbers");
}
