//! Tests the DNS listeners behind dnsdist, and when the process runs out of file descriptors.

use crate::traffic;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, tree, wait};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;
use std::time::Instant;

/// Addresses that the test GeoIP database locates in Frankfurt, Ashburn and Singapore.
const CLIENTS: [&str; 3] = ["127.1.0.1", "127.11.0.1", "127.27.0.1"];

#[test]
fn dnsdist_clients_are_steered_by_own_address() {
    programs::need(&["dnsdist", "dig"]);
    let mut cluster = Cluster::init(&["n1"], &Setup { nodes: 1, ..Setup::default() });
    let (node, proxy) = (cluster.nodes[0].dns(), SocketAddr::new(loopback::fresh(), 5300));
    let listed = format!("[dns]\nproxy_from = [\"{}\"]\n", proxy.ip());
    cluster.nodes[0].edit_config(|text| text.replace("[dns]\n", &listed));
    cluster.start();
    cluster.apply(&traffic::file(&[]));
    let sample =
        std::fs::read_to_string(tree::root().join("deploy/examples/dnsdist.conf")).unwrap();
    let config = sample.replace("192.0.2.10:53", &proxy.to_string());
    let config = config.replace("192.0.2.10", &proxy.ip().to_string());
    // The appended line stops dnsdist from polling its vendor for security updates.
    let config =
        config.replace("192.0.2.53:53", &node.to_string()) + "setSecurityPollSuffix(\"\")\n";
    let mut command = Command::new(programs::find("dnsdist").unwrap());
    command.args([
        "--supervised",
        "--disable-syslog",
        "-C",
        &cluster.write("dnsdist.conf", config),
    ]);
    let _dnsdist =
        Process::start("dnsdist", &mut command, &cluster.directory().join("dnsdist.log"));

    // Wait until dnsdist's health check of the node passes.
    traffic::www().until(proxy, traffic::steers_to(0));
    let dig = |args: &str| {
        let mut dig = Command::new("dig");
        dig.arg(format!("@{}", proxy.ip())).args(["-p", "5300"]).args(args.split(' '));
        String::from_utf8(dig.output().unwrap().stdout).unwrap()
    };
    for (client, region) in CLIENTS.into_iter().zip(traffic::REGIONS) {
        for transport in ["+notcp", "+tcp"] {
            let query = || dig(&format!("-b {client} {transport} +short near.shop.example"));
            let answer = wait::until_matches("an address", query, |text| text.starts_with("198."));
            assert_eq!(answer.trim(), region.v4(), "{client} {transport}");
        }
    }
    let key = cluster.operator.run("key add reads --zone shop.example --transfer", &[]).out;
    let zone = dig(&format!("-k {} shop.example AXFR", cluster.write("reads.key", key)));
    assert!(zone.contains("192.0.2.80") && zone.contains("XFR size"), "{zone}");
    let metrics = cluster.nodes[0].get("/metrics").1;
    assert!(metrics.contains("gslb_dns_bad_proxy_headers_total 0\n"), "{metrics}");
}

#[test]
fn accept_backs_off_without_file_descriptors() {
    programs::need(&["prlimit"]);
    let mut cluster = traffic::cluster(1);
    let (dns, id) = (cluster.nodes[0].dns(), cluster.nodes[0].process().id().to_string());
    let allow = |files: u32| {
        let limit = format!("--nofile={files}:");
        assert!(Command::new("prlimit").args(["--pid", &id, &limit]).status().unwrap().success());
    };
    let start = Instant::now();
    allow(3);
    let _waiting = TcpStream::connect(dns).unwrap();
    cluster.nodes[0].process().wait_for("cannot accept DNS connections");
    traffic::www().until(dns, traffic::steers_to(0));
    allow(1_000);
    traffic::www().tcp().until(dns, traffic::steers_to(0));
    let metrics = cluster.nodes[0].get("/metrics").1;
    let failed =
        metrics.lines().find_map(|line| line.strip_prefix("gslb_dns_tcp_accepts_failed_total "));
    let failed: u128 = failed.unwrap().parse().unwrap();
    // The number of failed accepts must be bounded by the elapsed time, because the listener sleeps for 50 ms after
    // each one.
    assert!((1..=start.elapsed().as_millis() / 50 + 1).contains(&failed), "{failed}");
}
