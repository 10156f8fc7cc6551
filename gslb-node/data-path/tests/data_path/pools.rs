//! Tests names with several pools: weights, standbys, sources, fences and sticky clients.

use crate::ask::ask;
use crate::live_zone::{BASE, LiveZone};
use crate::world::as_served;
use geo::Place;
use gslb_data_path::compile::SigningLimit;
use gslb_data_path::compile::explain::{Asker, Lookup, explain};
use gslb_data_path::compile::pool_view::Kind;
use gslb_data_path::outlook::shortage::{all_down_names, bypassed_pools, fenced_clients};
use gslb_data_path::wire::code::rtype::{A, AAAA};
use gslb_model::limits::{NAME_POOLS_MAX, SOURCES_MAX};
use gslb_model::{check, document};
use gslb_state::command::{SetWeight, ShiftPool, ShiftTo};
use gslb_state::hosts::{Existence, PutCnameTargets};
use gslb_state::{Command, Health};
use std::sync::Arc;

const POOLS: &str = r#"
pools = [
    { id = "blue", monitor = "m", endpoints = [
        { id = "b1", region = "fra", address = "192.0.2.1" },
        { id = "b2", region = "iad", address = "192.0.2.2" },
    ] },
    { id = "green", monitor = "m", endpoints = [{ id = "g1", region = "iad", address = "192.0.2.3" }] },
    { id = "spare", monitor = "m", endpoints = [{ id = "s1", region = "ams", address = "192.0.2.4" }] },
    { id = "office", monitor = "m", endpoints = [{ id = "o1", region = "fra", address = "10.20.0.1" }] },
    { id = "lab", monitor = "m", endpoints = [{ id = "l1", region = "fra", address = "10.30.0.1" }] },
    { id = "cdn", endpoints = [{ id = "c1", region = "fra", alias = "ns.z.example" }] },
    { id = "six", endpoints = [{ id = "x1", region = "fra", address = "2001:db8::1" }] },
]
"#;
const ALL: &str = r#"{ pool = "office", sources = ["10.0.0.0/8", "fd00::/8"] }, { pool = "lab", sources = ["10.9.0.0/16"] },
    { pool = "blue", weight = 80 }, { pool = "green", weight = 20 }, { pool = "spare", weight = 0 }"#;
const FIRST_FRA: &str = r#"filters = [{ kind = "failover", order = ["fra", "iad"] }]"#;
const HINTS: &str = r#"records = { HTTPS = "1 . alpn=h2 ipv4hint=auto" }"#;
const HTTPS: u16 = 65;

const GERMAN: &str = "10.1.0.0/24";
const OTHER: &str = "198.51.100.0/24";
const BLUE: &str = "192.0.2.1";
const GREEN: &str = "192.0.2.3";
const SPARE: &str = "192.0.2.4";

fn file(policy: &str, entries: &str) -> String {
    format!(
        "{POOLS}[[policies]]\nid = \"p\"\n{policy}\n[[names]]\nname = \"www.z.example\"\npolicy = \"p\"\npools = [{entries}]\n"
    )
}

fn errors(text: &str) -> String {
    let config = document::read(&format!("{BASE}{text}"), None, &|_| Err(String::new()));
    config.err().map(|errors| errors.to_string()).unwrap_or_default()
}

fn shift(pool: &str, per_mille: u16) -> Command {
    let (name, pool) = ("www.z.example".parse().unwrap(), pool.parse().unwrap());
    Command::ShiftPool(ShiftPool {
        name,
        pool,
        to: ShiftTo::Share { per_mille, for_ms: None },
        reason: String::new(),
    })
}

#[test]
fn failed_pool_passes_its_share_on_and_predictions_agree() {
    let mut zone = LiveZone::new(&file(&format!("all_down = \"nodata\"\n{FIRST_FRA}"), ALL));
    for (failed, expected) in [
        ("", &[(BLUE, 80), (GREEN, 20)][..]),
        ("b1", &[("192.0.2.2", 80), (GREEN, 20)]),
        ("g1 s1", &[(BLUE, 100)]),
        ("b1 b2", &[(GREEN, 100)]),
        ("b1 b2 g1", &[(SPARE, 100)]),
        ("b1 b2 g1 s1", &[("NODATA", 100)]),
    ] {
        zone.fail(failed);
        zone.expect(A, OTHER, expected);
        let outlook = zone.outlook();
        let predicted = outlook.answer(&outlook.ranks(&Place::default()), Kind::V4).endpoints;
        let predicted = predicted
            .iter()
            .map(|(it, share)| (it.target.to_string(), (share * 100.0).round() as u8));
        let answered = expected
            .iter()
            .filter(|(it, _)| *it != "NODATA")
            .map(|(it, share)| ((*it).to_owned(), *share));
        assert!(predicted.eq(answered), "{failed}");
        assert_eq!(
            all_down_names(&as_served(&zone.state)).len(),
            usize::from(expected[0].0 == "NODATA"),
            "{failed}"
        );
    }
    zone.fail("g1 s1");
    let served = as_served(&zone.state);
    let bypassed = bypassed_pools(&served).into_iter().map(|(id, it)| (id.as_str(), it.is_standby));
    assert_eq!(Vec::from_iter(bypassed), [("green", false), ("spare", true)]);
}

#[test]
fn shifts_and_runtime_weights_change_the_shares() {
    let mut zone = LiveZone::new(&file(FIRST_FRA, ALL));
    zone.run(shift("spare", 500));
    zone.expect(A, OTHER, &[(BLUE, 40), (GREEN, 10), (SPARE, 50)]);
    let (region, reason) = ("iad".parse().unwrap(), String::new());
    zone.run(Command::SetWeight(SetWeight {
        region,
        pool: None,
        weight: Some(0),
        reason,
        dial: true,
        limit: None,
        app: None,
        earlier: Vec::new(),
    }));
    zone.expect(A, OTHER, &[(BLUE, 44), (SPARE, 56)]);
}

#[test]
fn longest_source_prefix_selects_the_group() {
    let mut zone = LiveZone::new(&file(FIRST_FRA, ALL));
    for (source, answer) in [
        ("10.1.1.1", "10.20.0.1"),
        ("10.9.1.1", "10.30.0.1"),
        ("fd00::1", "10.20.0.1"),
        ("::ffff:10.9.0.1", "10.30.0.1"),
    ] {
        zone.engine.meta.source = source.parse().unwrap();
        zone.expect(A, OTHER, &[(answer, 100)]);
    }
    let mut zone = LiveZone::new(&file("", r#"{ pool = "office", sources = ["10.0.0.0/8"] }"#));
    zone.expect(A, GERMAN, &[("NODATA", 100)]);
    let secondary =
        zone.engine.published.steered_records(&zone.state.config, "10.1.1.1".parse().unwrap());
    assert!(secondary.values().all(|records| records.is_empty()));
}

#[test]
fn other_sources_never_get_private_addresses() {
    let mut zone = LiveZone::new(&(file(FIRST_FRA, ALL) + HINTS));
    for failed in ["", "b1", "b1 b2 g1", "b1 b2 g1 s1", "o1 l1", ""] {
        let health =
            failed.split_whitespace().map(|id| (id.parse().unwrap(), Health::new(false, 1)));
        Arc::make_mut(&mut zone.state.health).agreed = health.collect();
        zone.engine.published = zone.compiler.update(&as_served(&zone.state), &zone.geoip).unwrap();
        // Before all answers are signed, other signed answers stand in for them.
        for limit in [SigningLimit::Signatures(0), SigningLimit::Outdated, SigningLimit::All] {
            zone.compiler.sign(&mut zone.engine.published, limit).unwrap();
            for (name, qtype) in [("www", A), ("via", A), ("www", HTTPS), ("www", 255)].repeat(20) {
                let query = ask(&format!("{name}.z.example"), qtype)
                    .opt(1232, 0, 0x80)
                    .subnet("10.9.0.0/24");
                let answers = zone.engine.ask(&query).answers().join("\n");
                assert!(
                    answers.contains("192.0.2.")
                        && !answers.contains("10.20.")
                        && !answers.contains("10.30."),
                    "{answers}"
                );
            }
        }
        let secondary =
            zone.engine.published.steered_records(&zone.state.config, "10.9.0.1".parse().unwrap());
        let records = Vec::from_iter(secondary.values().flat_map(|records| records.iter()));
        assert_eq!(records.len(), 2, "{failed}");
        assert!(
            records.iter().all(|it| it.rdata.windows(3).any(|part| part == [192, 0, 2])),
            "{failed}"
        );
    }
}

#[test]
fn fenced_clients_get_only_pools_that_are_healthy_inside_the_fence() {
    let fence =
        r#"filters = [{ kind = "fence", rules = [{ country = "DE", regions = ["fra", "ams"] }] }]"#;
    let mut zone = LiveZone::new(&file(fence, ALL));
    zone.expect(A, GERMAN, &[(BLUE, 100)]);
    zone.fail("b1");
    zone.expect(A, GERMAN, &[(SPARE, 100)]);
    zone.expect(A, OTHER, &[("192.0.2.2", 80), (GREEN, 20)]);
    assert!(zone.engine.ask(&ask("www.z.example", A).subnet(GERMAN)).scope() >= 16);
    zone.fail("b1 s1");
    zone.expect(A, GERMAN, &[(BLUE, 100)]);

    // The warning names a pool inside the fence, and not the largest pool.
    let mut zone = LiveZone::new(&file(
        fence,
        r#"{ pool = "green", weight = 9 }, { pool = "blue", weight = 1 }"#,
    ));
    zone.fail("b1");
    assert_eq!(fenced_clients(&as_served(&zone.state))[0].pool.as_str(), "blue");
}

#[test]
fn sticky_clients_keep_their_pool_independently_of_their_region() {
    let mut zone = LiveZone::new(&file(r#"filters = [{ kind = "sticky" }]"#, ALL));
    let clients = Vec::from_iter((0..2_000).map(|n| format!("12.{}.{}.0/24", n / 250, n % 250)));
    let answers = |zone: &mut LiveZone| {
        Vec::from_iter(clients.iter().map(|it| zone.answer(&ask("www.z.example", A).subnet(it))))
    };
    let before = answers(&mut zone);
    for (address, expected) in [(BLUE, 800), ("192.0.2.2", 800), (GREEN, 400_usize)] {
        assert!(
            before.iter().filter(|it| *it == address).count().abs_diff(expected) < 90,
            "{address}"
        );
    }
    for (client, answer) in clients.iter().zip(&before).take(50) {
        let asker =
            Asker::Prefix { subnet: client.parse().unwrap(), resolver: zone.engine.meta.source };
        let name = "www.z.example".parse().unwrap();
        let explained = explain(
            &as_served(&zone.state),
            &zone.geoip,
            &name,
            asker,
            Kind::V4,
            Lookup::Table(&[]),
        )
        .unwrap();
        assert_eq!(explained.pool == "green", answer == GREEN);
        assert_eq!(
            (explained.scope, zone.engine.ask(&ask("www.z.example", A).subnet(client)).scope()),
            (24, 24)
        );
    }
    zone.run(shift("green", 500));
    let after = answers(&mut zone);
    assert!(before.iter().zip(&after).all(|(old, new)| old == new || new == GREEN));
    assert!(after.iter().filter(|it| *it == GREEN).count().abs_diff(1_000) < 90);
}

#[test]
fn pools_of_different_kinds_are_answered_with_addresses() {
    let text = file("", r#"{ pool = "green" }, { pool = "cdn" }"#)
        .replace("ns.z.example", "lb.example.net");
    let mut zone = LiveZone::new(&text);
    zone.expect(A, OTHER, &[(GREEN, 100)]);
    let addresses = vec!["203.0.113.9".parse().unwrap(), "2001:db8::9".parse().unwrap()];
    Arc::make_mut(&mut zone.state.hosts).insert("lb.example.net".parse().unwrap(), addresses);
    zone.compile();
    zone.expect(A, OTHER, &[(GREEN, 50), ("203.0.113.9", 50)]);
    zone.expect(AAAA, OTHER, &[("NODATA", 100)]);
}

/// Returns the command that marks exactly these of the hosts `a`, `b` and `c` as deleted.
fn delete_hosts(deleted: &str) -> Command {
    let target = |host: char| {
        let existence = if deleted.contains(host) { Existence::Deleted } else { Existence::Exists };
        (format!("{host}.example.net").parse().unwrap(), Some(existence))
    };
    Command::PutCnameTargets(PutCnameTargets { targets: "abc".chars().map(target).collect() })
}

#[test]
fn deleted_host_name_loses_its_clients_only_to_an_alternative() {
    let mut zone = LiveZone::new(&format!(
        r#"
pools = [
    {{ id = "main", endpoints = [
        {{ id = "a1", region = "fra", alias = "a.example.net" }},
        {{ id = "b1", region = "iad", alias = "b.example.net" }},
    ] }},
    {{ id = "standby", endpoints = [{{ id = "c1", region = "ams", alias = "c.example.net" }}] }},
]
[[policies]]
id = "p"
all_down = "servfail"
{FIRST_FRA}
[[names]]
name = "www.z.example"
policy = "p"
pools = [{{ pool = "main" }}, {{ pool = "standby", weight = 0 }}]
"#
    ));
    for (deleted, expected) in [
        ("", "a.example.net."),
        ("a", "b.example.net."),
        ("ab", "c.example.net."),
        ("abc", "a.example.net."),
        ("ac", "b.example.net."),
        ("", "a.example.net."),
    ] {
        zone.run(delete_hosts(deleted));
        zone.expect(A, OTHER, &[(expected, 100)]);
    }
}

#[test]
fn invalid_entries_are_refused_with_their_cause() {
    let manual = r#"filters = [{ kind = "failover", order = ["fra", "iad"], resume = "manual" }]"#;
    let private = r#"{ pool = "office", sources = ["10.0.0.0/8"] }, { pool = "blue" }"#;
    let many = |count| {
        Vec::from_iter(
            (0..count).map(|n| format!("{{ pool = \"blue\", sources = [\"10.{n}.0.0/16\"] }}")),
        )
    };
    let sources = |count| {
        let all =
            Vec::from_iter((0..count).map(|n| format!("\"10.{}.{}.0/24\"", n / 250, n % 250)));
        format!("{{ pool = \"blue\", sources = [{}] }}", all.join(", "))
    };
    for (policy, entries, expected) in [
        (manual, ALL, "cannot use manual failback"),
        (manual, private, ""),
        (
            "all_down = \"fallback\"\nfallback_pool = \"office\"",
            private,
            "pool office cannot stand in",
        ),
        ("", "", "expected 1 to 16 entries"),
        ("", r#"{ pool = "red" }, { pool = "blue" }"#, "there is no pool red"),
        ("", r#"{ pool = "blue" }, { pool = "blue" }"#, "listed twice"),
        ("", r#"{ pool = "office", sources = [] }"#, "at least one prefix"),
        ("", r#"{ pool = "office", source = ["10.0.0.0/8"] }"#, "sources"),
        ("", r#"{ pool = "blue", weight = 1001 }"#, "1000"),
        (
            "",
            r#"{ pool = "six", sources = ["10.0.0.0/8"] }, { pool = "blue" }"#,
            "add an IPv4 endpoint",
        ),
        ("", &many(NAME_POOLS_MAX).join(", "), ""),
        ("", &many(NAME_POOLS_MAX + 1).join(", "), "expected 1 to 16 entries"),
        ("", &sources(SOURCES_MAX), ""),
        ("", &sources(SOURCES_MAX + 1), "at most 1000 prefixes"),
    ] {
        let errors = errors(&file(policy, entries));
        assert!(
            errors.contains(expected) && errors.is_empty() == expected.is_empty(),
            "{entries}: {errors}"
        );
    }
}

#[test]
fn file_is_exported_whole_and_its_risks_are_reported() {
    let config = LiveZone::new(&file("families = \"together\"", ALL)).state.config;
    assert_eq!(
        document::read(&document::write(&config), None, &|_| Err(String::new())).unwrap(),
        *config
    );
    let open = LiveZone::new(&file(
        "families = \"separate\"",
        r#"{ pool = "blue" }, { pool = "office" }, { pool = "six" }"#,
    ))
    .state
    .config;
    let warnings = format!("{:?}", check::warnings(&open));
    assert!(
        warnings.contains("pool blue has no IPv6 endpoint")
            && warnings.contains("pool six has no IPv4"),
        "{warnings}"
    );
}
