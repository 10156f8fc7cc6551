//! Tests key rollovers while a caching resolver is queried continuously.

use crate::dnssec::signed_zone::resolver_that_keeps;
use crate::dnssec::signing::{family, signed_family};
use crate::failures::crashes::Load;
use crate::traffic::www;
use crate::updates::update;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::find;
use gslb_tests::process::Process;
use gslb_tests::{programs, wait};
use serde_json::Value;
use std::fs;
use std::net::SocketAddr;
use tempfile::TempDir;

/// Starts a client that queries a resolver continuously.
fn ask(resolver: SocketAddr) -> Load {
    let query = |number: u64| {
        let name = match number % 3 {
            0 => format!("n{number}.shop.example."),
            1 => "www.shop.example.".to_owned(),
            _ => "ns1.shop.example.".to_owned(),
        };
        Query::new(&name, "A").recursive().dnssec()
    };
    Load::asking(&[resolver], 1, query, |number, answer| {
        answer.rcode == if number.is_multiple_of(3) { "NXDOMAIN" } else { "NOERROR" }
    })
}

/// A signed zone, its parent with the DS record, and a resolver that trusts the parent.
struct World {
    cluster: Cluster,
    node: SocketAddr,
    resolver: SocketAddr,
    first_ds: String,
    _unbound: Process,
    _folder: TempDir,
}

impl World {
    fn new() -> Self {
        let cluster = signed_family();
        let node = cluster.nodes[0].dns();
        let first_ds = ds(&cluster);
        cluster.apply(&family(&first_ds));
        let anchor = cluster.operator.run("dnssec ds example --dnskey", &[]).out;
        let folder = tempfile::tempdir().unwrap();
        let zone = ("example", anchor.trim());
        let (unbound, resolver) = resolver_that_keeps(60, folder.path(), zone, node);
        let this = Self { cluster, node, resolver, first_ds, _unbound: unbound, _folder: folder };
        this.resolver_says("NOERROR");
        this
    }

    fn resolver_says(&self, wanted: &str) {
        www().recursive().dnssec().until(self.resolver, |answer| answer.rcode == wanted);
    }

    /// Returns the zone's keys as `dnssec status` reports them.
    fn key(&self) -> Value {
        let zones = &self.cluster.operator.json("dnssec status")["zones"];
        find(zones, "zone", "shop.example.")["key"].clone()
    }

    /// Waits until the second KSK of the rollover is in the wanted stage. `gone` means that the rollover has finished.
    fn stage(&self, wanted: &str) {
        let stage = || self.key()["rollover"]["stage"].as_str().unwrap_or("gone").to_owned();
        wait::until_fits(&format!("the other key to be {wanted}"), stage, |stage| stage == wanted);
    }

    /// Waits until the node's answer has the wanted numbers of records and signatures. The node serves a change shortly
    /// after it is committed.
    fn answers(&self, name: &str, rtype: &str, wanted: (usize, usize)) {
        Query::new(name, rtype).dnssec().until(self.node, |answer| {
            let signatures = answer.answers.iter().filter(|of| of.contains("RRSIG")).count();
            (answer.answers.len() - signatures, signatures) == wanted
        });
    }

    fn parent_gets_new_ds(&self) {
        self.cluster.apply(&family(&ds(&self.cluster)));
    }
}

/// Returns the DS record that the parent should publish.
fn ds(cluster: &Cluster) -> String {
    // Shorten the TTL, so that caches keep the record for only a second.
    cluster.operator.retry("dnssec ds shop.example", &[]).out.replace(" 3600 ", " 1 ")
}

#[test]
fn no_answer_is_bogus_while_a_key_is_replaced() {
    let Some(()) = programs::need(&["unbound"]) else { return };
    let world = World::new();
    let (operator, parent) = (&world.cluster.operator, world.node.to_string());
    let load = ask(world.resolver);
    let old = world.key()["tag"].clone();
    let roll = "dnssec roll shop.example --reason yearly";
    operator.run(roll, &[]);
    let early = operator.attempt("dnssec ds shop.example", &[]);
    assert!(early.code != 0 && early.err.contains("is about to replace"), "{early:?}");
    world.stage("previous");
    // The parent still has the DS record of the old key, which no longer signs the zone.
    let early = operator.attempt(&format!("{roll} --parent"), &[&parent]);
    assert!(early.code != 0 && early.err.contains("leave only this one there"), "{early:?}");
    assert_ne!(world.key()["tag"], old);
    // Abandon the rollover, then start it again.
    operator.run(&format!("{roll} --abandon --parent"), &[&parent]);
    assert_eq!(world.key()["tag"], old);
    world.stage("gone");
    operator.run(roll, &[]);
    world.stage("previous");
    // The cluster detects the new DS record at the parent.
    world.parent_gets_new_ds();
    world.stage("gone");
    assert_ne!(world.key()["tag"], old);
    world.answers("shop.example.", "DNSKEY", (1, 1));
    load.all_answered(1_000);
    // With the old DS record the zone is bogus, which proves that the resolver validates.
    world.cluster.apply(&family(&world.first_ds));
    world.resolver_says("SERVFAIL");
}

#[test]
fn no_answer_is_bogus_while_the_records_get_keys_of_their_own_and_another_algorithm() {
    let Some(()) = programs::need(&["unbound"]) else { return };
    let world = World::new();
    let operator = &world.cluster.operator;
    let load = ask(world.resolver);
    let zone_key = |is_it: &dyn Fn(&Value) -> bool| {
        let now = || world.key()["zone_key"].clone();
        wait::until_fits("the next step of the zone-signing key", now, is_it)
    };
    let settled = |of: &Value| of["next"].is_null() && of["previous"].is_null();
    operator.run("dnssec zone-key shop.example --every 90d --reason policy", &[]);
    let first = zone_key(&|of| of["tag"].is_u64() && settled(of))["tag"].clone();
    world.answers("shop.example.", "DNSKEY", (2, 1));
    operator.run("dnssec zone-key shop.example --reason now", &[]);
    let second = zone_key(&|of| of["tag"].is_u64() && of["tag"] != first && settled(of));
    assert_eq!(second["every_ms"], 90_u64 * 86_400_000, "the rollover schedule must be kept");
    let change = "dnssec roll shop.example --algorithm ed25519 --reason test";
    let refused = operator.attempt(change, &[]);
    assert!(
        refused.code != 0 && refused.err.contains("zone-key shop.example. --off"),
        "{refused:?}"
    );
    operator.run("dnssec zone-key shop.example --off --reason done", &[]);
    zone_key(&Value::is_null);
    // The new key signs before it is published, and the old key keeps signing after it is withdrawn.
    operator.run(change, &[]);
    world.answers("www.shop.example.", "A", (1, 2));
    world.answers("shop.example.", "DNSKEY", (1, 2));
    world.stage("previous");
    world.answers("shop.example.", "DNSKEY", (2, 2));
    world.parent_gets_new_ds();
    world.stage("gone");
    assert_eq!(world.key()["algorithm"], "ed25519");
    world.answers("www.shop.example.", "A", (1, 1));
    load.all_answered(1_000);
    world.resolver_says("NOERROR");
}

#[test]
fn no_answer_is_bogus_while_a_zone_is_disabled() {
    let Some(()) = programs::need(&["unbound"]) else { return };
    let world = World::new();
    let operator = &world.cluster.operator;
    let load = ask(world.resolver);
    let cds_is_deletion = |wanted: bool| {
        Query::new("shop.example.", "CDS").until(world.node, |cds| {
            // CDS 0 0 0 00 (RFC 8078 4), in base64.
            cds.answers.iter().any(|record| record.ends_with(" AAAAAAA=")) == wanted
        });
    };
    operator.run("dnssec disable shop.example --reason test --parent", &[&world.node.to_string()]);
    cds_is_deletion(true);
    let shown = operator.run("dnssec status", &[]).out;
    assert!(shown.contains("the zone is being disabled"), "{shown}");
    let ds = operator.attempt("dnssec ds shop.example", &[]);
    assert!(ds.code != 0 && ds.err.contains("is being disabled"), "{ds:?}");
    // Cancel the disabling, then start it again.
    let tag = world.key()["tag"].clone();
    let enabled = operator.json("dnssec enable shop.example --reason test");
    assert!(enabled["notes"].to_string().contains("dnssec roll"), "{enabled}");
    cds_is_deletion(false);
    assert_eq!(world.key()["tag"], tag);
    operator.run("dnssec disable shop.example --reason test --parent", &[&world.node.to_string()]);
    assert!(operator.run("status", &[]).out.contains("waits for its parent to remove"));
    // The cluster detects that the parent has removed the DS record, and waits for caches to expire.
    world.cluster.apply(&family(""));
    wait::until_fits("the zone to be unsigned", || world.key(), Value::is_null);
    world.answers("www.shop.example.", "A", (1, 0));
    world.resolver_says("NOERROR");
    load.all_answered(1_000);
}

#[test]
fn a_key_is_replaced_by_plan() {
    let Some(()) = programs::need_wrong_clock() else { return };
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&family(""));
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    ds(&cluster);
    let early = cluster.operator.attempt("dnssec roll shop.example --every 1h --reason test", &[]);
    assert!(early.code != 0 && early.err.contains("for a day at least"), "{early:?}");
    cluster.operator.run("dnssec roll shop.example --every 30d --reason policy", &[]);
    let shown = cluster.operator.run("dnssec status", &[]).out;
    assert!(shown.contains("NEXT KEY") && !shown.contains("replace key"), "{shown}");
    // Restart the node with its clock a month ahead.
    let node = &mut cluster.nodes[0];
    assert_eq!(node.stop(), Some(0));
    let clock = node.folder.join("clock");
    fs::write(&clock, "+31d").unwrap();
    node.clock = Some(clock);
    node.start();
    cluster.operator.wait_for("dnssec status", "replace key");
}

#[test]
fn an_observer_holds_up_no_step_of_a_rollover() {
    let setup = Setup { nodes: 2, ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    cluster.apply(&family(""));
    let from = [cluster.nodes[0].raft()];
    let _edge = cluster.add_observer("o1", &setup, &from, &[]);
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    ds(&cluster);
    cluster.operator.run("dnssec roll shop.example --reason test", &[]);
    cluster.operator.wait_for("dnssec status", "replace key");
}

#[test]
fn signed_zones_keep_their_keys_when_the_cluster_key_is_replaced() {
    let mut cluster = Cluster::form(&Setup { nodes: 2, ..Setup::default() });
    cluster.apply(&family(""));
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    let signed = |cluster: &Cluster, node: usize| {
        www().dnssec().until(cluster.nodes[node].dns(), |answer| answer.answers.len() == 2);
    };
    let key = cluster.folder().join("updates.key");
    let add = cluster.operator.run("key add updates --zone shop.example", &[]).out;
    fs::write(&key, add).unwrap();
    let restart = |cluster: &mut Cluster, node: usize| {
        assert_eq!(cluster.nodes[node].stop(), Some(0));
        // Delete the stored signatures, so that the node must decrypt the key to sign again.
        let _ = fs::remove_file(cluster.nodes[node].folder.join("data/signatures"));
        cluster.nodes[node].start();
        signed(cluster, node);
        if programs::find("nsupdate").is_some() {
            let (done, told) = update(cluster, node, &key, "update add x.shop.example 60 TXT y");
            assert!(done, "{told}");
        }
    };
    cluster.operator.run("cluster rotate-key --reason INC-9", &[]);
    let folder = cluster.operator.context().parent().unwrap().to_owned();
    let new = fs::read(folder.join("cluster.key")).unwrap();
    // Nodes can decrypt the zone keys with either the old or the new cluster key.
    restart(&mut cluster, 0);
    let put = |cluster: &Cluster, node: usize| {
        fs::write(cluster.nodes[node].folder.join("cluster.key"), &new).unwrap();
    };
    put(&cluster, 0);
    restart(&mut cluster, 0);
    let again = cluster.operator.attempt("cluster rotate-key --reason again", &[]);
    assert!(
        again.code != 0 && again.err.contains("first"),
        "the other node still needs the old key: {again:?}"
    );
    let sealed = |cluster: &Cluster| {
        let audit = cluster.operator.run("audit", &[]).out;
        audit.matches("private keys of signed zones re-encrypted for the new cluster key").count()
    };
    assert_eq!(sealed(&cluster), 1);
    put(&cluster, 1);
    // Once all nodes have the new cluster key, the zone keys are re-encrypted so that the old key no longer decrypts
    // them.
    wait::until_fits("the second re-encryption", || sealed(&cluster), |count| *count == 2);
    restart(&mut cluster, 0);
    restart(&mut cluster, 1);
}
