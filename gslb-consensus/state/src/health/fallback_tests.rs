//! Tests for pools with a fallback, which is served when the nodes confirm that every region is down.

use super::verdict_tests::{ALL, traffic};
use crate::bench::Bench;
use crate::command::ReportFailures;
use crate::{Command, Generation, Report};
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeSet;

fn name_with_fallback() -> String {
    let mut file = TrafficFile::default();
    file.zone("x.example")
        .records("@ 60 SOA ns1 h 1 60 60 60 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
    file.policy("sorry").string("all_down", "fallback").strings("fallback", ["192.0.2.99"]);
    file.name("www.x.example", "web").policy("sorry");
    file.finish()
}

/// Builds a cluster with nodes at the given sites, all of which report every endpoint as up.
fn all_up(sites: [&str; 3], more: &str) -> Bench {
    let mut bench = Bench::new(Generation::NEWEST, 3, &(traffic("", "") + more));
    for (node, site) in (1..).zip(sites) {
        bench.site(node, site);
        bench.vote(node, true, &ALL);
    }
    bench.pass(3_600_000);
    bench
}

/// Reports all endpoints as down from one node, and marks the given failures as confirmed.
pub(super) fn fails(bench: &mut Bench, node: u64, confirmed: &[&str]) {
    let changes = ALL.map(|id| (id.parse().unwrap(), false, "refused".to_owned())).to_vec();
    let report = Report { node, incarnation: 1, seq: bench.state.index + 1, changes };
    let confirmed: BTreeSet<_> = confirmed.iter().map(|id| id.parse().unwrap()).collect();
    bench.done(Command::ReportFailures(ReportFailures { report, confirmed }));
}

#[test]
fn confirmation_needs_two_sites_or_all_nodes() {
    let none: &[&str] = &[];
    let halves: &[&str] = &["fra-1", "iad-2", "sin-1"];
    for (sites, confirmed, is_down_after) in [
        (["a", "b", "c"], [&ALL[..], &ALL, &ALL], [false, true, true]),
        (["a", "a", "b"], [&ALL, &ALL, &ALL], [false, false, true]),
        (["a", "a", "b"], [&ALL, &ALL, none], [false, false, false]),
        (["a", "a", "a"], [&ALL, &ALL, &ALL], [false, false, true]),
        (["", "", ""], [&ALL, none, &ALL], [false, false, false]),
        // Half of the failures in each region are unconfirmed. That is within the threshold of 50 %, so the failures
        // apply.
        (["a", "b", "c"], [halves, halves, none], [false, true, true]),
        (["a", "b", "c"], [&ALL[..4], &ALL[..4], &ALL[..4]], [false, false, false]),
    ] {
        let mut bench = all_up(sites, &name_with_fallback());
        for ((node, confirmed), is_down) in (1..).zip(confirmed).zip(is_down_after) {
            fails(&mut bench, node, confirmed);
            let expected = if is_down { &ALL[..] } else { none };
            assert_eq!(bench.down(), expected, "{sites:?} {confirmed:?} after node {node}");
        }
    }
    let mut bench = all_up(["a", "b", "c"], "");
    (1..=3).for_each(|node| fails(&mut bench, node, &ALL));
    assert!(bench.down().is_empty(), "there is no fallback");
}

#[test]
fn late_confirmation_releases_brake_without_relapse() {
    let mut bench = all_up(["a", "b", "c"], &name_with_fallback());
    (1..=3).for_each(|node| bench.vote(node, false, &ALL));
    let pool = "web".parse().unwrap();
    assert!(bench.down().is_empty() && bench.state.brakes.since(&pool).is_some());
    fails(&mut bench, 1, &ALL);
    assert!(bench.down().is_empty());
    fails(&mut bench, 3, &ALL);
    assert_eq!(bench.down(), ALL);
    assert!(bench.state.brakes.since(&pool).is_none());
    // The first region to recover receives all clients and fails again under the load. That second failure must apply
    // too.
    for up in [true, false] {
        bench.now_ms += 5_000;
        (1..=3).for_each(|node| bench.vote(node, up, &ALL[..2]));
        assert_eq!(bench.down(), if up { &ALL[2..] } else { &ALL });
    }
}
