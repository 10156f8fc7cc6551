//! Tests for deriving health from the verdicts of probing nodes: quorums, assignment and the mass-failure brake.

use crate::bench::{Bench, read_with_previous_defaults, record};
use crate::command::{AcceptBrake, ExpireProbingNode, PutConfig, RemoveNode, SetSite};
use crate::{Command, Generation, RefusalCode, State};
use gslb_model::EndpointId;
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

/// Returns a traffic file with one pool, which has three regions with two endpoints each. `monitor` and `pool` hold
/// extra settings for the monitor and the pool.
pub(crate) fn traffic(monitor: &str, pool: &str) -> String {
    let mut file = TrafficFile::default();
    file.monitor("m", "tcp").port(80).raw(monitor);
    file.pool("web").monitor("m").raw(pool);
    for (site, region) in (1..).zip(["fra", "iad", "sin"]) {
        file.region(region);
        for n in 1..=2 {
            file.endpoint(format!("{region}-{n}"), region).address(format!("192.0.2.{site}{n}"));
        }
    }
    file.finish()
}

/// Builds a cluster of `nodes` probing nodes.
pub(crate) fn cluster(nodes: u64, monitor: &str, pool: &str) -> Bench {
    Bench::new(Generation::NEWEST, nodes, &traffic(monitor, pool))
}

impl Bench {
    pub(super) fn site(&mut self, node: u64, site: &str) {
        self.done(Command::SetSite(SetSite { node, site: site.to_owned() }));
    }

    pub(crate) fn expire(&mut self, node: u64) {
        let seq = self.state.health.probing_nodes[&node].seq;
        self.done(Command::ExpireProbingNode(ExpireProbingNode { node, incarnation: 1, seq }));
    }

    /// Returns the nodes assigned to an endpoint.
    fn assigned(&self, endpoint: &str) -> Vec<u64> {
        let probing_nodes = crate::ProbingNodes::from_state(&self.state);
        let monitor = &self.state.config.monitors["m"];
        let all = || self.state.nodes.keys().copied();
        let id: EndpointId = endpoint.parse().unwrap();
        all().filter(|node| probing_nodes.probes(*node, &id, monitor)).collect()
    }

    /// Returns the endpoints whose committed health is down.
    pub(crate) fn down(&self) -> Vec<&str> {
        let agreed = self.state.health.agreed.iter();
        agreed.filter(|(_, health)| !health.up).map(|(id, _)| id.as_str()).collect()
    }
}

/// All endpoints, ordered by region.
pub(crate) const ALL: [&str; 6] = ["fra-1", "fra-2", "iad-1", "iad-2", "sin-1", "sin-2"];

#[test]
fn quorum_rules_decide_for_each_cluster_size() {
    // Each case has the monitor settings, the node count, the number of down votes, and whether the endpoint must end
    // up down. All nodes vote up first.
    let table: &[(&str, u64, u64, bool)] = &[
        ("", 1, 1, true),
        ("", 2, 1, false),
        ("", 2, 2, true),
        ("", 3, 1, false),
        ("", 3, 2, true),
        ("", 5, 2, false),
        ("", 5, 3, true),
        ("quorum = \"all\"", 1, 1, true),
        ("quorum = \"all\"", 2, 1, false),
        ("quorum = \"all\"", 3, 2, false),
        ("quorum = \"all\"", 3, 3, true),
        ("quorum = \"all\"", 5, 4, false),
        ("quorum = \"any\"", 1, 1, true),
        ("quorum = \"any\"", 2, 1, true),
        ("quorum = \"any\"", 5, 1, true),
        ("quorum = \"2\"", 1, 1, true),
        ("quorum = \"2\"", 2, 1, false),
        ("quorum = \"2\"", 3, 1, false),
        ("quorum = \"2\"", 3, 2, true),
        ("quorum = \"2\"", 5, 2, true),
        // With too few probing nodes or sites, the health stays unchanged.
        ("min_vantages = 2", 1, 1, false),
        ("min_vantages = 2", 2, 2, true),
        ("min_vantages = 3", 3, 2, true),
        ("min_regions = 1", 3, 2, true),
        ("min_regions = 2", 1, 1, false),
        ("min_regions = 2", 3, 3, false),
    ];
    for (monitor, nodes, downs, is_down) in table {
        let mut bench = cluster(*nodes, monitor, "");
        let cell = format!("{monitor:?}, {downs} of {nodes}");
        (1..=*nodes).for_each(|node| bench.vote(node, true, &["fra-1"]));
        assert!(bench.down().is_empty(), "{cell}");
        (1..=*downs).for_each(|node| bench.vote(node, false, &["fra-1"]));
        assert_eq!(!bench.down().is_empty(), *is_down, "{cell}");
    }
}

#[test]
fn min_regions_requires_votes_from_distinct_sites() {
    let mut bench = cluster(3, "min_regions = 2", "");
    bench.site(1, "ams");
    bench.site(2, "ams");
    bench.vote(1, false, &["fra-1"]);
    bench.vote(2, false, &["fra-1"]);
    assert!(bench.down().is_empty(), "one site only");
    // The third node reports no site, which counts as a separate site.
    bench.vote(3, false, &["fra-1"]);
    assert_eq!(bench.down(), ["fra-1"]);
    bench.done(Command::RemoveNode(RemoveNode { id: 3 }));
    assert_eq!(bench.down(), ["fra-1"], "committed health is unchanged");

    // Two nodes at one site vote down, which is not enough. Once one of them reports a different site, the same votes
    // take the endpoint down.
    let mut bench = cluster(2, "min_regions = 2", "");
    (1..=2).for_each(|node| bench.site(node, "ams"));
    (1..=2).for_each(|node| bench.vote(node, false, &["fra-1"]));
    assert!(bench.down().is_empty());
    bench.site(2, "fra");
    assert_eq!(bench.down(), ["fra-1"]);
}

#[test]
fn only_assigned_nodes_vote_and_silent_are_replaced() {
    let mut bench = cluster(5, "vantages = 2", "");
    let id: EndpointId = "fra-1".parse().unwrap();
    (1..=5).for_each(|node| bench.vote(node, true, &[]));
    let assigned = |bench: &Bench| bench.assigned("fra-1");
    let [a, b] = assigned(&bench)[..] else { panic!("{:?}", assigned(&bench)) };
    let other = (1..=5).find(|node| ![a, b].contains(node)).unwrap();
    bench.vote(other, false, &["fra-1"]);
    assert!(bench.down().is_empty(), "the node is not assigned");
    assert!(!bench.state.health.votes.contains_key(&id));
    bench.vote(a, false, &["fra-1"]);
    assert_eq!(bench.down(), ["fra-1"], "the only vote so far decides");
    bench.vote(b, true, &["fra-1"]);
    assert_eq!(bench.down(), ["fra-1"], "a tie keeps the previous health");
    bench.expire(a);
    assert_eq!(
        bench.down(),
        ["fra-1"],
        "health is unchanged until the replacement node has probed"
    );
    let now = assigned(&bench);
    assert!(now.len() == 2 && now.contains(&b) && !now.contains(&a), "{now:?}");
    let votes = bench.state.health.votes.get(&id).unwrap();
    assert!(votes.keys().all(|node| now.contains(node)), "{votes:?}");
    now.iter().for_each(|node| bench.vote(*node, true, &["fra-1"]));
    assert!(bench.down().is_empty());
    // Two nodes are assigned to the endpoint. One votes down because its network path is broken, and the other node is
    // removed. The single remaining vote must not change the health.
    bench.vote(b, false, &["fra-1"]);
    bench.done(Command::RemoveNode(RemoveNode { id: *now.iter().find(|id| **id != b).unwrap() }));
    assert!(bench.down().is_empty());
    let late = assigned(&bench).into_iter().find(|id| *id != b).unwrap();
    bench.vote(late, true, &["fra-1"]);
    assert!(bench.down().is_empty(), "a tie keeps the previous health");
}

#[test]
fn lowering_vantages_recomputes_health_immediately() {
    let mut bench = cluster(3, "vantages = 1", "");
    (1..=3).for_each(|node| bench.vote(node, true, &[]));
    let left = bench.assigned("fra-1")[0];
    bench.put(&traffic("", ""));
    (1..=3).for_each(|node| bench.vote(node, node != left, &["fra-1"]));
    assert!(bench.down().is_empty(), "two of three nodes vote up");
    bench.put(&traffic("vantages = 1", ""));
    assert_eq!(bench.down(), ["fra-1"]);
}

#[test]
fn quorum_change_reevaluates_existing_votes() {
    let mut bench = cluster(3, "", "");
    (1..=3).for_each(|node| bench.vote(node, node != 1, &["fra-1"]));
    assert!(bench.down().is_empty());
    bench.put(&traffic("quorum = \"any\"", ""));
    assert_eq!(bench.down(), ["fra-1"]);
    bench.put(&traffic("", ""));
    assert!(bench.down().is_empty());
}

#[test]
fn new_node_takes_over_after_first_report() {
    let mut bench = cluster(2, "vantages = 2", "");
    bench.vote(1, true, &ALL);
    bench.vote(2, false, &ALL);
    assert!(bench.down().is_empty(), "a tie keeps the previous health");
    bench.done(Command::AddNode(record("late")));
    assert!(
        ALL.iter().all(|id| bench.state.health.votes.get(*id).unwrap().len() == 2),
        "it does not run yet"
    );
    bench.vote(3, true, &[]);
    let taken: Vec<&str> = ALL.into_iter().filter(|id| bench.assigned(id) == [2, 3]).collect();
    assert!(!taken.is_empty());
    assert!(
        bench.down().is_empty(),
        "one remaining vote changes nothing that another node will probe soon"
    );
    bench.vote(3, false, &taken);
    assert_eq!(bench.down(), taken);
    // A silent node that the leader has expired gets its endpoints back when it reports again.
    bench.expire(3);
    bench.vote(3, true, &[]);
    assert!(taken.iter().all(|id| bench.assigned(id) == [2, 3]));
}

/// Builds a cluster of three nodes that report every endpoint as up.
fn all_up(pool: &str) -> Bench {
    let mut bench = cluster(3, "", pool);
    (1..=3).for_each(|node| bench.vote(node, true, &ALL));
    bench.pass(3_600_000);
    bench
}

/// Sends the same verdict from two of the three nodes, which is a majority.
fn vote_by_majority(bench: &mut Bench, up: bool, endpoints: &[&str]) {
    bench.vote(1, up, endpoints);
    bench.vote(2, up, endpoints);
}

#[test]
fn brake_ignores_failure_of_all_but_one_region() {
    let mut bench = all_up("");
    vote_by_majority(&mut bench, false, &ALL[..2]);
    assert_eq!(bench.down(), ALL[..2]);
    vote_by_majority(&mut bench, false, &ALL[2..4]);
    assert_eq!(bench.down(), ALL[..4]);
    // The failure of exactly half of the last region does not exceed the threshold.
    vote_by_majority(&mut bench, false, &ALL[4..5]);
    assert_eq!(bench.down(), ALL[..5]);
    assert!(bench.state.brakes.pools.is_empty());
}

#[test]
fn brake_holds_simultaneous_failures_until_recovery() {
    for one_by_one in [false, true] {
        let mut bench = all_up("");
        if one_by_one {
            for endpoint in ALL {
                vote_by_majority(&mut bench, false, &[endpoint]);
                bench.now_ms += 3_000;
            }
        } else {
            vote_by_majority(&mut bench, false, &ALL);
        }
        assert!(bench.down().is_empty(), "{one_by_one}: {:?}", bench.down());
        let pool = "web".parse().unwrap();
        assert!(bench.state.brakes.since(&pool).is_some());
        assert_eq!(bench.state.held_by_brake(&pool).len(), 6);
        // The mass-failure brake is not released by time alone.
        bench.now_ms += 3_600_000;
        bench.vote(3, false, &ALL);
        assert!(bench.down().is_empty());
        // One region recovers. If the other two do not follow within 30 s, their failures are applied.
        vote_by_majority(&mut bench, true, &ALL[4..]);
        bench.pass(29_999);
        assert!(bench.down().is_empty());
        assert_eq!(bench.state.next_expiry(), Some(bench.now_ms + 1));
        bench.pass(1);
        assert_eq!(bench.down(), ALL[..4], "{one_by_one}");
        assert_eq!(bench.state.brakes.since(&pool), None);
        vote_by_majority(&mut bench, true, &ALL);
        assert!(bench.down().is_empty());
    }
}

#[test]
fn later_overload_does_not_revive_failed_regions() {
    // With this monitor's timing, verdicts with a common cause are at most 20 s apart.
    for (later_ms, is_held) in [(20_000, true), (20_001, false)] {
        let mut bench = all_up("");
        vote_by_majority(&mut bench, false, &ALL[..4]);
        bench.now_ms += later_ms;
        vote_by_majority(&mut bench, false, &ALL[4..]);
        assert_eq!(bench.down().is_empty(), is_held, "{later_ms}");
    }
}

#[test]
fn accepting_brake_applies_held_and_following_failures() {
    let mut bench = all_up("");
    let (pool, reason) = ("web".parse().unwrap(), "INC-1".to_owned());
    let accept = Command::AcceptBrake(AcceptBrake { pool, reason });
    assert_eq!(bench.refused(&accept).0, RefusalCode::NotFound);
    vote_by_majority(&mut bench, false, &ALL[..5]);
    // The last region has lost only half of its endpoints, which does not exceed the threshold.
    assert_eq!(bench.down(), ALL[..5]);
    vote_by_majority(&mut bench, false, &ALL[5..]);
    assert!(bench.down().is_empty());
    bench.done(accept);
    assert_eq!(bench.down(), ALL);
    vote_by_majority(&mut bench, true, &["fra-1"]);
    assert_eq!(bench.down(), ALL[1..]);
    vote_by_majority(&mut bench, false, &["fra-1"]);
    assert_eq!(bench.down(), ALL, "still accepted");
    // The acceptance of the frozen results expires, so a later mass failure engages the brake again.
    vote_by_majority(&mut bench, true, &ALL);
    bench.now_ms += 3_600_000;
    vote_by_majority(&mut bench, false, &ALL);
    assert!(bench.down().is_empty());
}

#[test]
fn brake_ignores_first_verdicts_and_single_region() {
    let mut bench = cluster(3, "", "");
    vote_by_majority(&mut bench, false, &ALL);
    assert_eq!(bench.down(), ALL, "the endpoints were never up");
    let mut bench = all_up("");
    vote_by_majority(&mut bench, false, &ALL[..4]);
    bench.now_ms += 3_600_000;
    vote_by_majority(&mut bench, false, &ALL[4..]);
    assert_eq!(bench.down(), ALL, "the last region failed long after the others");
}

#[test]
fn brake_threshold_is_configurable() {
    let mut bench = all_up("brake = \"off\"");
    vote_by_majority(&mut bench, false, &ALL);
    assert_eq!(bench.down(), ALL);
    // One of two endpoints fails in each region, which exceeds a threshold of 25 %.
    let mut bench = all_up("brake = \"25%\"");
    vote_by_majority(&mut bench, false, &["fra-1", "iad-1", "sin-1"]);
    assert!(bench.down().is_empty());
    // Disabling the mass-failure brake applies the failures that it held back.
    bench.put(&traffic("", "brake = \"off\""));
    assert_eq!(bench.down(), ["fra-1", "iad-1", "sin-1"]);
}

#[test]
fn generation_1_has_no_brake_or_transitions() {
    let mut bench = Bench::new(Generation::FIRST, 1, &traffic("", ""));
    bench.vote(1, true, &ALL);
    bench.vote(1, false, &ALL);
    assert_eq!(bench.down(), ALL);
    assert_eq!(bench.state.health_transitions.newest().count(), 0);
    assert_eq!(bench.state.encode()[0], 3);
}

#[test]
fn a_transition_has_its_votes_and_its_reason() {
    let mut bench = all_up("");
    vote_by_majority(&mut bench, false, &["fra-1"]);
    let newest = bench.state.health_transitions.newest().next().unwrap();
    assert_eq!((newest.endpoint.as_str(), newest.up, newest.votes), ("fra-1", false, (1, 2)));
    assert_eq!(newest.reason, "refused");
    assert_eq!(
        bench.state.health_transitions.newest().filter(|transition| transition.up).count(),
        6
    );
}

#[test]
fn config_uses_layout_1_when_possible() {
    let read = |monitor, pool| read_with_previous_defaults(&traffic(monitor, pool));
    let kind = |config: &Arc<gslb_model::Config>| {
        let put = PutConfig { expect: Some(3), ..PutConfig::new(Arc::clone(config)) };
        let command = Command::PutConfig(put);
        assert_eq!(
            Command::read(command.kind(), &command.append_to(Vec::new())).as_ref(),
            Ok(&command)
        );
        command.kind()
    };
    assert_eq!(kind(&read("", "")), 1);
    for (monitor, pool) in [
        ("cooldown = \"0ms\"", ""),
        ("send = \"x\"", ""),
        ("quorum = \"any\"", ""),
        ("vantages = 1", ""),
        ("invert = true", ""),
        ("", "min_healthy = \"50%\""),
        ("", "partial_weight = true"),
        ("", "brake = \"off\""),
    ] {
        let config = read(monitor, pool);
        assert_eq!(kind(&config), 70, "{monitor}{pool}");
        // A state whose configuration uses a newer monitor or pool setting is written in snapshot format 4, even in
        // format generation 1.
        let state = State { config, ..State::default() };
        assert_eq!((state.encode()[0], State::decode(&state.encode())), (4, Ok(state)));
    }
}
