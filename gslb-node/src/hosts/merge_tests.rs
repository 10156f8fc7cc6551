//! Tests how the leader turns the results of the nodes into addresses.

use super::decision::Decisions;
use super::report::{LookupResult, Outcome, Report, Reports};
use super::results::ADDRESS_RETENTION;
use gslb_model::DnsName;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::advance;

pub(super) fn name() -> DnsName {
    "lb.example.net".parse().unwrap()
}

/// Parses `7` as a public IPv4 address, `p7` as a private one, and `v7` as a public IPv6 address. Skips other words.
pub(super) fn addresses<C: FromIterator<IpAddr>>(text: &str) -> C {
    let address = |word: &str| {
        let last: u8 = word.trim_start_matches(['p', 'v']).parse().ok()?;
        Some(match word.chars().next()? {
            'p' => IpAddr::from([10, 0, 0, last]),
            'v' => IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, u16::from(last)]),
            _ => IpAddr::from([192, 0, 2, last]),
        })
    };
    text.split_whitespace().filter_map(address).collect()
}

/// Parses the results of nodes 1, 2, ..., which are separated by `|`. Each has the form `NOW / LATELY`. A family without
/// addresses got NODATA, and a keyword sets another outcome for IPv4.
pub(super) fn reports(text: &str) -> Reports {
    let report = |text: &str| {
        let (now, lately) = text.split_once('/').unwrap_or((text, ""));
        let result = LookupResult { now: addresses(now), lately: addresses(lately) };
        let [v4, v6] = [true, false].map(|is_v4| {
            let is_own = |address: &IpAddr| address.is_ipv4() == is_v4;
            let lost_for = result.lately.iter().any(is_own).then_some(Duration::ZERO);
            match result.now.iter().any(is_own) {
                true => Outcome::Addresses,
                false => Outcome::Absent { is_nx_domain: false, lost_for },
            }
        });
        let failed = |duration| Outcome::Failed { duration, reason: "REFUSED".to_owned() };
        let v4 = match now.split_whitespace().next() {
            Some("failing") => failed(ADDRESS_RETENTION - Duration::from_secs(1)),
            Some("stale") => failed(ADDRESS_RETENTION),
            Some("waiting") => Outcome::Pending,
            _ => v4,
        };
        Report([(name(), (result, [v4, v6]))].into())
    };
    (1..).zip(text.split('|').map(report)).collect()
}

/// A committed list of addresses, and the leader that changes it.
struct Leader {
    committed: Option<Vec<IpAddr>>,
    decisions: Decisions,
    members: usize,
    is_awaited: bool,
}

impl Leader {
    fn new(committed: Option<&str>, members: usize) -> Self {
        let (committed, decisions) = (committed.map(addresses), Decisions::default());
        Self { committed, decisions, members, is_awaited: false }
    }

    /// Polls the nodes, and returns whether the addresses changed.
    fn poll(&mut self, nodes: &str) -> bool {
        let (before, reports) = (self.committed.take(), reports(nodes));
        self.committed = self.decisions.decide(
            &name(),
            before.as_ref(),
            &reports,
            self.members,
            self.is_awaited,
        );
        self.committed != before
    }
}

#[track_caller]
fn check(cases: &[(Option<&str>, &str, Option<&str>)]) {
    for (before, nodes, expected) in cases {
        let mut leader = Leader::new(*before, 3);
        leader.poll(nodes);
        assert_eq!(leader.committed, expected.map(addresses), "{before:?} {nodes}");
    }
}

#[test]
fn address_needs_two_nodes_to_join_and_to_stay() {
    check(&[
        (None, "1", None),
        (None, "1 | 1 2", Some("1")),
        (Some(""), "1 | 1", Some("1")),
        (Some("1"), "1 | 1 | 9", Some("1")),
        (Some("1"), "1 | failing 1 | 9", Some("1")),
        (Some("1"), "2 / 1 | 2 / 1 | 2", Some("1 2")),
        (Some("1 2"), "2 | 2 | 2", Some("2")),
        // The third node's resolver fails, or keeps returning the old address.
        (Some("1 2"), "2 | 2 | failing 1", Some("2")),
        (Some("1 2"), "2 | 2 | 1", Some("2")),
    ]);
    let mut alone = Leader::new(None, 1);
    alone.poll("p1");
    assert_eq!(alone.committed, Some(addresses("p1")));
}

#[test]
fn families_are_independent() {
    check(&[
        (Some("1 v1"), "stale 1 v2 | stale 1 v2 | stale v2", Some("1 v2")),
        (None, "failing v1 | failing v1 | failing v1", Some("v1")),
        (Some("1 v1"), "1 / v1 | 1 / v1 | 1 v1", Some("1")),
        (Some("1 v1"), "1 / v1 | 1 v1", Some("1 v1")),
        (Some("1"), "/ 1 | / 1 | stale 1", Some("")),
        (Some("1"), "/ 1 | failing 1 | failing 1", Some("1")),
        (None, "failing | failing | failing", None),
        (None, " | | 9", Some("")),
    ]);
}

#[test]
fn union_is_used_only_without_two_witnesses() {
    check(&[
        (None, "1 2 | 3 | 4 p5", Some("1 2 3 4")),
        (None, "1 v1 | 1 v2 | 2 v3", Some("1 v1 v2 v3")),
        (None, "p1 | p2 | p3", None),
        (None, "1 | 2 | waiting", None),
        (None, "9 | ", None),
        (None, "1 | failing | failing", Some("1")),
        (Some("1"), "9 | failing 1 | failing 1", Some("1")),
        (Some("1"), "9 | stale 1 | stale 1", Some("9")),
        (Some("1 2 3"), "4 / 1 | 2 | failing 3", Some("1 2 3 4")),
        (Some("1 2 3"), "4 | 2 | stale 3", Some("2 4")),
    ]);
}

#[test]
fn limit_is_shared_by_families_and_nodes() {
    let list = |prefix: &str, first: u8, count: u8| {
        (first..first + count).map(|last| format!("{prefix}{last} ")).collect::<String>()
    };
    let (v4, v6) = (|count| list("", 1, count), |count| list("v", 1, count));
    for (answer, expected) in [
        (v4(32), v4(32)),
        (v4(33), v4(32)),
        (v4(80) + &v6(2), v4(30) + &v6(2)),
        (v4(80) + &v6(80), v4(16) + &v6(16)),
    ] {
        check(&[(None, &format!("{answer} | {answer}"), Some(&expected))]);
    }
    let nodes = format!("{} | {}", v4(40), list("", 101, 40));
    check(&[(None, &nodes, Some(&(v4(16) + &list("", 101, 16))))]);
}

#[tokio::test(start_paused = true)]
async fn pending_node_delays_a_union_only_briefly() {
    let mut leader = Leader::new(None, 3);
    assert!(!leader.poll("1 | 2 | waiting"));
    advance(Duration::from_secs(5)).await;
    assert!(leader.poll("1 | 2 | waiting"));
}

#[test]
fn endpoint_does_not_switch_to_a_name_without_an_ipv4_answer() {
    let mut leader = Leader { is_awaited: true, ..Leader::new(None, 3) };
    assert!(!leader.poll("failing v1 | failing v1"));
    assert!(leader.poll("v1 | v1"));
}

#[tokio::test(start_paused = true)]
async fn rotation_of_known_addresses_writes_nothing() {
    let mut leader = Leader::new(Some("1 2 3 4 5"), 3);
    for nodes in ["1 / 2 | 3 / 4 | 5", "2 / 1 | 4 / 3 | 5", "1 / 2 | 5 / 3 4 | 5"] {
        assert!(!leader.poll(nodes), "{nodes}");
        advance(Duration::from_secs(60)).await;
    }
    // Once the nodes have agreed for five minutes, each address needs two of them again.
    advance(ADDRESS_RETENTION).await;
    leader.poll("5 1 | 5 | 5");
    assert_eq!(leader.committed, Some(addresses("5")));
}

#[tokio::test(start_paused = true)]
async fn shared_address_ends_the_union_after_the_retention() {
    let mut leader = Leader::new(None, 3);
    leader.poll("1 | 2 | 3");
    leader.poll("1 | 1 2 | 3");
    assert_eq!(leader.committed, Some(addresses("1 2 3")));
    advance(ADDRESS_RETENTION + Duration::from_secs(1)).await;
    leader.poll("1 | 1 2 | 3");
    assert_eq!(leader.committed, Some(addresses("1")));
}

#[tokio::test(start_paused = true)]
async fn endless_rotation_writes_once_a_minute() {
    let (mut leader, mut writes) = (Leader::new(Some("250"), 3), Vec::new());
    for second in (0..200).step_by(5) {
        if leader.poll(&format!("{second} | 250 | 251")) {
            writes.push(second);
        }
        advance(Duration::from_secs(5)).await;
    }
    assert_eq!(writes, [0, 10, 30, 70, 130, 190]);
    assert!(leader.poll("201 | 202 | 203"), "the last committed address does not wait to leave");
    assert!(leader.poll(" | | "), "neither does NODATA");
}
