//! Checks how the votes of probing nodes decide an endpoint's health.

use gslb_state::command::{ExpireProbingNode, RemoveNode};
use gslb_state::{Command, Report};
use gslb_test_model::states::Fixture;

fn report(node: u64, incarnation: u64, seq: u64, up: bool) -> Command {
    let changes = vec![("east-1".parse().unwrap(), up, "test".to_owned())];
    Command::ReportHealth(Report { node, incarnation, seq, changes })
}

fn is_up(fixture: &Fixture) -> bool {
    fixture.state.health.is_up(&"east-1".parse().unwrap())
}

#[test]
fn majority_decides_and_tie_keeps_verdict() {
    for probing_nodes in [1, 2, 3, 5_u64] {
        for was_up in [true, false] {
            for others in 0..=probing_nodes {
                let mut fixture = Fixture::new(probing_nodes);
                for node in 1..=probing_nodes {
                    fixture.apply_ok(report(node, 1, 1, was_up));
                }
                for node in 1..=others {
                    fixture.apply_ok(report(node, 1, 2, !was_up));
                }
                let expected = if others * 2 > probing_nodes { !was_up } else { was_up };
                assert_eq!(
                    is_up(&fixture),
                    expected,
                    "{others} of {probing_nodes} against {was_up}"
                );
            }
        }
    }
}

#[test]
fn endpoint_is_up_until_first_vote() {
    let mut fixture = Fixture::new(3);
    assert!(is_up(&fixture));
    fixture.apply_ok(report(2, 1, 1, false));
    assert!(!is_up(&fixture), "one vote alone decides");
    fixture.apply_ok(report(1, 1, 1, true));
    assert!(!is_up(&fixture), "a tie keeps the previous verdict");
    fixture.apply_ok(report(3, 1, 1, true));
    assert!(is_up(&fixture));
}

#[test]
fn expired_or_removed_node_has_no_vote() {
    let mut fixture = Fixture::new(3);
    for (node, up) in [(1, true), (2, true), (3, false)] {
        fixture.apply_ok(report(node, 1, 1, up));
    }
    assert!(is_up(&fixture));
    let expire =
        |node| Command::ExpireProbingNode(ExpireProbingNode { node, incarnation: 1, seq: 1 });
    fixture.apply_ok(expire(1));
    assert!(is_up(&fixture), "a tie keeps the previous verdict");
    fixture.apply_ok(Command::RemoveNode(RemoveNode { id: 2 }));
    assert!(!is_up(&fixture), "only the third node's vote remains");
    fixture.apply_ok(report(1, 1, 2, true));
    fixture.apply_ok(expire(1));
    assert!(fixture.state.health.probing_nodes[&1].live, "a newer report prevents the expiry");
}

#[test]
fn stale_reports_are_ignored() {
    let mut fixture = Fixture::new(1);
    fixture.apply_ok(report(1, 5, 3, false));
    fixture.apply(report(1, 4, 9, true));
    fixture.apply(report(1, 5, 2, true));
    assert!(!is_up(&fixture));
    fixture.apply_ok(report(1, 6, 1, true));
    assert!(is_up(&fixture));
    fixture.apply(report(9, 1, 1, false));
    assert!(is_up(&fixture), "an unknown node has no vote");
}

#[test]
fn verdict_is_kept_when_all_votes_expire() {
    let mut fixture = Fixture::new(1);
    fixture.apply_ok(report(1, 1, 1, false));
    fixture.apply_ok(Command::ExpireProbingNode(ExpireProbingNode {
        node: 1,
        incarnation: 1,
        seq: 1,
    }));
    assert!(!is_up(&fixture));
}
