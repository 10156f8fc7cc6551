//! Tests that names with `single_site` stay away from sites that may have stale data.

use crate::bench::{Bench, region, set_override};
use crate::command::ReportProbes;
use crate::sites::tests::{TRAFFIC, two_and_one};
use crate::traffic::{LocalFailover, RecordFailovers};
use crate::{Command, Degradation, Generation, OverrideKind, Report};

fn file() -> String {
    TRAFFIC.replace("policy = ", "single_site = true, policy = ")
}

fn active(bench: &Bench) -> String {
    bench.state.describe_active_sites().concat()
}

#[test]
fn no_edit_of_the_file_readmits_a_site() {
    let edits = [
        file().replace("192.0.2.80\"", "192.0.2.80\", enabled = false"),
        file().replace("\"db\"", "\"renamed\""),
        file().replace("\"db", "\"renamed"),
        file().replace("names = ", "# names = "),
    ];
    for edited in edits {
        let mut bench = two_and_one(Generation::NEWEST, &file());
        (1..=3).for_each(|node| bench.vote(node, false, &["f"]));
        bench.put(&edited);
        bench.put(&file());
        bench.pass(600_000);
        (1..=3).for_each(|node| bench.vote(node, true, &["f", "i"]));
        bench.pass(600_000);
        (1..=3).for_each(|node| bench.vote(node, false, &["i"]));
        assert_eq!(active(&bench), "iad: db.shop.example", "{edited}");
        assert!(bench.state.absent_sites.is_empty());
    }
}

#[test]
fn name_leaves_an_unseen_site_only_for_a_witness_of_its_failure_or_an_operator() {
    let endings: [fn(&mut Bench); 2] = [
        |bench| bench.vote(3, false, &["f"]),
        |bench| _ = bench.done(set_override(region("fra"), OverrideKind::ForceDown, None)),
    ];
    for ending in endings {
        let mut bench = two_and_one(Generation::NEWEST, &file());
        for node in [1, 2] {
            let (changes, seq) =
                (vec![("f".parse().unwrap(), false, String::new())], bench.state.index + 1);
            let report = Report { node, incarnation: 1, seq, changes };
            let report = ReportProbes::new(&bench.state, report, [].into(), Vec::new());
            let degraded = [("f".parse().unwrap(), Degradation::NeverReached)].into();
            bench.done(Command::ReportProbes(ReportProbes { degraded, ..report }));
        }
        bench.done(Command::ExpireProbingNode(crate::command::ExpireProbingNode {
            node: 3,
            incarnation: 1,
            seq: bench.state.health.probing_nodes[&3].seq,
        }));
        bench.pass(600_000);
        assert!(bench.state.is_active_site_unseen(&"db".parse().unwrap()));
        assert_eq!(active(&bench), "fra: db.shop.example");
        ending(&mut bench);
        assert_eq!(active(&bench), "iad: db.shop.example");
    }
}

#[test]
fn site_that_was_served_after_its_failover_is_recorded_once() {
    let mut bench = two_and_one(Generation::NEWEST, &file());
    let left = LocalFailover::new(("db".parse().unwrap(), "fra".parse().unwrap()), bench.now_ms);
    bench.pass(60_000);
    let served = LocalFailover { at_ms: left.at_ms + 30_000, is_return: true, ..left.clone() };
    assert!(!bench.state.is_unrecorded_split(&served));
    let (kept, overruled) = (vec![left.clone()], vec![served.clone()]);
    bench.done(Command::RecordFailovers(RecordFailovers { node: 3, kept, overruled }));
    let settled = bench.state.settled_failovers[&left.key];
    assert_eq!((settled.overruled, settled.split_since_ms), (Some(3), left.at_ms));
    assert_eq!(active(&bench), "iad: db.shop.example");
    assert!(!bench.state.is_unrecorded_split(&served));
}
