//! Tests for the overrides of apps, and for callers who are limited to an app.

use super::app_limits::APP_OVERRIDES_MAX;
use super::tests::{DRAIN, authors, by, drain, expecting, force_up, network, undo};
use crate::bench::{self, Bench, clear, endpoint, in_pool, region, user};
use crate::command::{AddressAction, OverrideAddresses, OverrideApp};
use crate::drill::StartDrill;
use crate::safety::Risk;
use crate::{
    Command, EndpointState, Generation, Grant, LastChange, Override, OverrideKind, Proof, Proposal,
    RefusalCode, Role,
};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

/// Returns a cluster in which the app `shop` owns the pools `web`, `api` and `far`. The users `team` and `ci` are
/// limited to that app.
fn cluster() -> Bench {
    let mut file = TrafficFile::default();
    file.zone("a.example")
        .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 203.0.113.53\n");
    file.region("fra");
    file.region("iad");
    for (host, pool) in ["web", "api", "pay"].into_iter().enumerate() {
        file.pool(pool);
        file.endpoint(format!("{pool}-fra"), "fra").address(format!("192.0.2.{}", host + 1));
        file.endpoint(format!("{pool}-iad"), "iad").address("198.51.100.1");
    }
    file.pool("far");
    file.endpoint("far-iad", "iad").address("198.51.100.2");
    file.name("www.a.example", "web");
    let mut bench = Bench::new(Generation::NEWEST, 1, &file.finish());
    let owners = Arc::make_mut(&mut Arc::make_mut(&mut bench.state.apps).owners);
    owners.pools =
        ["web", "api", "far"].map(|id| (id.parse().unwrap(), "shop".parse().unwrap())).into();
    for name in ["team", "ci"] {
        bench.done(user(
            name,
            Grant { apps: ["shop".parse().unwrap()].into(), ..Grant::new(Role::Operator) },
        ));
    }
    bench
}

fn of_shop(region: &str, kind: Option<OverrideKind>) -> Command {
    let (app, region) = ("shop".parse().unwrap(), region.parse().unwrap());
    let for_ms = kind.map(|_| 60_000);
    Command::OverrideApp(OverrideApp { app, region, kind, for_ms, reason: "CHG-7".to_owned() })
}

fn drain_shop() -> Command {
    of_shop("fra", Some(OverrideKind::Drain))
}

fn drained(bench: &Bench) -> Vec<&'static str> {
    let ids = ["web-fra", "api-fra", "pay-fra"].into_iter();
    ids.filter(|id| bench.state_of(id).0 == EndpointState::Drained).collect()
}

#[track_caller]
fn forbidden(bench: &mut Bench, command: Command, expected: &str) {
    let (code, message) = bench.refused_as(Proof::UserCertificate, "team", command);
    assert!(code == RefusalCode::Forbidden && message.contains(expected), "{code}: {message}");
}

#[test]
fn one_change_covers_the_region_in_every_pool_of_the_app() {
    let mut bench = cluster();
    let revision = by(&mut bench, "team", drain_shop());
    assert_eq!(bench.last_audit_entry().change, "drain app shop in region fra");
    assert_eq!((drained(&bench), bench.state.overrides.len()), (vec!["web-fra", "api-fra"], 2));
    let undone = by(&mut bench, "team", undo(revision));
    assert!(bench.state.overrides.is_empty());
    by(&mut bench, "team", undo(undone));
    let other = by(&mut bench, "ci", drain_shop());
    let expecting = |seen, command: Command| Proposal { expect: Some(seen), ..command.into() };
    assert_eq!(bench.refused(expecting(LastChange::NotSet, drain_shop())).0, RefusalCode::Conflict);
    by(&mut bench, "ci", expecting(LastChange::At(other), of_shop("fra", None)));
    assert_eq!(authors(&bench, in_pool("api", "fra")), "team");
    by(&mut bench, "ci", of_shop("fra", None));
    assert!(bench.state.overrides.is_empty());
    bench.refused_because(of_shop("fra", None), RefusalCode::NotFound, "no override on app shop");
    bench.refused_because(
        of_shop("sin", None),
        RefusalCode::NotFound,
        "no app shop with endpoints",
    );
}

#[test]
fn drills_and_safety_checks_apply_to_an_app() {
    let mut bench = cluster();
    let drill = StartDrill { pool: Some("web".parse().unwrap()), ..bench::drill("fra") };
    bench.done(Command::StartDrill(drill));
    bench.refused_because(drain_shop(), RefusalCode::Drill, "stop it first");
    bench.pass(60_000);
    bench.done(drain_shop());
    let last = Proposal::from(of_shop("iad", Some(OverrideKind::Drain)));
    let (_, found) = bench
        .state
        .rehearse(crate::Sender { name: "ann", caller: None }, &last, bench.now_ms)
        .unwrap();
    assert_eq!(Vec::from_iter(found.iter().map(|it| it.risk)), [Risk::LastRegion]);
}

#[test]
fn address_range_of_an_app_caller_must_lie_within_the_app() {
    let mut bench = cluster();
    forbidden(&mut bench, network(DRAIN), "pool pay");
    let (range, reason) = ("192.0.2.0/30".parse().unwrap(), "rack".to_owned());
    let pool = Some("web".parse().unwrap());
    let in_web = OverrideAddresses { range, pool, action: DRAIN, reason, app: None };
    by(&mut bench, "team", Command::OverrideAddresses(in_web));
    assert_eq!(drained(&bench), ["web-fra"]);
    by(&mut bench, "ann", drain(endpoint("pay-fra"), 1));
    forbidden(&mut bench, network(AddressAction::Clear), "pool pay");
}

#[test]
fn app_caller_ends_only_the_overrides_of_its_app() {
    for target in [in_pool("web", "fra"), endpoint("web-fra")] {
        let mut bench = cluster();
        let foreign = by(&mut bench, "ann", drain(target.clone(), 1));
        by(&mut bench, "ci", drain(target.clone(), 8));
        forbidden(&mut bench, force_up(target.clone()), "cannot end the drain");
        forbidden(&mut bench, undo(foreign), "cannot end the drain");
        let caller = crate::Caller { proof: Proof::UserCertificate, ..Default::default() };
        let team = crate::Sender { name: "team", caller: Some(&caller) };
        let (preview, _) =
            bench.state.rehearse(team, &clear(target.clone()).into(), bench.now_ms).unwrap();
        by(&mut bench, "team", clear(target.clone()));
        assert_eq!(authors(&bench, target.clone()), "ann");
        assert_eq!(preview.overrides, bench.state.overrides);
        forbidden(&mut bench, clear(target.clone()), "by ann");

        let cleared = by(&mut bench, "ann", clear(target.clone()));
        forbidden(&mut bench, undo(cleared), "cannot restore");
        by(&mut bench, "ann", force_up(target.clone()));
        forbidden(&mut bench, drain(target, 1), "cannot end the force up");
    }
}

#[test]
fn app_caller_cannot_overrule_the_drain_of_a_site() {
    let force_shop_up = || of_shop("fra", Some(OverrideKind::ForceUp));
    for command in [force_shop_up(), force_up(in_pool("web", "fra")), force_up(endpoint("web-fra"))]
    {
        let mut bench = cluster();
        by(&mut bench, "team", command.clone());
        let site = by(&mut bench, "ann", drain(region("fra"), 1));
        assert_eq!(drained(&bench), ["web-fra", "api-fra", "pay-fra"]);
        forbidden(&mut bench, command, "cannot overrule the drain on region fra");
        forbidden(&mut bench, clear(region("fra")), "region fra");
        forbidden(&mut bench, undo(site), "region fra");
    }
}

#[test]
fn apps_leave_room_for_the_drain_of_a_site() {
    let mut bench = cluster();
    let filler = |id| (endpoint(&format!("e{id}")), Override::anonymous(OverrideKind::Drain));
    Arc::make_mut(&mut bench.state.overrides).extend((1..APP_OVERRIDES_MAX).map(filler));
    by(&mut bench, "team", drain(endpoint("web-fra"), 1));
    let refused = bench.refused_as(Proof::UserCertificate, "team", drain(endpoint("api-fra"), 1));
    assert_eq!(refused.0, RefusalCode::Limit);
    by(&mut bench, "ann", drain(region("fra"), 1));
}

#[test]
fn expect_replaces_only_an_override_that_the_caller_may_end() {
    for (proof, author, left) in
        [(Proof::UserCertificate, "ci", "team"), (Proof::AdminCertificate, "ann", "ann team")]
    {
        let mut bench = cluster();
        bench.done_as(proof, author, drain(in_pool("web", "fra"), 8));
        let named = bench.state.revision();
        bench.done_as(Proof::UserCertificate, "team", expecting(Some(named), drain_shop()));
        assert_eq!(authors(&bench, in_pool("web", "fra")), left);
    }
}
