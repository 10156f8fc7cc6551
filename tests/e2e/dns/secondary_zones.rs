//! Tests secondary zones from hidden primaries, with steered names on top of them.

use crate::traffic;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::name_server::{KEY, NameServer, PROGRAMS, VENDORS, Vendor, dig, key_file};
use gslb_tests::operator::{find, list};
use gslb_tests::{programs, wait};

/// Forms a cluster of `nodes` nodes that has the TSIG key of the third-party servers.
pub(crate) fn with_key(nodes: usize) -> Cluster {
    let cluster = Cluster::form(&Setup { nodes, ..Setup::default() });
    let file = cluster.write("xfr.key", key_file());
    // Retry until the nodes have exchanged the format generations that they support.
    cluster.operator.retry(&format!("key add {KEY} --import"), &[&file]);
    cluster
}

/// Returns the traffic file section for a secondary zone of `primary`.
pub(crate) fn secondary_zone_toml(zone: &str, primary: &NameServer) -> String {
    let mut file = TrafficFile::default();
    let table = file.zone(zone).strings("primaries", [primary.address]);
    if primary.vendor != Vendor::PowerDns {
        table.string("key", KEY);
    }
    file.finish()
}

/// Returns a zone file that has its serial in a TXT record. Its SOA refresh interval is a day, so only a NOTIFY
/// triggers a transfer during the test.
pub(crate) fn zone(serial: u32, lines: &str) -> String {
    format!(
        "$TTL 60\n@ SOA ns1 host {serial} 86400 86400 864000 60\n@ NS ns1\nns1 A 127.0.0.53\nserial TXT {serial}\n{lines}\n"
    )
}

/// Replays a steered name and a static name of a secondary zone with the cluster's copy, with a zone file, and without
/// any copy.
fn replay_uses_the_copies(cluster: &Cluster, traffic: &str) {
    let query = |label| {
        format!("{{\"client\":\"192.0.2.7\",\"name\":\"{label}.shop.example\",\"type\":\"A\"}}\n")
    };
    let log = cluster.write("queries.jsonl", query("www") + &query("ns1"));
    let line = format!("replay {log} -f {} --json", cluster.write("candidate.toml", traffic));
    let copy = cluster.write("copy.zone", zone(1, ""));
    for (options, answered) in [
        (String::new(), 2),
        (format!("--alone --zone-file shop.example={copy}"), 2),
        ("--alone".to_owned(), 1),
    ] {
        let report = cluster.operator.run(&format!("{line} {options}"), &[]).json();
        assert_eq!(report["rcodes"], serde_json::json!({ "NOERROR": answered }), "{report:#}");
        assert_eq!(
            report["warnings"].to_string().contains("--zone-file"),
            answered == 1,
            "{report:#}"
        );
    }
}

/// Waits until all nodes serve the given serial of a zone.
pub(crate) fn wait_for_serial(cluster: &Cluster, zone: &str, serial: u32) {
    let text = Query::new(&format!("serial.{zone}."), "TXT");
    for node in &cluster.nodes {
        wait::until(&format!("serial {serial} of {zone}"), || match text.send(node.dns()) {
            Ok(answer) if answer.data() == [serial.to_string()] => Ok(()),
            _ => Err(cluster.operator.attempt("zone list --wide", &[]).out),
        });
    }
}

#[test]
fn zones_transfer_from_bind_knot_nsd_and_powerdns() {
    programs::need(&PROGRAMS);
    let mut cluster = with_key(3);
    let leader = cluster.leader();
    let zones = ["shop.example", "knot.example", "nsd.example", "pdns.example"];
    let lines = "www A 192.0.2.7\nwww MX 10 ns1\n*.any CNAME www";
    let mut primaries = VENDORS.map(|maker| NameServer::new(maker, &[zones[maker as usize]]));
    let mut file = String::new();
    for (primary, apex) in primaries.iter_mut().zip(zones) {
        primary.notify = vec![cluster.nodes[(leader + 1) % 3].dns()];
        primary.write_zone(apex, &zone(1, lines));
        primary.start();
        file += &secondary_zone_toml(apex, primary);
    }
    cluster.apply(&traffic::with_zone(&file, &[]));
    zones.iter().for_each(|apex| wait_for_serial(&cluster, apex, 1));
    let node = cluster.nodes[0].dns();
    assert!(traffic::steers_to(0)(&traffic::www().ask(node)));
    assert!(dig(node, "x.any.shop.example A").contains("198.51.100.1"));
    assert_eq!(Query::new("www.shop.example.", "MX").ask(node).answers.len(), 1);
    let explained = cluster.operator.run("explain ns1.knot.example --client DE", &[]).out;
    assert!(explained.contains("127.0.0.53"), "{explained}");
    let refused = cluster.operator.attempt("record set x.shop.example TXT x", &[]);
    assert!(refused.err.contains("change it at its primary"), "{refused:?}");
    replay_uses_the_copies(&cluster, &traffic::with_zone(&file, &[]));

    for (primary, apex) in primaries.iter().zip(zones) {
        primary.write_zone(apex, &zone(2, lines));
    }
    zones.iter().for_each(|apex| wait_for_serial(&cluster, apex, 2));
    let log = cluster.logs();
    assert!(!log.contains("IXFR failed"), "{log}");
    assert!(
        primaries[0].log().contains("IXFR ended") && primaries[1].log().contains("IXFR, outgoing")
    );
    let listed = cluster.operator.json("zone list");
    assert!(list(&listed["zones"]).iter().all(|zone| zone["serial"] == 2), "{listed}");

    // After the leader dies, the next leader transfers the new serial, even if the NOTIFY arrives while there is no
    // leader.
    cluster.nodes.remove(leader).kill();
    primaries[1].write_zone(zones[1], &zone(3, lines));
    wait_for_serial(&cluster, zones[1], 3);
}

#[test]
fn secondary_zone_is_signed_expires_and_recovers() {
    programs::need(&["knotd", "dig", "delv"]);
    let cluster = with_key(1);
    let (operator, node, apex) = (&cluster.operator, cluster.nodes[0].dns(), "shop.example");
    let short_timers = |serial| zone(serial, "").replace("86400 86400 864000", "1 1 3");
    let mut primary = NameServer::new(Vendor::Knot, &[apex]);
    primary.zone_options = "    dnssec-signing: on\n".to_owned();
    primary.write_zone(apex, &short_timers(100));
    primary.start();
    let file = traffic::with_zone(&secondary_zone_toml(apex, &primary), &[]);
    cluster.apply(&file.replace("key = \"xfr\"", "key = \"other\""));
    operator.wait_for("status --wide", "there is no key other.");
    let failed = traffic::www().ask(node);
    assert_eq!((&*failed.rcode, failed.extended_error), ("SERVFAIL", Some(14)));
    operator.run("key add other", &[]);
    operator.wait_for("status --wide", "BADKEY");
    cluster.apply(&file);
    operator.wait_for("status --wide", "its signatures are not taken over");

    operator.run("dnssec enable shop.example --reason CHG-1", &[]);
    wait_for_serial(&cluster, apex, 100);
    let anchor = operator.run("dnssec ds shop.example --dnskey", &[]).out;
    let key = anchor.trim().rsplit_once(' ').unwrap().1;
    let anchors =
        format!("trust-anchors {{ \"shop.example.\" static-key 257 3 13 \"{key}\"; }};\n");
    let anchors = cluster.write("anchors", anchors);
    for name in ["www", "ns1", "none"] {
        let mut delv = std::process::Command::new("delv");
        delv.arg(format!("@{}", node.ip())).args(["-p", &node.port().to_string(), "-a", &anchors]);
        let output =
            delv.args(["+root=shop.example", &format!("{name}.shop.example")]).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains("fully validated"), "{output:?}");
    }

    // The primary sends no NOTIFY, so the periodic SOA refresh must find the new serial.
    primary.write_zone(apex, &short_timers(200));
    wait_for_serial(&cluster, apex, 200);
    primary.stop();
    operator.wait_for("status --wide", "shop.example. has expired");
    cluster.wait_for_answer(&[0], &traffic::www(), |answer| answer.rcode == "SERVFAIL");

    let mut other = NameServer::new(Vendor::Knot, &[apex]);
    other.address = primary.address;
    other.write_zone(apex, &zone(50, "").replace("86400 86400", "1 1"));
    other.start();
    wait_for_serial(&cluster, apex, 50);
    other.stop();
    primary = NameServer::new(Vendor::Knot, &[apex]);
    primary.address = other.address;
    primary.write_zone(apex, &zone(40, ""));
    primary.start();
    operator.wait_for("status --wide", "its serial 40 is older than 50");
    operator.run("zone retransfer shop.example", &[]);
    wait_for_serial(&cluster, apex, 40);
    let listed = operator.json("zone list");
    let listed = find(&listed["zones"], "zone", "shop.example.");
    assert!(
        listed["serial"].as_u64() > Some(200) && listed["primary"]["failure"].is_null(),
        "{listed}"
    );
}
