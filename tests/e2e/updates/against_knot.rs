//! Sends the same random zones and updates to Knot and to a node, and checks that RCODEs, zones and answers are equal.
//!
//! The intended differences are:
//! - The node refuses updates to records of the traffic file, so these are not sent to Knot.
//! - A new TTL applies to the whole RRset, unlike in Knot 3.2, so each name has a fixed TTL.
//! - If CNAMEs form a loop, a node may omit the CNAME that closes the loop.
//! - SOA, DNAME and DNSSEC records cannot be set by an update, so the test generates none.

use super::message::{Key, Message};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::load::random::Random;
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::process::Command;

const SEEDS: [u64; 2] = [1, 3];
const UPDATES: usize = 80;

/// The names to update. They are few, so that updates affect each other's records.
const NAMES: [&str; 8] = ["a", "B", "a.b", "c.a.b", "*", "*.b", "_x._y", "sub"];
/// The names that have records only in the traffic file.
const DECLARED: [&str; 3] = ["f", "g.f", "*.h"];
const TYPES: [&str; 6] = ["A", "A", "TXT", "MX", "CNAME", "SRV"];

struct Generator {
    random: Random,
    zone: String,
}

impl Generator {
    fn pick<'t>(&mut self, all: &[&'t str]) -> &'t str {
        all[self.random.below(all.len())]
    }

    fn name(&mut self) -> &'static str {
        let all = if self.random.below(12) == 0 { &DECLARED[..] } else { &NAMES };
        self.pick(all)
    }

    /// Returns a random record as `TYPE DATA`.
    fn data(&mut self, name: &str) -> String {
        let (number, target) = (self.random.below(2), self.pick(&["a", "b", "x.b", "f", "gone"]));
        let target = format!("{target}.{}.", self.zone);
        match self.pick(&TYPES) {
            _ if name == "sub" => format!("NS ns{number}.example.net."),
            "A" => format!("A 192.0.2.{number}"),
            "TXT" => format!("TXT t{number}"),
            "MX" => format!("MX {number} {target}"),
            "SRV" => format!("SRV 0 0 {number} {target}"),
            _ => format!("CNAME {target}"),
        }
    }

    fn zone_file(&mut self) -> String {
        let mut text = "@ 60 SOA ns host 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53\n".to_owned();
        for name in DECLARED {
            writeln!(text, "{name} 60 {}", self.data(name)).unwrap();
        }
        text
    }

    fn prerequisite(&mut self) -> String {
        let name = self.name();
        let data = self.data(name);
        let rtype = self.pick(&[data.split(' ').next().unwrap(), "ANY"]);
        match self.random.below(5) {
            0 => format!("{name} 0 IN {data}"),
            1 | 2 => format!("{name} 0 ANY {rtype}"),
            _ => format!("{name} 0 NONE {rtype}"),
        }
    }

    fn edit(&mut self) -> String {
        let name = self.name();
        let data = self.data(name);
        match self.random.below(40) {
            0 => format!("outside.example. 60 IN {data}"),
            1 => format!("{name} 60 NONE {data}"),
            2..6 => format!("{name} 0 ANY ANY"),
            6..11 => format!("{name} 0 ANY {}", data.split(' ').next().unwrap()),
            11..18 => format!("{name} 0 NONE {data}"),
            _ => format!("{name} {} IN {data}", 60 + name.len()),
        }
    }

    /// Returns the prerequisites and edits of a random update.
    fn update(&mut self) -> [Vec<String>; 2] {
        let edits: Vec<_> = (0..=self.random.below(4)).map(|_| self.edit()).collect();
        // Add no prerequisites to an update with invalid edits. If a prerequisite failed too, Knot and the node could
        // each report a different one of the two errors.
        let is_invalid =
            edits.iter().any(|edit| edit.starts_with("outside") || edit.contains("60 NONE"));
        let count = if is_invalid { 0 } else { self.random.below(5).saturating_sub(2) };
        [(0..count).map(|_| self.prerequisite()).collect(), edits]
    }
}

fn start_knot(cluster: &Cluster, key: &Key, zones: &[String]) -> (Process, SocketAddr) {
    let (address, dir) = (SocketAddr::new(loopback::fresh(), 5300), cluster.directory().display());
    let (ip, Key { name, algorithm, secret }) = (address.ip(), key);
    let mut config = format!(
        "server:\n  listen: {ip}@5300\n  rundir: \"{dir}\"\n  udp-workers: 1\n  tcp-workers: 1\n\
         database:\n  storage: \"{dir}\"\n\
         key:\n  - id: {name}\n    algorithm: {algorithm}\n    secret: {secret}\n\
         acl:\n  - id: all\n    key: {name}\n    action: [update, transfer]\n\
         template:\n  - id: default\n    storage: \"{dir}\"\n    acl: all\n    zonefile-sync: -1\n\
         \x20   journal-content: none\nzone:\n"
    );
    zones.iter().for_each(|zone| writeln!(config, "  - domain: {zone}").unwrap());
    let mut knotd = Command::new(programs::find("knotd").unwrap());
    knotd.args(["-c", &cluster.write("knot.conf", config)]);
    let process = Process::start("knotd", &mut knotd, &cluster.directory().join("knot.log"));
    for zone in zones {
        Query::new(zone, "SOA").tcp().until(address, |answer| answer.answers.len() == 1);
    }
    (process, address)
}

fn compare_answers(zone: &str, servers: [SocketAddr; 2]) {
    let others = ["x", "x.b", "x.a.b", "_y", "x.sub", "x.h"];
    for name in NAMES.iter().chain(&DECLARED).chain(&others) {
        for rtype in ["A", "TXT", "MX", "CNAME"] {
            let [ours, knots] = servers.map(|server| {
                let mut answer = Query::new(&format!("{name}.{zone}."), rtype).ask(server);
                for section in [&mut answer.answers, &mut answer.authorities] {
                    section.iter_mut().for_each(|record| record.make_ascii_lowercase());
                    section.sort();
                }
                (answer.rcode, answer.authoritative, answer.answers, answer.authorities)
            });
            let (_, _, records, _) = &knots;
            let target_is_listed = |record: &String| {
                let target = record.split_once(" cname ").map(|(_, target)| format!("{target} "));
                target.is_some_and(|target| records.iter().any(|other| other.starts_with(&target)))
            };
            if !records.is_empty() && records.iter().all(target_is_listed) {
                assert!(
                    ours.0 == knots.0 && ours.2.iter().all(|record| records.contains(record)),
                    "{ours:?}"
                );
            } else {
                assert_eq!(ours, knots, "{name}.{zone} {rtype}");
            }
        }
    }
}

#[test]
fn random_updates_match_knot() {
    programs::need(&["knotd"]);
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let mut generators =
        SEEDS.map(|seed| Generator { random: Random::new(seed), zone: format!("z{seed}.example") });
    let (mut file, zones) =
        (TrafficFile::default(), generators.each_ref().map(|generator| generator.zone.clone()));
    for (generator, zone) in generators.iter_mut().zip(&zones) {
        cluster.write(&format!("{zone}.zone"), generator.zone_file());
        file.zone(zone).string("file", format!("{zone}.zone"));
    }
    cluster.apply(&file.finish());
    let key = Key::add(&cluster, "both", &format!("--transfer --zone {}", zones.join(" --zone ")));
    let (_knotd, knot) = start_knot(&cluster, &key, &zones);
    let (node, mut codes) = (cluster.nodes[0].dns(), BTreeMap::<&str, usize>::new());
    for (generator, zone) in generators.iter_mut().zip(&zones) {
        for number in 1..=UPDATES {
            let update = generator.update();
            let [prerequisites, edits] =
                update.each_ref().map(|all| all.iter().map(String::as_str).collect::<Vec<_>>());
            let context = format!("update {number} of {zone}: {update:#?}");
            let signed = Message::update(zone, &prerequisites, &edits).sign(&key);
            let code = signed.over_tcp(node).valid().code;
            *codes.entry(code).or_default() += 1;
            if code == "REFUSED" {
                let is_declared = |edit: &&str| DECLARED.contains(&edit.split(' ').next().unwrap());
                assert!(edits.iter().any(is_declared), "{context}");
            } else {
                assert_eq!(code, signed.over_tcp(knot).code, "{context}");
            }
            assert_eq!(key.transfer(node, zone), key.transfer(knot, zone), "{context}");
            if number % 20 == 0 {
                compare_answers(zone, [node, knot]);
            }
        }
    }
    assert!(codes.len() == 8 && codes["NOERROR"] > UPDATES, "all RCODEs must occur: {codes:?}");
}
