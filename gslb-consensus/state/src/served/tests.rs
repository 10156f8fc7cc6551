//! Tests the timing and the safeguards that the steering examples in `tests/model` cannot express.

use super::*;
use crate::Replica;
use crate::bench::{Bench, drain, region};
use crate::health::CheckOutcome;
use crate::health::PauseProbes;
use crate::hosts::PutHosts;
use crate::served::previous_release::{LocalHealth, Mark};
use crate::sites::tests::{TRAFFIC, two_and_one, with_monitor};
use crate::{Command, Degradation, Degraded, Generation, Health, Subject};
use crate::{decode_message, encode_message};
use gslb_model::{DnsName, EndpointId};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Node 3, which is alone in iad.
struct Node {
    bench: Bench,
    survivor: Survivor,
    facts: Facts,
    failure: Failure,
}

impl Node {
    fn new(file: &str) -> Self {
        let bench = two_and_one(Generation::NEWEST, file);
        let contact = Contact { is_lost: true, voters: vec![1, 2, 3], ..Contact::default() };
        let facts = Facts { node: 3, now_ms: bench.now_ms, contact, ..Facts::default() };
        Self { bench, survivor: Survivor::default(), facts, failure: Failure::Timeout }
    }

    fn automatic() -> Self {
        Self::new(&TRAFFIC.replace("manual", "auto"))
    }

    /// Lets time pass and the `failing` endpoints fail. Returns the endpoints that are in service or held.
    fn after(&mut self, ms: u64, failing: &str) -> String {
        let result = |id: &str| {
            let failure = failing.contains(id).then_some(self.failure);
            (id.parse::<EndpointId>().unwrap().into(), result_with(failure))
        };
        (self.facts.results, self.facts.now_ms) =
            (["f", "i"].map(result).into(), self.facts.now_ms + ms);
        let base = &self.bench.state;
        if !self.survivor.hand_over(base, &self.facts.contact, self.facts.now_ms) {
            self.survivor.advance(base, self.facts.clone());
        }
        let served = self.survivor.changes.served_over(base);
        let in_service = served.in_service(&base.config.pools["db"]);
        let mut ids = BTreeSet::from_iter(in_service.iter().map(|endpoint| &endpoint.id));
        ids.extend(served.holds.sites().flat_map(|site| site.endpoints.keys()));
        ids.into_iter().map(EndpointId::as_str).collect()
    }

    fn hear_leader(&mut self, term: u64, overdue: &[&str]) {
        let overdue = overdue.iter().map(|id| id.parse().unwrap()).collect();
        self.facts.contact =
            Contact { overdue, settled_term: Some(term), hears_leader: true, ..Contact::default() };
    }
}

fn result_with(failure: Option<Failure>) -> OwnResult {
    failure.map_or(CheckOutcome::Works(None), |failure| CheckOutcome::Fails(failure, None)).into()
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
    let verdicts = changes.verdicts(base);
    assert_eq!(Vec::from_iter(verdicts.values().copied()), [false]);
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
    let Node { mut bench, mut survivor, mut facts, .. } =
        Node::new(&file.replace(r#"address = "192.0.2.81""#, r#"alias = "lb.cloud.example""#));
    let (host, id): (DnsName, _) = ("lb.cloud.example".parse().unwrap(), "i".parse().unwrap());
    let [old, new] = [1, 2].map(|last| IpAddr::from([198, 18, 0, last]));
    bench.done(Command::PutHosts(PutHosts {
        hosts: [(host.clone(), Some(vec![old]))].into_iter().collect(),
    }));
    facts.results.insert(Subject::at(&id, old), result_with(None));
    survivor.advance(&bench.state, facts.clone());
    facts.hosts.insert(host.clone(), vec![new]);
    for (failure, expected) in [(Some(Failure::Refusal), vec![old, new]), (None, vec![new])] {
        facts.results.insert(Subject::at(&id, new), result_with(failure));
        for _ in 0..3 {
            facts.now_ms += 600_000;
            survivor.advance(&bench.state, facts.clone());
        }
        assert_eq!(survivor.changes.applied_to(&bench.state).hosts[&host], expected);
    }
    // The address outlasts the return of the quorum while lookups fail.
    for (unresolved, is_done) in [([host].into(), false), ([].into(), true)] {
        let contact = Contact { hears_leader: true, unresolved, ..Contact::default() };
        assert_eq!(
            [0, 600_000].map(|ms| survivor.hand_over(&bench.state, &contact, facts.now_ms + ms)),
            [false, is_done]
        );
    }
}

#[test]
fn failure_stays_while_a_pause_keeps_the_cluster_from_finding_it() {
    let mut node = Node::automatic();
    node.after(0, "f");
    node.hear_leader(2, &[]);
    let (region, reason) = ("fra".parse().unwrap(), "repair".to_owned());
    node.bench.done(Command::PauseProbes(PauseProbes {
        region,
        for_ms: Some(600_000),
        reason,
        app: None,
    }));
    assert_eq!([node.after(0, "f"), node.after(300_000, "f")], ["i", "i"]);
}

#[test]
fn starting_member_adopts_everything_but_a_manual_failover() {
    for (mut node, adopts) in [(Node::automatic(), true), (Node::new(TRAFFIC), false)] {
        node.after(0, "f");
        let changes = LocalChanges::clone(&node.survivor.changes);
        assert_eq!(changes.clone().adoptable(&node.bench.state), adopts.then_some(changes));
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test starts from a given failover")]
fn adopted_failover_outlasts_an_old_failure_until_the_node_has_probed() {
    let mut node = Node::new(TRAFFIC);
    (1..=3).for_each(|voter| node.bench.vote(voter, false, &["i"]));
    let key = ("db".parse().unwrap(), "fra".parse().unwrap());
    Arc::make_mut(&mut node.bench.state.awaiting_failback)
        .content_of_copy()
        .insert(key, node.bench.now_ms);
    node.survivor.advance(&node.bench.state, node.facts.clone());
    assert_eq!([node.after(60_000, ""), node.after(60_000, "i")], ["i", "f"]);
}

#[test]
fn only_a_5xx_switches_against_a_likely_majority_and_never_a_single_site() {
    let single = TRAFFIC.replace("policy = ", "single_site = true, policy = ");
    for (file, failure, switches) in [
        (TRAFFIC, Failure::Timeout, false),
        (TRAFFIC, Failure::Refusal, false),
        (TRAFFIC, Failure::Doubtful, false),
        (TRAFFIC, Failure::ServerError, true),
        (&single, Failure::ServerError, false),
    ] {
        let mut node = Node { failure, ..Node::new(file) };
        Arc::make_mut(&mut node.bench.state.sites).insert(2, "ams".to_owned());
        let mut after = |failing| {
            let in_service = node.after(60_000, failing);
            let served = node.survivor.changes.served_over(&node.bench.state);
            (in_service, served.holds.sites().any(|site| site.region.as_str() == "fra"))
        };
        assert_eq!(
            after("f"),
            (if switches { "i" } else { "fi" }.to_owned(), !switches),
            "{failure:?}"
        );
        assert!(!after("").1);
    }
}

#[test]
fn verdicts_of_an_older_version_end_no_freeze() {
    let mut bench = Node::automatic().bench;
    (1..=3).for_each(|voter| bench.vote(voter, false, &["f", "i"]));
    let base = &bench.state;
    assert_eq!(base.held.len(), 2);
    let stored = LocalChanges::from_verdicts(base, base.held.keys().map(|id| (id.into(), false)));
    assert!(Survivor::new(Arc::new(stored)).wrongly_frozen(base).is_empty());
}

#[test]
fn handover_waits_until_the_cluster_has_the_true_age_of_a_failure() {
    let mut node = Node::automatic();
    let failed_ms = node.facts.now_ms;
    node.after(0, "f");
    node.bench.now_ms += 600_000;
    (1..=3).for_each(|voter| node.bench.vote(voter, false, &["f"]));
    node.hear_leader(2, &[]);
    node.after(600_000, "f");

    let dates = node.survivor.misdated_failures(&node.bench.state).unwrap();
    node.bench.done(Command::DateFailures(dates));
    let id: EndpointId = "f".parse().unwrap();
    assert_eq!(node.bench.state.health.agreed.get(&id).unwrap().since_ms, failed_ms);

    node.after(0, "f");
    assert!(node.survivor.changes.is_empty());
}

/// Returns a node whose name is held in fra, which is silent.
fn holding_node(generation: Generation) -> Node {
    let mut node = Node::new(TRAFFIC);
    node.bench.state.generation = generation;
    Arc::make_mut(&mut node.bench.state.sites).insert(2, "ams".to_owned());
    node.after(60_000, "f");
    node
}

#[test]
fn held_name_keeps_its_site_while_the_health_is_true() {
    let node = holding_node(Generation::NEWEST);
    let base = &node.bench.state;
    let stored = encode_message(&node.survivor.changes.for_storage(base));
    let served = decode_message::<LocalChanges>(&stored).unwrap().served_over(base);

    assert!(!served.health.is_up(&"f".parse().unwrap()));
    assert_eq!(served.active_sites, base.active_sites);
    assert!(served.awaiting_failback.is_empty());
    let held = Vec::from_iter(served.holds.sites().map(|site| (site.region.as_str(), site.reason)));
    assert_eq!(held, [("fra", HoldReason::ManualFailback)]);
}

#[test]
fn previous_release_gets_a_mark_that_holds_the_same_site() {
    let node = holding_node(Generation::FLOOR);
    let base = &node.bench.state;
    let bytes = encode_message(&node.survivor.changes.for_storage(base));
    let stored: LocalChanges = decode_message(&bytes).unwrap();
    let id: EndpointId = "f".parse().unwrap();

    assert!(stored.safeguards.is_empty());
    assert_eq!(stored.health[&id].as_ref().unwrap().mark, Some(Mark::Silent));
    let served = stored.served_over(base);
    assert!(!served.health.is_up(&id));
    assert_eq!(served.holds, node.survivor.changes.served_over(base).holds);
}

#[test]
fn mark_of_the_previous_release_holds_its_names() {
    let base = &holding_node(Generation::FLOOR).bench.state;
    let id: EndpointId = "f".parse().unwrap();
    for (mark, cause_byte) in [(Mark::Silent, 7), (Mark::Failed, 10)] {
        let degraded = Some(Degraded { cause: Degradation::FailedProbes, since_ms: 7 });
        let health = Health { degraded, ..Health::new(true, 1) };
        let marked = LocalHealth { health: health.clone(), mark: Some(mark) };

        // A mark differs from an ordinary health only in the number of its cause, which is 3 for failed probes.
        let mut bytes = encode_message(&health);
        let position = bytes.iter().rposition(|byte| *byte == 3).unwrap();
        bytes[position] = cause_byte;
        assert_eq!(encode_message(&marked), bytes);
        assert_eq!(decode_message::<LocalHealth>(&bytes).unwrap(), marked);

        let mut changes = LocalChanges::default();
        changes.health.insert(id.clone(), Some(marked));

        let served = changes.served_over(base);
        assert_eq!(served.health.agreed.get(&id), Some(&Health::new(false, 7)));
        assert_eq!(served.holds.sites().count(), 1);
        assert_eq!(served.holds.safeguards.silent.contains(&id), mark == Mark::Silent);
    }
}
