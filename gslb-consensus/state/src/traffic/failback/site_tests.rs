//! Tests for endpoints that declare a `site`.

use crate::bench::{
    Bench, clear, drain, drill, endpoint, in_pool, put, read, region, rule, set_override, user,
    weigh,
};
use crate::{
    Command, EndpointState, Generation, Grant, OverrideKind, Proof, RefusalCode, Role, StateSource,
};
use gslb_model::document;
use gslb_test_traffic::TrafficFile;

/// The pool, ID, region and site of each endpoint. The sites `fra` and `iad` have no endpoints of their own, and pool
/// `local` is wholly in `fra`.
const ENDPOINTS: [[&str; 4]; 6] = [
    ["web", "f1", "part", "fra"],
    ["web", "f2", "joint", "fra"],
    ["web", "i1", "joint", "iad"],
    ["api", "f3", "part", "fra"],
    ["api", "s1", "sin", "sin"],
    ["local", "f4", "part", "fra"],
];
const IN_FRA: [&str; 4] = ["f1", "f2", "f3", "f4"];

fn traffic(endpoints: &[[&str; 4]]) -> String {
    let mut file = TrafficFile::default();
    file.zone("shop.example").records("@ 60 SOA ns1 h 1 2 3 4 5\n@ 60 NS ns1.example.net.\n");
    for id in ["fra", "iad", "sin", "part", "joint"] {
        file.region(id);
    }
    for pool in ["web", "api", "local"] {
        file.pool(pool);
        for (number, [_, id, region, site]) in
            endpoints.iter().enumerate().filter(|(_, own)| own[0] == pool)
        {
            file.endpoint(id, region)
                .address(format!("192.0.2.{}", number + 1))
                .string("site", site);
        }
        file.name(format!("{pool}.shop.example"), pool);
    }
    file.finish()
}

fn cluster() -> Bench {
    Bench::new(Generation::NEWEST, 1, &traffic(&ENDPOINTS))
}

fn taken_out(bench: &Bench) -> Vec<&'static str> {
    let ids = ENDPOINTS.iter().map(|own| own[1]);
    ids.filter(|id| bench.state_of(id).0 != EndpointState::Up).collect()
}

#[test]
fn override_of_site_applies_until_it_ends() {
    let mut bench = cluster();
    bench.done(set_override(endpoint("f1"), OverrideKind::ForceUp, None));
    bench.done(drain(region("fra")));
    assert_eq!(taken_out(&bench), IN_FRA);
    assert_eq!(bench.state_of("f1"), (EndpointState::Drained, StateSource::SiteOverride));
    bench.pass(60_000);
    assert!(taken_out(&bench).is_empty());
    bench.done(set_override(in_pool("web", "fra"), OverrideKind::ForceDown, None));
    assert_eq!(taken_out(&bench), ["f1", "f2"]);
    assert_eq!(bench.state_of("f2"), (EndpointState::ForcedDown, StateSource::SitePoolOverride));
    bench.done(clear(in_pool("web", "fra")));
    assert!(taken_out(&bench).is_empty());
}

#[test]
fn last_site_of_a_pool_and_safety_rules_are_protected() {
    let mut bench = cluster();
    let refusal = bench.state.check_something_moves(&drain(in_pool("local", "fra")).into());
    assert!(format!("{refusal:?}").contains("fra is the only region of pool local"), "{refusal:?}");
    bench.done(drain(region("iad")));
    bench.refused_because(drain(region("fra")), RefusalCode::SafetyRule, "pool web would have no");
    bench.done(clear(region("iad")));
    bench.done(drain(region("sin")));
    bench.done(rule("two", Some("at-least 2 of fra,iad,sin")));
    bench.refused_because(drain(region("iad")), RefusalCode::SafetyRule, "safety rule two");
}

#[test]
fn weight_0_empties_site_but_keeps_it_as_last_resort() {
    let mut bench = cluster();
    bench.done(weigh("fra", 1));
    assert!(taken_out(&bench).is_empty());
    bench.done(weigh("fra", 0));
    assert_eq!(taken_out(&bench), ["f1", "f2", "f3"]);
    assert_eq!(bench.state_of("f2").1, StateSource::SiteWeight);
    bench.done(drain(region("iad")));
    assert_eq!(taken_out(&bench), ["i1", "f3"]);
}

#[test]
fn full_drill_empties_site_and_is_not_aborted_by_its_own_effect() {
    let mut bench = cluster();
    bench.done(Command::StartDrill(drill("fra")));
    bench.pass(4_000);
    bench.pass(1_000);
    assert_eq!(taken_out(&bench), ["f1", "f2", "f3"]);
    assert_eq!((bench.state_of("f1").1, bench.state.drills.running.len()), (StateSource::Drill, 1));
    bench.pass(10_000);
    assert!(taken_out(&bench).is_empty());
}

#[test]
fn endpoint_belongs_to_operator_of_its_site() {
    let mut bench = cluster();
    let regions = ["fra", "part"].map(|id| id.parse().unwrap()).into();
    bench.done(user("bob", Grant { regions, ..Grant::new(Role::Operator) }));
    bench.done_as(Proof::UserCertificate, "bob", drain(endpoint("f2")));
    let mut moved = ENDPOINTS;
    moved[0][3] = "iad";
    for command in [drain(endpoint("i1")), put(&traffic(&moved))] {
        let (code, message) = bench.refused_as(Proof::UserCertificate, "bob", command);
        assert!(code == RefusalCode::Forbidden && message.contains("iad"), "{message}");
    }
}

#[test]
fn site_must_exist_and_survives_export() {
    let text = traffic(&ENDPOINTS);
    let config = read(&text);
    assert_eq!(read(&document::write(&config)), config);
    let misspelled = text.replace("site = \"iad\"", "site = \"iaf\"");
    let errors = document::read(&misspelled, None, &|_| Err(String::new())).unwrap_err();
    assert!(errors.to_string().contains("[i1].site: there is no region iaf"), "{errors}");
}
