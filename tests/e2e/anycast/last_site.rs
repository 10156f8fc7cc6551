//! Tests which routes an anycast site still announces after it loses IPv6, an address, TCP, or all other sites.

use crate::anycast::routers::{
    Client, ID_SERVER_QUERY, drop_packets, run, stop_dropping_packets, three_sites, wait_for_routes,
};
use gslb_tests::cluster::Cluster;
use gslb_tests::hosts::Hosts;
use gslb_tests::wait;
use serde_json::Value;
use std::net::UdpSocket;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Waits until the node at `index` reports the wanted IPv4 and IPv6 route states.
fn wait_for_families(cluster: &Cluster, index: usize, wanted: [&str; 2]) {
    let label = format!("node {} to report the route states {wanted:?}", index + 1);
    cluster.operator.until(&label, "anycast status", |status| {
        let families = &status["sites"][index]["nodes"][0]["report"]["families"];
        (0..2).all(|family| families[family]["route"] == wanted[family])
    });
}

#[test]
fn site_announces_only_working_address_families() {
    let Some(()) = Hosts::enter(&["bird", "sysctl"]) else { return };
    let (mut cluster, hosts, _bird) = three_sites();
    let client = Client::start();
    client.wait_for("n1");
    let first = hosts.name(0);

    // The first site stops answering over IPv6. It withdraws its IPv6 route once another site has promised to keep its
    // own IPv6 route announced. IPv4 is unaffected.
    let since = Instant::now();
    drop_packets(&hosts, 0, &["ip6 daddr 2001:db8:53::53"]);
    wait_for_families(&cluster, 0, ["announced", "withdrawn"]);
    wait_for_routes(&cluster, &["n1 announced", "n2 announced", "n3 announced"]);
    let status = cluster.operator.run("status --wide", &[]).out.replace('\n', " ");
    assert!(status.contains("n1 fails over IPv6"), "{status}");
    stop_dropping_packets(&hosts, 0);
    wait_for_families(&cluster, 0, ["announced"; 2]);
    assert_eq!(client.lost_since(since), 0, "queries were lost over IPv4");

    // Remove the IPv4 anycast address from the host. The site must withdraw its IPv4 route, although sockets can still
    // bind to the address.
    run(&format!("ip netns exec {first} sysctl -qw net.ipv4.ip_nonlocal_bind=1"));
    run(&format!("ip -n {first} addr del 192.0.2.53/32 dev lo"));
    wait_for_families(&cluster, 0, ["withdrawn", "announced"]);
    run(&format!("ip -n {first} addr add 192.0.2.53/32 dev lo"));
    wait_for_families(&cluster, 0, ["announced"; 2]);
    client.wait_for("n1");

    drain_ends_despite_queries_to_unicast_address(&cluster, &hosts);
    last_site_stays_announced_while_udp_works(&mut cluster, &hosts, &client);
}

fn drain_ends_despite_queries_to_unicast_address(cluster: &Cluster, hosts: &Hosts) {
    let (unicast, stop) = ((hosts.address(0), 53), Arc::new(AtomicBool::new(false)));
    let resolver = std::thread::spawn({
        let stop = Arc::clone(&stop);
        move || {
            let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
            while !stop.load(Ordering::Relaxed) {
                socket.send_to(ID_SERVER_QUERY, unicast).unwrap();
                std::thread::park_timeout(Duration::from_millis(5));
            }
        }
    });
    cluster.operator.run("anycast drain n1 --for 1h --reason", &["CHG-1"]);
    wait_for_families(cluster, 0, ["withdrawn"; 2]);
    stop.store(true, Ordering::Relaxed);
    resolver.join().unwrap();
}

/// Checks that the last site stays announced while it answers over UDP only. The first two sites are killed, and the
/// third loses TCP.
fn last_site_stays_announced_while_udp_works(
    cluster: &mut Cluster,
    hosts: &Hosts,
    client: &Client,
) {
    cluster.nodes[0].kill();
    cluster.nodes[1].kill();
    client.wait_for("n3");
    let since = Instant::now();
    drop_packets(hosts, 2, &["tcp dport 53"]);
    let report = |cluster: &Cluster| {
        let status = cluster.operator.json("anycast status");
        status["sites"][2]["nodes"][0]["report"].clone()
    };
    let is_failing = |report: &Value| report["condition"] == "failing";
    wait::until_matches("the last site to detect its failure", || report(cluster), is_failing);
    // Wait for 200 answers, which takes two seconds. This gives the site time to decide whether to withdraw its routes,
    // which takes half a second.
    client.wait_for_answers("n3", 200 * gslb_slowdown::factor() as usize);
    assert_eq!(report(cluster)["route"], "announced");
    assert_eq!(client.lost_since(since), 0, "queries to the last site were lost");
    let status_text = || cluster.operator.run("anycast status", &[]).out;
    wait::until_matches("status to show two nodes as unknown", status_text, |output| {
        output.matches("unknown since").count() == 2
    });
}
