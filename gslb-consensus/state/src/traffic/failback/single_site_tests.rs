//! Tests that names with `single_site` stay away from sites that may have stale data.

use crate::bench::{Bench, region, set_override};
use crate::command::ReportProbes;
use crate::emergency::EmergencyView;
use crate::health::CheckOutcome;
use crate::served::{Contact, Facts, Failure, OwnResults, Survivor};
use crate::sites::tests::{TRAFFIC, two_and_one};
use crate::traffic::{LocalFailover, RecordFailovers};
use crate::{Command, DownCause, Generation, OverrideKind, Report, decode_message, encode_message};
use gslb_model::EndpointId;
use std::sync::Arc;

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
            let degraded = [("f".parse().unwrap(), DownCause::NeverReached.into())].into();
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

/// Builds a cluster whose database has the sites fra, iad and sin, in this order.
fn with_third_site(generation: Generation) -> Bench {
    let file = file()
        .replace(r#"{ id = "iad" }"#, r#"{ id = "iad" }, { id = "sin" }"#)
        .replace(r#""iad"]"#, r#""iad", "sin"]"#)
        .replace(r#"81" }"#, r#"81" }, { id = "s", region = "sin", address = "192.0.2.82" }"#);
    let mut bench = two_and_one(generation, &file);
    (1..=3).for_each(|node| bench.vote(node, true, &["s"]));
    bench
}

/// Returns the failover from fra to sin, made at the present time.
fn to_sin(bench: &Bench) -> LocalFailover {
    let left = LocalFailover::new(("db".parse().unwrap(), "fra".parse().unwrap()), bench.now_ms);
    LocalFailover { destination: Some("sin".parse().unwrap()), ..left }
}

fn record(bench: &mut Bench, failover: LocalFailover) {
    let record = RecordFailovers { node: 3, kept: vec![failover], overruled: Vec::new() };
    bench.done(Command::RecordFailovers(record));
}

/// Returns the facts of node 3 without a quorum, if these endpoints refuse connections.
fn alone(bench: &Bench, refusing: &[&str]) -> Facts {
    let mut results = OwnResults::new();
    for id in ["f", "i", "s"] {
        let outcome = if refusing.contains(&id) {
            CheckOutcome::Fails(Failure::Refusal, None)
        } else {
            CheckOutcome::Works(None)
        };
        results.insert(id.parse::<EndpointId>().unwrap().into(), outcome.into());
    }
    let contact = Contact { is_lost: true, voters: vec![1, 2, 3], ..Contact::default() };
    Facts { node: 3, now_ms: bench.now_ms, results, contact, ..Facts::default() }
}

#[test]
fn remembered_failover_bars_a_skipped_standby_only_until_it_can_name_its_destination() {
    for (generation, expected) in [
        (Generation::FLOOR, vec![("fra", None), ("iad", None)]),
        (Generation::NEWEST, vec![("fra", Some("sin"))]),
    ] {
        let mut bench = with_third_site(generation);
        (1..=3).for_each(|node| bench.vote(node, false, &["i"]));
        bench.pass(600_000);
        let mut survivor = Survivor::default();
        survivor.advance(&bench.state, alone(&bench, &["f", "i"]));

        let mut own = Vec::new();
        survivor.changes.update_failovers(&bench.state, &mut own);
        let remembered = Vec::from_iter(own.iter().map(|failover| {
            (failover.key.1.as_str(), failover.destination.as_ref().map(|region| region.as_str()))
        }));
        assert_eq!(remembered, expected, "{generation}");
    }
}

#[test]
fn destination_survives_the_log_and_the_file() {
    let failover = to_sin(&with_third_site(Generation::NEWEST));
    assert_eq!(decode_message(&encode_message(&failover)), Ok(failover.clone()));
    let json = serde_json::to_string(&failover).unwrap();
    assert_eq!(serde_json::from_str::<LocalFailover>(&json).unwrap(), failover);

    let released = serde_json::to_string(&LocalFailover::new(failover.key, 7)).unwrap();
    assert_eq!(released, r#"{"key":["db","fra"],"at_ms":7}"#);
}

#[test]
fn remembered_destination_replaces_only_a_recent_choice_of_the_cluster() {
    for (delay_ms, expected) in [(60_000, "sin"), (60_001, "iad")] {
        let mut bench = with_third_site(Generation::NEWEST);
        let failover = to_sin(&bench);
        (1..=3).for_each(|node| bench.vote(node, false, &["f"]));
        assert_eq!(active(&bench), "iad: db.shop.example");

        bench.tick_ms = 0;
        bench.now_ms = bench.state.awaiting_failback[&failover.key] + delay_ms;
        record(&mut bench, failover.clone());
        assert_eq!(active(&bench), format!("{expected}: db.shop.example"));
        assert!(!bench.state.is_unsettled(&failover));
    }
}

#[test]
fn earlier_choice_of_the_cluster_stands() {
    let mut bench = with_third_site(Generation::NEWEST);
    (1..=3).for_each(|node| bench.vote(node, false, &["f"]));
    bench.pass(1_000);
    let failover = to_sin(&bench);
    record(&mut bench, failover);
    assert_eq!(active(&bench), "iad: db.shop.example");
}

#[test]
fn takeover_is_predicted_to_switch_a_name_that_the_node_holds() {
    let mut bench = with_third_site(Generation::NEWEST);
    bench.state.sites = Arc::new((1..).zip(["fra", "sin", "iad"].map(String::from)).collect());
    let facts = alone(&bench, &["f"]);
    let mut survivor = Survivor::default();
    survivor.advance(&bench.state, facts.clone());

    let view = EmergencyView::new(&Arc::new(bench.state.clone()), &[], bench.now_ms)
        .with_local(&[], &survivor.changes);
    assert_eq!(view.served.describe_active_sites(), ["fra: db.shop.example"]);
    let after = view.after_takeover(&survivor, 3, facts.results, bench.now_ms);
    assert_eq!(after.describe_active_sites(), ["iad: db.shop.example"]);
}
