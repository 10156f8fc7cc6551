//! Dynamic updates (RFC 2136) and their authorization (RFC 3007).

use crate::traffic;
use crate::updates::message::{Key, Message};
use crate::updates::shared;
use gslb_tests::client::Query;
use gslb_tests::cluster::Setup;
use gslb_tests::operator::list;
use std::net::SocketAddr;

const SHOP: &str = "shop.example";

/// Returns the sorted records that a node serves for a name and type, each as `TTL TYPE DATA`.
fn served(node: SocketAddr, name: &str, rtype: &str) -> Vec<String> {
    let answers = Query::new(&format!("{name}.{SHOP}."), rtype).ask(node).answers;
    let mut served: Vec<_> =
        answers.iter().map(|record| record.split_once(' ').unwrap().1.into()).collect();
    served.sort();
    served
}

#[test]
fn section_2_4_prerequisites_check_served_data() {
    let cluster = shared();
    let (key, node) = (Key::add(&cluster, "s2-4", "--zone shop.example"), cluster.nodes[0].dns());
    let records = ["a.pre 60 IN TXT one", "a.pre 60 IN TXT two", "*.pre 60 IN A 192.0.2.1"];
    assert_eq!(key.update(node, SHOP, &records), "NOERROR");
    for (prerequisites, code) in [
        (&["A.Pre 0 ANY TXT"][..], "NOERROR"),
        (&["a.pre 0 ANY A"], "NXRRSET"),
        (&["a.pre 0 IN TXT two", "ns1 0 IN A 192.0.2.53", "a.pre 0 IN TXT one"], "NOERROR"),
        (&["a.pre 0 IN TXT one"], "NXRRSET"),
        (&["a.pre 0 IN TXT one", "a.pre 0 IN TXT two", "a.pre 0 IN TXT three"], "NXRRSET"),
        (&["a.pre 0 NONE A"], "NOERROR"),
        (&["a.pre 0 NONE TXT"], "YXRRSET"),
        (&["a.pre 0 ANY ANY"], "NOERROR"),
        (&["a.pre 0 NONE ANY"], "YXDOMAIN"),
        // An empty non-terminal does not count as a name in use, and neither does a name that only matches a wildcard
        // (section 1.1.3).
        (&["pre 0 ANY ANY"], "NXDOMAIN"),
        (&["b.pre 0 NONE ANY"], "NOERROR"),
        (&["www 0 ANY AAAA"], "NOERROR"),
        (&["www 0 NONE ANY"], "YXDOMAIN"),
    ] {
        let answer = Message::update(SHOP, prerequisites, &[]).sign(&key).over_udp(node).valid();
        assert_eq!(answer.code, code, "{prerequisites:?}");
    }
}

#[test]
fn section_3_1_zone_must_be_served() {
    let cluster = shared();
    let (key, node) = (Key::add(&cluster, "s3-1", "--zone shop.example"), cluster.nodes[0].dns());
    for zone in ["other.example", "www.shop.example", "example"] {
        assert_eq!(key.update(node, zone, &[]), "NOTAUTH", "{zone}");
    }
    // Corrupt the zone section in three ways: remove its entry, change the type from SOA to A, or change the class to
    // CH.
    for (length, offset, byte, code) in
        [(12, 5, 0, "FORMERR"), (30, 27, 1, "FORMERR"), (30, 29, 3, "NOTAUTH")]
    {
        let mut message = Message::update(SHOP, &[], &[]);
        message.bytes.truncate(length);
        message.bytes[offset] = byte;
        assert_eq!(message.sign(&key).over_udp(node).valid().code, code, "byte {offset}");
    }
}

#[test]
fn sections_3_2_and_3_4_1_invalid_updates_change_nothing() {
    let cluster = shared();
    let (key, node) = (Key::add(&cluster, "s3-2", "--zone shop.example"), cluster.nodes[0].dns());
    let good = "odd 60 IN A 192.0.2.1";
    let send = |message: Message| message.sign(&key).over_udp(node).valid().code;
    for malformed in
        ["x 1 ANY A", "x 0 NONE A 192.0.2.1", "x 1 IN A 192.0.2.1", "x 0 CH A", "x 0 IN ANY"]
    {
        assert_eq!(send(Message::update(SHOP, &[malformed], &[good])), "FORMERR", "{malformed}");
    }
    for malformed in [
        "x 1 ANY A",
        "x 0 ANY A 192.0.2.1",
        "x 1 NONE A 192.0.2.1",
        "x 0 NONE ANY",
        "x 0 ANY AXFR",
        "x 60 IN ANY",
        "x 60 IN A",
        "x 60 IN A raw:12345",
        "x 60 IN TXT raw:long",
        "x 60 CH A 192.0.2.1",
    ] {
        assert_eq!(send(Message::update(SHOP, &[], &[good, malformed])), "FORMERR", "{malformed}");
    }
    assert_eq!(send(Message::update(SHOP, &["x.example. 0 NONE A"], &[good])), "NOTZONE");
    assert_eq!(send(Message::update(SHOP, &[], &[good, "x.example. 0 ANY A"])), "NOTZONE");
    assert_eq!(served(node, "odd", "A"), [""; 0]);
}

#[test]
fn section_3_3_key_is_limited_to_its_scope() {
    let cluster = shared();
    let key = Key::add(&cluster, "s3-3", "--zone shop.example --name *.own --type TXT");
    let node = cluster.nodes[0].dns();
    assert_eq!(key.update(node, SHOP, &["a.own 60 IN TXT x"]), "NOERROR");
    for other in ["other 60 IN TXT x", "a.own 60 IN A 192.0.2.1", "a.own 0 ANY ANY"] {
        assert_eq!(key.update(node, SHOP, &["b.own 60 IN TXT x", other]), "REFUSED", "{other}");
    }
    let prerequisite_only = Message::update("quiet.example", &["@ 0 ANY SOA"], &[]).with_edns(0);
    let answer = prerequisite_only.sign(&key).over_udp(node).valid();
    assert!(
        answer.code == "REFUSED" && answer.contains_text("it is for TXT records of *.own"),
        "{answer:?}"
    );
    let plain = Message::update(SHOP, &[], &["b.own 60 IN TXT x"]);
    let mut unsigned = plain.sign(&key);
    unsigned.bytes = plain.bytes;
    assert_eq!(unsigned.over_udp(node).code, "REFUSED");
    assert_eq!(served(node, "b.own", "TXT"), [""; 0]);
}

#[test]
fn section_3_4_2_cname_excludes_other_records() {
    let cluster = shared();
    let (key, node) = (Key::add(&cluster, "s3-4", "--zone shop.example"), cluster.nodes[0].dns());
    let edits = [
        "alias 60 IN CNAME a.example.",
        "alias 60 IN TXT left-out",
        "alias 60 IN CNAME b.example.",
        "no-alias 60 IN TXT x",
        "no-alias 60 IN CNAME left.out.",
    ];
    assert_eq!(key.update(node, SHOP, &edits), "NOERROR");
    assert_eq!(served(node, "alias", "TXT"), ["60 CNAME b.example."]);
    assert_eq!(served(node, "no-alias", "TXT"), ["60 TXT x"]);
}

#[test]
fn section_3_6_serial_rises_and_soa_and_ns_stay() {
    let cluster = shared();
    let (key, zone) = (Key::add(&cluster, "s3-6", "--zone quiet.example"), "quiet.example");
    let node = cluster.nodes[0].dns();
    let soa = |serial: u32| format!("ns1.{zone}. host.{zone}. {serial} 2 3 4 5");
    let (earlier, later) = (format!("@ 60 IN SOA {}", soa(3)), format!("@ 60 IN SOA {}", soa(99)));
    for (edits, code, serial) in [
        (&["x 60 IN TXT x", "y 60 IN TXT y"][..], "NOERROR", 8),
        (&["x 0 ANY TXT", "x 60 IN TXT x"], "NOERROR", 8),
        (&["@ 0 ANY ANY", "@ 0 ANY SOA", "@ 0 ANY NS", &earlier], "NOERROR", 8),
        (&[&later], "REFUSED", 8),
        (&["@ 0 NONE NS ns2.example.net."], "REFUSED", 8),
        (&["x 0 ANY ANY"], "NOERROR", 9),
    ] {
        assert_eq!(key.update(node, zone, edits), code, "{edits:?}");
        assert_eq!(Query::new(zone, "SOA").ask(node).data(), [soa(serial)], "{edits:?}");
    }
    assert_eq!(Query::new(zone, "NS").ask(node).answers.len(), 2);
    // If two clients have read the same serial, only the first update succeeds (section 5.7).
    let read = format!("@ 0 IN SOA {}", soa(9));
    let codes = ["a", "b"].map(|name| {
        let update = Message::update(zone, &[&read], &[&format!("{name} 60 IN TXT x")]);
        update.sign(&key).over_udp(node).valid().code
    });
    assert_eq!(codes, ["NOERROR", "NXRRSET"]);
}

#[test]
fn section_3_7_conflict_with_traffic_file_is_refused() {
    let cluster = shared();
    let (key, node) = (Key::add(&cluster, "s3-7", "--zone shop.example"), cluster.nodes[0].dns());
    for (edit, reason) in [
        ("www-static 0 ANY A", "are in the traffic file"),
        ("www-static 5 IN A 192.0.2.80", "are in the traffic file"),
        ("www 60 IN A 192.0.2.1", "is a steered name"),
        ("www 0 ANY ANY", "is a steered name"),
        ("www 0 NONE A 198.51.100.1", "is a steered name"),
        ("a.b.c.d.e.f.tenants 60 IN TXT x", "lies too far below"),
        ("tenants 60 IN NS ns.example.net.", "would hide *.tenants.shop.example."),
    ] {
        let update = Message::update(SHOP, &[], &["whole 60 IN TXT x", edit]).with_edns(0);
        let answer = update.sign(&key).over_udp(node).valid();
        assert!(answer.code == "REFUSED" && answer.contains_text(reason), "{edit}: {answer:?}");
    }
    assert_eq!(served(node, "whole", "TXT"), [""; 0]);
}

#[test]
fn section_3_8_edns_and_oversized_datagrams() {
    let cluster = shared();
    let (key, node) = (Key::add(&cluster, "s3-8", "--zone shop.example"), cluster.nodes[0].dns());
    for (version, code) in [(0, 0), (1, 16)] {
        let answer = Message::update(SHOP, &[], &[]).with_edns(version).sign(&key).over_udp(node);
        let answer = answer.valid().message();
        assert_eq!(u16::from(answer.metadata.response_code), code);
        assert_eq!(answer.edns.unwrap().version(), 0);
    }
    let long = Message::update(SHOP, &[], &["long 60 IN A 192.0.2.1"; 100]).sign(&key);
    assert!(long.over_udp(node).message().metadata.truncation);
    assert_eq!(long.over_tcp(node).valid().code, "NOERROR");
}

#[test]
fn sections_5_and_6_any_node_applies_update_once() {
    let mut cluster = traffic::cluster(3);
    let (setup, member) = (Setup::default(), [cluster.nodes[1].raft()]);
    let near = cluster.add_observer("near", &setup, &member, &[]);
    let far = cluster.add_observer("far", &setup, &[near.raft()], &[]);
    let key = Key::add(&cluster, "anywhere", "--zone shop.example");
    cluster.operator.run("record set ready TXT x --wait", &[]);
    let nodes: Vec<_> = cluster.nodes.iter().chain([&near, &far]).map(|node| node.dns()).collect();
    let mut sent = Vec::new();
    for (number, node) in nodes.iter().enumerate() {
        Query::new("ready.shop.example.", "TXT").until(*node, |answer| answer.data() == ["x"]);
        let edits = ["any 0 ANY TXT", &format!("any 60 IN TXT {number}")];
        let update = Message::update(SHOP, &[], &edits).sign(&key);
        assert_eq!(update.over_udp(*node).valid().code, "NOERROR", "node {number}");
        assert_eq!(served(*node, "any", "TXT"), [format!("60 TXT {number}")]);
        sent.push(update);
    }
    // Replay the first update later to every node, with a different ID, as a forwarding server would.
    sent[0].bytes[0] ^= 0x80;
    for node in &nodes {
        assert_eq!(sent[0].over_tcp(*node).valid().code, "NOERROR");
    }
    Query::new("any.shop.example.", "TXT").until(nodes[0], |answer| answer.data() == ["4"]);
    cluster.operator.until("five updates in the audit trail", "audit", |audit| {
        list(&audit["entries"]).iter().filter(|entry| entry["actor"] == "key anywhere.").count()
            == 5
    });
    // An update is not acknowledged without a quorum (section 3.5).
    cluster.nodes[0].kill();
    cluster.nodes[2].kill();
    assert_eq!(key.update(nodes[1], SHOP, &["alone 60 IN TXT x"]), "SERVFAIL");
    assert_eq!(served(nodes[1], "alone", "TXT"), [""; 0]);
}

mod smoke {
    use super::*;

    #[test]
    fn section_2_5_updates_are_served_once_acknowledged() {
        let cluster = shared();
        let (key, node) =
            (Key::add(&cluster, "s2-5", "--zone shop.example"), cluster.nodes[0].dns());
        let (one, two) = ("forms 60 IN A 192.0.2.1", "forms 60 IN A 192.0.2.2");
        for (edits, addresses, texts) in [
            (&[one, one, "forms 60 IN TXT x"][..], &["60 A 192.0.2.1"][..], 1),
            // All records of an RRset get the TTL of the last one added (RFC 2181 5.2).
            (&["forms 90 IN A 192.0.2.2"], &["90 A 192.0.2.1", "90 A 192.0.2.2"], 1),
            (&["forms 0 NONE A 192.0.2.1", "forms 0 NONE A 192.0.2.9"], &["90 A 192.0.2.2"], 1),
            (&["forms 0 ANY A"], &[], 1),
            (&[one, "forms 0 ANY ANY", two], &["60 A 192.0.2.2"], 0),
        ] {
            assert_eq!(key.update(node, SHOP, edits), "NOERROR", "{edits:?}");
            assert_eq!(served(node, "forms", "A"), addresses, "{edits:?}");
            assert_eq!(served(node, "forms", "TXT").len(), texts, "{edits:?}");
        }
    }
}
