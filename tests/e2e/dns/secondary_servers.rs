//! Tests that secondary servers follow the cluster after a restore, and that `status` reports those that do not.

use super::secondary_zones::with_key;
use crate::failures::takeover::take_over_with_last_node;
use crate::traffic::{self, REGIONS, www};
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::name_server::{NameServer, Vendor, dig, key_file};
use gslb_tests::node::Node;
use gslb_tests::registers::only;
use gslb_tests::{programs, wait};
use std::net::{SocketAddr, UdpSocket};

const APEX: &str = "shop.example";
/// An unsigned update of `shop.example.` without changes.
const UPDATE: &[u8] = b"\0\x07\x28\0\0\x01\0\0\0\0\0\0\x04shop\x07example\0\0\x06\0\x01";

fn serial(server: SocketAddr) -> u32 {
    let printed = dig(server, "+short shop.example SOA");
    printed.split(' ').nth(2).and_then(|serial| serial.parse().ok()).unwrap_or_default()
}

fn wait_for_region(server: &NameServer, region: usize) {
    www().until(server.address, |answer| answer.data() == [REGIONS[region].v4()]);
}

/// Restores `backup` on the only node, which must be stopped, and returns the serial with which the node starts.
fn restore(cluster: &mut Cluster, backup: &str) -> u32 {
    let config = cluster.nodes[0].config().display().to_string();
    cluster
        .operator
        .run("snapshot restore --reason test --confirm lab --config", &[&config, backup]);
    cluster.nodes[0].start();
    www().until(cluster.nodes[0].dns(), |answer| answer.authoritative);
    serial(cluster.nodes[0].dns())
}

fn wait_for_refusals(node: &Node, request: &str, cause: &str, count: u64) {
    let series = format!("gslb_dns_refused_requests_total{{request={request:?},cause={cause:?}}} ");
    wait::until(&series, || {
        let metrics = node.get("/metrics").1;
        let value =
            metrics.lines().find_map(|line| line.strip_prefix(&series)?.parse::<u64>().ok());
        if value >= Some(count) { Ok(()) } else { Err(value) }
    });
}

#[test]
fn bind_follows_after_restores_and_its_old_key_is_reported() {
    programs::need(&["named", "dig"]);
    let mut cluster = with_key(1);
    let (file, node) = (traffic::file(&[]), cluster.nodes[0].dns());
    cluster.apply(&file);
    let mut bind = NameServer::new(Vendor::Bind, &[APEX]);
    bind.primaries = vec![node];
    cluster.operator.run(&format!("secondary add ns2 --key xfr --notify {}", bind.address), &[]);
    let backup = cluster.directory().join("backup.gslb").display().to_string();
    cluster.operator.run("snapshot save", &[&backup]);
    cluster.apply(&file.replace("host 1 7200", "host 500000000 7200"));
    bind.start();
    wait::until_true("the edited serial", || serial(bind.address) >= 500_000_000);

    // The data directory shows the serial of the edit, which no estimate reaches.
    let lost = serial(node);
    cluster.nodes[0].stop();
    let restored = restore(&mut cluster, &backup);
    assert!(restored > lost, "{restored} after {lost}");
    cluster.operator.retry("drain fra --for 1h --reason test --wait", &[]);
    wait_for_region(&bind, 1);

    // Without that data, only the secondary shows how far the serial got.
    cluster.nodes[0].stop();
    let data = cluster.nodes[0].config().with_file_name("data");
    std::fs::remove_dir_all(data).unwrap();
    restore(&mut cluster, &backup);
    wait_for_region(&bind, 0);
    assert!(cluster.nodes[0].log().contains("advancing the serial"), "{}", cluster.logs());

    let other = cluster.write("other.key", key_file().replace("c2VjcmV0", "b3RoZXIg"));
    cluster.operator.run("key add xfr --accept lost-answers --import", &[&other]);
    cluster.operator.run("drain fra --for 1h --reason test --wait", &[]);
    cluster.operator.wait_for("status --wide", "(BADSIG)");
    cluster.operator.wait_for("secondary list", "gslbctl status shows the cause");
    let metrics = cluster.nodes[0].get("/metrics").1;
    assert!(metrics.contains("gslb_secondaries_failing{problem=\"key\"} 1"), "{metrics}");
    let original = cluster.write("xfr.key", key_file());
    cluster.operator.run("key add xfr --accept lost-answers --import", &[&original]);
    wait_for_region(&bind, 1);
    wait::until_true("the warning to end", || {
        !cluster.operator.run("status --wide", &[]).out.contains("secondary ns2")
    });
}

#[test]
fn bind_follows_a_takeover_and_is_not_pulled_back_by_the_lost_side() {
    programs::need(&["named", "dig"]);
    let mut cluster = with_key(3);
    cluster.apply(&traffic::file(&[]));
    let mut bind = NameServer::new(Vendor::Bind, &[APEX]);
    bind.primaries = cluster.nodes.iter().rev().map(Node::dns).collect();
    cluster.operator.run(&format!("secondary add ns2 --key xfr --notify {}", bind.address), &[]);
    only(&cluster, 2).wait_for("secondary list", "ns2");
    bind.start();
    wait_for_region(&bind, 0);

    cluster.nodes[..2].iter_mut().for_each(Node::kill);
    let caveat =
        "secondary servers keep their old answers until emergency changes are committed: ns2";
    for command in ["drain fra --for 1h --reason test --emergency", "status"] {
        let reply = only(&cluster, 2).json(command).to_string();
        assert!(reply.contains(caveat), "{reply}");
    }
    take_over_with_last_node(&mut cluster);
    wait_for_region(&bind, 1);

    cluster.nodes[2].kill();
    cluster.nodes[..2].iter_mut().for_each(Node::start);
    let unreachable = "unreachable, may give other answers: n3";
    only(&cluster, 0).wait_for("drain sin --for 1h --reason test --emergency", unreachable);
    wait::until_true("the lost side to report the newer serial", || {
        cluster.nodes[0].get("/metrics").1.contains("gslb_secondaries_failing{problem=\"ahead\"} 1")
    });
    assert!(serial(cluster.nodes[0].dns()) < serial(bind.address));
}

#[test]
fn members_and_observers_count_and_log_refusals() {
    programs::need(&["dig"]);
    let mut cluster = with_key(1);
    cluster.apply(&traffic::file(&[]));
    let from = [cluster.nodes[0].raft()];
    let observer = cluster.add_observer("o1", &Setup::default(), &from, &[]);
    www().until(observer.dns(), |answer| answer.authoritative);
    let member = &cluster.nodes[0];
    for node in [member, &observer] {
        let socket = UdpSocket::bind((node.address(), 0)).unwrap();
        for _ in 0..30 {
            socket.send_to(UPDATE, node.dns()).unwrap();
        }
        wait_for_refusals(node, "update", "unsigned", 30);
        Query::new("shop.example.", "AXFR").ask(node.dns());
        wait_for_refusals(node, "transfer", "needs_tcp", 1);
        for (request, words, cause) in [
            ("transfer", "shop.example AXFR", "not_allowed"),
            ("transfer", "+notcp shop.example IXFR=1", "not_allowed"),
            ("transfer", r"forged\010line.example AXFR", "no_zone"),
            ("transfer", "-y hmac-sha256:other:c2VjcmV0 shop.example AXFR", "bad_key"),
            ("query", "-y hmac-sha256:other:c2VjcmV0 shop.example SOA", "bad_key"),
        ] {
            dig(node.dns(), words);
            wait_for_refusals(node, request, cause, 1);
        }
        let log = node.log();
        assert!((10..30).contains(&log.matches("DNS update refused").count()), "{log}");
        assert!(log.contains(r"forged\010line.example.") && log.contains("BADKEY"), "{log}");
    }
    dig(observer.dns(), "+opcode=update -y hmac-sha256:xfr:c2VjcmV0 shop.example SOA");
    wait_for_refusals(&observer, "update", "upstream", 1);
    wait_for_refusals(member, "update", "bad_signature", 1);
}
