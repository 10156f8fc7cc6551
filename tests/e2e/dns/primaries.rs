//! Tests the choice among several primaries, the source address of transfers, hidden names, and the takeover of an
//! expired zone.

use super::secondary_zones::{secondary_zone_toml, wait_for_serial, with_key, zone};
use crate::traffic;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::name_server::{KEY, NameServer, Vendor};
use gslb_tests::{loopback, programs, wait};
use std::net::{IpAddr, SocketAddr, TcpListener};

const APEX: &str = "shop.example";

/// Starts a Knot primary that allows transfers only from these addresses.
fn knot(serial: u32, allowed: &[IpAddr], notify: &[SocketAddr]) -> NameServer {
    let mut primary = NameServer::new(Vendor::Knot, &[APEX]);
    let allowed: Vec<String> = allowed.iter().map(IpAddr::to_string).collect();
    let allowed = allowed.join(", ");
    primary.extra_config = format!(
        "acl:\n  - id: some\n    address: [{allowed}]\n    key: {KEY}\n    action: transfer\nzone:\n"
    );
    primary.zone_options = "    acl: some\n".to_owned();
    primary.notify = notify.to_vec();
    primary.write_zone(APEX, &zone(serial, ""));
    primary.start();
    primary
}

fn declaring(primaries: &[SocketAddr]) -> String {
    let mut file = TrafficFile::default();
    file.zone(APEX).strings("primaries", primaries.iter().copied()).string("key", KEY);
    file.finish()
}

#[test]
fn highest_serial_is_transferred_from_the_nodes_own_address() {
    programs::need(&["knotd"]);
    let cluster = with_key(2);
    let (operator, follower) = (&cluster.operator, cluster.nodes[1 - cluster.leader()].dns());
    let own: Vec<IpAddr> = cluster.nodes.iter().map(|node| node.address()).collect();
    let (main, standby) = (knot(20, &own, &[follower]), knot(7, &own, &[]));
    // This primary accepts connections and never answers.
    let hung = TcpListener::bind((loopback::fresh(), 0)).unwrap();
    cluster.apply(&declaring(&[main.address]));
    wait_for_serial(&cluster, APEX, 20);

    cluster.apply(&declaring(&[standby.address]));
    operator.wait_for("status --wide", "every primary is behind");
    wait_for_serial(&cluster, APEX, 20);
    cluster.apply(&declaring(&[standby.address, hung.local_addr().unwrap(), main.address]));
    operator
        .until("the refresh", "zone list", |list| list["zones"][0]["primary"]["failure"].is_null());

    standby.write_zone(APEX, &zone(21, ""));
    Query::new("serial.shop.example.", "TXT")
        .until(standby.address, |answer| answer.data() == ["21"]);
    main.write_zone(APEX, &zone(22, ""));
    wait_for_serial(&cluster, APEX, 22);

    cluster.apply(&declaring(&[standby.address]));
    operator.wait_for("status --wide", "its serial 21 is older than 22");
    operator.run("zone retransfer shop.example", &[]);
    wait_for_serial(&cluster, APEX, 21);
}

#[test]
fn source_address_falls_back_to_the_default_and_can_be_set() {
    programs::need(&["knotd"]);
    let (mut cluster, chosen) = (with_key(1), loopback::fresh());
    let (old, new) = (knot(1, &[[127, 0, 0, 1].into()], &[]), knot(2, &[chosen], &[]));
    cluster.apply(&declaring(&[old.address]));
    wait_for_serial(&cluster, APEX, 1);
    cluster.apply(&declaring(&[new.address]));
    let tried = format!("requested from 127.0.0.1 and {}", cluster.nodes[0].address());
    cluster.operator.wait_for("status --wide", &tried);
    cluster.nodes[0].restart_with_dns(&format!("transfer_source = \"{chosen}\""));
    wait_for_serial(&cluster, APEX, 2);
}

#[test]
fn hidden_names_are_reported_and_an_expired_zone_is_taken_over() {
    programs::need(&["named"]);
    let cluster = with_key(1);
    let (operator, node) = (&cluster.operator, cluster.nodes[0].dns());
    let version = |serial, lines| zone(serial, lines).replace("86400 86400 864000", "1 1 3");
    let mut primary = NameServer::new(Vendor::Bind, &[APEX]);
    let moved = "near A 192.0.2.7\nold DNAME example.net.\na.old A 192.0.2.8";
    primary.write_zone(APEX, &version(1, moved));
    primary.start();
    let file = traffic::with_zone(&secondary_zone_toml(APEX, &primary), &[]);
    cluster.apply(&file);
    wait_for_serial(&cluster, APEX, 1);
    operator.wait_for("status --wide", "hides records of a.old.shop.example.");
    assert!(Query::new("a.old.shop.example.", "A").ask(node).answers[0].contains("DNAME"));

    let mut steering = TrafficFile::extending(file);
    steering.name("b.old.shop.example", "web");
    let steering = cluster.write("steering.toml", steering.finish());
    for command in ["apply --plan -f", "apply --wait -f"] {
        let printed = operator.run(command, &[&steering]).out;
        assert!(printed.contains("hides the steered name b.old.shop.example."), "{printed}");
    }

    // The delegation arrives although the steered name gets most queries.
    assert!((0..100).all(|_| traffic::steers_to(0)(&traffic::www().ask(node))));
    let delegating = format!("{moved}\nwww NS gtm.example.net.");
    primary.write_zone(APEX, &version(2, &delegating));
    wait_for_serial(&cluster, APEX, 2);
    assert!(!traffic::www().ask(node).authoritative);
    operator.wait_for("status --wide", "hides the steered name www.shop.example.");
    operator.wait_for("names --wide", "hidden by the delegation of www.shop.example.");
    let explained = operator.json("explain www.shop.example --client DE");
    let is_hidden = explained["summary"].as_str().unwrap().contains("hidden by the delegation");
    assert!(is_hidden && explained["decision"].is_null(), "{explained}");

    primary.stop();
    operator.wait_for("status --wide", "gslbctl zone export shop.example.");
    let copy = operator.run("zone export shop.example", &[]).out;
    let copy = cluster.write("shop.zone", copy.replace("\nwww.shop.example.", "\n; "));
    let mut own = TrafficFile::default();
    own.zone(APEX).string("file", &copy);
    let own = cluster.write("own.toml", traffic::with_zone(&own.finish(), &[]));
    operator.run("apply --wait -f", &[&own]);
    wait_for_serial(&cluster, APEX, 2);
    wait::until_true("steering", || traffic::steers_to(0)(&traffic::www().ask(node)));
}
