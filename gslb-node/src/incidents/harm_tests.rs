//! Tests how the clients of names are judged, and that each harm has its incident.

use super::scene::{SITES, Scene, steady_rates};
use crate::outcomes::Evidence;
use crate::outcomes::names::{Outcomes, Shares};
use crate::outcomes::requests::Requests;
use crate::outcomes::warnings;
use gslb_api::{FindingSeverity, OutcomeCause};
use gslb_data_path::demand::{AffectedNames, Cells, ClientAnswers};
use gslb_state::{Checks, OverrideKind, ServedState};
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A scene whose load balancers count requests.
struct Measured {
    scene: Scene,
    requests: Requests,
}

impl Measured {
    fn new(scene: Scene) -> Self {
        Self { scene, requests: Requests::default() }
    }

    fn with_evidence<T>(&self, work: impl FnOnce(Evidence<'_>) -> T) -> T {
        let state = &ServedState::without_additions(self.scene.0.clone());
        let checks = &Checks::from_state(state);
        work(Evidence { state, checks, requests: &self.requests, now_ms: state.time_ms })
    }

    /// Lets time pass, and then measures the pool `a0`. Each region has its requests and failures per second.
    fn measure(&mut self, after_s: u64, regions: &[(&str, f64, f64)]) {
        self.scene.0.time_ms += after_s * 1_000;
        let mut balancers = Vec::new();
        for &(region, per_second, failed_per_second) in regions {
            balancers.push((format!("a0-{region}"), per_second, failed_per_second));
        }
        let rates = steady_rates(&balancers, self.scene.0.time_ms);
        self.requests = self.scene.measure(&self.requests, &rates);
    }

    fn outcomes(&self) -> Outcomes {
        self.with_evidence(|evidence| {
            let Evidence { state, checks, .. } = evidence;
            let answers =
                ClientAnswers::new(&Cells::uniform(state), state, checks, &BTreeSet::new())
                    .unwrap();
            let shares = Shares { measured: &AffectedNames::new(), assumed: &answers.names };
            Outcomes::new(evidence, &evidence.troubled_conditions(), shares)
        })
    }

    /// Returns the state, the description and whether it is planned, in one line.
    fn outcome(&self, name: &str) -> String {
        let outcome = self.outcomes().of(&name.parse().unwrap());
        let planned = if outcome.planned { ", planned" } else { "" };
        let description = outcome.describe().map(|text| format!(": {text}")).unwrap_or_default();
        format!("{}{description}{planned}", outcome.state)
    }

    fn incidents(&self) -> Vec<String> {
        let incidents = self.scene.incidents_with(&self.requests);
        incidents.iter().map(|incident| incident.line().text).collect()
    }
}

const A0: &str = "a0.g.example";

#[test]
fn requests_harm_a_name_after_30_seconds_and_until_they_recover() {
    let mut lab = Measured::new(Scene::new(3));
    let failing = [("fra", 100.0, 30.0)];
    lab.measure(0, &failing);
    lab.measure(29, &failing);
    assert_eq!((lab.outcome(A0), lab.incidents().len()), ("well".to_owned(), 0));
    assert_eq!(lab.outcomes().of(&A0.parse().unwrap()).warnings(), ["30 % of the requests fail"]);

    lab.measure(1, &failing);
    assert_eq!(lab.outcome(A0), "harmed: 30 % of the requests fail");
    assert_eq!(lab.outcome("a1.g.example"), "well");
    let text = "app a0 fails requests in fra (30 % of the requests to pool a0 in fra fail); \
                clients of a0.g.example get server errors";
    assert_eq!(lab.incidents(), [text]);
    let line = lab.scene.incidents_with(&lab.requests)[0].line();
    assert_eq!(line.harm, Some(OutcomeCause::FailingRequests));

    lab.measure(2, &[("fra", 100.0, 100.0)]);
    assert_eq!(lab.outcome(A0), "harmed: 100 % of the requests fail");
    lab.measure(28, &[("fra", 100.0, 5.0)]);
    assert_eq!(lab.outcome(A0), "harmed: 100 % of the requests fail");
    lab.measure(2, &[("fra", 100.0, 5.0)]);
    assert_eq!((lab.outcome(A0), lab.incidents().len()), ("well".to_owned(), 0));
}

#[test]
fn incident_gives_the_rate_of_a_shedding_pool_once_and_names_the_pool() {
    let mut lab = Measured::new(Scene::new(3));
    lab.scene.shed("fra", 600);
    let shedding = lab.incidents().concat();
    assert!(shedding.contains("(in pool a0, 40.0 % of its requests failed)"), "{shedding}");

    lab.measure(0, &[("fra", 100.0, 30.0)]);
    lab.measure(30, &[("fra", 100.0, 30.0)]);
    let failing = lab.incidents().concat();
    assert!(failing.contains("(30 % of the requests to pool a0 in fra fail)"), "{failing}");
}

#[test]
fn harm_needs_over_five_percent_of_the_whole_name_and_a_minimum_count() {
    for (regions, is_harmed) in [
        (&[("fra", 100.0, 5.0)][..], false),
        (&[("fra", 100.0, 5.5)], true),
        (&[("fra", 0.25, 0.25)], false),
        (&[("fra", 0.3, 0.3)], true),
        // No answer has iad.
        (&[("fra", 10.0, 0.0), ("iad", 90.0, 90.0)], false),
        (&[("fra", 10.0, 1.0), ("iad", 900.0, 0.0)], true),
    ] {
        let mut lab = Measured::new(Scene::new(1));
        lab.measure(0, regions);
        lab.measure(30, regions);
        assert_eq!(lab.outcome(A0).starts_with("harmed"), is_harmed, "{regions:?}");
    }
}

#[test]
fn errors_in_a_shared_pool_belong_to_the_names_that_get_their_region() {
    let mut file = TrafficFile::default();
    file.policy("other");
    file.filter("failover").strings("order", ["iad", "fra"]);
    file.name("other.g.example", "a0").policy("other");
    file.pool("outer");
    file.endpoint("alias", "sin").alias("other.g.example");
    file.name("outer.g.example", "outer");
    let mut lab = Measured::new(Scene::with_file(1, file).with_nested_names());
    let regions = [("fra", 100.0, 0.0), ("iad", 100.0, 40.0)];
    lab.measure(0, &regions);
    lab.measure(30, &regions);

    assert_eq!(lab.outcome(A0), "well");
    for name in ["other.g.example", "outer.g.example"] {
        assert_eq!(lab.outcome(name), "harmed: 40 % of the requests fail");
    }
}

#[test]
fn errors_of_a_drained_load_balancer_harm_nobody() {
    let mut file = TrafficFile::default();
    file.pool("two").monitor("m");
    file.endpoint("a0-one", "fra").address("198.19.0.1");
    file.endpoint("a0-other", "fra").address("198.19.0.2");
    file.name("two.g.example", "two");
    let mut lab = Measured::new(Scene::with_file(0, file));
    let balancers = [("one", 10.0, 10.0), ("other", 10.0, 0.0)];
    lab.measure(0, &balancers);
    lab.measure(30, &balancers);
    assert_eq!(lab.outcome("two.g.example"), "harmed: 50 % of the requests fail");

    lab.scene.drain("a0-one");
    lab.measure(0, &balancers);
    assert_eq!(lab.outcome("two.g.example"), "well");
    let findings = warnings::findings(&lab.scene.0, &lab.requests);
    let problem = "region fra: 100 % of the requests to load balancer a0-one end with server errors, but no name sends \
                   clients there";
    assert_eq!(Vec::from_iter(findings.iter().map(|finding| &finding.problem)), [problem]);
    assert_eq!(findings[0].severity, FindingSeverity::Warning);
}

#[test]
fn shedding_opens_an_incident_only_in_a_region_with_clients() {
    let mut lab = Measured::new(Scene::new(1));
    lab.scene.shed("iad", 50);
    assert_eq!(lab.incidents(), [""; 0]);
    lab.scene.shed("fra", 50);
    assert_eq!(lab.incidents().len(), 1);
}

#[test]
fn errors_count_in_a_region_that_only_one_network_gets() {
    let mut file = TrafficFile::default();
    file.policy("office");
    let rules = r#"[{ prefixes = ["10.0.0.0/8"], order = ["sin", "fra"] }]"#;
    file.filter("subnet").value("rules", rules);
    file.filter("failover").strings("order", SITES);
    file.name("office.g.example", "a0").policy("office");
    let mut lab = Measured::new(Scene::with_file(1, file));
    let regions = [("fra", 100.0, 0.0), ("sin", 100.0, 100.0)];
    lab.measure(0, &regions);
    lab.measure(30, &regions);

    assert_eq!(lab.outcome("office.g.example"), "harmed: 50 % of the requests fail");
    assert_eq!(lab.outcome(A0), "well");
}

#[test]
fn move_is_planned_only_if_no_failure_has_moved_clients() {
    let mut lab = Measured::new(Scene::new(1));
    lab.scene.fail([0], "sin");
    assert_eq!(lab.outcome(A0), "well");
    lab.scene.drain("fra");
    lab.scene.fail([0], "fra");
    assert_eq!(lab.outcome(A0), "moved: 100 % of the clients were moved by an override, planned");

    let mut lab = Measured::new(Scene::new(1));
    lab.scene.fail([0], "fra");
    assert_eq!(lab.outcome(A0), "moved: 100 % of the clients have left a failed region");
    for site in SITES {
        lab.scene.fail([0], site);
    }
    assert_eq!(lab.outcome(A0), "harmed: 100 % of the clients get failing endpoints");
}

#[test]
fn harm_without_a_failed_region_is_an_incident() {
    let mut file = TrafficFile::default();
    file.pool("two").monitor("m");
    file.endpoint("a9-fra", "fra").address("198.19.0.1");
    file.endpoint("spare", "fra").address("198.19.0.2");
    file.name("two.g.example", "two");
    let mut lab = Measured::new(Scene::with_file(0, file));
    lab.scene.fail([9], "fra");
    assert_eq!(lab.incidents(), [""; 0]);

    lab.scene.set_override("a9-fra", OverrideKind::ForceUp);
    let text = "app two cannot serve all clients (a9-fra fails its health checks, but stays in the answers); \
                clients of two.g.example get failing endpoints";
    assert_eq!(lab.incidents(), [text]);
}

#[test]
fn lost_ipv4_blames_no_region() {
    let mut file = TrafficFile::default();
    file.pool("dual").monitor("m");
    for (at, site) in SITES.into_iter().enumerate() {
        file.endpoint(format!("a4-{site}"), site).address(format!("198.19.{at}.1"));
        file.endpoint(format!("a6-{site}"), site).address(format!("2001:db8:{at}::1"));
    }
    file.name("dual.g.example", "dual");
    let mut scene = Scene::with_file(0, file);
    for site in SITES {
        scene.fail([4], site);
    }

    let line = scene.incidents()[0].line();
    assert_eq!(line.error.unwrap(), "all IPv4 endpoints fail: HTTP 503");
    assert_eq!(line.since_ms, scene.0.time_ms);
}

#[test]
fn errors_at_several_sites_stay_with_their_application() {
    let mut file = TrafficFile::default();
    file.name("spread.g.example", "a0");
    let mut lab = Measured::new(Scene::with_file(2, file));
    lab.scene.fail([1], "fra");
    let regions = SITES.map(|site| (site, 100.0, 100.0));
    lab.measure(0, &regions);
    lab.measure(30, &regions);

    let incidents = lab.scene.incidents_with(&lab.requests);
    let titles: Vec<String> = incidents.iter().map(|incident| incident.title()).collect();
    assert_eq!(titles, ["app a0 fails requests in fra, iad and sin", "app a1 fails in fra"]);
}

#[test]
fn name_at_a_lost_site_stays_in_its_incident_if_its_app_has_another_one() {
    let mut file = TrafficFile::default();
    file.pool("only").monitor("m");
    file.endpoint("a9-fra", "fra").address("198.19.0.1");
    file.name("only.g.example", "only");
    let mut scene = Scene::with_file(3, file);
    let owners = Arc::make_mut(&mut Arc::make_mut(&mut scene.0.apps).owners);
    owners.pools.insert("only".parse().unwrap(), "a0".parse().unwrap());
    scene.fail([0, 1, 2, 9], "fra");
    scene.fail([0], "iad");

    let name = "only.g.example".parse().unwrap();
    let incidents = scene.incidents();
    let harmful: Vec<_> = incidents.iter().filter(|incident| incident.harms(&name)).collect();
    assert!(matches!(harmful[..], [incident] if incident.is_of_site()), "{:?}", scene.texts());
}
