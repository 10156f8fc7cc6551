//! Tests signed zones with Unbound. The zone's key is its only trust anchor, so any answer that does not validate
//! becomes SERVFAIL.

use crate::dnssec::signed_zone::{
    QUERIES, ZONE, all_validate, assert_validates, resolver, steered_names, unsigned_zone,
    wrong_answers,
};
use crate::traffic::{self, REGIONS};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::{programs, wait};
use std::process::Command;
use std::time::Duration;

#[test]
fn answers_validate_through_region_and_node_failures() {
    programs::need(&["unbound"]);
    let mut cluster = Cluster::form(&Setup::default());
    cluster.apply(&(traffic::with_zone(ZONE, &[]) + &steered_names()));
    let output = cluster.operator.attempt("dnssec ds shop.example", &[]);
    assert!(output.code != 0 && output.err.contains("is not signed"), "{output:?}");
    let node = cluster.nodes[0].dns();
    for algorithm in ["ecdsap256sha256", "ed25519"] {
        let line = format!("dnssec enable shop.example --algorithm {algorithm} --wait --reason");
        cluster.operator.run(&line, &["CHG-1"]);
        let early = cluster.operator.attempt("dnssec ds shop.example", &[]);
        assert!(early.code != 0 && early.err.contains("too early"), "{early:?}");
        let anchor = cluster.operator.run("dnssec ds shop.example --dnskey", &[]).out;
        let dir = tempfile::tempdir().unwrap();
        let (_unbound, resolver) = resolver(dir.path(), ("shop.example", anchor.trim()), node);
        let log = dir.path().join("unbound.log");
        all_validate(resolver, &log);
        for region in &REGIONS {
            let over = format!("force {} down --for 5m --wait --reason", region.id);
            cluster.operator.run(&over, &["test"]);
            all_validate(resolver, &log);
            cluster.operator.run(&format!("clear {} --wait", region.id), &[]);
        }
        // With all regions down, some names have no addresses.
        for region in &REGIONS {
            let over =
                format!("force {} down --for 5m --wait --override-safety --reason", region.id);
            cluster.operator.run(&over, &["test"]);
        }
        all_validate(resolver, &log);
        for name in ["quiet.shop.example.", "x.quiet.shop.example."] {
            let answer = Query::new(name, "A").recursive().dnssec().ask(resolver);
            assert_eq!((answer.rcode.as_str(), answer.answers.len()), ("NOERROR", 0), "{answer:?}");
        }
        for region in &REGIONS {
            cluster.operator.run(&format!("clear {} --wait", region.id), &[]);
        }
        // Restart a node without its stored signatures, so that it must decrypt the zone key and sign again. If its
        // clock is wrong, it must sign with the time of the other nodes.
        let clock = dir.path().join("clock");
        for offset in ["+0", "+40d", "-40d"] {
            let node = &mut cluster.nodes[0];
            assert_eq!(node.stop(), Some(0));
            std::fs::remove_file(node.config().with_file_name("data").join("signatures")).unwrap();
            std::fs::write(&clock, offset).unwrap();
            node.clock = Some(clock.clone());
            node.start();
            all_validate(resolver, &log);
        }
        assert_eq!(cluster.nodes[0].stop(), Some(0));
        cluster.nodes[0].clock = None;
        cluster.nodes[0].start();
        all_validate(resolver, &log);
        // With a different trust anchor every answer is bogus, which proves that the resolver validates.
        let other = anchor.trim().rsplit_once(' ').unwrap().0.to_owned()
            + " l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=";
        if algorithm == "ed25519" {
            let dir = tempfile::tempdir().unwrap();
            let (_unbound, strict) = self::resolver(dir.path(), ("shop.example", &other), node);
            let is_all = |wrong: &Vec<String>| wrong.len() == QUERIES.len();
            wait::until_matches(
                "the resolver to refuse another key",
                || wrong_answers(strict),
                is_all,
            );
        }
        cluster.operator.run("dnssec disable shop.example --force --wait --reason", &["CHG-2"]);
    }
    let answer = Query::new("www.shop.example.", "A").dnssec().ask(cluster.nodes[0].dns());
    assert_eq!(answer.answers.len(), 1, "{answer:?}");
}

#[test]
fn replacement_node_signs_zone() {
    programs::need(&["unbound"]);
    let setup = Setup::default();
    let mut cluster = Cluster::form(&setup);
    cluster.apply(&(traffic::with_zone(ZONE, &[]) + &steered_names()));
    cluster.operator.run("dnssec enable shop.example --wait --reason", &["CHG-1"]);
    let anchor = cluster.operator.run("dnssec ds shop.example --dnskey", &[]).out;
    cluster.add("n4", &setup);
    cluster.wait_for_voters();
    let lost = usize::from(cluster.leader() == 0);
    cluster.nodes[lost].kill();
    let name = cluster.nodes[lost].name.clone();
    cluster.operator.run("node remove", &[&name]);
    cluster.nodes[2..].iter().for_each(|node| assert_validates(&anchor, node.dns()));
}

/// Returns a traffic file with a zone and its parent, both with a TTL of one second.
pub(crate) fn parent_and_child(ds: &str) -> String {
    let delegations = format!("shop 1 NS ns1.shop\nplain 1 NS ns1.plain\n{ds}");
    let mut file = TrafficFile::default();
    for (apex, more) in
        [("example.", delegations.as_str()), ("shop.example.", ""), ("plain.example.", "")]
    {
        file.zone(apex).records(format!(
            "@ 1 SOA ns1 host 1 7200 900 86400 1\n@ 1 NS ns1\n\
             ns1 1 A 192.0.2.53\nwww 1 A 192.0.2.80\n{more}\n"
        ));
    }
    file.finish()
}

/// Forms a one-node cluster that signs both the zone and its parent. The node is configured to check the DS records in
/// the parent.
pub(crate) fn signed_parent_and_child() -> Cluster {
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let parent = cluster.nodes[0].dns();
    cluster.nodes[0].restart_with_dns(&format!("parents = \"{parent}\""));
    cluster.wait_for_voters();
    cluster.apply(&parent_and_child(""));
    for zone in ["example", "shop.example"] {
        cluster.operator.run(&format!("dnssec enable {zone} --wait --reason"), &["CHG-1"]);
    }
    cluster
}

#[test]
fn reenabling_replaces_key_without_ds_record() {
    // In this cluster, the node does not check the DS records in the parent zone. Only `gslbctl` queries the parent.
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&parent_and_child(""));
    let (operator, node) = (&cluster.operator, cluster.nodes[0].dns());
    let enable = "dnssec enable shop.example --reason leaked";
    let served_keys = || {
        operator.run(enable, &["--wait"]);
        Query::new("shop.example.", "DNSKEY").ask(node).answers
    };
    let old = served_keys();
    operator.run("dnssec disable shop.example --reason leaked --parent", &[&node.to_string()]);
    let preview = operator.run(enable, &["--plan"]).out;
    assert!(preview.contains("gets a new key"), "{preview}");
    let new = served_keys();
    assert!(old.len() == 1 && new.len() == 1 && old != new, "{old:?} {new:?}");
    assert_eq!(operator.attempt(enable, &[]).code, 1, "a zone that stays signed keeps its key");
}

#[test]
fn chain_of_trust_validates_from_parent() {
    programs::need(&["unbound"]);
    let cluster = signed_parent_and_child();
    let (operator, node) = (&cluster.operator, cluster.nodes[0].dns());
    // Retry, because `dnssec ds` prints the DS record only once every node has served signatures for longer than the
    // zone's largest TTL.
    let ds = operator.retry("dnssec ds shop.example", &[]).out;
    let anchor = operator.run("dnssec ds example --dnskey", &[]).out;
    let dir = tempfile::tempdir().unwrap();
    let (_unbound, resolver) = resolver(dir.path(), ("example", anchor.trim()), node);
    let answers = |wanted: &[(&str, &str)]| {
        let rcode_of = |(name, _): &(&str, &str)| {
            let query = Query::new(name, "A").recursive().dnssec().send(resolver);
            query.map_or_else(|error| error.to_string(), |answer| answer.rcode)
        };
        let all = || wanted.iter().map(rcode_of).collect::<Vec<String>>();
        wait::until_matches("the resolver to return the expected RCODEs", all, |got| {
            got.iter().eq(wanted.iter().map(|(_, rcode)| rcode))
        });
    };
    answers(&[("www.example.", "NOERROR"), ("www.shop.example.", "NOERROR")]);
    let parent = node.to_string();
    let check = "zone check-delegation shop.example --parent";
    let missing = operator.attempt(check, &[&parent]);
    assert!(missing.out.contains("has no DS record for key"), "{missing:?}");

    cluster.apply(&parent_and_child(&ds));
    answers(&[
        ("www.example.", "NOERROR"),
        ("www.shop.example.", "NOERROR"),
        ("nothing.shop.example.", "NXDOMAIN"),
        ("www.plain.example.", "NOERROR"),
        ("nothing.example.", "NXDOMAIN"),
    ]);
    let good = operator.attempt(check, &[&parent]);
    assert!(good.out.contains("the parent has the DS record of key"), "{good:?}");
    let cds = Query::new("shop.example.", "CDS").ask(node);
    assert_eq!(cds.answers.len(), 1, "{cds:?}");

    // The parent now has a DS record, so resolvers would reject unsigned answers. `dnssec disable` therefore keeps
    // signing unless it is forced.
    let line = "dnssec disable shop.example --reason test --parent";
    operator.run(line, &[&parent]);
    let refused = operator.attempt(line, &[&parent]);
    assert!(refused.code != 0 && refused.err.contains("still has a DS record"), "{refused:?}");
    operator.run("dnssec disable shop.example --reason test --force --wait", &[]);
    answers(&[("www.example.", "NOERROR"), ("www.shop.example.", "SERVFAIL")]);
    operator.wait_for("status --wide", "has a DS record for key");
}

#[test]
fn observer_serves_signatures_without_key() {
    programs::need(&["unbound"]);
    let setup = Setup { nodes: 1, ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    cluster.apply(&(traffic::with_zone(ZONE, &[]) + &steered_names() + &unsigned_zone()));
    let from = [cluster.nodes[0].raft()];
    let mut edge = cluster.add_observer("o1", &setup, &from, &[]);
    cluster.operator.run("dnssec enable shop.example --wait --reason", &["CHG-1"]);
    // A second observer receives the signatures through the first one.
    let far = cluster.add_observer("o2", &setup, &[edge.raft()], &[]);
    let anchor = cluster.operator.run("dnssec ds shop.example --dnskey", &[]).out;
    let validate = |node: &Node| {
        // Wait for the DNSKEY records first, because a resolver would cache their absence.
        let keys = Query::new("shop.example.", "DNSKEY");
        keys.until(node.dns(), |answer| !answer.answers.is_empty());
        assert_validates(&anchor, node.dns());
    };
    validate(&edge);
    validate(&far);
    for region in &REGIONS {
        cluster.operator.run(&format!("force {} down --for 5m --reason test", region.id), &[]);
        validate(&edge);
        cluster.operator.run(&format!("clear {}", region.id), &[]);
    }
    // An observer that restarts without a reachable upstream answers from its stored data.
    cluster.nodes[0].kill();
    assert_eq!(edge.stop(), Some(0));
    edge.start();
    validate(&edge);
    // Without the stored signatures, the observer returns SERVFAIL for the signed zone and answers other zones
    // normally.
    assert_eq!(edge.stop(), Some(0));
    std::fs::remove_file(edge.config().with_file_name("data").join("signatures")).unwrap();
    edge.start();
    let answer = |name| wait::until("an answer", || Query::new(name, "SOA").send(edge.dns()));
    let rcode = |name| answer(name).rcode;
    assert_eq!(rcode("other.example."), "NOERROR");
    assert_eq!(rcode("shop.example."), "SERVFAIL");
    assert!(!edge.config().with_file_name("identity").join("cluster.key").exists());
}

fn signature(node: &Node) -> Result<String, String> {
    let query = Query::new("text.shop.example.", "TXT").dnssec();
    let answer = query.send(node.dns()).map_err(|error| error.to_string())?;
    let signature = answer.answers.iter().find(|record| record.contains("RRSIG"));
    signature.cloned().ok_or_else(|| format!("{answer:?}"))
}

#[test]
fn isolated_node_with_fast_clock_signs_validly() {
    programs::need(&["unbound", &programs::libfaketime()]);
    let mut cluster = Cluster::form(&Setup { nodes: 2, ..Setup::default() });
    cluster.apply(&(traffic::with_zone(ZONE, &[]) + &steered_names()));
    cluster.operator.run("dnssec enable shop.example --wait --reason", &["CHG-1"]);
    let anchor = cluster.operator.run("dnssec ds shop.example --dnskey", &[]).out;
    let clock = cluster.write("clock", "+40d");
    cluster.nodes.iter_mut().for_each(|node| assert_eq!(node.stop(), Some(0)));
    let node = &mut cluster.nodes[0];
    node.clock = Some(clock.clone().into());
    node.start();
    let first = wait::until("a signature", || signature(node));
    assert_validates(&anchor, node.dns());
    // Move the clock past the expiry of the current signatures while the node runs. The node must sign again.
    std::fs::write(clock, "+80d").unwrap();
    wait::until_true("new signatures", || signature(node).is_ok_and(|now| now != first));
    assert_validates(&anchor, node.dns());
}

#[test]
fn suspended_nodes_resign_before_answering() {
    programs::need(&[&programs::libfaketime()]);
    let setup = Setup::default();
    let mut cluster = Cluster::form(&setup);
    let clock = cluster.directory().join("clock");
    std::fs::write(&clock, "+0").unwrap();
    for node in &mut cluster.nodes {
        assert_eq!(node.stop(), Some(0));
        node.clock = Some(clock.clone());
        node.start();
    }
    cluster.wait_for_voters();
    cluster.apply(&traffic::with_zone(ZONE, &[]));
    cluster.operator.run("dnssec enable shop.example --wait --reason", &["CHG-1"]);
    // Move the leader to index 0, so that it is the first node to resume after the freeze below. Its readings of the
    // other nodes' clocks are then still outdated.
    let leader = cluster.leader();
    cluster.nodes.swap(0, leader);
    // Each node has its own signature, because ECDSA is randomized.
    let signature_of = |node| wait::until("a signature", || signature(node));
    let old: Vec<String> = cluster.nodes.iter().map(signature_of).collect();
    cluster.nodes.iter_mut().for_each(|node| node.process().signal("STOP"));
    std::fs::write(&clock, "+20d").unwrap();
    // The nodes reread the fake clock file once per second, measured in whole seconds.
    wait::let_time_pass(Duration::from_secs(3));
    for (node, old) in cluster.nodes.iter_mut().zip(old) {
        node.process().signal("CONT");
        let new = wait::until("a signature", || signature(node));
        assert_ne!(new, old, "{} served an expired signature", node.name);
    }
}

#[test]
fn key_is_imported_from_bind() {
    programs::need(&["unbound", "dnssec-keygen"]);
    let dir = tempfile::tempdir().unwrap();
    let keygen = |more: &[&str]| {
        let mut command = Command::new(programs::find("dnssec-keygen").unwrap());
        command.args(["-q", "-a", "ECDSAP256SHA256"]).args(more).arg("shop.example");
        let output = command.current_dir(dir.path()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let name = String::from_utf8(output.stdout).unwrap().trim().to_owned();
        let file = dir.path().join(&name).display().to_string();
        let record = std::fs::read_to_string(format!("{file}.key")).unwrap();
        let record = record.lines().find(|line| line.contains("DNSKEY")).unwrap().to_owned();
        (file, record)
    };
    let ((key, anchor), (other, zone_signing)) = (keygen(&["-f", "KSK"]), keygen(&[]));
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    // The zone has a second signer (multi-signer DNSSEC). Publish that signer's ZSK in the node's zone too, because
    // caches may combine data from both signers.
    let zone = ZONE.replace("@ 300 NS ns1\n", &format!("@ 300 NS ns1\n{zone_signing}\n"));
    cluster.apply(&(traffic::with_zone(&zone, &[]) + &steered_names()));
    let line = "dnssec enable shop.example --wait --reason CHG-1 --import";
    let refused = cluster.operator.attempt(line, &[&other]);
    assert!(refused.code != 0 && refused.err.contains("import the key-signing key"), "{refused:?}");
    cluster.operator.run(line, &[&format!("{key}.private")]);
    let node = cluster.nodes[0].dns();
    let keys = Query::new("shop.example.", "DNSKEY").ask(node);
    assert_eq!(keys.answers.len(), 2, "{keys:?}");
    assert_validates(&anchor, node);
}

#[test]
fn keys_are_imported_from_knot_pem_files() {
    programs::need(&["keymgr"]);
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&traffic::with_zone(&format!("{ZONE}{}", unsigned_zone()), &[]));
    let keymgr = |zone: &str, line: &str| {
        let mut command = Command::new(programs::find("keymgr").unwrap());
        command.arg("-D").arg(cluster.directory()).arg(zone).args(line.split(' '));
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    for (zone, algorithm) in [("shop.example", 13), ("other.example", 15)] {
        let id = keymgr(zone, &format!("generate ksk=yes algorithm={algorithm}"));
        let file = cluster.directory().join(format!("keys/{id}.pem"));
        let line = format!("dnssec enable {zone} --wait --reason CHG-1 --import");
        cluster.operator.run(&line, &[file.to_str().unwrap()]);
        let here = cluster.operator.run(&format!("dnssec ds {zone} --dnskey"), &[]).out;
        let data = |record: &str| record.split_once("DNSKEY").unwrap().1.trim().to_owned();
        assert_eq!(data(&here), data(&keymgr(zone, "dnskey")));
    }
}
