//! Tests response rate limiting, which bounds the traffic that spoofed queries can direct at a victim.

use crate::traffic;
use gslb_slowdown::{scaled, scaled_count};
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::operator::list;
use gslb_tests::{programs, wait};
use std::net::{SocketAddr, UdpSocket};
use std::time::Duration;

const QUERIES: usize = 2_000;
/// Queries per burst, few enough to fit into the socket buffers.
const BURST: usize = 20;

/// A query for `shop.example. DNSKEY` with a large buffer and the DO bit, which has the highest amplification.
const QUERY: &[u8] = b"\0\x07\0\0\0\x01\0\0\0\0\0\x01\x04shop\x07example\0\0\x30\0\x01\0\0\x29\x04\xd0\0\0\x80\0\0\0";

/// Sends `QUERIES` queries in bursts. Returns the number of full responses, the number of truncated responses, and
/// their total size in bytes.
///
/// After each burst it waits for `waited_for` responses, so that a stalled node loses no queries.
fn flood(server: SocketAddr, waited_for: usize) -> (usize, usize, usize) {
    let socket = UdpSocket::bind((server.ip(), 0)).unwrap();
    let (mut full, mut truncated, mut bytes) = (0, 0, 0);
    let mut buffer = [0; 2_048];
    let mut receive = |timeout_ms: u64| {
        socket.set_read_timeout(Some(Duration::from_millis(timeout_ms))).unwrap();
        let Ok(length) = socket.recv(&mut buffer) else { return false };
        if buffer[2] & 0x02 == 0 {
            full += 1
        } else {
            truncated += 1
        }
        bytes += length;
        true
    };
    for _ in 0..QUERIES / BURST {
        for _ in 0..BURST {
            socket.send_to(QUERY, server).unwrap();
        }
        for _ in 0..waited_for {
            assert!(receive(scaled_count(10_000)), "the node stopped answering");
        }
        while receive(2) {}
    }
    while receive(scaled_count(500)) {}
    (full, truncated, bytes)
}

fn dns_counter(node: &Node, name: &str) -> usize {
    let text = node.get("/metrics").1;
    let line = text.lines().find(|line| line.starts_with(&format!("gslb_dns_{name}_total")));
    let value = line.and_then(|line| line.rsplit_once(' ')?.1.parse::<f64>().ok());
    value.unwrap_or_else(|| panic!("{text}")) as usize
}

/// Queries `shop.example. SOA` with a cookie, and returns the cookie in the response.
fn exchange(socket: &UdpSocket, server: SocketAddr, cookie: &[u8]) -> Option<Vec<u8>> {
    let mut query = b"\0\x07\0\0\0\x01\0\0\0\0\0\x01\x04shop\x07example\0\0\x06\0\x01".to_vec();
    query.extend(*b"\0\0\x29\x04\xd0\0\0\0\0\0");
    query.extend([4 + cookie.len() as u8, 0, 10, 0, cookie.len() as u8]);
    query.extend(cookie);
    socket.send_to(&query, server).unwrap();
    let mut buffer = [0; 2_048];
    let length = socket.recv(&mut buffer).ok()?;
    // The OPT record comes last and contains only the cookie.
    let (rest, cookie) = buffer[..length].split_last_chunk::<24>()?;
    rest.ends_with(&[0, 28, 0, 10, 0, 24]).then(|| cookie.to_vec())
}

#[test]
fn valid_cookie_bypasses_rate_limit() {
    let setup = Setup { nodes: 2, ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    cluster.apply(&traffic::file(&[]));
    let edge = cluster.add_observer("o1", &setup, &[cluster.nodes[0].raft()], &[]);
    cluster.nodes[1].restart_with_dns("rate_limit = 20");
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_read_timeout(Some(scaled(Duration::from_secs(1)))).unwrap();
    let get = |node: &Node, sent: &[u8]| {
        wait::until("a cookie", || exchange(&socket, node.dns(), sent).ok_or("none came"))
    };
    let given = get(&cluster.nodes[0], b"12345678");
    assert!(given.starts_with(b"12345678"));
    // Every node accepts the cookie, and echoes it unchanged while it is valid.
    for node in [&cluster.nodes[1], &edge] {
        wait::until_true("the node to accept the cookie", || get(node, &given) == given);
    }
    for _ in 0..200 {
        assert_eq!(exchange(&socket, cluster.nodes[1].dns(), &given).as_ref(), Some(&given));
    }
    assert_eq!(dns_counter(&cluster.nodes[1], "rate_limited"), 0);
    let text = cluster.nodes[1].get("/metrics").1;
    assert!(text.contains("gslb_dns_cookies_total{result=\"known\"} 20"), "{text}");
    // Check that BIND's `dig` accepts the cookie too.
    programs::need(&["dig"]);
    let mut dig = std::process::Command::new("dig");
    let (ip, port) = (edge.dns().ip(), edge.dns().port().to_string());
    let output =
        dig.args(["+cookie", "-p", &port, &format!("@{ip}"), "shop.example", "SOA"]).output();
    let output = String::from_utf8(output.unwrap().stdout).unwrap();
    assert!(output.contains("(good)"), "{output}");
}

#[test]
fn rate_limit_reduces_responses_to_flood() {
    let mut cluster = traffic::cluster(1);
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    let node = &mut cluster.nodes[0];
    let (full, truncated, bytes) = flood(node.dns(), BURST);
    assert_eq!((full, truncated), (QUERIES, 0), "the built-in limit spares a loopback source");
    assert!(dns_counter(node, "above_rate_limit") > 0 && dns_counter(node, "rate_limited") == 0);
    let factor = |bytes: usize| bytes as f64 / (QUERIES * QUERY.len()) as f64;
    println!("amplification if nothing is limited: {:.1}", factor(bytes));

    node.restart_with_dns("rate_limit = 20");
    wait::until("the node to answer again", || {
        Query::new("shop.example.", "SOA").send(node.dns()).map(drop)
    });
    let (full, truncated, bytes) = flood(node.dns(), BURST / 2 - 1);
    println!(
        "with 20 answers per second: {:.1}, {full} full, {truncated} truncated",
        factor(bytes)
    );
    assert!(full < QUERIES / 4 && truncated > QUERIES / 4 && truncated < QUERIES * 3 / 5);
    assert_eq!(dns_counter(node, "rate_limited"), QUERIES - full);
    // `status` lists rate-limited networks, so that operators can find out why those clients are slow.
    let address = node.dns().ip().to_string();
    let network = format!("{}.0", address.rsplit_once('.').unwrap().0);
    cluster.operator.until("status to name the network", "status", |status| {
        let index = list(&status["codes"]).iter().position(|code| code == "rate_limited");
        index.is_some_and(|index| status["warnings"][index].to_string().contains(&network))
    });
}
