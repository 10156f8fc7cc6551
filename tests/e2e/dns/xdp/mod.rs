//! Tests of the AF_XDP path, with a real node behind a veth pair.
//!
//! `equality` compares AF_XDP with the sockets, `frames` checks which packets the program takes, and `fallback` breaks
//! the device and the node.

mod equality;
mod fallback;
mod frames;

use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::hosts::Hosts;
use gslb_tests::node::{DNS_PORT, Node};
use gslb_tests::operator::find;
use gslb_tests::wire::Wire;
use gslb_tests::{programs, traffic, wait};
use gslb_xdp::{Attachment, Device, Mode};
use serde_json::Value;
use std::net::{IpAddr, UdpSocket};
use std::{fs, io};

/// Reruns the test in its own namespaces, like [`Hosts::enter`].
fn enter() -> Option<()> {
    need_xdp();
    Hosts::enter(&["ethtool"])
}

/// Fails the current test unless this process can use AF_XDP.
pub(crate) fn need_xdp() {
    let has_sockets = fs::read_to_string("/proc/net/protocols").unwrap().contains("\nXDP ");
    let is_denied = |error: io::Error| {
        matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::Unsupported)
    };
    if !has_sockets || gslb_xdp::bpf::Map::counters(1).is_err_and(is_denied) {
        programs::lacking("AF_XDP or BPF is not available");
    }
}

/// Starts a node that listens on all addresses and uses AF_XDP on `wire0`. `settings` end the `[dns]` table.
fn start(settings: &str) -> Cluster {
    let mut cluster = Cluster::init(&["n1"], &Setup { nodes: 1, ..Setup::default() });
    let old = format!("listen = [\"{}\"]\nworkers = 1", cluster.nodes[0].dns());
    let new =
        format!("listen = ['0.0.0.0:{DNS_PORT}', '[::]:{DNS_PORT}']\nxdp = ['wire0']\n{settings}");
    cluster.nodes[0].edit_config(|text| text.replace(&old, &new));
    cluster.start();
    cluster.apply(&traffic::file(&[]));
    cluster
}

/// Waits until the status of the first interface of node `n1` satisfies a condition.
fn wait_for(cluster: &Cluster, label: &str, condition: impl Fn(&Value) -> bool) {
    cluster.operator.until(label, "status", |status| {
        condition(&find(&status["nodes"], "name", "n1")["report"]["xdp"][0])
    });
}

fn wait_until_active(cluster: &Cluster, queues: u64) {
    wait_for(cluster, "AF_XDP", |line| line["state"] == "copy" && line["queues"] == queues);
}

/// Returns the DNS counters of a node by series name.
fn counters(node: &Node) -> std::collections::BTreeMap<String, u64> {
    let metrics = node.get("/metrics").1;
    let series =
        metrics.lines().filter_map(|line| line.strip_prefix("gslb_dns_")?.rsplit_once(' '));
    let counters = series.filter(|(name, _)| name.contains("_total"));
    counters.map(|(name, value)| (name.replace("{}", ""), value.parse().unwrap())).collect()
}

/// Opens a client socket with a new port. It accepts answers only from the queried address.
fn connect(wire: &Wire, server: impl Into<IpAddr>) -> UdpSocket {
    let server = server.into();
    let local: IpAddr =
        if server.is_ipv4() { wire.client.v4.into() } else { wire.client.v6.into() };
    let socket = wire.as_client(|| UdpSocket::bind((local, 0))).unwrap();
    socket.connect((server, DNS_PORT)).unwrap();
    socket.set_read_timeout(Some(wait::DEFAULT_TIMEOUT)).unwrap();
    socket
}

/// Sends a query once, and returns the answer.
#[track_caller]
fn exchange(socket: &UdpSocket, query: &[u8]) -> Vec<u8> {
    socket.send(query).unwrap();
    let mut answer = [0; 2_048];
    let length = socket.recv(&mut answer).expect("an answer");
    answer[..length].to_vec()
}

/// Attaches an XDP program to the server's device, as other software might.
fn occupy(wire: &Wire) -> Attachment {
    Attachment::open(&Device::find(&wire.server.device).unwrap(), Mode::Copy, u64::MAX).unwrap().0
}
