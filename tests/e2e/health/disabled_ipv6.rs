//! Tests a node on a machine whose IPv6 is disabled by sysctl.

use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::hosts::{Hosts, ip};
use gslb_tests::traffic;
use std::sync::Arc;

#[test]
fn disabled_ipv6_is_a_note_and_hides_no_lack_of_ports() {
    let Some(()) = Hosts::enter(&["sysctl"]) else { return };
    let hosts = Arc::new(Hosts::new(1));
    let sysctl = |setting: &str| ip(&format!("netns exec {} sysctl -qw {setting}", hosts.name(0)));
    sysctl("net.ipv6.conf.all.disable_ipv6=1");
    let server = Endpoint::start(hosts.own_address());
    let mut file = TrafficFile::extending(traffic::base(traffic::ZONE));
    file.monitor("m", "http").port(server.address().port()).interval("300ms");
    file.pool("web").monitor("m");
    file.endpoint("four", "fra").address(server.address().ip());
    file.endpoint("six", "fra").address("2001:db8::1");
    file.name("www.shop.example", "web");
    let setup = Setup { nodes: 1, hosts: Some(Arc::clone(&hosts)), ..Setup::default() };
    let cluster = Cluster::form(&setup);
    cluster.apply(&file.finish());

    let status = cluster.operator.wait_for("status --wide", "IPv6");
    assert!(!status.contains("free port") && !status.contains("no node can send"), "{status}");

    sysctl("net.ipv4.ip_local_reserved_ports=1024-65535");
    let status = cluster.operator.wait_for("status --wide", "has no free port");
    assert!(status.contains("no node can send all of its probes"), "{status}");
}
