//! Tests the timing and the safeguards that the steering examples in `tests/model` cannot express.

use super::*;
use crate::bench::{Bench, drain, region};
use crate::hosts::PutHosts;
use crate::sites::tests::{TRAFFIC, two_and_one, with_monitor};
use crate::{Command, Generation, Subject, decode_message, encode_message};
use gslb_model::{DnsName, EndpointId};
use std::net::IpAddr;

/// Node 3, which is alone in iad.
struct Node {
    bench: Bench,
    survivor: Survivor,
    facts: Facts,
}

impl Node {
    fn new(file: &str) -> Self {
        let bench = two_and_one(Generation::NEWEST, file);
        let contact = Contact { is_lost: true, voters: vec![1, 2, 3], ..Contact::default() };
        let facts = Facts { node: 3, now_ms: bench.now_ms, contact, ..Facts::default() };
        Self { bench, survivor: Survivor::default(), facts }
    }

    fn automatic() -> Self {
        Self::new(&TRAFFIC.replace("manual", "auto"))
    }

    /// Lets time pass and the `failing` endpoints time out. Returns the endpoints in service.
    fn after(&mut self, ms: u64, failing: &str) -> String {
        let result = |id: &str| {
            let failure = failing.contains(id).then_some(Failure::Timeout);
            (
                id.parse::<EndpointId>().unwrap().into(),
                OwnResult { failure, ..OwnResult::default() },
            )
        };
        (self.facts.results, self.facts.now_ms) =
            (["f", "i"].map(result).into(), self.facts.now_ms + ms);
        let base = &self.bench.state;
        if !self.survivor.hand_over(base, &self.facts.contact, self.facts.now_ms) {
            self.survivor.advance(base, self.facts.clone());
        }
        let served = self.survivor.changes.applied_to(base);
        served.in_service(&base.config.pools["db"]).iter().map(|it| it.id.as_str()).collect()
    }

    fn hear_leader(&mut self, term: u64, overdue: &[&str]) {
        let overdue = overdue.iter().map(|id| id.parse().unwrap()).collect();
        self.facts.contact =
            Contact { overdue, settled_term: Some(term), hears_leader: true, ..Contact::default() };
    }
}

#[test]
fn overdue_vote_applies_until_the_same_leader_commits_it() {
    for (mut node, expected) in [(Node::automatic(), "i"), (Node::new(TRAFFIC), "fi")] {
        node.hear_leader(1, &[]);
        assert_eq!(node.after(0, "f"), "fi");
        node.hear_leader(1, &["f"]);
        assert_eq!(node.after(200, "f"), expected);
        node.hear_leader(1, &[]);
        assert_eq!(node.after(1, "f"), "fi");
    }
}

#[test]
fn returning_nodes_get_time_to_agree_or_to_outvote_the_node() {
    for (voters, is_done) in [(&[3][..], false), (&[1, 2, 3], true)] {
        let mut node = Node::automatic();
        assert_eq!(node.after(0, "f"), "i");
        node.hear_leader(2, &[]);
        voters.iter().for_each(|voter| node.bench.vote(*voter, false, &["f"]));
        assert_eq!(node.after(600_000, "f"), "i");
        assert_eq!(node.survivor.changes.is_empty(), is_done);
        assert_eq!(node.after(19_999, "f"), "i");
        assert_eq!(node.after(60_000, "f"), if is_done { "i" } else { "fi" });
    }
}

#[test]
fn one_vote_meets_every_minimum_also_after_a_takeover() {
    let mut node = Node::new(&with_monitor("min_vantages = 2").replace("manual", "auto"));
    assert_eq!(node.after(0, "f"), "i");
    node.bench.state.forget_probing_nodes([1, 2]);
    node.bench.vote(3, false, &["f"]);
    node.hear_leader(2, &[]);
    assert_eq!([node.after(0, "f"), node.after(600_000, "f"), node.after(0, "")], ["i", "i", "fi"]);
}

#[test]
fn broken_network_changes_nothing_further() {
    let mut node = Node::automatic();
    assert_eq!(node.after(0, "f"), "i");
    node.facts.connectivity = Connectivity::Broken;
    assert_eq!([node.after(60_000, "fi"), node.after(60_000, "i")], ["i", "i"]);
}

#[test]
fn active_site_has_time_to_recover_from_a_blackout() {
    let mut node = Node::new(TRAFFIC);
    node.facts.connectivity = Connectivity::Broken;
    node.after(0, "fi");
    node.facts.connectivity = Connectivity::Working;
    assert!(node.after(600_000, "f").contains('f'));
    node.after(60_000, "f");
    assert_eq!(node.after(60_000, "f"), "i");
}

#[test]
fn subtract_only_removes() {
    for is_drained in [false, true] {
        let mut node = Node::automatic();
        node.facts.only_removes = true;
        assert_eq!([node.after(0, "f"), node.after(60_000, "")], ["i", "fi"]);
        node.survivor = Survivor::default();
        match is_drained {
            true => _ = node.bench.done(drain(region("iad"))),
            false => (1..=3).for_each(|voter| node.bench.vote(voter, false, &["i"])),
        }
        assert_eq!(node.after(600_000, "f"), "");
        node.facts.only_removes = false;
        assert_eq!(node.after(0, "f"), "i");
    }
}

#[test]
fn failure_survives_a_restart_in_both_formats() {
    let mut node = Node::automatic();
    node.after(0, "f");
    let (base, changes) = (&node.bench.state, &node.survivor.changes);
    let verdicts = changes.verdicts_with_alternatives(base);
    assert_eq!(Vec::from_iter(verdicts.values().copied()), [false, true]);
    for stored in [
        LocalChanges::from_verdicts(base, verdicts),
        decode_message(&encode_message(changes)).unwrap(),
    ] {
        let mut restarted = Survivor::new(Arc::new(stored));
        assert!(!restarted.hand_over(base, &Contact::default(), node.facts.now_ms));
        restarted.advance(base, Facts { results: OwnResults::new(), ..node.facts.clone() });
        assert!(restarted.changes.removes(&"f".parse().unwrap()));
    }
}

#[test]
fn lookup_replaces_the_last_passing_address_only_with_a_passing_one() {
    let file = TRAFFIC.replace("manual", "auto").replace("endpoints", "flatten = true\nendpoints");
    let Node { mut bench, mut survivor, mut facts } =
        Node::new(&file.replace(r#"address = "192.0.2.81""#, r#"alias = "lb.cloud.example""#));
    let (host, id): (DnsName, _) = ("lb.cloud.example".parse().unwrap(), "i".parse().unwrap());
    let [old, new] = [1, 2].map(|last| IpAddr::from([198, 18, 0, last]));
    bench.done(Command::PutHosts(PutHosts {
        hosts: [(host.clone(), Some(vec![old]))].into_iter().collect(),
    }));
    facts.results.insert(Subject::at(&id, old), OwnResult::default());
    survivor.advance(&bench.state, facts.clone());
    facts.hosts.insert(host.clone(), vec![new]);
    for (failure, expected) in [(Some(Failure::Refusal), vec![old, new]), (None, vec![new])] {
        facts.results.insert(Subject::at(&id, new), OwnResult { failure, ..OwnResult::default() });
        for _ in 0..3 {
            facts.now_ms += 600_000;
            survivor.advance(&bench.state, facts.clone());
        }
        assert_eq!(survivor.changes.applied_to(&bench.state).hosts[&host], expected);
    }
}
