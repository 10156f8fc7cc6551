//! Tests for each kind of safety rule.

use super::{Rule, SetRule};
use crate::bench::{
    Bench, clear, drain, endpoint, golden, in_pool, overriding, put, region, rule, set_override,
    user, weigh,
};
use crate::drill::StopDrill;
use crate::{Command, Generation, Grant, OverrideKind, Proof, Proposal, RefusalCode, Role, State};
use gslb_model::limits::{RULE_REGIONS_MAX, RULES_MAX};
use gslb_test_traffic::TrafficFile;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.region("fra");
    file.region("iad");
    file.region("sin");
    file.monitor("m", "tcp").port(80);
    file.pool("web").monitor("m");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.endpoint("i1", "iad").address("192.0.2.3");
    file.endpoint("s1", "sin").address("192.0.2.4");
    file.finish()
}

/// Returns a zone and a steered name that uses the pool.
fn zone_and_name() -> String {
    let mut file = TrafficFile::default();
    file.zone("g.example").records(
        "@ 60 SOA ns1 host 1 3600 600 86400 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 192.0.2.53\n",
    );
    file.name("www.g.example", "web");
    file.finish()
}

fn cluster() -> Bench {
    Bench::new(Generation::NEWEST, 1, &traffic_file())
}

impl Bench {
    /// Asserts that a safety rule refuses the proposal and that the state is unchanged.
    fn assert_blocked(&mut self, proposal: impl Into<Proposal>, reason: &str) {
        self.refused_because(proposal, RefusalCode::SafetyRule, reason);
    }

    fn rule(&mut self, text: &str) {
        self.done(rule("r", Some(text)));
    }
}

fn drill(id: &str) -> Command {
    Command::StartDrill(crate::bench::drill(id))
}

#[test]
fn region_count_rules_cover_every_kind_of_removal() {
    let gone = traffic_file().replace("region = \"iad\"", "region = \"sin\"");
    let no_share = "id = \"web\"\nweights = { fra = 3, iad = 0, sin = 1 }";
    let no_share = traffic_file().replace("id = \"web\"", no_share);
    for out in [
        drain(region("iad")),
        set_override(region("iad"), OverrideKind::ForceDown, 60_000),
        drain(in_pool("web", "iad")),
        set_override(endpoint("i1"), OverrideKind::ForceDown, 60_000),
        weigh("iad", 0),
        drill("iad"),
        put(&gone),
        put(&no_share),
    ] {
        for first in [drain(region("fra")), drill("fra")] {
            for text in ["at-least 2 of fra,iad,sin", "never-together fra,iad"] {
                let mut bench = cluster();
                bench.rule(text);
                bench.done(first.clone());
                // Skip pairs of drills, because the running drill blocks the second one regardless of the rule.
                if matches!((&first, &out), (Command::StartDrill(_), Command::StartDrill(_))) {
                    continue;
                }
                bench.assert_blocked(out.clone(), "would be left enabled");
            }
        }
    }
}

#[test]
fn region_count_rules_apply_per_pool() {
    let mut file = TrafficFile::extending(traffic_file());
    file.pool("mail");
    file.endpoint("m1", "fra").address("192.0.2.11");
    file.endpoint("m2", "iad").address("192.0.2.12");
    let mut bench = cluster();
    bench.done(put(&file.finish()));
    bench.rule("never-together fra,iad");
    bench.done(drain(in_pool("web", "fra")));
    bench.assert_blocked(drain(in_pool("web", "iad")), "in pool web 0 of 2 regions would be left");
    // Draining region `iad` in pool `mail` is allowed, because region `fra` is still enabled in that pool.
    bench.done(drain(in_pool("mail", "iad")));
}

#[test]
fn removing_last_region_requires_override() {
    let mut bench = cluster();
    bench.done(put(&format!("{}{}", traffic_file(), zone_and_name())));
    bench.done(drain(region("fra")));
    bench.vote(1, false, &["i1"]);
    let force_down = set_override(endpoint("s1"), OverrideKind::ForceDown, 60_000);
    for out in [&drain(region("sin")), &force_down] {
        bench.assert_blocked(out, "pool web would have no region left that is up");
    }
    // A region of weight 0 was deliberately given no traffic, so it must not silently receive all of it.
    bench.assert_blocked(weigh("sin", 0), "pool web would have only regions of weight 0 left");
    bench.done(overriding("INC-1", drain(region("sin"))));
    // No region is up any more, so forcing an endpoint down makes nothing worse and is allowed.
    bench.done(force_down);
}

#[test]
fn forced_up_region_counts_as_last_region() {
    let mut bench = cluster();
    bench.done(put(&format!("{}{}", traffic_file(), zone_and_name())));
    for endpoint in ["f1", "i1", "s1"] {
        bench.vote(1, false, &[endpoint]);
    }
    // The operator forces up a healthy region whose probes are blocked.
    bench.done(set_override(region("sin"), OverrideKind::ForceUp, 60_000));
    bench.assert_blocked(drain(region("sin")), "pool web would have no region left that is up");
    bench.done(clear(region("sin")));
}

#[test]
fn observed_failures_bypass_rules_but_count_later() {
    let mut bench = cluster();
    bench.rule("at-least 2 of fra,iad,sin");
    bench.vote(1, false, &["f1"]);
    bench.vote(1, false, &["i1"]);
    assert!(!bench.state.is_enabled(&"iad".parse().unwrap()));
    // An already violated rule blocks only changes that make the violation worse.
    bench.assert_blocked(drain(region("sin")), "0 of 3 regions would be left enabled (none)");
    bench.done(drain(region("iad")));
    bench.done(weigh("fra", 50));
    bench.done(clear(region("iad")));
}

#[test]
fn weight_step_rule_covers_commands_and_configs() {
    let mut bench = cluster();
    bench.rule("max-weight-step 30 of fra,iad");
    bench.done(weigh("fra", 70));
    bench.assert_blocked(weigh("fra", 39), "the weight of fra would go from 70 to 39");
    bench.done(weigh("fra", 40));
    bench.done(weigh("sin", 1_000));
    let heavier = traffic_file().replace("id = \"iad\"", "id = \"iad\"\nweight = 131");
    bench.assert_blocked(put(&heavier), "the weight of iad would go from 100 to 131");
    bench.done(put(&heavier.replace("131", "130")));
}

#[test]
fn freeze_blocks_changes_but_allows_drill_stop() {
    let mut bench = cluster();
    bench.done(drill("fra"));
    bench.rule("freeze 5000/9000");
    bench.now_ms = 5_000;
    // The next log entry executes the drill steps that are due.
    bench.vote(1, true, &["s1"]);
    let changed = put(&traffic_file().replace("80", "81"));
    for change in [weigh("iad", 5), drain(region("iad")), changed.clone()] {
        bench.assert_blocked(change, "changes are frozen at this time");
    }
    let Command::PutConfig(mut meant) = changed else { unreachable!() };
    (meant.reason, meant.overrules) = ("INC-1".to_owned(), true);
    bench.done(Command::PutConfig(meant));
    bench.vote(1, true, &["i1"]);
    bench.done(Command::StopDrill(StopDrill { id: 1, ramp: false, reason: String::new() }));
    bench.now_ms = 9_000;
    bench.done(weigh("iad", 5));
}

#[test]
fn safety_override_needs_admin_and_audited_reason() {
    let mut bench = cluster();
    bench.rule("at-least 3 of fra,iad,sin");
    let overrule = |reason: &str| overriding(reason, drain(region("fra")));
    bench.done_as(Proof::AdminCertificate, "root", user("ann", Grant::new(Role::Operator)));
    for (command, code) in [
        (overrule("INC-1"), RefusalCode::Forbidden),
        (rule("x", Some("max-weight-step 5")).into(), RefusalCode::Forbidden),
        (drain(region("fra")).into(), RefusalCode::SafetyRule),
    ] {
        assert_eq!(bench.refused_as(Proof::UserCertificate, "ann", command).0, code);
    }
    let (code, _) = bench.refused_as(Proof::Node, "ann", overrule(" "));
    assert_eq!(code, RefusalCode::Invalid);
    bench.done_as(Proof::Node, "ann", overrule("INC-1"));
    let entry = bench.last_audit_entry();
    assert_eq!(entry.change, "drain region fra, with --override-safety");
    assert_eq!(entry.reason, "INC-1");
}

#[test]
fn rules_round_trip_and_errors_explain_syntax() {
    for text in [
        "at-least 2 of fra,iad,sin",
        "never-together fra,iad",
        "max-weight-step 5",
        "max-weight-step 1000 of fra",
        "freeze fri 16:00-mon 06:00 +01:00",
        "freeze 5/6",
        "at-least 2 of sites FRA 1,iad,sin",
        "never-together sites fra,iad",
    ] {
        assert_eq!(text.parse::<Rule>().unwrap().to_string(), text);
    }
    let spaced: Rule = " at-least  2 of fra, iad".trim().parse().unwrap();
    assert_eq!(spaced.to_string(), "at-least 2 of fra,iad");
    assert_eq!(
        "freeze sat 00:00-mon 00:00".parse::<Rule>().unwrap().to_string(),
        "freeze sat 00:00-mon 00:00 +00:00"
    );
    for (text, reason) in [
        ("", "expected `at-least"),
        ("at-least 3 of fra,iad", "1 to 2 for these regions, not 3"),
        ("at-least 0 of fra,iad", "1 to 2 for these regions, not 0"),
        ("at-least x of fra", "is not a number"),
        ("at-least 2", "expected `at-least"),
        ("never-together fra", "two regions or more"),
        ("never-together fra,", "an identifier is"),
        ("max-weight-step 0", "1 to 1000"),
        ("max-weight-step 1001", "1 to 1000"),
        ("freeze 6/6", "ends after it begins"),
        ("freeze fri-mon", "expected a day and a time"),
        ("freeze fri 16:00-mon 06:00 +99:00", "expected a distance from UTC"),
        ("sometimes", "expected `at-least"),
        ("at-least 3 of sites FRA,iad", "1 to 2 for these sites, not 3"),
        ("never-together sites fra", "two sites or more"),
        ("freeze sites fra", "expected `at-least"),
    ] {
        let error = text.parse::<Rule>().unwrap_err();
        assert!(error.contains(reason), "{text:?}: {error}");
    }
    let many = |count: usize| {
        let regions: Vec<String> = (0..count).map(|n| format!("r{n}")).collect();
        format!("max-weight-step 5 of {}", regions.join(",")).parse::<Rule>()
    };
    assert!(many(RULE_REGIONS_MAX).is_ok() && many(RULE_REGIONS_MAX + 1).is_err());
}

#[test]
fn rules_are_set_removed_and_limited() {
    let mut bench = cluster();
    let step = |name: &str, text| rule(name, Some(text));
    let nowhere = step("r", "never-together fra,nowhere");
    assert_eq!(bench.refused(nowhere).0, RefusalCode::NotFound);
    for number in 0..RULES_MAX {
        bench.done(step(&number.to_string(), "max-weight-step 5"));
    }
    assert_eq!(bench.refused(step("r", "max-weight-step 5")).0, RefusalCode::Limit);
    bench.done(step("0", "max-weight-step 6"));
    let no_reason = SetRule { name: "0".to_owned(), rule: None, reason: String::new() };
    assert_eq!(bench.refused(Command::SetRule(no_reason)).0, RefusalCode::Invalid);
    assert_eq!(bench.refused(rule("none", None)).0, RefusalCode::NotFound);
    bench.done(rule("0", None));
    let entry = bench.last_audit_entry();
    assert_eq!((entry.change.as_str(), entry.after.as_str()), ("rule remove 0", "none"));
    assert!(entry.before.contains("max-weight-step 6"), "{}", entry.before);
    let back = State::decode(&bench.state.encode()).unwrap();
    assert_eq!(back, bench.state);
}

#[test]
fn the_bytes_of_the_command_are_golden() {
    let golden = |text, body: &[u8]| golden(rule("r", Some(text)), 89, body);
    golden("at-least 1 of fra", b"\x01r\x01\x00\x01\x01\x03fra\x05CHG-1");
    golden("never-together fra,iad", b"\x01r\x01\x01\x02\x03fra\x03iad\x05CHG-1");
    golden("max-weight-step 5", b"\x01r\x01\x02\x05\x00\x05CHG-1");
    golden("freeze 5/6", b"\x01r\x01\x03\x01\x05\x06\x05CHG-1");
    let weekly = b"\x01r\x01\x03\x00\x00\xe0\xd4\x03\x78\x05CHG-1";
    golden("freeze mon 00:00-mon 00:01 +01:00", weekly);
}
