//! Tests key rollovers while a caching resolver is queried continuously.

use crate::ageing::Clock;
use crate::dnssec::signed_zone::caching_resolver;
use crate::dnssec::signing::{parent_and_child, signed_parent_and_child};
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
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Starts a client that queries a resolver continuously.
fn start_load(resolver: SocketAddr) -> Load {
    let query = |number: u64| {
        let name = match number % 3 {
            0 => format!("n{number}.shop.example."),
            1 => "www.shop.example.".to_owned(),
            _ => "ns1.shop.example.".to_owned(),
        };
        Query::new(&name, "A").recursive().dnssec()
    };
    Load::with_queries(&[resolver], 1, query, |number, answer| {
        answer.rcode == if number.is_multiple_of(3) { "NXDOMAIN" } else { "NOERROR" }
    })
}

/// A signed zone, its parent with the DS record, and a resolver that trusts the parent.
struct Fixture {
    cluster: Cluster,
    node: SocketAddr,
    resolver: SocketAddr,
    first_ds: String,
    _unbound: Process,
    _dir: TempDir,
}

impl Fixture {
    fn new() -> Self {
        let cluster = signed_parent_and_child();
        let node = cluster.nodes[0].dns();
        let first_ds = ds(&cluster);
        cluster.apply(&parent_and_child(&first_ds));
        let anchor = cluster.operator.run("dnssec ds example --dnskey", &[]).out;
        let dir = tempfile::tempdir().unwrap();
        let zone = ("example", anchor.trim());
        let (unbound, resolver) = caching_resolver(60, dir.path(), zone, node);
        let this = Self { cluster, node, resolver, first_ds, _unbound: unbound, _dir: dir };
        this.wait_for_rcode("NOERROR");
        this
    }

    fn wait_for_rcode(&self, wanted: &str) {
        www().recursive().dnssec().until(self.resolver, |answer| answer.rcode == wanted);
    }

    /// Returns the zone's keys as `dnssec status` reports them.
    fn key(&self) -> Value {
        let zones = &self.cluster.operator.json("dnssec status")["zones"];
        find(zones, "zone", "shop.example.")["key"].clone()
    }

    /// Waits until `dnssec status` reports the wanted stage for the zone's second KSK, which exists only during a
    /// rollover. The stage `gone` means that the rollover has ended.
    fn wait_for_stage(&self, wanted: &str) {
        let stage = || self.key()["rollover"]["stage"].as_str().unwrap_or("gone").to_owned();
        wait::until_matches(&format!("the other key to be {wanted}"), stage, |stage| {
            stage == wanted
        });
    }

    /// Waits until the node's answer has the wanted numbers of records and signatures. The node serves a change shortly
    /// after it is committed.
    fn wait_for_records(&self, name: &str, rtype: &str, wanted: (usize, usize)) {
        Query::new(name, rtype).dnssec().until(self.node, |answer| {
            let signatures =
                answer.answers.iter().filter(|record| record.contains("RRSIG")).count();
            (answer.answers.len() - signatures, signatures) == wanted
        });
    }

    fn publish_new_ds(&self) {
        self.cluster.apply(&parent_and_child(&ds(&self.cluster)));
    }
}

/// Returns the DS record that the parent should publish.
fn ds(cluster: &Cluster) -> String {
    // Shorten the TTL, so that caches keep the record for only a second.
    cluster.operator.retry("dnssec ds shop.example", &[]).out.replace(" 3600 ", " 1 ")
}

#[test]
fn ksk_rollover_never_yields_bogus_answers() {
    programs::need(&["unbound"]);
    let fixture = Fixture::new();
    let (operator, parent) = (&fixture.cluster.operator, fixture.node.to_string());
    let load = start_load(fixture.resolver);
    let old = fixture.key()["tag"].clone();
    let roll = "dnssec roll shop.example --reason yearly";
    operator.run(roll, &[]);
    let early = operator.attempt("dnssec ds shop.example", &[]);
    assert!(early.code != 0 && early.err.contains("is about to replace"), "{early:?}");
    fixture.wait_for_stage("previous");
    // Running `dnssec roll` again must fail at this stage. The new key already signs the zone, but the parent still has
    // the old key's DS record.
    let early = operator.attempt(&format!("{roll} --parent"), &[&parent]);
    assert!(early.code != 0 && early.err.contains("leave only this one there"), "{early:?}");
    assert_ne!(fixture.key()["tag"], old);
    // Abandon the rollover, then start it again.
    operator.run(&format!("{roll} --abandon --parent"), &[&parent]);
    assert_eq!(fixture.key()["tag"], old);
    fixture.wait_for_stage("gone");
    operator.run(roll, &[]);
    fixture.wait_for_stage("previous");
    // The cluster detects the new DS record at the parent.
    fixture.publish_new_ds();
    fixture.wait_for_stage("gone");
    assert_ne!(fixture.key()["tag"], old);
    fixture.wait_for_records("shop.example.", "DNSKEY", (1, 1));
    load.assert_all_answered(1_000);
    // With the old DS record the zone is bogus, which proves that the resolver validates.
    fixture.cluster.apply(&parent_and_child(&fixture.first_ds));
    fixture.wait_for_rcode("SERVFAIL");
}

#[test]
fn zsk_and_algorithm_rollovers_never_yield_bogus_answers() {
    programs::need(&["unbound"]);
    let fixture = Fixture::new();
    let operator = &fixture.cluster.operator;
    let load = start_load(fixture.resolver);
    let zone_key = |predicate: &dyn Fn(&Value) -> bool| {
        let now = || fixture.key()["zone_key"].clone();
        wait::until_matches("the next step of the zone-signing key", now, predicate)
    };
    let settled = |key: &Value| key["next"].is_null() && key["previous"].is_null();
    operator.run("dnssec zone-key shop.example --every 90d --reason policy", &[]);
    let first = zone_key(&|key| key["tag"].is_u64() && settled(key))["tag"].clone();
    fixture.wait_for_records("shop.example.", "DNSKEY", (2, 1));
    operator.run("dnssec zone-key shop.example --reason now", &[]);
    let second = zone_key(&|key| key["tag"].is_u64() && key["tag"] != first && settled(key));
    assert_eq!(second["every_ms"], 90_u64 * 86_400_000, "the rollover schedule must be kept");
    let change = "dnssec roll shop.example --algorithm ed25519 --reason test";
    let refused = operator.attempt(change, &[]);
    assert!(
        refused.code != 0 && refused.err.contains("zone-key shop.example. --off"),
        "{refused:?}"
    );
    operator.run("dnssec zone-key shop.example --off --reason done", &[]);
    zone_key(&Value::is_null);
    // In an algorithm rollover, the new key starts signing before its DNSKEY record is published. The old key keeps
    // signing after its DNSKEY record is removed.
    operator.run(change, &[]);
    fixture.wait_for_records("www.shop.example.", "A", (1, 2));
    fixture.wait_for_records("shop.example.", "DNSKEY", (1, 2));
    fixture.wait_for_stage("previous");
    fixture.wait_for_records("shop.example.", "DNSKEY", (2, 2));
    fixture.publish_new_ds();
    fixture.wait_for_stage("gone");
    assert_eq!(fixture.key()["algorithm"], "ed25519");
    fixture.wait_for_records("www.shop.example.", "A", (1, 1));
    load.assert_all_answered(1_000);
    fixture.wait_for_rcode("NOERROR");
}

#[test]
fn disabling_never_yields_bogus_answers() {
    programs::need(&["unbound"]);
    let fixture = Fixture::new();
    let operator = &fixture.cluster.operator;
    let load = start_load(fixture.resolver);
    let cds_is_deletion = |wanted: bool| {
        Query::new("shop.example.", "CDS").until(fixture.node, |cds| {
            // Look for the record `CDS 0 0 0 00`, which requests the removal of the DS record (RFC 8078 4). Its RDATA
            // is shown in base64.
            cds.answers.iter().any(|record| record.ends_with(" AAAAAAA=")) == wanted
        });
    };
    operator
        .run("dnssec disable shop.example --reason test --parent", &[&fixture.node.to_string()]);
    cds_is_deletion(true);
    let shown = operator.run("dnssec status", &[]).out;
    assert!(shown.contains("the zone is being disabled"), "{shown}");
    let ds = operator.attempt("dnssec ds shop.example", &[]);
    assert!(ds.code != 0 && ds.err.contains("is being disabled"), "{ds:?}");
    // Enable DNSSEC again while it is still being disabled. The zone must keep its key. Then disable DNSSEC a second
    // time.
    let tag = fixture.key()["tag"].clone();
    let enabled = operator.json("dnssec enable shop.example --reason test");
    assert!(enabled["notes"].to_string().contains("dnssec roll"), "{enabled}");
    cds_is_deletion(false);
    assert_eq!(fixture.key()["tag"], tag);
    operator
        .run("dnssec disable shop.example --reason test --parent", &[&fixture.node.to_string()]);
    assert!(operator.run("status --wide", &[]).out.contains("waits for its parent to remove"));
    // The cluster detects that the parent has removed the DS record, and waits for caches to expire.
    fixture.cluster.apply(&parent_and_child(""));
    wait::until_matches("the zone to be unsigned", || fixture.key(), Value::is_null);
    fixture.wait_for_records("www.shop.example.", "A", (1, 0));
    fixture.wait_for_rcode("NOERROR");
    load.assert_all_answered(1_000);
}

#[test]
fn scheduled_rollover_starts_when_due() {
    programs::need(&[&programs::libfaketime()]);
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&parent_and_child(""));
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
    let clock = node.directory.join("clock");
    fs::write(&clock, "+31d").unwrap();
    node.clock = Some(clock);
    node.start();
    cluster.operator.wait_for("dnssec status", "replace key");
}

#[test]
fn clock_jump_does_not_shorten_the_wait_for_a_cached_ds() {
    programs::need(&[&programs::libfaketime()]);
    let mut cluster = signed_parent_and_child();
    let clock = Clock::new(&cluster, "clock");
    cluster.nodes[0].kill();
    cluster.nodes[0].clock = Some(clock.0.clone());
    cluster.nodes[0].start();
    ds(&cluster);
    let wait_for_stage = |stage: Value| {
        cluster.operator.until("the stage", "dnssec status", |it| {
            find(&it["zones"], "zone", "shop.example.")["key"]["rollover"]["stage"] == stage
        });
    };
    cluster.operator.retry("dnssec roll shop.example --reason test", &[]);
    wait_for_stage("previous".into());
    cluster.apply(&parent_and_child(&ds(&cluster).replacen(" 1 ", " 12 ", 1)));
    wait_for_stage("retired".into());
    let jumped = Instant::now();
    clock.set_day(30);
    cluster.operator.until("a deadline after the jump", "dnssec status", |it| {
        let key = &find(&it["zones"], "zone", "shop.example.")["key"];
        let times = [&key["since_ms"], &it["now_ms"], &key["rollover"]["until_ms"]];
        matches!(times.map(Value::as_u64), [Some(since), Some(now), Some(until)] if since + 86_400_000 < now && now < until)
    });
    wait_for_stage(Value::Null);
    assert!(jumped.elapsed() > Duration::from_secs(12), "{:?}", jumped.elapsed());
}

#[test]
fn observer_does_not_delay_rollover() {
    let setup = Setup { nodes: 2, ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    cluster.apply(&parent_and_child(""));
    let from = [cluster.nodes[0].raft()];
    let _edge = cluster.add_observer("o1", &setup, &from, &[]);
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    ds(&cluster);
    cluster.operator.run("dnssec roll shop.example --reason test", &[]);
    cluster.operator.wait_for("dnssec status", "replace key");
}

#[test]
fn zone_keys_survive_cluster_key_rotation() {
    let mut cluster = Cluster::form(&Setup { nodes: 2, ..Setup::default() });
    cluster.apply(&parent_and_child(""));
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    let signed = |cluster: &Cluster, node: usize| {
        www().dnssec().until(cluster.nodes[node].dns(), |answer| answer.answers.len() == 2);
    };
    let key = cluster.directory().join("updates.key");
    let add = cluster.operator.run("key add updates --zone shop.example", &[]).out;
    fs::write(&key, add).unwrap();
    let restart = |cluster: &mut Cluster, node: usize| {
        assert_eq!(cluster.nodes[node].stop(), Some(0));
        // Delete the stored signatures, so that the node must decrypt the key to sign again.
        let _ = fs::remove_file(cluster.nodes[node].directory.join("data/signatures"));
        cluster.nodes[node].start();
        signed(cluster, node);
        programs::need(&["nsupdate"]);
        let (done, output) = update(cluster, node, &key, "update add x.shop.example 60 TXT y");
        assert!(done, "{output}");
    };
    cluster.operator.run("cluster rotate-key --reason INC-9", &[]);
    let dir = cluster.operator.context().parent().unwrap().to_owned();
    let new = fs::read(dir.join("cluster.key")).unwrap();
    // Nodes can decrypt the zone keys with either the old or the new cluster key.
    restart(&mut cluster, 0);
    let put = |cluster: &Cluster, node: usize| {
        fs::write(cluster.nodes[node].directory.join("cluster.key"), &new).unwrap();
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
    wait::until_matches("the second re-encryption", || sealed(&cluster), |count| *count == 2);
    restart(&mut cluster, 0);
    restart(&mut cluster, 1);
}
