use super::*;
use crate::bench::{Bench, drain, drill, read, region};
use crate::command::{FinishUpgrade, SetGeneration};
use crate::traffic::{LocalFailover, RecordFailovers};
use crate::{Command, EndpointState, Generation, StateSource};
use std::sync::Arc;

pub(crate) const TRAFFIC: &str = r#"
zones = [{ name = "shop.example", records = "@ 60 SOA ns h 1 7200 900 86400 60\n@ 60 NS ns\nns 60 A 192.0.2.1" }]
regions = [{ id = "fra" }, { id = "iad" }]
monitors = [{ id = "m", kind = "http" }]
policies = [{ id = "order", filters = [{ kind = "failover", order = ["fra", "iad"], resume = "manual" }] }]
names = [{ name = "db.shop.example", pool = "db", policy = "order" }]
[[pools]]
id = "db"
monitor = "m"
endpoints = [{ id = "f", region = "fra", address = "192.0.2.80" }, { id = "i", region = "iad", address = "192.0.2.81" }]
"#;

pub(crate) fn with_monitor(setting: &str) -> String {
    TRAFFIC.replace(r#""http""#, &format!(r#""http", {setting}"#))
}

fn with_uplink() -> String {
    TRAFFIC.replace(r#"id = "fra""#, r#"id = "fra", uplink = "fra""#)
}

/// Builds a cluster with nodes 1 and 2 in fra, and node 3 in iad. All endpoints are up.
pub(crate) fn two_and_one(generation: Generation, text: &str) -> Bench {
    let mut bench = Bench::new(generation, 3, text);
    bench.state.sites = Arc::new((1..).zip(["fra", "fra", "iad"].map(String::from)).collect());
    bench.tick_ms = 10;
    (1..=3).for_each(|node| bench.vote(node, true, &["f", "i"]));
    bench
}

fn is_up(bench: &Bench, endpoint: &str) -> bool {
    bench.state_of(endpoint).0 == EndpointState::Up
}

#[test]
fn larger_site_outvotes_the_other_only_if_nodes_are_counted() {
    for (generation, quorum, stays_up) in [
        (Generation::NEWEST, "quorum = \"majority\"", true),
        (Generation::NEWEST, "quorum = 2", false),
        (Generation::FIFTEENTH, "quorum = \"majority\"", false),
    ] {
        let mut bench = two_and_one(generation, &with_monitor(quorum));
        (1..=2).for_each(|node| bench.vote(node, false, &["i"]));
        assert_eq!(is_up(&bench, "i"), stays_up, "{generation}, {quorum}");
    }
}

#[test]
fn finishing_the_upgrade_recounts_the_votes() {
    let mut bench = Bench::new(Generation::FIFTEENTH, 5, TRAFFIC);
    // Nodes 4 and 5 have no site, so each is a site of its own.
    bench.state.sites = Arc::new((1..=3).map(|id| (id, "fra".to_owned())).collect());
    (1..=5).for_each(|node| bench.vote(node, node > 3, &["i"]));
    assert!(!is_up(&bench, "i"));
    let raise = SetGeneration { to: Generation::NEWEST };
    bench.done(Command::FinishUpgrade(FinishUpgrade { raise, reason: String::new() }));
    assert!(is_up(&bench, "i"));
}

#[test]
fn silent_site_loses_ties_and_its_old_votes_reverse_nothing() {
    let mut bench = two_and_one(Generation::NEWEST, TRAFFIC);
    bench.vote(3, false, &["f"]);
    bench.done(Command::MarkSilent(MarkSilent { node: 1 }));
    assert!(is_up(&bench, "f"));
    bench.done(Command::MarkSilent(MarkSilent { node: 2 }));
    assert!(!is_up(&bench, "f"));
    // Node 1 returns, but has not probed `f` yet.
    bench.vote(1, true, &["i"]);
    bench.done(Command::MarkSilent(MarkSilent { node: 3 }));
    assert!(!is_up(&bench, "f"));
    bench.vote(1, true, &["f"]);
    assert!(is_up(&bench, "f"));
}

#[test]
fn region_fails_with_its_uplink_unless_it_is_the_last() {
    let mut bench = two_and_one(Generation::NEWEST, &with_uplink());
    let (up, down) = (Some(true), Some(false));
    for (reports, serves) in [
        ([down; 3], true),
        ([down, up, up], true),
        ([None, None, up], true),
        ([down, down, None], true),
        ([down, None, up], false),
    ] {
        bench.state.uplinks = Arc::default();
        for (node, is_up) in (1..).zip(reports) {
            bench.done(Command::ReportUplink(ReportUplink { node, is_up }));
        }
        assert_eq!(
            (is_up(&bench, "f"), bench.state.awaiting_failback.is_empty()),
            (serves, serves),
            "{reports:?}"
        );
    }
    assert_eq!(bench.state_of("f"), (EndpointState::Sick, StateSource::Uplink));
    (1..=3).for_each(|node| bench.vote(node, false, &["i"]));
    assert!(is_up(&bench, "f"));
}

#[test]
fn settled_failover_is_not_reopened() {
    let mut bench = two_and_one(Generation::NEWEST, TRAFFIC);
    let at =
        |at_ms| vec![LocalFailover::new(("db".parse().unwrap(), "fra".parse().unwrap()), at_ms)];
    let mut awaits_after = |kept, overruled| {
        bench.done(Command::RecordFailovers(RecordFailovers { node: 3, kept, overruled }));
        !bench.state.awaiting_failback.is_empty()
    };
    assert!(!awaits_after(Vec::new(), at(500)));
    assert!(!awaits_after(at(600), Vec::new()));
    assert!(awaits_after(at(9_000), Vec::new()));
    assert!(awaits_after(Vec::new(), at(9_500)));
}

#[test]
fn settings_that_hinder_failover_are_named() {
    let state = two_and_one(Generation::NEWEST, TRAFFIC).state;
    let found = |setting| {
        let obstacles = state.site_loss_obstacles(&read(&with_monitor(setting)));
        obstacles.iter().map(|obstacle| format!("{obstacle}.")).collect::<String>()
    };
    assert_eq!(found("quorum = \"any\""), "");
    for (setting, effect) in [
        ("min_vantages = 2", "prevents failover after the loss of site fra."),
        ("min_regions = 2", "prevents failover after the loss of site fra or site iad."),
        ("quorum = \"all\"", "delays failover"),
    ] {
        assert!(found(setting).contains(&format!("{setting} {effect}")), "{}", found(setting));
    }
}

#[test]
fn tie_counts_as_up_once_nothing_else_is() {
    let mut bench = two_and_one(Generation::NEWEST, TRAFFIC);
    (1..=3).for_each(|node| bench.vote(node, false, &["i"]));
    bench.vote(3, true, &["i"]);
    assert!(!is_up(&bench, "i"));
    bench.pass(60_000);
    (1..=3).for_each(|node| bench.vote(node, false, &["f"]));
    assert!(is_up(&bench, "i") && !is_up(&bench, "f"));
}

#[test]
fn lost_uplink_aborts_a_drill_and_prevents_a_drain_of_the_other_region() {
    let mut bench = two_and_one(Generation::NEWEST, &with_uplink());
    bench.done(Command::StartDrill(drill("iad")));
    bench.pass(4_000);
    for node in 1..=3 {
        bench.done(Command::ReportUplink(ReportUplink { node, is_up: Some(node == 3) }));
    }
    assert!(bench.state.drills.running.is_empty() && is_up(&bench, "i") && !is_up(&bench, "f"));
    assert_eq!(bench.refused(drain(region("iad"))).0, crate::RefusalCode::SafetyRule);
}
