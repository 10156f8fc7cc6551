//! Nodes that run but are sick: the leader, a majority or all of them have the same local problem.
//!
//! In each scenario, healthy endpoints keep their clients, a failed endpoint leaves the answers, an emergency drain is
//! served, and the nodes heal by themselves. The sickness outlasts every timeout after which a node loses its votes. In
//! that time the cluster writes nothing, a private endpoint fails over, and a traffic file is applied.

use gslb_slowdown::scaled;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::hosts::{Hosts, ip};
use gslb_tests::injection::Injection;
use gslb_tests::operator::Operator;
use gslb_tests::registers::only;
use gslb_tests::traffic::{self, steers_to, www};
use gslb_tests::wait;
use serde_json::Value;
use std::ops::Range;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sickness {
    HangingDisk,
    FullDisk,
    FailingDisk,
    BlockedLog,
    NoPorts,
    NoFiles,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Victims {
    Leader,
    Follower,
    /// The leader and one follower.
    Majority,
    /// Both followers, which keep answering the heartbeats of a healthy leader.
    Followers,
    All,
}

impl Victims {
    /// Returns the places of the sick nodes, counted from the leader, and that of the node that gets the commands.
    fn places(self) -> (Range<usize>, usize) {
        match self {
            Self::Leader => (0..1, 2),
            Self::Follower => (1..2, 2),
            Self::Majority => (0..2, 2),
            Self::Followers => (1..3, 0),
            Self::All => (0..3, 2),
        }
    }
}

use Sickness::{BlockedLog, FailingDisk, FullDisk, HangingDisk, NoFiles, NoPorts};

/// The scenarios that the name `sick` selects.
const SELECTION: [(Sickness, Victims); 6] = [
    (FullDisk, Victims::Leader),
    (HangingDisk, Victims::Follower),
    (HangingDisk, Victims::Followers),
    (FailingDisk, Victims::All),
    (BlockedLog, Victims::All),
    (NoPorts, Victims::Majority),
];

const LIMIT: Duration = Duration::from_secs(30);
/// How long each sickness lasts at least.
const DURATION: Duration = Duration::from_secs(45);
/// The last part of that time, in which the log entries are counted.
const IDLE_TIME: Duration = Duration::from_secs(15);
/// The address that the private names fail over to.
const SPARE: &str = "192.0.2.99";

fn name_of((sickness, victims): (Sickness, Victims)) -> String {
    format!("sick-{sickness:?}-{victims:?}").to_lowercase()
}

pub(crate) fn default_names() -> impl Iterator<Item = String> {
    SELECTION.into_iter().map(name_of)
}

/// Returns the scenarios that a name selects, such as `sick`, `sick-` or `sick-fulldisk-all`.
fn select(name: &str) -> Vec<(Sickness, Victims)> {
    let victims =
        [Victims::Leader, Victims::Follower, Victims::Majority, Victims::Followers, Victims::All];
    let all = [HangingDisk, FullDisk, FailingDisk, BlockedLog, NoPorts, NoFiles]
        .into_iter()
        .flat_map(|it| victims.map(|who| (it, who)));
    let is_named = |it: &(Sickness, Victims)| match name {
        "sick" => SELECTION.contains(it),
        _ => name_of(*it).starts_with(name),
    };
    // One whole name is the start of another.
    if let Some(scenario) = all.clone().find(|scenario| name_of(*scenario) == name) {
        return vec![scenario];
    }
    all.filter(is_named).collect()
}

struct Lab {
    cluster: Cluster,
    hosts: Arc<Hosts>,
    servers: [Endpoint; 3],
    /// For each node, a server that only this node probes.
    private_servers: [Endpoint; 3],
    /// The number of traffic files that have been sent.
    files: u32,
}

/// Runs the scenarios that `name` selects, and panics if one fails. Returns whether there were any.
pub(crate) fn run(name: &str, timers: &'static str) -> bool {
    let hosts = Arc::new(Hosts::new(3));
    let servers = [0, 1, 2].map(|_| Endpoint::start(hosts.own_address()));
    let private_servers = [0, 1, 2].map(|_| Endpoint::start(hosts.own_address()));
    let setup =
        Setup { hosts: Some(Arc::clone(&hosts)), disk_mib: Some(40), timers, ..Setup::default() };
    let mut cluster = Cluster::init(&["n1", "n2", "n3"], &setup);
    for node in &cluster.nodes {
        let settings =
            format!("site = {:?}\nreferences = [\"{}\"]\n", node.name, servers[2].address());
        node.edit_config(|text| settings + &gslb_tests::node::with_failover(text));
    }
    cluster.start();
    let mut lab = Lab { cluster, hosts, servers, private_servers, files: 0 };
    let file = lab.next_traffic_file();
    lab.cluster.apply(&file);
    for (sickness, victims) in select(name) {
        lab.wait_until_healed();
        let [failover, drain] = lab.play(sickness, victims).map(|it| it.map(|it| it.as_secs()));
        eprintln!(
            "{sickness:?} on {victims:?}: failover after {failover:?} s, drain after {drain:?} s"
        );
    }
    lab.wait_until_healed();
    !select(name).is_empty()
}

impl Lab {
    /// Returns the usual traffic file with one private name for each node. Each call changes a TTL.
    fn next_traffic_file(&mut self) -> String {
        self.files += 1;
        let mut file = TrafficFile::extending(traffic::file(&self.servers));
        // No scenario drains these two regions.
        file.region("own");
        file.policy("own-first");
        file.filter("failover").strings("order", ["own", "sin"]);
        for (node, server) in self.cluster.nodes.iter().zip(&self.private_servers) {
            let site = &node.name;
            file.monitor(site, "http").interval("400ms").cooldown("0ms").strings("sites", [site]);
            file.pool(site).monitor(site);
            file.endpoint(format!("{site}-own"), "own")
                .address("192.0.2.98")
                .probe(server.address());
            file.endpoint(format!("{site}-spare"), "sin").address(SPARE).value("monitor", false);
            file.name(format!("{site}.shop.example."), site)
                .policy("own-first")
                .ttl(60 + self.files);
        }
        file.finish()
    }

    /// Returns whether a node answers the private name of `owner` with the spare address.
    fn gives_spare(&self, node: usize, owner: usize) -> bool {
        let query = Query::new(&format!("{}.shop.example.", self.cluster.nodes[owner].name), "A");
        query.ask(self.cluster.nodes[node].dns()).data() == [SPARE]
    }

    /// Lets the sickness continue until it has lasted long enough, and checks that the cluster is idle at its end.
    fn expect_no_log_entries(&self, operator: &Operator, since: Instant, region: usize) {
        self.expect_steady(region, (DURATION - IDLE_TIME).saturating_sub(since.elapsed()));
        let revision = || operator.json("status")["revision"].clone();
        let before = revision();
        self.expect_steady(region, IDLE_TIME);
        assert_eq!(revision(), before, "the idle cluster has written\n{}", self.cluster.logs());
    }

    /// Fails the private server of a sick node. Without a quorum, only that node can follow.
    fn expect_private_failover(&self, owner: usize, has_quorum: bool) {
        assert!(!(0..3).any(|node| self.gives_spare(node, owner)), "a healthy server lost clients");
        let start = Instant::now();
        self.private_servers[owner].answer_with(503);
        for node in (0..3).filter(|node| has_quorum || *node == owner) {
            wait::until_true("the private name to fail over", || self.gives_spare(node, owner));
        }
        assert!(start.elapsed() < scaled(LIMIT / 2), "{:?}", start.elapsed());
    }

    /// Checks that all nodes serve a new file within the default timeout of `--wait`, or else that the apply fails.
    fn expect_apply(&mut self, operator: &Operator, has_quorum: bool) {
        let text = self.next_traffic_file();
        let applied =
            operator.attempt("apply --wait -f", &[&self.cluster.write("next.toml", text)]);
        assert_eq!(applied.code == 0, has_quorum, "{applied:?}");
    }

    /// Checks that a member which cannot write reports the cluster's history, and no broken audit trail.
    fn expect_complete_records(&self, sick: usize) {
        let operator = only(&self.cluster, sick);
        let events = operator.run("events --since 40s", &[]).out;
        assert!(!events.contains("no complete data"), "{events}");
        let events = operator.run("events --since 1h", &[]).out;
        assert!(events.contains("-own is down"), "{events}");
        operator.run("audit verify", &[]);
    }

    /// Returns the times that the failover and the drain took, if they were possible.
    fn play(&mut self, sickness: Sickness, victims: Victims) -> [Option<Duration>; 2] {
        let leader = self.cluster.leader();
        let (sick, contact) = victims.places();
        let sick = Vec::from_iter(sick.map(|it| (leader + it) % 3));
        let operator = only(&self.cluster, (leader + contact) % 3);
        let injections = Vec::from_iter(sick.iter().map(|it| self.infect(*it, sickness)));
        let since = Instant::now();
        let is_all = victims == Victims::All;
        let can_probe = !(is_all && matches!(sickness, NoPorts | NoFiles));
        let has_api = !(is_all && sickness == NoFiles);
        // Three failed checks of the references would take an uplink down.
        self.expect_steady(
            0,
            Duration::from_secs(if matches!(sickness, NoPorts | NoFiles) { 8 } else { 2 }),
        );
        let failover = can_probe.then(|| {
            self.servers[0].answer_with(503);
            self.time_until(1, || {})
        });
        let active = usize::from(can_probe);
        let drain = has_api.then(|| {
            let line =
                format!("drain {} --for 1h --reason test --emergency", traffic::REGIONS[active].id);
            let took = self.time_until(active + 1, || {
                let reply = operator.run(&line, &[]).out;
                // A full disk regains a few blocks whenever the node replaces a file, so the change may fit.
                if !(is_all && sickness == FullDisk) {
                    let is_lost_at_restart =
                        is_all && matches!(sickness, HangingDisk | FailingDisk);
                    assert_eq!(reply.contains("from memory"), is_lost_at_restart, "{reply}");
                }
            });
            self.expect_status(&operator, sickness, victims);
            took
        });

        if has_api {
            let is_of_disk = matches!(sickness, HangingDisk | FullDisk | FailingDisk);
            let has_quorum = !is_of_disk || sick.len() == 1;
            self.expect_no_log_entries(&operator, since, active + 1);
            if !matches!(sickness, NoPorts | NoFiles) {
                self.expect_private_failover(sick[0], has_quorum);
            }
            self.expect_apply(&operator, has_quorum);
            if is_of_disk && has_quorum {
                self.expect_complete_records(sick[0]);
            }
        } else {
            self.expect_steady(0, DURATION.saturating_sub(since.elapsed()));
        }

        drop(injections);
        sick.iter().for_each(|it| self.cure(*it, sickness));
        self.servers[0].answer_with(200);
        self.private_servers[sick[0]].answer_with(200);
        if has_api {
            operator.until("the drain to be committed", "status", |it| {
                let codes = it["codes"].to_string();
                !codes.contains("emergency") && !codes.contains("quorum")
            });
            operator.retry(&format!("clear {} --reason test", traffic::REGIONS[active].id), &[]);
        }
        [failover, drain]
    }

    fn expect_status(&self, operator: &Operator, sickness: Sickness, victims: Victims) {
        let cause = match sickness {
            HangingDisk => "its disk hangs",
            FullDisk => "the disk is full",
            FailingDisk => "Input/output error",
            BlockedLog => return,
            NoPorts => "has no free port",
            NoFiles => "has no free file descriptor",
        };
        let status = operator.until(cause, "status", |it| it.to_string().contains(cause));
        let nodes = gslb_tests::operator::list(&status["nodes"]);
        assert!(nodes.iter().all(|it| it["member"] == "voter"), "{status}");
        if (sickness, victims) == (NoPorts, Victims::All) {
            operator.wait_for("status --wide", "! no node can send all of its probes");
        }
        if sickness == HangingDisk && matches!(victims, Victims::Majority | Victims::Followers) {
            let start = Instant::now();
            operator.until("every node to report the lost quorum", "status", |it| {
                let has_lost =
                    |node: &Value| node["report"]["quorum_age_ms"].as_u64() > Some(10_000);
                gslb_tests::operator::list(&it["nodes"]).iter().all(has_lost)
            });
            // An entry has waited since the failover. The heartbeats continue for about a minute.
            assert!(start.elapsed() < scaled(LIMIT / 2), "{:?}", start.elapsed());
            operator.wait_for("status --wide", "cannot write to disk");
            let doctor = operator.attempt("doctor", &[]).out;
            assert!(doctor.contains(cause) && !doctor.contains("no disk is slow"), "{doctor}");
            let refused = operator.attempt("cluster take-over --plan", &[]);
            assert!(refused.err.contains("A takeover is possible in"), "{refused:?}");
        }
    }

    fn infect(&mut self, node: usize, sickness: Sickness) -> Option<Injection> {
        let log = self.cluster.directory().join(format!("strace-{node}.txt"));
        let _ = std::fs::remove_file(&log);
        let id = self.cluster.nodes[node].process().id();
        match sickness {
            HangingDisk => return Some(Injection::hanging_disk(id, &log)),
            FailingDisk => return Some(Injection::failing_disk(id, &log)),
            BlockedLog => {
                return Some(Injection::blocked_file(
                    id,
                    &self.cluster.nodes[node].log_path(),
                    &log,
                ));
            }
            FullDisk => drop(Hosts::fill_disk(&self.cluster.nodes[node].disk())),
            NoPorts => self.reserve_ports(node, "1024-65535"),
            NoFiles => limit_files(id, 3),
        }
        None
    }

    fn cure(&mut self, node: usize, sickness: Sickness) {
        match sickness {
            HangingDisk | FailingDisk | BlockedLog => {}
            FullDisk => {
                std::fs::remove_file(self.cluster.nodes[node].disk().join("ballast")).unwrap()
            }
            NoPorts => self.reserve_ports(node, "1024"),
            NoFiles => limit_files(self.cluster.nodes[node].process().id(), 1_024),
        }
    }

    fn reserve_ports(&self, node: usize, ports: &str) {
        let host = self.hosts.name(node);
        ip(&format!("netns exec {host} sysctl -qw net.ipv4.ip_local_reserved_ports={ports}"));
    }

    fn all_steer_to(&self, region: usize) -> bool {
        self.cluster.nodes.iter().all(|it| steers_to(region)(&www().ask(it.dns())))
    }

    fn expect_steady(&self, region: usize, duration: Duration) {
        let start = Instant::now();
        wait::until_true("the time to pass", || {
            assert!(
                self.all_steer_to(region),
                "a healthy region lost clients\n{}",
                self.cluster.logs()
            );
            start.elapsed() > duration
        });
    }

    /// Returns the time from the start of `action` until all nodes steer to a region.
    fn time_until(&self, region: usize, action: impl FnOnce()) -> Duration {
        let start = Instant::now();
        action();
        wait::until_true(&format!("all nodes to steer to region {region}"), || {
            self.all_steer_to(region)
        });
        assert!(start.elapsed() < scaled(LIMIT), "{:?}", start.elapsed());
        start.elapsed()
    }

    fn wait_until_healed(&self) {
        for node in 0..3 {
            let operator = only(&self.cluster, node);
            wait::until("status to have no warnings", || {
                let status = operator.attempt("status --wide", &[]);
                let mut warnings = status.out.lines().filter(|it| it.starts_with("! "));
                let is_calm =
                    status.code == 0 && warnings.all(|it| it.contains("its disk is slow"));
                if is_calm && self.all_steer_to(0) { Ok(()) } else { Err(status) }
            });
        }
    }
}

fn limit_files(process: u32, files: u32) {
    let arguments = [format!("--pid={process}"), format!("--nofile={files}:")];
    assert!(Command::new("prlimit").args(arguments).status().unwrap().success());
}
