//! Tests for overrides by address.

use super::{AddressAction, AddressRange, OverrideAddresses};
use crate::bench::{Bench, drain, endpoint, golden, overriding, read, region, set_override, user};
use crate::history::RevertTarget;
use crate::{
    Command, Generation, Grant, LastChange, OverrideKind, Proof, Proposal, RefusalCode, Revert,
    Revision, Role, State,
};
use gslb_model::limits::OVERRIDES_MAX;
use gslb_test_traffic::TrafficFile;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("a.example").records(
        "@ 60 SOA ns1 hostmaster 10 3600 600 86400 60\n\
         @ 60 NS ns1\n\
         ns1 60 A 203.0.113.53\n\
         one 60 A 203.0.113.1\n\
         one 60 AAAA 2001:db8:3::1\n\
         two 60 A 203.0.113.1\n\
         two 60 A 203.0.113.2\n",
    );
    file.region("fra");
    file.region("iad");
    file.region("sin");
    file.pool("web");
    file.endpoint("w1", "fra").address("192.0.2.1");
    file.endpoint("w2", "fra").address("192.0.2.2");
    file.endpoint("w3", "iad").address("198.51.100.1");
    file.endpoint("w6", "fra").address("2001:db8:1::1");
    file.pool("api");
    file.endpoint("a1", "sin").address("192.0.2.1");
    file.endpoint("a3", "iad").address("198.51.100.1");
    file.pool("hosts");
    file.endpoint("h1", "fra").alias("one.a.example");
    file.endpoint("h2", "iad").alias("two.a.example");
    file.policy("sorry").string("all_down", "fallback").strings("fallback", ["192.0.2.77"]);
    file.name("www.a.example", "web");
    file.name("api.a.example", "api");
    file.finish()
}

const DRAIN: AddressAction = AddressAction::Set { kind: OverrideKind::Drain, for_ms: Some(60_000) };

fn cluster() -> Bench {
    Bench::new(Generation::NEWEST, 1, &traffic_file())
}

fn in_pool(range: &str, pool: Option<&str>, action: AddressAction) -> Command {
    let (range, pool) = (range.parse().unwrap(), pool.map(|id| id.parse().unwrap()));
    Command::OverrideAddresses(OverrideAddresses {
        range,
        pool,
        action,
        reason: "x".to_owned(),
        app: None,
    })
}

fn at(range: &str, action: AddressAction) -> Command {
    in_pool(range, None, action)
}

fn undo(revision: Revision) -> Command {
    let to = RevertTarget::Undo(revision);
    Command::Revert(Revert { to, expect: None, reason: String::new(), overrules: false })
}

/// Returns the targets of all overrides, without the word "endpoint".
fn overridden(bench: &Bench) -> String {
    let targets: Vec<String> = bench.state.overrides.keys().map(ToString::to_string).collect();
    targets.join(" ").replace("endpoint ", "")
}

#[test]
fn range_covers_its_endpoints_in_all_pools_and_regions() {
    for (range, pool, expected) in [
        ("192.0.2.1", None, "a1 w1"),
        ("::ffff:192.0.2.1", None, "a1 w1"),
        ("192.0.2.1", Some("web"), "w1"),
        ("192.0.2.0/24", None, "a1 w1 w2"),
        ("[2001:DB8:1::1]", None, "w6"),
        ("2001:db8::/32", None, "h1 w6"),
        ("203.0.113.1", None, "h1"),
        ("203.0.113.0/30", None, "h1 h2"),
    ] {
        let mut bench = cluster();
        bench.done(in_pool(range, pool, DRAIN));
        assert_eq!(overridden(&bench), expected, "{range}");
        assert!(bench.state.is_up_to_date());
        bench.done(in_pool(range, pool, AddressAction::Clear));
        assert_eq!(overridden(&bench), "", "{range}");
    }
}

#[test]
fn alias_to_a_steered_name_matches_by_its_pools() {
    let nested = r#"
[[pools]]
id = "outer"
endpoints = [{ id = "o1", region = "fra", alias = "inner.a.example" }]

[[names]]
name = "inner.a.example"
pool = "api"
policy = "sorry"
"#;
    let bench = Bench::new(Generation::NEWEST, 1, &(traffic_file() + nested));
    let is_covered = |range: &str| {
        let found =
            bench.state.endpoints_at(range.parse().unwrap(), Some(&"outer".parse().unwrap()));
        found.iter().any(|found| found.is_covered())
    };
    assert!(is_covered("192.0.0.0/4"), "the range has both endpoints of the name");
    assert!(!is_covered("192.0.2.0/24"), "one endpoint is outside the range");
    assert!(!is_covered("192.0.2.77"), "the fallback does not count");
}

#[test]
fn drained_range_misses_only_the_endpoints_that_a_file_adds_to_it() {
    let added = format!(
        "{}\n[[pools]]\nid = 'new'\nendpoints = [{{ id = 'n1', region = 'iad', address = '192.0.2.9' }}]\n",
        traffic_file()
    );
    let moved = traffic_file().replace("198.51.100.1", "192.0.2.9");
    let renamed = traffic_file().replace("\"w2\"", "\"w9\"");
    let force_up = AddressAction::Set { kind: OverrideKind::ForceUp, for_ms: Some(60_000) };
    let network = "192.0.2.0/24";

    for (commands, file, expected) in [
        (vec![at(network, DRAIN)], added.clone(), "n1"),
        (vec![at(network, DRAIN)], moved, "a3, w3"),
        (vec![at(network, DRAIN)], renamed.clone(), "w9"),
        (vec![at(network, DRAIN)], added.replace("192.0.2.9", "192.0.3.9"), ""),
        (vec![at(network, DRAIN)], traffic_file().replace("192.0.2.2", "192.0.2.3"), ""),
        (vec![at(network, DRAIN), at("192.0.2.2", AddressAction::Clear)], renamed, ""),
        (vec![at(network, DRAIN), at(network, AddressAction::Clear)], added.clone(), ""),
        (vec![in_pool(network, Some("web"), DRAIN)], added.clone(), ""),
        (vec![at(network, force_up)], added, ""),
    ] {
        let mut bench = cluster();
        for command in commands {
            bench.done(command);
        }
        let before = State::decode(&bench.state.encode()).unwrap();
        let after = State { config: read(&file), ..before.clone() };

        let missed = before.missed_by_address_override(&after).map(|(_, endpoints)| endpoints);
        assert_eq!(OverrideAddresses::list(&missed.unwrap_or_default()), expected, "{file}");
    }
}

#[test]
fn range_without_an_endpoint_is_refused() {
    let mut bench = cluster();
    for (command, expected) in [
        (at("192.0.2.9", DRAIN), "no endpoint matches address 192.0.2.9"),
        (at("10.0.0.0/8", AddressAction::Clear), "no endpoint matches prefix 10.0.0.0/8"),
        (in_pool("192.0.2.2", Some("api"), DRAIN), "matches address 192.0.2.2 in pool api"),
        (in_pool("192.0.2.2", Some("nope"), DRAIN), "there is no pool nope"),
        (at("192.0.2.77", DRAIN), "the `fallback` of policy sorry"),
        (at("203.0.113.2", DRAIN), "name the endpoint instead: h2"),
        (at("192.0.2.1", AddressAction::Clear), "there is no override on address 192.0.2.1"),
    ] {
        bench.refused_because(command, RefusalCode::NotFound, expected);
    }
    let endless = AddressAction::Set { kind: OverrideKind::Drain, for_ms: Some(u64::MAX) };
    bench.refused_because(at("192.0.2.1", endless), RefusalCode::Invalid, "at most 72h");
}

#[test]
fn invalid_ranges_are_explained() {
    for (text, expected) in [
        ("192.0.2.1/24", "did you mean 192.0.2.0/24"),
        ("192.0.2.0/33", "exceeds 32"),
        ("192.0.2.1:443", "without a port"),
        ("192.0.2", "expected an IP address"),
    ] {
        let error = text.parse::<AddressRange>().unwrap_err();
        assert!(AddressRange::resembles(text) && error.contains(expected), "{text}: {error}");
    }
    assert!(!AddressRange::resembles("web-1.fra") && !AddressRange::resembles("12"));
}

#[test]
fn change_and_expiry_have_one_audit_record_each() {
    let mut bench = cluster();
    let records = bench.state.audit.entries.len();
    bench.done(at("192.0.2.0/24", DRAIN));
    let entry = bench.last_audit_entry();
    assert_eq!(entry.change, "drain prefix 192.0.2.0/24");
    assert_eq!(entry.before, "a1, w1, w2: none");
    assert_eq!(entry.after, "a1, w1, w2: drain until 61000 ms, by ann: x");
    bench.pass(60_000);
    assert_eq!(bench.last_audit_entry().change, "drain endpoints a1, w1, w2 has expired");
    assert_eq!((bench.state.audit.entries.len(), &*overridden(&bench)), (records + 2, ""));
}

#[test]
fn undo_restores_each_previous_override_with_its_expiry() {
    let mut bench = cluster();
    bench.done(set_override(endpoint("w1"), OverrideKind::ForceDown, 30_000));
    bench.done(set_override(endpoint("w2"), OverrideKind::ForceUp, 5_000));
    bench.done(at("192.0.2.0/24", DRAIN));
    let drained = bench.state.revision();
    bench.pass(10_000);
    bench.done(undo(drained));
    let undone = bench.state.revision();
    assert_eq!(overridden(&bench), "w1");
    let restored = &bench.state.overrides[&endpoint("w1")];
    assert_eq!((restored.kind, restored.expires_ms), (OverrideKind::ForceDown, Some(31_000)));
    bench.refused_because(undo(drained), RefusalCode::Conflict, "was changed since");

    bench.done(undo(undone));
    assert_eq!(overridden(&bench), "a1 w1 w2");
    bench.done(at("192.0.2.1", AddressAction::Clear));
    let cleared = bench.state.revision();
    bench.pass(60_000);
    bench.refused_because(undo(cleared), RefusalCode::NotFound, "would have expired by now");
}

#[test]
fn safety_check_judges_all_endpoints_together() {
    let mut bench = cluster();
    bench.done(drain(region("iad")));
    // Pool `web` would keep w2, but pool `api` would have nothing left.
    bench.refused_because(at("192.0.2.1", DRAIN), RefusalCode::SafetyRule, "pool api");
    bench.done(overriding("INC-1", at("192.0.2.1", DRAIN)));
    bench.done(at("192.0.2.1", AddressAction::Clear));
    assert_eq!(overridden(&bench), "region iad");
}

#[test]
fn scoped_operator_needs_every_region() {
    let mut bench = cluster();
    let regions = ["fra".parse().unwrap()].into();
    bench.done(user("bo", Grant { regions, ..Grant::new(Role::Operator) }));
    let (_, message) = bench.refused_as(Proof::UserCertificate, "bo", at("192.0.2.1", DRAIN));
    assert!(message.contains("region sin"), "{message}");
    bench.done_as(Proof::UserCertificate, "bo", in_pool("192.0.2.1", Some("web"), DRAIN));
    assert_eq!(overridden(&bench), "w1");
    bench.done(at("192.0.2.1", DRAIN));
    let revision = bench.state.revision();
    let (_, message) = bench.refused_as(Proof::UserCertificate, "bo", undo(revision));
    assert!(message.contains("region sin"), "{message}");
}

#[test]
fn precondition_compares_the_newest_override() {
    let mut bench = cluster();
    let expecting = |seen| Proposal { expect: Some(seen), ..at("192.0.2.1", DRAIN).into() };
    bench.done(expecting(LastChange::NotSet));
    let first = bench.state.revision();
    bench.done(drain(endpoint("w1")));
    let second = bench.state.revision();
    bench.refused_because(expecting(LastChange::At(first)), RefusalCode::Conflict, "last changed");
    bench.done(expecting(LastChange::At(second)));
}

#[test]
fn overrides_are_limited_and_the_audit_record_stays_short() {
    let mut file = TrafficFile::extending(traffic_file());
    for pool in 0..OVERRIDES_MAX / 50 {
        file.pool(format!("p{pool}"));
        for n in pool * 50..(pool + 1) * 50 {
            file.endpoint(format!("e{n}"), "fra").address(format!("10.0.{}.{}", n / 250, n % 250));
        }
    }
    let mut bench = Bench::new(Generation::NEWEST, 1, &file.finish());
    bench.done(at("10.0.0.0/8", DRAIN));
    let after = &bench.last_audit_entry().after;
    assert!(after.len() < 300 && after.contains("and 9980 more"), "{after}");
    bench.refused_because(at("192.0.2.2", DRAIN), RefusalCode::Limit, "10001 overrides");
}

#[test]
fn command_matches_golden_bytes_of_generation_15() {
    let command = in_pool("192.0.2.1", Some("web"), DRAIN);
    golden(command, 249, b"\x0c192.0.2.1/32\x01\x03web\x00\x02\x01\xe0\xd4\x03\x01x");
}
