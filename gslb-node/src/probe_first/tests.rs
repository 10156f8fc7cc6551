//! Tests of the selection of probes and of the judgement of their results, without a network.

use super::changed::Subject;
use super::examine::Plan;
use super::findings::{Findings, RESULTS_LISTED_MAX};
use super::round::{Probed, Round, Votes};
use super::routes::count_missing_routes;
use super::sample::{PER_ADDRESS_MAX, PER_GROUP_MAX, PROBES_MAX};
use super::{Mode, Proposed};
use crate::hosts::Lookups;
use crate::probe::{Outcome, parse_config};
use gslb_model::document::has_secrets;
use gslb_state::command::{PutConfig, SetOverride};
use gslb_state::health::FirstProbes;
use gslb_state::{
    Command, Generation, Grant, Health, OverrideKind, OverrideTarget, ProbingNode, Role, State,
    Vote,
};
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeSet;
use std::sync::Arc;

/// In these tests, the addresses in 203.0.113.0/24 and 2001:db8:dead::/48 fail their probes, and all others pass.
fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("x.example").records(
        "@ 60 SOA ns1 h 1 60 60 60 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n\
         old 60 A 192.0.2.80\n\
         lb 60 A 192.0.2.81\n\
         shop 60 CNAME www\n",
    );
    file.region("fra");
    file.region("iad");
    file.monitor("m", "http")
        .path("/up")
        .timeout("2s")
        .strings("headers", ["authorization: s3cret"]);
    file.pool("web").monitor("m");
    file.endpoint("fra-4", "fra").address("198.51.100.1");
    file.endpoint("fra-6", "fra").address("2001:db8::1");
    file.endpoint("iad-4", "iad").address("198.51.100.2");
    file.policy("p").string("all_down", "all");
    file.name("www.x.example", "web").policy("p");
    file.finish()
}

fn with_dead_pool() -> String {
    let mut file = TrafficFile::extending(traffic_file());
    file.pool("new").monitor("m");
    file.endpoint("n", "fra").address("203.0.113.9");
    file.name("new.x.example", "new");
    file.finish()
}

/// Returns a state in which the endpoints in `down` have failed their probes, and all others have passed.
fn serving(text: &str, down: &[&str]) -> State {
    let config = parse_config(text);
    let mut state =
        State { generation: Generation::NEWEST, config: Arc::clone(&config), ..State::default() };
    for (_, endpoint) in config.endpoints().filter(|(pool, _)| pool.monitor.is_some()) {
        let health = Health::new(!down.contains(&endpoint.id.as_str()), 1);
        Arc::make_mut(&mut state.health).agreed.insert(endpoint.id.clone(), health);
    }
    state
}

fn plan(before: &State, text: &str, mode: Mode) -> Option<Plan> {
    let grant = Grant::new(Role::Admin);
    let (before, put) = (Arc::new(before.clone()), PutConfig::new(parse_config(text)));
    Plan::new(Proposed { before, put, grant, lookups: Lookups::default(), mode })
}

fn sample(before: &State, text: &str, mode: Mode) -> Vec<Subject> {
    plan(before, text, mode).map(|plan| plan.sample).unwrap_or_default()
}

fn findings_with(before: &State, text: &str, fails: impl Fn(&str) -> bool) -> Findings {
    findings_from(before, text, |address| match fails(address) {
        true => vec![Outcome::Failed("refused".to_owned())],
        false => vec![Outcome::Passed("200".to_owned())],
    })
}

/// Returns the findings of a change. `outcomes` returns the results of the nodes 1, 2 and so on for an address.
fn findings_from(before: &State, text: &str, outcomes: impl Fn(&str) -> Vec<Outcome>) -> Findings {
    let Some(mut plan) = plan(before, text, Mode::Commit) else { return Findings::default() };
    let probe = |subject: Subject| {
        let mut votes = Votes::default();
        for (node, outcome) in (1..).zip(outcomes(&subject.job.targets[0].address.to_string())) {
            votes.add(node, outcome);
        }
        Probed { subject, votes }
    };
    let probed = std::mem::take(&mut plan.sample).into_iter().map(probe).collect();
    let mut round = Round { probed, ..Round::default() };
    count_missing_routes(before, &mut round);
    let observed = plan.observed(&round);
    let failing = plan.failing_names(&observed);
    Findings::new(&plan, round, &observed, failing)
}

fn findings(before: &State, text: &str) -> Findings {
    findings_with(before, text, |address| {
        address.contains("203.0.113.") || address.contains("dead")
    })
}

/// Returns the names that a change would break, or an empty string.
fn broken(before: &State, text: &str) -> String {
    let violation = findings(before, text).violation.unwrap_or_default();
    violation.replace("this change leaves ", "").replace(" with only failing endpoints", "")
}

/// Returns the file with `pools` more pools, each with `size` endpoints in one region and a steered name.
fn with_pools(pools: usize, size: usize, address: impl Fn(usize) -> String) -> String {
    let mut file = TrafficFile::extending(traffic_file());
    for pool in 0..pools {
        file.pool(format!("p{pool}")).monitor("m");
        for number in pool * size..(pool + 1) * size {
            file.endpoint(format!("e{number}"), "fra").address(address(number));
        }
        file.name(format!("p{pool}.x.example"), format!("p{pool}"));
    }
    file.finish()
}

#[test]
fn only_new_or_stricter_probes_are_sent() {
    let by_name =
        traffic_file().replace("\"198.51.100.2\"", "\"198.51.100.2\"\nprobe = \"lb.x.example\"");
    let before = serving(&by_name, &[]);
    for (from, to, expected) in [
        ("198.51.100.1", "198.51.100.7", &["fra-4"][..]),
        ("192.0.2.81", "192.0.2.82", &["iad-4"]),
        ("/up", "/ready", &["fra-4", "fra-6", "iad-4"]),
        ("\"2s\"", "\"1s\"", &["fra-4", "fra-6", "iad-4"]),
        ("\"2s\"", "\"3s\"", &[]),
        ("timeout", "interval = \"20s\"\ntimeout", &[]),
        ("id = \"fra-4\"", "id = \"fra-4\"\nweight = 5", &[]),
        ("192.0.2.80", "192.0.2.90", &[]),
        ("monitor = \"m\"", "", &[]),
    ] {
        let sample = sample(&before, &by_name.replace(from, to), Mode::Commit);
        let ids: BTreeSet<&str> = sample.iter().map(|it| it.endpoint.id.as_str()).collect();
        assert_eq!(Vec::from_iter(ids), expected, "{to}");
    }
}

#[test]
fn names_that_do_not_work_yet_are_not_delayed_or_refused() {
    assert!(sample(&State::default(), &traffic_file(), Mode::Commit)[0].job.is_brief);
    assert_eq!(sample(&State::default(), &traffic_file(), Mode::ProbingPreview).len(), 3);
    let (before, text) = (serving(&traffic_file(), &[]), with_dead_pool());
    assert!(sample(&before, &text, Mode::Commit)[0].job.is_brief);
    let found = findings(&before, &text);
    assert_eq!((found.violation, found.first_probes), (None, FirstProbes::Done(Vec::new())));
    let down = serving(&traffic_file(), &["fra-4", "fra-6", "iad-4"]);
    assert_eq!(broken(&down, &traffic_file().replace("198.51.100.", "203.0.113.")), "");
}

#[test]
fn first_apply_commits_its_results_only_if_all_endpoints_pass() {
    let found = findings(&State::default(), &traffic_file());
    assert!(matches!(&found.first_probes, FirstProbes::Done(all) if all.len() == 3), "{found:?}");
    let found = findings(&State::default(), &with_dead_pool());
    assert_eq!((found.first_probes, found.violation), (FirstProbes::NotNeeded, None));
    assert!(found.report.is_none());
    for (size, is_probed) in [(PROBES_MAX - 3, true), (PROBES_MAX - 2, false)] {
        let text = with_pools(size, 1, |n| format!("10.0.{}.{}", n / 250, n % 250 + 1));
        assert_eq!(plan(&State::default(), &text, Mode::Commit).is_some(), is_probed);
    }
}

#[test]
fn names_are_judged_by_address_family() {
    let before = serving(&traffic_file(), &[]);
    for (from, to, expected) in [
        ("198.51.100.", "203.0.113.", "www.x.example (A)"),
        ("2001:db8::", "2001:db8:dead::", "www.x.example (AAAA)"),
        ("198.51.100.1", "203.0.113.1", ""),
        ("198.51.100.", "192.0.2.", ""),
    ] {
        assert_eq!(broken(&before, &traffic_file().replace(from, to)), expected, "{to}");
    }
    let dead_v6 = traffic_file().replace("2001:db8::", "2001:db8:dead::");
    assert_eq!(broken(&serving(&traffic_file(), &["fra-6"]), &dead_v6), "");
    let only_v4 = serving(&traffic_file().replace("2001:db8::1", "198.51.100.3"), &[]);
    assert_eq!(broken(&only_v4, &dead_v6), "www.x.example (AAAA)");
}

#[test]
fn committed_failures_and_drains_count() {
    let text = traffic_file().replace("198.51.100.1", "203.0.113.1");
    assert_eq!(broken(&serving(&traffic_file(), &["iad-4"]), &text), "www.x.example (A)");
    let target = OverrideTarget::Region("iad".parse().unwrap());
    let drain = SetOverride {
        target,
        kind: OverrideKind::Drain,
        reason: "test".into(),
        for_ms: Some(60_000),
    };
    let drained = serving(&traffic_file(), &[]).dry_run(Command::SetOverride(drain)).unwrap();
    assert_eq!(broken(&drained, &text), "www.x.example (A)");
    // Moving a name to a pool that is known to be down needs no probe.
    let text = with_dead_pool();
    let found =
        findings(&serving(&text, &["n"]), &text.replace("pool = \"web\"", "pool = \"new\""));
    assert!(found.violation.is_some());
    assert!(found.report.unwrap().results[0].reason.ends_with("(already down)"));
}

#[test]
fn static_names_and_aliases_are_protected() {
    let (before, text) = (serving(&traffic_file(), &[]), with_dead_pool());
    let steered = text.replace("old 60 A 192.0.2.80\n", "").replace("new.x.", "old.x.");
    assert_eq!(broken(&before, &steered), "old.x.example (A)");
    assert_eq!(broken(&before, &text.replace("CNAME www", "CNAME new")), "shop.x.example (A)");
}

#[test]
fn dead_fallback_is_refused_only_while_it_is_served() {
    let with_fallback = |address: &str| {
        traffic_file().replace("2001:db8::1", "198.51.100.3").replace(
            "all_down = \"all\"",
            &format!("all_down = \"fallback\"\nfallback = [\"{address}\"]"),
        )
    };
    let (good, dead) = (with_fallback("192.0.2.99"), with_fallback("203.0.113.99"));
    let before = serving(&good, &[]);
    assert!(!has_secrets(&sample(&before, &dead, Mode::Commit)[0].job.targets[0].monitor));
    let found = findings(&before, &dead);
    assert_eq!(found.violation, None);
    assert_eq!(
        found.report.unwrap().result_lines(),
        ["fallback 203.0.113.99 of pool web fails: refused"]
    );
    assert_eq!(broken(&serving(&good, &["fra-4", "fra-6", "iad-4"]), &dead), "www.x.example (A)");
    assert_eq!(broken(&before, &good.replace("198.51.100.", "203.0.113.")), "www.x.example (A)");
}

#[test]
fn broken_monitor_is_left_to_the_brake() {
    let found = findings_with(
        &serving(&traffic_file(), &[]),
        &traffic_file().replace("/up", "/typo"),
        |_| true,
    );
    assert!(found.violation.unwrap().contains("www.x.example (A, AAAA)"));
    assert_eq!(found.first_probes, FirstProbes::Done(Vec::new()));
}

#[test]
fn preview_sends_stored_secrets_only_to_known_addresses() {
    let text = traffic_file().replace("/up", "/ready").replace("198.51.100.1", "198.51.100.7");
    let with_secrets = |mode| {
        let mut sample = sample(&serving(&traffic_file(), &[]), &text, mode);
        sample.retain(|subject| has_secrets(&subject.job.targets[0].monitor));
        sample.iter().map(|subject| subject.endpoint.id.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(with_secrets(Mode::ProbingPreview), ["fra-6", "iad-4"]);
    assert_eq!(with_secrets(Mode::Commit).len(), 3);
    assert!(sample(&serving(&traffic_file(), &[]), &text, Mode::Preview).is_empty());
}

#[test]
fn sample_is_bounded() {
    let before = serving(&traffic_file(), &[]);
    let distinct = |number: usize| format!("10.0.{}.{}", number / 250, number % 250 + 1);
    for extra in [0, 1] {
        let size = |text: String| sample(&before, &text, Mode::Commit).len();
        assert_eq!(size(with_pools(1, PER_GROUP_MAX + extra, distinct)), PER_GROUP_MAX);
        assert_eq!(size(with_pools(PROBES_MAX + extra, 1, distinct)), PROBES_MAX);
        assert_eq!(
            size(with_pools(PER_ADDRESS_MAX + extra, 1, |_| "10.0.0.1".into())),
            PER_ADDRESS_MAX
        );
    }
    let spread = sample(&before, &with_pools(100, 20, distinct), Mode::Commit);
    assert_eq!(spread.iter().map(|subject| &subject.pool).collect::<BTreeSet<_>>().len(), 100);
}

#[test]
fn failed_sample_stands_for_its_group() {
    for (size, unlisted) in [(RESULTS_LISTED_MAX, 0), (RESULTS_LISTED_MAX + 1, 1), (40, 12)] {
        let file = |prefix: &str| with_pools(1, size, |number| format!("{prefix}.{}", number + 1));
        let found = findings(&serving(&file("10.0.0"), &[]), &file("203.0.113"));
        assert!(found.violation.unwrap().contains("p0.x.example (A)"));
        let report = found.report.unwrap();
        assert_eq!(
            (report.changed, report.results.len(), report.unlisted),
            (size, RESULTS_LISTED_MAX, unlisted)
        );
    }
}

#[test]
fn missing_route_fails_a_new_address_of_a_reached_family() {
    // Node 1 passes a probe over IPv4, and none over IPv6.
    let mut before = serving(&traffic_file(), &[]);
    let health = Arc::make_mut(&mut before.health);
    health
        .probing_nodes
        .insert(1, ProbingNode { incarnation: 1, seq: 1, live: true, is_silent: false });
    let vote = Vote {
        up: true,
        since_ms: 1,
        reason: "200".to_owned(),
        is_confirmed: false,
        is_old: false,
        degraded: None,
        has_reply: false,
    };
    health.votes.insert("fra-4".parse().unwrap(), [(1, vote)].into_iter().collect());
    let no_route = || Outcome::NoRoute("Network is unreachable".to_owned());
    let mistyped = traffic_file().replace("198.51.100.", "198.15.100.");
    for (text, failed, is_refused) in [
        (mistyped.clone(), 2, true),
        (traffic_file().replace("198.51.100.1", "198.15.100.1"), 1, false),
        (with_dead_pool(), 1, false),
        (traffic_file().replace("2001:db8::1", "2001:db8::2"), 0, false),
        (traffic_file().replace("/up", "/ready"), 0, false),
    ] {
        let found = findings_from(&before, &text, |_| vec![no_route()]);
        assert_eq!(found.violation.is_some(), is_refused, "{text}");
        let FirstProbes::Done(verdicts) = found.first_probes else { panic!("{text}") };
        assert_eq!(verdicts.len(), failed, "{text}");
        assert!(verdicts.iter().all(|it| it.is_unroutable && it.failed.nodes == [1]));
    }
    // An address that another node reaches is correct.
    let found =
        findings_from(&before, &mistyped, |_| vec![no_route(), Outcome::Passed("200".to_owned())]);
    assert_eq!(found.report.unwrap().passed, 2);
}

#[test]
fn cname_is_reported_with_the_families_of_its_target() {
    let text = with_dead_pool().replace("address = \"203.0.113.9\"", "alias = \"lb.x.example\"");
    let dead = text.replace("192.0.2.81", "203.0.113.81");
    assert_eq!(broken(&serving(&text, &[]), &dead), "new.x.example (A)");
}

#[test]
fn fenced_clients_are_judged_by_their_own_regions() {
    let fence =
        r#"filters = [{ kind = "fence", rules = [{ country = "US", regions = ["iad"] }] }]"#;
    for all_down in ["all", "nodata", "servfail"] {
        let text = traffic_file()
            .replace("all_down = \"all\"", &format!("all_down = {all_down:?}\n{fence}"));
        let before = serving(&text, &[]);
        assert_eq!(broken(&before, &text.replace("198.51.100.1", "203.0.113.1")), "");
        let found = broken(&before, &text.replace("198.51.100.2", "203.0.113.2"));
        assert!(found.ends_with("for clients in country US)"), "{all_down}: {found}");
    }
}

/// Returns a file whose name gets only `db-fra`, at 192.0.2.1: as the first region of a failover, or as the leader.
fn database(is_elected: bool, path: &str) -> String {
    let mut file = TrafficFile::extending(traffic_file());
    file.monitor("role", "http").path(path);
    file.pool("db").monitor("role").string("expect", if is_elected { "one" } else { "any" });
    file.endpoint("db-fra", "fra").address("192.0.2.1");
    file.endpoint("db-iad", "iad").address("192.0.2.2");
    if is_elected {
        file.name("db.x.example", "db");
    } else {
        file.policy("first").raw(r#"filters = [{ kind = "failover", order = ["fra", "iad"] }]"#);
        file.name("db.x.example", "db").policy("first");
    }
    file.finish()
}

fn with_leader() -> State {
    let mut state = serving(&database(true, "/primary"), &[]);
    state.record_first_result(&"db-fra".parse().unwrap(), true);
    state
}

/// Returns the findings of a change after which only the servers with these addresses pass.
fn findings_if_leading(before: &State, text: &str, passing: &[&str]) -> Findings {
    findings_with(before, text, |address| {
        !passing.iter().any(|host| address.starts_with(&format!("{host}:")))
    })
}

#[test]
fn new_check_must_pass_the_server_that_clients_get() {
    let text = database(true, "/leader");
    for before in [with_leader(), serving(&database(false, "/up"), &[])] {
        for (passing, is_refused) in [
            (&["192.0.2.1"][..], false),
            (&["192.0.2.1", "192.0.2.2"], false),
            (&["192.0.2.2"], true),
            (&[], true),
        ] {
            let found = findings_if_leading(&before, &text, passing);
            assert_eq!(found.violation.is_some(), is_refused, "{passing:?}: {found:?}");
            assert_eq!(found.lost_regions, None);
            assert_eq!(found.report.unwrap().results.is_empty(), !is_refused, "{passing:?}");
        }
    }
}

#[test]
fn endpoints_of_an_election_can_be_renamed() {
    for id in ["db-fra", "db-iad"] {
        let text = database(true, "/primary").replace(id, "db-new");
        let found = findings_if_leading(&with_leader(), &text, &["192.0.2.1"]);
        assert_eq!((found.violation, found.lost_regions), (None, None), "{id}");
        assert!(found.report.unwrap().results.is_empty(), "{id}");
    }
}

#[test]
fn mistyped_address_is_refused_only_for_the_leader() {
    for (address, is_refused) in [("\"192.0.2.1\"", true), ("\"192.0.2.2\"", false)] {
        let text = database(true, "/primary").replace(address, "\"192.0.2.9\"");
        let found = findings_if_leading(&with_leader(), &text, &["192.0.2.1"]);
        assert_eq!(found.violation.is_some(), is_refused, "{address}");
        assert_eq!(found.report.unwrap().failed, 1);
    }
}

#[test]
fn new_and_leaderless_pools_are_not_refused() {
    for before in [traffic_file(), database(true, "/primary")] {
        let found = findings_if_leading(&serving(&before, &[]), &database(true, "/leader"), &[]);
        assert_eq!((found.violation, found.lost_regions), (None, None));
        assert_eq!(found.report.unwrap().failed, 2);
    }
}

#[test]
fn region_without_verdicts_is_not_protected() {
    let text = traffic_file().replace("198.51.100.2", "203.0.113.2");
    let mut before = serving(&traffic_file(), &[]);
    assert!(findings(&before, &text).lost_regions.unwrap().ends_with("iad in pool web"));

    before.health = Arc::default();
    assert_eq!(findings(&before, &text).lost_regions, None);
}
