use super::*;
use crate::bench::{Bench, record, rule};
use crate::drill::{End, StopDrill};
use crate::{Command, Generation, RefusalCode, State};
use std::sync::Arc;

/// Builds a cluster with sites `a`, `b` and so on, each with one node. One second passes before each command.
fn cluster(sites: u64) -> Bench {
    let mut bench = Bench { now_ms: 0, tick_ms: 1_000, ..Bench::empty(Generation::NEWEST) };
    let nodes = Arc::make_mut(&mut bench.state.nodes);
    nodes.extend((1..=sites).map(|id| (id, record("n"))));
    (1..=sites).for_each(|node| bench.announcer(node, Condition::Well));
    bench
}

impl Bench {
    fn announcer(&mut self, node: u64, condition: Condition) {
        self.at_site(&char::from(b'a' + node as u8 - 1).to_string(), node, condition);
    }

    fn at_site(&mut self, site: &str, node: u64, condition: Condition) {
        let report = ReportAnnouncer { node, site: site.to_owned(), condition };
        self.done(Command::ReportAnnouncer(report));
    }

    /// Returns one letter per site for its route state: `A` announced, `K` kept announced, `D` drained, `W` withdrawn
    /// or `G` gone.
    fn routes(&self) -> String {
        let letter = |site: &Site| match site.route {
            Route::Announced => 'A',
            Route::Kept => 'K',
            Route::Drained => 'D',
            Route::Withdrawn => 'W',
            Route::Gone => 'G',
        };
        self.state.anycast.sites.values().map(letter).collect()
    }

    /// Returns the outcome and reason of the last site drill.
    fn site_drill_ended(&self) -> (End, &str) {
        let ended = self.state.site_drills.ended.back().unwrap().ended.as_ref().unwrap();
        (ended.how, &ended.reason)
    }
}

fn failing() -> Condition {
    Condition::Failing("no answer over UDP".to_owned())
}

fn set_site(site: &str, kind: Option<SiteOverrideKind>) -> Command {
    let (site, reason) = (site.to_owned(), "CHG-1".to_owned());
    let for_ms = kind.map(|_| 60_000);
    Command::SetSiteRoute(SetSiteRoute { site, kind, for_ms, reason })
}

fn drill_site(site: &str) -> Command {
    let (site, reason) = (site.to_owned(), "Q4".to_owned());
    Command::StartSiteDrill(StartSiteDrill { site, for_ms: 60_000, reason })
}

#[test]
fn failing_sites_withdraw_until_half_remain() {
    let mut bench = cluster(3);
    assert_eq!(bench.routes(), "AAA");
    bench.announcer(2, failing());
    assert_eq!(bench.routes(), "AWA");
    let entry = bench.last_audit_entry();
    assert_eq!(entry.change, "anycast site b is withdrawn");
    assert_eq!((entry.before.as_str(), entry.reason.as_str()), ("announced", "no answer over UDP"));
    bench.announcer(1, failing());
    assert_eq!(bench.routes(), "KWA");
    bench.announcer(3, failing());
    assert_eq!(bench.routes(), "KWK");
    assert!(bench.state.anycast.is_last_resort(1) && !bench.state.anycast.is_last_resort(3));
    // When a site recovers, another failing site can withdraw.
    bench.announcer(2, Condition::Well);
    assert_eq!(bench.routes(), "KAW");
    // When the only healthy site loses its node, both failing sites must announce their routes.
    bench.announcer(2, Condition::Gone);
    assert_eq!(bench.routes(), "KGK");
    // Node 2 no longer has anycast enabled, so its site is removed from the list of sites.
    bench.at_site("", 2, Condition::Gone);
    assert_eq!(bench.routes(), "KW");
    assert_eq!(bench.last_audit_entry().change, "anycast site c is withdrawn");
}

#[test]
fn the_last_site_never_leaves() {
    let mut bench = cluster(1);
    bench.announcer(1, failing());
    assert_eq!(bench.routes(), "K");
    let withdraw = set_site("a", Some(SiteOverrideKind::Withdraw));
    bench.refused_because(withdraw, RefusalCode::SafetyRule, "at least 1 of 1");
    assert!(bench.state.anycast.overrides.is_empty());
}

#[test]
fn drained_site_returns_on_expiry_or_when_needed() {
    let mut bench = cluster(3);
    bench.done(set_site("b", Some(SiteOverrideKind::Drain)));
    assert_eq!(bench.routes(), "ADA");
    assert_eq!(bench.state.anycast.route_of(2), Some(Route::Drained));
    let withdraw = set_site("a", Some(SiteOverrideKind::Withdraw));
    bench.refused_because(withdraw, RefusalCode::SafetyRule, "anycast min-sites");
    // Site `a` fails, so too few sites would remain announced. The drained site `b` still answers, so it is announced
    // again and site `a` withdraws.
    bench.announcer(1, failing());
    assert_eq!(bench.routes(), "WKA");
    bench.announcer(1, Condition::Well);
    assert_eq!(bench.routes(), "ADA");
    bench.pass(100_000);
    assert_eq!(bench.routes(), "AAA");
    let is_audited =
        bench.state.audit.entries.iter().any(|entry| entry.change == "drain of site b has expired");
    assert!(is_audited, "{:?}", bench.state.audit);
}

#[test]
fn failing_node_withdraws_alone_from_healthy_site() {
    let mut bench = cluster(2);
    bench.at_site("a", 2, failing());
    assert_eq!(bench.routes(), "A");
    let route = |node| bench.state.anycast.route_of(node);
    assert_eq!(
        (route(1), route(2), route(3)),
        (Some(Route::Announced), Some(Route::Withdrawn), None)
    );
}

#[test]
fn min_sites_is_enforced_and_survives_snapshot() {
    let mut bench = cluster(4);
    let set =
        |min_sites| Command::SetMinSites(SetMinSites { min_sites, reason: "INC-1".to_owned() });
    bench.refused(set(Some(0)));
    bench.done(set(Some(1)));
    (1..=4).for_each(|node| bench.announcer(node, failing()));
    assert_eq!(bench.routes(), "WWWK");
    bench.done(set(Some(9)));
    assert_eq!(bench.routes(), "KKKK");
    assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
    bench.done(set(None));
    assert_eq!(bench.routes(), "KKWW");
}

#[test]
fn draining_a_node_drains_its_routes() {
    let mut bench = cluster(3);
    let drain = |drained| {
        let (learner, replaced_by, reason) = (None, None, "kernel".to_owned());
        Command::SetDesiredRole(crate::nodes::SetDesiredRole {
            id: 2,
            learner,
            drained: Some(drained),
            replaced_by,
            reason,
        })
    };
    bench.done(drain(true));
    assert_eq!(bench.routes(), "ADA");
    bench.done(drain(false));
    assert_eq!(bench.routes(), "AAA");
    // Draining a node leaves its site announced if the site has another node.
    bench.at_site("b", 3, Condition::Well);
    bench.done(drain(true));
    assert_eq!(bench.routes(), "AA");
    let route = |node| bench.state.anycast.route_of(node);
    assert_eq!((route(2), route(3)), (Some(Route::Drained), Some(Route::Announced)));
}

#[test]
fn site_drill_completes_aborts_or_stops() {
    let mut bench = cluster(4);
    assert_eq!(bench.done(drill_site("b")), Some(1));
    assert_eq!(bench.routes(), "ADAA");
    // Only one drill runs at a time, and its site cannot be overridden meanwhile.
    let withdraw = set_site("b", Some(SiteOverrideKind::Withdraw));
    bench.refused_because(drill_site("a"), RefusalCode::Drill, "drill 1 is running on site b");
    bench.refused_because(withdraw, RefusalCode::Drill, "gslbctl drill stop 1");
    bench.pass(60_000);
    assert_eq!(
        (bench.routes(), bench.site_drill_ended()),
        ("AAAA".to_owned(), (End::Completed, "as planned"))
    );
    let report = bench.state.site_drills.ended.back().unwrap();
    let entry =
        bench.state.audit.entries.iter().find(|entry| entry.number == report.record).unwrap();
    assert_eq!(entry.after, report.report_hash());

    bench.done(drill_site("b"));
    bench.announcer(3, failing());
    assert_eq!((bench.routes(), bench.site_drill_ended().0), ("AAWA".to_owned(), End::Aborted));
    assert_eq!(bench.site_drill_ended().1, "site c is withdrawn");
    let reason = "a drill starts only while all other sites are announced";
    bench.refused_because(drill_site("b"), RefusalCode::Drill, reason);
    bench.announcer(3, Condition::Well);

    bench.done(drill_site("b"));
    bench.done(set_site("b", None));
    assert_eq!((bench.routes(), bench.site_drill_ended().0), ("AAAA".to_owned(), End::Stopped));
    bench.done(drill_site("b"));
    bench.done(Command::StopDrill(StopDrill { id: 4, ramp: false, reason: String::new() }));
    assert_eq!(
        (bench.routes(), bench.site_drill_ended()),
        ("AAAA".to_owned(), (End::Stopped, "by ann"))
    );
    let again = State::decode(&bench.state.encode()).unwrap();
    assert_eq!(again, bench.state);
}

#[test]
fn safety_rules_apply_to_sites() {
    let mut bench = cluster(4);
    let drain = |site| set_site(site, Some(SiteOverrideKind::Drain));
    let by_rule = RefusalCode::SafetyRule;
    bench.done(rule("near", Some("never-together sites a, b")));
    bench.done(drain("a"));
    bench.refused_because(drain("b"), by_rule, "0 of 2 sites");
    bench.done(drain("c"));
    bench.done(set_site("c", None));
    bench.done(set_site("a", None));
    bench.done(rule("near", None));
    bench.done(rule("most", Some("at-least 4 of sites a,b,c,d")));
    bench.refused_because(
        drill_site("d"),
        by_rule,
        "3 of 4 sites would be left announced (a, b, c)",
    );
    assert_eq!(bench.routes(), "AAAA");
    // Safety rules do not prevent the withdrawal of a failing site.
    bench.announcer(4, failing());
    assert_eq!(bench.routes(), "AAAW");
    bench.announcer(4, Condition::Well);
    bench.done(rule("most", None));
    bench.done(rule("holidays", Some("freeze 0/99999999")));
    bench.refused_because(drain("a"), by_rule, "changes are frozen");
    bench.refused_because(drill_site("a"), by_rule, "changes are frozen");
}
