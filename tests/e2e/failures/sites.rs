//! Sites that fail together with their nodes, behind Unbound. The simulation has the whole table of such failures.

use crate::dns::resolver::unbound;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::hosts::Hosts;
use gslb_tests::node::{DNS_PORT, Node};
use gslb_tests::operator::{find, list};
use gslb_tests::process::Process;
use gslb_tests::registers::only;
use gslb_tests::{loopback, wait};
use std::net::SocketAddr;
use std::sync::Arc;

const FRA: &str = "192.0.2.80";
const IAD: &str = "198.51.100.80";

struct Lab {
    cluster: Cluster,
    hosts: Arc<Hosts>,
    /// The index of the only node in iad. The nodes before it are in fra.
    iad: usize,
    servers: [Endpoint; 2],
    reference: Endpoint,
    resolver: SocketAddr,
    _unbound: Process,
}

fn db() -> Query {
    Query::new("db.shop.example.", "A")
}

impl Lab {
    fn start(names: &[&str]) -> Self {
        let hosts = Arc::new(Hosts::new(3));
        let [reference, servers @ ..] = [(); 3].map(|()| Endpoint::start(hosts.own_address()));
        let mut cluster =
            Cluster::init(names, &Setup { hosts: Some(Arc::clone(&hosts)), ..Setup::default() });
        for node in &cluster.nodes {
            node.edit_config(|text| {
                let text = gslb_tests::node::with_failover(text);
                format!(
                    "site = {:?}\nreferences = [\"{}\"]\n{text}",
                    &node.name[..3],
                    reference.address()
                )
            });
        }
        cluster.start();
        let stubs = Vec::from_iter(
            cluster
                .nodes
                .iter()
                .map(|node| format!("  stub-addr: {}@{DNS_PORT}\n", node.address())),
        );
        let zones = format!("stub-zone:\n  name: \"shop.example\"\n{}", stubs.concat());
        let resolver = SocketAddr::new(loopback::fresh(), 5300);
        let _unbound = unbound(
            cluster.directory(),
            resolver,
            "  module-config: iterator\n  cache-max-ttl: 1\n",
            &zones,
        );
        let lab =
            Self { cluster, hosts, iad: names.len() - 1, servers, reference, resolver, _unbound };
        lab.cluster.apply(&lab.traffic(""));
        lab.wait_until_all_well();
        lab
    }

    fn traffic(&self, monitor: &str) -> String {
        let [fra, iad] = self.servers.each_ref().map(Endpoint::address);
        format!(
            r#"
            zones = [{{ name = "shop.example", records = "@ 60 SOA ns.example. h 1 7200 900 86400 60\n@ 60 NS ns.example." }}]
            regions = [{{ id = "fra", uplink = "fra" }}, {{ id = "iad", uplink = "iad" }}]
            monitors = [{{ id = "m", kind = "http", interval = "2s", timeout = "1s", cooldown = "1s", hold = "1s"{monitor} }}]
            policies = [{{ id = "p", filters = [{{ kind = "failover", order = ["fra", "iad"], resume = "manual" }}] }}]
            names = [{{ name = "db.shop.example", pool = "db", policy = "p" }}]
            [[pools]]
            id = "db"
            monitor = "m"
            endpoints = [
                {{ id = "db-fra", region = "fra", address = "{FRA}", probe = "{fra}" }},
                {{ id = "db-iad", region = "iad", address = "{IAD}", probe = "{iad}" }},
            ]"#
        )
    }

    fn add_witness(&mut self) {
        let mut node =
            Node::new("w", self.cluster.directory().join("w"), self.hosts.address(2), DNS_PORT);
        node.host = Some(self.hosts.name(2).to_owned());
        let out = node.directory.display().to_string();
        self.cluster.operator.retry(
            "node add w --witness",
            &["--raft", &node.raft(), "--api", &node.api(), "--out", &out],
        );
        node.write_config(&[]);
        node.start();
        self.cluster.nodes.push(node);
        self.cluster.wait_for_voters();
    }

    /// Waits until every node has a current vote on both endpoints, of which `downs` are down.
    fn wait_for_votes(&self, downs: usize) {
        self.cluster.operator.until("all votes", "health --consistency linearizable", |health| {
            list(&health["endpoints"]).iter().map(|endpoint| list(&endpoint["votes"])).all(
                |votes| {
                    votes.len() == self.iad + 1
                        && votes.iter().filter(|vote| vote["up"] == false).count() == downs
                },
            )
        });
    }

    fn wait_until_all_well(&self) {
        self.wait_for_votes(0);
        self.cluster.operator.until("all references to be reached", "status", |status| {
            list(&status["nodes"])
                .iter()
                .take(self.iad + 1)
                .all(|node| node["report"]["uplink"] == "up")
        });
    }

    fn block(&self, node: usize, server: &Endpoint) {
        self.hosts.filter(node, &format!("out tcp dport {} drop", server.address().port()));
    }

    fn cut_link(&self) {
        for fra in 0..self.iad {
            self.hosts.filter(fra, &format!("in ip saddr {} drop", self.hosts.address(self.iad)));
            self.hosts.filter(self.iad, &format!("in ip saddr {} drop", self.hosts.address(fra)));
            self.block(fra, &self.servers[1]);
        }
        self.block(self.iad, &self.servers[0]);
    }

    fn power_off_fra(&mut self) {
        self.cluster.nodes[..self.iad].iter_mut().for_each(Node::kill);
        self.cut_link();
    }

    /// Starts fra, and asserts that clients stay in iad.
    fn power_on_fra(&mut self) {
        self.hosts.repair();
        self.cluster.nodes[..self.iad].iter_mut().for_each(Node::start);
        self.cluster.wait_for_voters();
        self.wait_until_all_well();
        (0..=self.iad).for_each(|node| self.status_says(node, "failback"));
        self.assert_nodes_answer(IAD);
    }

    /// Checks the first answer of each node. A restarted node opens its DNS port only after it has caught up.
    fn assert_nodes_answer(&self, address: &str) {
        for node in &self.cluster.nodes[..=self.iad] {
            assert_eq!(db().until(node.dns(), |_| true).data(), [address], "{}", node.name);
        }
    }

    fn clients_get(&self, address: &str) {
        db().until(self.cluster.nodes[self.iad].dns(), |answer| answer.data() == [address]);
        db().recursive().until(self.resolver, |answer| answer.data() == [address]);
    }

    fn status_says(&self, node: usize, text: &str) {
        let status = || only(&self.cluster, node).attempt("status --check", &[]).out;
        wait::until_matches(text, status, |output| output.contains(text));
    }
}

#[test]
fn witness_bridges_a_failed_link_and_confirms_a_dead_site() {
    let Some(()) = Hosts::enter(&["unbound"]) else { return };
    let mut lab = Lab::start(&["fra-1", "iad-1"]);
    lab.add_witness();
    lab.cut_link();
    lab.wait_for_votes(1);
    for node in 0..2 {
        lab.status_says(node, "w relays their messages");
        only(&lab.cluster, node)
            .retry(&format!("record set r{node}.shop.example A 192.0.2.9 --wait"), &[]);
    }
    lab.assert_nodes_answer(FRA);
    lab.clients_get(FRA);
    lab.power_off_fra();
    lab.clients_get(IAD);
    lab.power_on_fra();

    // Without the witness, only an operator moves the name. That also ends a drill of the standby.
    let survivor = only(&lab.cluster, lab.iad);
    survivor.retry("failback fra --reason INC-45 --wait", &[]);
    survivor.retry("drill start iad --for 1h --reason DR-1", &[]);
    lab.cluster.nodes[2].kill();
    lab.power_off_fra();
    survivor.retry("drain fra --emergency --for 1h --reason INC-46", &[]);
    lab.clients_get(IAD);
    let file = lab.cluster.nodes[lab.iad].directory.join("data/failovers");
    wait::until_true("the failover to be stored", || {
        std::fs::read_to_string(&file).is_ok_and(|text| text.contains("at_ms"))
    });
    survivor.retry("clear fra --emergency --reason INC-46", &[]);
    lab.cluster.nodes[2].start();
    lab.power_on_fra();
}

#[test]
fn lost_uplink_moves_clients_and_a_split_is_reported() {
    let Some(()) = Hosts::enter(&["unbound"]) else { return };
    let lab = Lab::start(&["fra-1", "fra-2", "iad-1"]);
    lab.cut_link();
    lab.status_says(lab.iad, "removed db-fra from its answers without a quorum");
    assert_eq!(db().ask(lab.cluster.nodes[0].dns()).data(), [FRA]);
    lab.hosts.repair();
    (0..3).for_each(|node| lab.status_says(node, "the majority kept serving region fra"));
    lab.wait_until_all_well();
    lab.clients_get(FRA);

    (0..2).for_each(|node| lab.block(node, &lab.reference));
    lab.clients_get(IAD);
    (0..3).for_each(|node| lab.status_says(node, "site fra has lost its uplink"));
    let status = lab.cluster.operator.json("status");
    assert_eq!(find(&status["findings"], "code", "uplink_down")["severity"], "critical");

    let applied = lab.cluster.apply(&lab.traffic(", min_vantages = 2")).to_string();
    let doctor = lab.cluster.operator.attempt("doctor --no-delegation --json", &[]).out;
    for output in [applied, doctor] {
        assert!(
            output.contains("min_vantages = 2 prevents failover after the loss of site fra"),
            "{output}"
        );
    }
}

#[test]
fn recovered_standby_serves_without_a_quorum_and_keeps_its_clients() {
    let Some(()) = Hosts::enter(&["unbound"]) else { return };
    let mut lab = Lab::start(&["fra-1", "fra-2", "iad-1"]);
    let survivor = only(&lab.cluster, lab.iad);
    lab.servers[1].answer_with(500);
    survivor.wait_for("health --state down", "db-iad");
    lab.power_off_fra();
    lab.servers[1].answer_with(200);
    lab.clients_get(IAD);
    lab.status_says(lab.iad, "returned db-iad to its answers");
    survivor.retry("drain fra --emergency --for 1h --reason INC-45", &[]);
    survivor.retry("clear fra --emergency --reason INC-45", &[]);
    lab.cluster.nodes[lab.iad].kill();
    lab.cluster.nodes[lab.iad].start();
    lab.power_on_fra();
    survivor.retry("failback fra --reason INC-45 --wait", &[]);
    lab.clients_get(FRA);
}

#[test]
fn survivor_keeps_clients_from_the_dead_site_through_a_restart_and_a_takeover() {
    let Some(()) = Hosts::enter(&["unbound"]) else { return };
    let mut lab = Lab::start(&["fra-1", "fra-2", "iad-1"]);
    lab.cluster.apply(&lab.traffic("").replace("manual", "auto"));
    lab.power_off_fra();
    lab.clients_get(IAD);
    let node = &mut lab.cluster.nodes[lab.iad];
    let (file, dns) = (node.directory.join("data/failovers"), node.dns());
    let stored = || std::fs::read_to_string(&file).unwrap_or_default();
    wait::until_matches("the stored failure", stored, |text| text.contains("V3"));
    node.kill();
    node.start();
    std::thread::scope(|scope| {
        let takeover = scope.spawn(|| {
            super::takeover::take_over_with_last_node(&mut lab.cluster);
            wait::until_matches("the committed failure", stored, |text| text.contains("Empty"));
        });
        wait::until_matches(
            "the end of the takeover",
            || {
                assert_eq!(db().until(dns, |_| true).data(), [IAD]);
                takeover.is_finished()
            },
            |is_finished| *is_finished,
        );
    });
    lab.clients_get(IAD);
}
