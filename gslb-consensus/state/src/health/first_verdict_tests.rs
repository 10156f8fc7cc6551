//! Tests for the verdicts that are committed with a configuration, and for endpoints that wait for a verdict.

use super::verdict_tests::{ALL, cluster, traffic};
use super::{FirstProbes, FirstVerdict, FirstVotes};
use crate::bench::{Bench, drain, endpoint, put};
use crate::history::RevertTarget;
use crate::{Command, EndpointState, Proposal, Revert, State, StateSource};
use gslb_test_traffic::TrafficFile;

const WAITING: (EndpointState, StateSource) = (EndpointState::Sick, StateSource::NoVerdictYet);

/// Returns a cluster of three nodes in which all endpoints have passed their probes.
fn healthy(monitor: &str, pool: &str) -> Bench {
    let mut bench = cluster(3, monitor, pool);
    (1..=3).for_each(|node| bench.vote(node, true, &ALL));
    bench
}

fn verdict(endpoint: &str, passed: &[u64], failed: &[u64]) -> FirstVerdict {
    let votes =
        |nodes: &[u64], reason: &str| FirstVotes { nodes: nodes.to_vec(), reason: reason.into() };
    let (passed, failed) = (votes(passed, "connected"), votes(failed, "refused"));
    FirstVerdict { endpoint: endpoint.parse().unwrap(), passed, failed, is_unroutable: false }
}

fn apply(bench: &mut Bench, text: &str, probes: FirstProbes) {
    let mut proposal = Proposal::from(put(text));
    proposal.details.probes = probes;
    bench.now_ms += 1;
    bench.done(proposal);
}

/// Returns the traffic file with other addresses for the endpoints whose last byte starts with `digits`.
fn renumbered(digits: &str) -> String {
    traffic("", "").replace(&format!("192.0.2.{digits}"), &format!("198.51.100.{digits}"))
}

#[test]
fn first_verdicts_follow_the_quorum() {
    let mut bench = healthy("", "");
    let verdicts = vec![verdict("fra-1", &[1], &[2, 3]), verdict("fra-2", &[1, 2], &[3])];
    apply(&mut bench, &renumbered("1"), FirstProbes::Done(verdicts));
    assert_eq!(bench.down(), ["fra-1"]);
    let transition = bench.state.health_transitions.newest().next().unwrap();
    assert_eq!((transition.votes, transition.reason.as_str()), ((1, 2), "refused"));
    assert!(bench.state.has_first_verdict(1, &"fra-1".parse().unwrap()));
    assert!(!bench.state.has_first_verdict(1, &"iad-1".parse().unwrap()));
    // The first regular probe of the dissenting node does not outvote the others.
    bench.vote(1, true, &["fra-1"]);
    assert_eq!(bench.down(), ["fra-1"]);
}

#[test]
fn first_verdicts_do_not_engage_the_brake() {
    let mut bench = healthy("", "");
    let verdicts = ALL.iter().skip(1).map(|id| verdict(id, &[], &[1, 2, 3])).collect();
    apply(&mut bench, &renumbered(""), FirstProbes::Done(verdicts));
    (1..=3).for_each(|node| bench.vote(node, false, &ALL));
    assert_eq!(bench.down(), ALL);
    assert!(bench.state.brakes.pools.is_empty());
}

#[test]
fn first_verdicts_alone_do_not_require_an_admin() {
    let mut file = TrafficFile::default();
    file.zone("x.example")
        .records("@ 60 SOA ns1 h 1 60 60 60 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53");
    file.name("www.x.example", "web");
    let name = file.finish();
    let mut bench = healthy("", &name);
    let verdicts = ALL.iter().map(|id| verdict(id, &[], &[1, 2, 3])).collect();
    apply(&mut bench, &(renumbered("") + &name), FirstProbes::Done(verdicts));
    assert_eq!(bench.down(), ALL);
}

#[test]
fn nodes_that_never_reported_vote_within_vantages() {
    let mut bench = cluster(3, "vantages = 2", "");
    let text = traffic("vantages = 2", "").replace("192.0.2.11", "198.51.100.11");
    apply(&mut bench, &text, FirstProbes::Done(vec![verdict("fra-1", &[], &[1, 2, 3, 9])]));
    assert_eq!(bench.down(), ["fra-1"]);
    assert_eq!(bench.state.live_votes(&"fra-1".parse().unwrap()).count(), 2);
}

#[test]
fn endpoint_without_result_waits_until_its_verdict() {
    for up in [true, false] {
        let mut bench = healthy("", "");
        apply(&mut bench, &renumbered("11"), FirstProbes::Skipped);
        assert!(bench.last_audit_entry().change.ends_with("with --no-probe"));
        assert_eq!(bench.state_of("fra-1"), WAITING);
        assert!(State::decode(&bench.state.encode()).unwrap() == bench.state);
        bench.vote(1, up, &["fra-1"]);
        let state = if up { EndpointState::Up } else { EndpointState::Sick };
        assert_eq!(bench.state_of("fra-1"), (state, StateSource::Probes));
        assert_eq!(bench.state.health_transitions.newest().next().unwrap().up, up);
    }
}

#[test]
fn endpoint_does_not_wait_if_clients_would_move() {
    for (pool, from, to) in [
        ("", "192.0.2.1", "198.51.100.1"),
        ("", "192.0.2.11", "2001:db8::11"),
        ("min_healthy = 2", "192.0.2.11", "198.51.100.11"),
        ("partial_weight = true", "192.0.2.11", "198.51.100.11"),
        // The address is already served under another ID.
        ("", "fra-1", "fra-3"),
    ] {
        let mut bench = healthy("", pool);
        apply(&mut bench, &traffic("", pool).replace(from, to), FirstProbes::Done(Vec::new()));
        assert_eq!(bench.down(), Vec::<&str>::new(), "{pool} {to}");
    }
}

#[test]
fn endpoint_in_renamed_pool_keeps_its_verdict() {
    let mut bench = healthy("", "");
    let text = renumbered("11").replace("\"web\"", "\"shop\"");
    apply(&mut bench, &text, FirstProbes::Done(vec![verdict("fra-1", &[1, 2, 3], &[])]));
    assert!(bench.state.config.pools.contains_key("shop"));
    assert_eq!(bench.state_of("fra-2"), (EndpointState::Up, StateSource::Probes));
    assert!(bench.state.awaiting_verdict.is_empty());
}

#[test]
fn waiting_ends_when_the_region_needs_the_endpoint() {
    let steps: [fn(&mut Bench); 3] = [
        |bench| (1..=3).for_each(|node| bench.vote(node, false, &["fra-2"])),
        |bench| _ = bench.done(drain(endpoint("fra-2"))),
        |bench| bench.put(&renumbered("11").replace("monitor = \"m\"", "")),
    ];
    for step in steps {
        let mut bench = healthy("", "");
        apply(&mut bench, &renumbered("11"), FirstProbes::Skipped);
        step(&mut bench);
        assert_eq!(bench.state_of("fra-1").0, EndpointState::Up);
        assert!(bench.state.awaiting_verdict.is_empty());
    }
}

#[test]
fn undo_serves_the_previous_address_at_once() {
    for probes in [FirstProbes::Skipped, FirstProbes::Done(vec![verdict("fra-1", &[], &[1, 2, 3])])]
    {
        let mut bench = healthy("", "");
        apply(&mut bench, &renumbered("11"), probes);
        assert_eq!(bench.down(), ["fra-1"]);
        let to = RevertTarget::Undo(bench.state.revision());
        bench.done(Command::Revert(Revert {
            to,
            expect: None,
            reason: String::new(),
            overrules: false,
        }));
        assert_eq!(bench.state_of("fra-1").0, EndpointState::Up);
    }
}

#[test]
fn unroutable_endpoint_is_down_until_any_node_reaches_it() {
    let mut bench = healthy("", "");
    let verdict = FirstVerdict { is_unroutable: true, ..verdict("fra-1", &[], &[1, 2, 3]) };
    apply(&mut bench, &renumbered("11"), FirstProbes::Done(vec![verdict]));
    (1..=3).for_each(|node| bench.vote(node, false, &["fra-2"]));
    assert_eq!(bench.down(), ["fra-1", "fra-2"]);
    bench.vote(1, true, &["fra-1"]);
    assert_eq!(bench.down(), ["fra-2"]);
}

const EXPECT_ONE: &str = "expect = \"one\"";

/// Returns a cluster whose pool has the leader `fra-1`.
fn elected() -> Bench {
    let mut bench = cluster(3, "", EXPECT_ONE);
    (1..=3).for_each(|node| bench.vote(node, true, &["fra-1"]));
    assert_eq!(leader(&bench), Some("fra-1"));
    bench
}

fn leader(bench: &Bench) -> Option<&str> {
    bench.state.leader(&bench.state.config.pools["web"]).map(|leader| leader.id.as_str())
}

/// Returns first verdicts in which only the endpoints in `passing` pass. These come first.
fn only_passing(passing: &[&str]) -> FirstProbes {
    let passed = passing.iter().map(|id| verdict(id, &[1, 2, 3], &[]));
    let others = ALL.iter().filter(|id| !passing.contains(id));
    let failed = others.map(|id| verdict(id, &[], &[1, 2, 3]));
    FirstProbes::Done(passed.chain(failed).collect())
}

#[test]
fn standby_does_not_fail_by_its_first_verdict() {
    let mut bench = elected();
    apply(&mut bench, &traffic("timeout = \"1s\"", EXPECT_ONE), only_passing(&["fra-1"]));
    assert_eq!(leader(&bench), Some("fra-1"));
    assert_eq!(bench.down(), Vec::<&str>::new());
    assert!(bench.state.is_up_to_date());
}

#[test]
fn new_standby_does_not_wait() {
    let mut bench = elected();
    let text = traffic("", EXPECT_ONE).replace("192.0.2.12", "198.51.100.12");
    apply(&mut bench, &text, FirstProbes::Skipped);
    assert_eq!(bench.down(), Vec::<&str>::new());
}

#[test]
fn leader_follows_its_server_without_probes() {
    let file = traffic("", EXPECT_ONE);
    let swapped = file.replace("fra-1", "x-x").replace("fra-2", "fra-1").replace("x-x", "fra-2");
    for (text, expected) in [
        (file.replace("fra-1", "fra-3"), Some("fra-3")),
        (swapped, Some("fra-2")),
        (file.replace("192.0.2.11", "198.51.100.11"), None),
    ] {
        let mut bench = elected();
        apply(&mut bench, &text, FirstProbes::Skipped);
        assert_eq!(leader(&bench), expected, "{text}");
    }
}

#[test]
fn votes_on_another_check_elect_nobody() {
    let text = traffic("", EXPECT_ONE).replace("port = 80", "port = 81");
    for (probes, expected) in [
        (FirstProbes::Skipped, None),
        (only_passing(&["iad-1"]), Some("iad-1")),
        (only_passing(&["iad-1", "fra-1", "sin-2"]), Some("iad-1")),
    ] {
        let mut bench = healthy("", "");
        apply(&mut bench, &text, probes);
        assert_eq!(leader(&bench), expected);
        assert_eq!(bench.down(), Vec::<&str>::new());
    }
}

#[test]
fn leader_that_fails_an_accepted_check_is_replaced_at_once() {
    let mut bench = elected();
    let text = traffic("", EXPECT_ONE).replace("port = 80", "port = 81");
    apply(&mut bench, &text, only_passing(&["iad-1"]));
    assert_eq!(leader(&bench), Some("iad-1"));
    assert_eq!(bench.down(), Vec::<&str>::new());
}
