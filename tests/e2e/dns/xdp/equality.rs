//! Sends the same queries through AF_XDP and through the sockets, and compares answers, counters and the query log.

use super::{connect, counters, enter, exchange, start, wait_for, wait_until_active};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::hosts::ip;
use gslb_tests::load::random::Random;
use gslb_tests::load::template::{QUERY_BYTES_MAX, Template};
use gslb_tests::node::DNS_PORT;
use gslb_tests::wire::Wire;
use gslb_tests::{traffic, wait};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::{IpAddr, UdpSocket};

const NSID: u16 = 3;
const COOKIE: u16 = 10;
/// Length of a client cookie and a server cookie together.
const COOKIE_LENGTH: usize = 24;
/// Addresses on the loopback interface, where operators put their anycast addresses.
const ANYCAST: [&str; 2] = ["192.0.2.53", "2001:db8::53"];

fn with_option(code: u16, data: &[u8]) -> Vec<u8> {
    let (template, mut query) = (Template::new("www.shop.example."), [0; QUERY_BYTES_MAX]);
    let length = template.option(code, data).write(7, &mut Random::new(1), &mut query);
    query[..length].to_vec()
}

/// Returns a query with a valid server cookie for the address of `socket`.
fn with_cookie(socket: &UdpSocket) -> Vec<u8> {
    let answer = exchange(socket, &with_option(COOKIE, b"a client"));
    let cookie = answer.last_chunk::<COOKIE_LENGTH>().unwrap();
    assert!(cookie.starts_with(b"a client"));
    with_option(COOKIE, cookie)
}

/// Returns queries whose answers do not depend on chance.
fn queries() -> Vec<Vec<u8>> {
    let mut queries = vec![with_option(NSID, &[]), with_option(8, b"malformed ECS")];
    for (name, rtype) in [
        ("www.shop.example.", "A"),
        ("near.shop.example.", "AAAA"),
        ("shop.example.", "SOA"),
        ("shop.example.", "MX"),
        ("missing.shop.example.", "A"),
        ("large.example.", "TXT"),
        (".", "NS"),
        // The slow path answers this query through a socket.
        ("shop.example.", "AXFR"),
    ] {
        let query = || Query::new(name, rtype).subnet("127.11.0.0/24");
        queries.extend([query(), query().dnssec()].map(|query| query.encode(7)));
        if !name.starts_with("near") {
            queries.push(Query::new(name, rtype).edns(None).encode(7));
        }
    }
    queries
}

/// The effects of one series of queries.
#[derive(Debug)]
struct Effects {
    answers: Vec<Vec<u8>>,
    counters: BTreeMap<String, u64>,
    log: Vec<String>,
}

/// Returns the lines of the query log without their times, in the order in which they were written.
fn logged(cluster: &Cluster) -> Vec<String> {
    let files = std::fs::read_dir(cluster.nodes[0].directory.join("queries")).unwrap();
    let mut files: Vec<_> = files.map(|file| file.unwrap().path()).collect();
    files.sort();
    let text: String = files.iter().map(|file| std::fs::read_to_string(file).unwrap()).collect();
    let lines = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let without_time = |mut line: Value| line["time"].take().is_string().then(|| line.to_string());
    lines.filter_map(without_time).collect()
}

/// Sends each query, and a response that must be dropped. `earlier` is the number of queries that were sent before.
fn observe(cluster: &Cluster, series: &[(UdpSocket, Vec<u8>)], earlier: usize) -> Effects {
    let settled = |queries: usize, dropped: u64| {
        wait::until_matches(
            "the counters",
            || counters(&cluster.nodes[0]),
            |counters| {
                let logged = counters.iter().find(|(name, _)| name.starts_with("logged_total"));
                *logged.unwrap().1 == queries as u64 && counters["dropped_total"] >= dropped
            },
        )
    };
    let before = settled(earlier, 0);
    let answers: Vec<_> = series.iter().map(|(socket, query)| exchange(socket, query)).collect();
    series[0].0.send(&answers[0]).unwrap();
    let total = earlier + series.len();
    let mut counters = settled(total, before["dropped_total"] + 1);
    counters.retain(|name, count| {
        *count -= before.get(name).unwrap_or(&0);
        // The answers per pool are estimated from samples, with a delay.
        *count > 0 && !name.starts_with("xdp_") && !name.starts_with("pool_answers")
    });
    let log = wait::until_matches("the query log", || logged(cluster), |log| log.len() == total);
    let mut log = log[earlier..].to_vec();
    log.sort();
    Effects { answers, counters, log }
}

#[test]
fn both_paths_give_equal_answers_counters_and_logs() {
    let Some(()) = enter() else { return };
    let wire = Wire::new(0, 4);
    ANYCAST.iter().for_each(|address| ip(&format!("addr add {address} dev lo")));
    let cluster = start("workers = 2\n[query_log]\ndir = 'queries'");
    let mut file = TrafficFile::extending(traffic::file(&[]));
    let text = vec!["x".repeat(230); 5].join(" ");
    file.zone("large.example")
        .records(format!("@ 60 SOA ns.test. h 1 2 3 4 5\n@ 60 NS ns.test.\n@ 60 TXT {text}"));
    cluster.apply(&file.finish());
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    wait_until_active(&cluster, 4);

    let mut servers: Vec<IpAddr> = vec![wire.server.v4.into(), wire.server.v6.into()];
    servers.extend(ANYCAST.map(|address| address.parse::<IpAddr>().unwrap()));
    let mut series = Vec::new();
    for server in &servers {
        let queries = queries().into_iter().chain([with_cookie(&connect(&wire, *server))]);
        // Each query has its own port, so that the queries reach all queues.
        series.extend(queries.map(|query| (connect(&wire, *server), query)));
    }
    let (xdp, sent) = (observe(&cluster, &series, servers.len()), servers.len() + series.len());
    let switched = cluster.operator.json("node xdp off n1");
    assert_eq!(switched["interfaces"][0]["packets"], sent, "every query used AF_XDP");
    assert!(!wire.has_program());
    let sockets = observe(&cluster, &series, sent);
    for (through_xdp, through_socket) in xdp.answers.iter().zip(&sockets.answers) {
        assert_eq!(through_xdp, through_socket);
    }
    assert!(xdp.answers.iter().any(|answer| answer.len() > 1_200));
    assert_eq!(xdp.counters["cookies_total{result=\"known\"}"], 4);
    assert_eq!(xdp.counters, sockets.counters);
    assert_eq!(xdp.log, sockets.log);

    cluster.operator.run("node xdp on n1", &[]);
    cluster.operator.run("drain fra --for 1h --reason test --wait", &[]);
    for query in [traffic::www(), traffic::www().tcp()] {
        let answer = wire.as_client(|| query.ask((wire.server.v4, DNS_PORT).into()));
        assert!(traffic::steers_to(1)(&answer), "{answer:?}");
    }
    wait_for(&cluster, "one more packet", |line| line["packets"].as_u64() > Some(sent as u64));
}

#[test]
fn one_queue_gets_the_whole_rate_limit_and_cookies_bypass_it() {
    const LIMIT: usize = 24;
    const TC: u8 = 0x02;
    let Some(()) = enter() else { return };
    let wire = Wire::new(0, 1);
    let cluster = start(&format!("workers = 4\nrate_limit = {LIMIT}"));
    wait_until_active(&cluster, 1);
    let (socket, query) = (connect(&wire, wire.server.v4), traffic::www().encode(1));
    let exempt = with_cookie(&socket);
    // Returns the number of full and of truncated answers. The answer to the exempt query marks the end.
    let burst = |queries: usize| {
        (0..queries).for_each(|_| assert!(socket.send(&query).is_ok()));
        let (mut counts, mut answer) = ([0, 0], exchange(&socket, &exempt));
        while answer[..2] == query[..2] {
            counts[usize::from(answer[2] & TC != 0)] += 1;
            socket.recv(&mut answer).unwrap();
        }
        assert_eq!(answer[2] & TC, 0);
        counts
    };
    assert_eq!(burst(LIMIT - 1), [LIMIT - 1, 0]);
    // More queries than the queue has frames show that both answered and dropped frames are reused.
    let bursts: Vec<_> = (0..120).map(|_| burst(100)).collect();
    let [full, truncated] = [0, 1].map(|kind| bursts.iter().map(|n| n[kind]).sum::<usize>());
    assert!(truncated > 0 && full + truncated < 12_000, "{full} full, {truncated} truncated");
    assert_eq!(counters(&cluster.nodes[0])["rate_limited_total"], 12_000 - full as u64);
}
