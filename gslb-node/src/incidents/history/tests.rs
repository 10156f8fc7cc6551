//! Tests the history from successive states to the timeline and the report.

use super::excerpt::Excerpt;
use super::flapping::RECORDS_MAX;
use super::report::report;
use super::store::{Kind, RETENTION_DAYS};
use super::timeline::{Selection, new_leaders, timeline};
use super::{DAY_MS, History, Span};
use crate::control::live::test_node::as_served;
use crate::incidents::relapses::CALM_MS;
use crate::incidents::scene::{SITES, START_MS, Scene, steady_rates};
use crate::incidents::watch::Writer;
use gslb_api::{Availability, AvailabilityReply, OutcomeCause};
use gslb_state::Replica;
use gslb_state::traffic::SettledFailover;
use gslb_state::{
    Command, Degradation, ErrorStep, Generation, OverrideKind, ShedErrors, UndoMoves, UndoneMove,
};
use gslb_test_traffic::TrafficFile;
use std::path::Path;
use std::sync::Arc;

/// A node that records a scene. Its probes begin to fail 2 s before each failure.
struct Node {
    history: Arc<History>,
    writer: Writer,
    /// The percentage of the requests of `a0` that fail in `fra`, if they are counted.
    failed_percent: Option<f64>,
}

impl Node {
    fn start(directory: &Path) -> Self {
        let history = Arc::new(History::new(directory));
        Self { writer: Writer::new(Arc::clone(&history)), history, failed_percent: None }
    }

    fn look(&mut self, scene: &Scene) {
        if let Some(failed) = self.failed_percent {
            let rates = steady_rates(&[("a0-fra", 100.0, failed)], scene.0.time_ms);
            self.writer.recorder.balancer_rates = Arc::new(rates);
        }
        let state = Arc::new(scene.0.clone());
        let failed =
            || state.health.agreed.iter().map(|(id, it)| (id.clone(), it.since_ms - 2_000));
        self.writer.step(&as_served(&state), state.time_ms, true, &|| failed().collect());
    }

    fn wait(&mut self, scene: &mut Scene, seconds: u64) {
        for _ in 0..seconds / 10 {
            scene.0.time_ms += 10_000;
            self.look(scene);
        }
    }

    /// Lets a percentage of the requests of `a0` fail in `fra`.
    fn measure(&mut self, scene: &Scene, failed_percent: f64) {
        self.failed_percent = Some(failed_percent);
        self.look(scene);
    }

    fn incidents(&self) -> Vec<String> {
        self.writer.recorder.incidents.iter().map(|incident| incident.line().text).collect()
    }

    fn events(&self, scene: &Scene, name: &str) -> Vec<String> {
        let selection = Selection { name: Some(name.parse().unwrap()), app: None };
        let (reply, _) = timeline(&self.excerpt(scene), &selection, 1_000).unwrap();
        let detail =
            |text: &str| if text.starts_with("incident") { String::new() } else { text.to_owned() };
        reply.events.iter().map(|it| format!("{} | {}", it.what, detail(&it.detail))).collect()
    }

    fn excerpt(&self, scene: &Scene) -> Excerpt {
        Excerpt::new(&self.history, whole(scene), "n1")
    }

    fn report(&self, scene: &Scene) -> AvailabilityReply {
        report(&self.excerpt(scene), &Selection::default()).unwrap()
    }
}

fn whole(scene: &Scene) -> Span {
    Span(START_MS, scene.0.time_ms + 1)
}

fn of_app<'r>(reply: &'r AvailabilityReply, app: &str) -> &'r Availability {
    reply.apps.iter().find(|line| line.app.as_ref().unwrap().as_str() == app).unwrap()
}

#[test]
fn region_that_keeps_failing_is_one_incident_until_it_stays_up() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    let mut node = Node::start(dir.path());
    node.look(&scene);
    for round in 0..4 {
        for up in [false, true] {
            node.wait(&mut scene, 30);
            scene.set(0..3, "fra", up);
            node.look(&scene);
        }
        assert_eq!(node.incidents().len(), usize::from(round > 0));
    }

    node.wait(&mut scene, CALM_MS / 1_000 - 10);
    let resting = "fra keeps failing for all 3 applications (it works at the moment)";
    assert_eq!(node.incidents(), [resting]);
    node.wait(&mut scene, 10);
    assert_eq!(node.incidents(), [""; 0]);
    assert_eq!(of_app(&node.report(&scene), "a0").incidents, 2);

    for up in [false, true] {
        scene.set(0..3, "fra", up);
        node.look(&scene);
    }
    assert_eq!(node.incidents(), [""; 0]);
}

#[test]
fn restarts_in_a_drained_region_are_no_flapping() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    let mut node = Node::start(dir.path());
    scene.fail([0], "fra");
    node.look(&scene);
    scene.drain("fra");
    for up in [true, false, true, false, true] {
        scene.set([0], "fra", up);
        node.look(&scene);
        assert_eq!(node.incidents(), [""; 0]);
    }
}

#[test]
fn failing_requests_are_harm_in_the_report_and_can_flap() {
    const ROUNDS: u64 = 20;
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    let mut node = Node::start(dir.path());
    node.look(&scene);
    // The harm begins 30 s after the first error, and ends 30 s after the last one.
    for _ in 0..ROUNDS {
        node.measure(&scene, 30.0);
        node.wait(&mut scene, 50);
        node.measure(&scene, 0.0);
        node.wait(&mut scene, 50);
    }
    assert_eq!(node.incidents(), ["app a0 keeps failing in fra (it works at the moment)"]);

    let report = node.report(&scene);
    let line = of_app(&report, "a0");
    assert_eq!((line.unhealthy_ms, line.healthy_percent), (0, Some(100.0)));
    assert_eq!((line.harmed_ms, line.served_percent), (ROUNDS * 50_000, Some(50.0)));
    let events = node.events(&scene, "a0.g.example").concat();
    assert!(events.contains("get server errors in fra | 30 % of the requests fail"), "{events}");
    let selection = Selection { name: "a0.g.example".parse().ok(), app: None };
    let answers = timeline(&node.excerpt(&scene), &selection, 1_000).unwrap().0.answers;
    assert_eq!(answers[1].harm, Some(OutcomeCause::FailingRequests));
}

#[test]
fn outer_name_shares_the_incident_of_failing_requests() {
    let mut file = TrafficFile::default();
    file.pool("outer");
    file.endpoint("alias", "sin").alias("a0.g.example");
    file.name("outer.g.example", "outer");
    let mut scene = Scene::with_file(1, file).with_nested_names();
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::start(dir.path());
    node.look(&scene);
    node.measure(&scene, 30.0);
    node.wait(&mut scene, 50);

    let report = node.report(&scene);
    let outer = of_app(&report, "outer");
    assert_eq!((outer.harmed_ms / 1_000, outer.incidents), (20, 1));
}

#[test]
fn end_of_shedding_is_no_recovery_while_requests_fail() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    scene.0.generation = Generation::NEWEST;
    let mut node = Node::start(dir.path());
    node.look(&scene);
    node.measure(&scene, 30.0);
    for kept in [600, 1_000] {
        let key = ("a0".parse().unwrap(), "fra".parse().unwrap());
        let steps = vec![ErrorStep { key, kept, errors_per_mille: 300 }];
        scene.0 = scene.0.dry_run(Command::ShedErrors(ShedErrors { steps })).unwrap();
        node.wait(&mut scene, 10);
    }
    let text = "app a0 fails requests in fra (30 % of the requests to pool a0 in fra fail)";
    assert_eq!(node.incidents(), [text]);

    node.measure(&scene, 0.0);
    node.wait(&mut scene, 10);
    assert_eq!(node.incidents(), [""; 0]);
}

#[test]
fn a_missing_leader_is_recorded_without_a_further_change_of_the_state() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::with_election(0));
    let mut node = Node::start(dir.path());
    node.look(&scene);
    scene.set_override("db-fra", OverrideKind::ForceDown);
    let state = as_served(&scene.0);
    let has_incident = |node: &Node, scene: &Scene| {
        node.events(scene, "db.g.example").iter().any(|event| event.contains("has no leader"))
    };
    node.writer.step(&state, scene.0.time_ms, true, &Default::default);
    assert!(!has_incident(&node, &scene));

    scene.0.time_ms += 29_000;
    node.writer.step(&state, scene.0.time_ms, true, &Default::default);
    assert!(has_incident(&node, &scene));
}

#[test]
fn new_leaders_are_listed_without_other_changes() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::with_election(1));
    let mut node = Node::start(dir.path());
    node.look(&scene);
    for lost in ["fra", "iad"] {
        scene.0.time_ms += 1_000;
        scene.0.assume_leaders(Some(&lost.parse().unwrap()));
        node.look(&scene);
    }
    scene.drain("a0-sin");
    node.look(&scene);

    let newest = new_leaders(&node.history, whole(&scene), 1).unwrap();
    assert_eq!((newest.omitted, newest.events.len()), (1, 1));
    assert_eq!(newest.events[0].what, "db-fra is the leader of pool db instead of db-iad");
}

#[test]
fn a_short_loss_of_a_site_is_recorded_as_such() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    let mut node = Node::start(dir.path());
    for apps in [0..0, 0..1, 1..3] {
        scene.fail(apps, "fra");
        node.look(&scene);
    }
    let events = node.events(&scene, "a2.g.example");
    assert!(events.iter().any(|it| it.contains("fra is down for all 3")), "{events:?}");
}

#[test]
fn a_move_during_a_gap_is_listed_at_its_end() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(2));
    Node::start(dir.path()).look(&scene);
    scene.fail([0], "fra");
    scene.0.time_ms += 60_000;
    let mut node = Node::start(dir.path());
    node.look(&scene);
    let moves = |name| {
        Vec::from_iter(node.events(&scene, name).into_iter().filter(|it| it.starts_with("clients")))
    };
    let expected = "clients of a0.g.example get working endpoints in iad | they moved while there was no complete data";
    assert_eq!(moves("a0.g.example"), [expected]);
    assert_eq!(moves("a1.g.example"), [""; 0]);
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test starts from a given failover")]
fn the_majority_lists_a_node_that_answered_with_another_site() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(2));
    let mut node = Node::start(dir.path());
    node.look(&scene);
    let (key, at_ms) = (("a0".parse().unwrap(), "fra".parse().unwrap()), scene.0.time_ms);
    let settled = SettledFailover { at_ms, overruled: Some(3), split_since_ms: at_ms };
    Arc::make_mut(&mut scene.0.settled_failovers).content_of_copy().insert(key, settled);
    node.wait(&mut scene, 20);
    let events = node.events(&scene, "a0.g.example");
    assert!(matches!(&events[..], [it] if it.contains("another site of pool a0")), "{events:?}");
    assert_eq!(node.events(&scene, "a1.g.example"), [""; 0]);
}

#[test]
fn a_failover_within_a_nested_name_is_one_of_the_outer_name() {
    let mut outer = TrafficFile::default();
    outer.pool("outer");
    outer.endpoint("to-a0", "sin").alias("a0.g.example");
    outer.name("outer.g.example", "outer");
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::with_file(2, outer));
    scene.0.generation = Generation::NEWEST;
    scene.0 = scene.0.with_hosts_of(&scene.0.config);
    let mut node = Node::start(dir.path());
    for up in [true, false, true] {
        scene.set([0], "fra", up);
        node.look(&scene);
    }
    let expected = [
        "in iad | a0-fra failed; failover 2.0 s after the first bad probe",
        "in fra | a0-fra recovered",
    ];
    let expected =
        expected.map(|it| format!("clients of outer.g.example get working endpoints {it}"));
    assert_eq!(node.events(&scene, "outer.g.example"), expected);

    scene.set_override("fra", OverrideKind::ForceUp);
    scene.fail([0], "fra");
    node.look(&scene);
    assert!(
        node.events(&scene, "outer.g.example").concat().contains("get failing endpoints in fra")
    );
}

#[test]
fn the_timeline_of_a_name_has_only_its_failures_and_changes() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    let mut node = Node::start(dir.path());
    node.look(&scene);
    for (app, site, up) in [(0, "fra", false), (1, "sin", false), (0, "fra", true)] {
        scene.set([app], site, up);
        node.look(&scene);
    }
    for endpoint in ["a2-fra", "a0-fra"] {
        let audit = Arc::clone(&scene.0.audit);
        scene.drain(endpoint);
        assert_ne!(audit, scene.0.audit);
        node.look(&scene);
    }
    let events = node.events(&scene, "a0.g.example");
    let expected = [
        "a0-fra is down | HTTP 503",
        "app a0 fails in fra (HTTP 503); clients of a0.g.example are still served | ",
        "clients of a0.g.example get working endpoints in iad | a0-fra failed; failover 2.0 s after the first bad probe",
        "a0-fra is up | ",
        "app a0 has recovered after 2 s | ",
        "clients of a0.g.example get working endpoints in fra | a0-fra recovered",
    ];
    assert_eq!(events[..6], expected);
    assert!(
        events.len() == 8 && events[6].contains("a0-fra") && events[6].ends_with("CHG-1"),
        "{events:#?}"
    );
    assert!(
        events[7].contains("endpoints in iad | ") && events[7].contains("drain"),
        "{events:#?}"
    );
    let (cut, _) = timeline(&node.excerpt(&scene), &Selection::default(), 5).unwrap();
    assert_eq!((cut.events.len(), cut.omitted), (5, 8));
}

#[test]
fn flapping_is_summarised_and_still_counted() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    let mut node = Node::start(dir.path());
    node.look(&scene);
    // Each round takes 32 s, of which clients get failing endpoints for 11 s.
    const ROUNDS: u64 = 300;
    scene.fail([0], "iad");
    scene.fail([0], "sin");
    for _ in 0..ROUNDS {
        for (up, seconds) in [(false, 10), (true, 20)] {
            scene.set([0], "fra", up);

            node.look(&scene);
            node.wait(&mut scene, seconds);
        }
    }
    let events = node.events(&scene, "a0.g.example");
    assert!(events.len() as u64 <= 3 * (RECORDS_MAX + 4), "{events:#?}");
    let last = events.iter().rfind(|event| event.starts_with("clients of")).unwrap();
    assert!(last.contains("flapping: the last of"), "{events:#?}");
    let before = node.report(&scene);
    assert_eq!((before.unknown_ms, of_app(&before, "a0").unhealthy_ms), (0, ROUNDS * 11_000));
    assert_eq!(of_app(&before, "a1").healthy_percent, Some(100.0));

    drop(node);
    let node = Node::start(dir.path());
    node.history.load(scene.0.time_ms).unwrap();
    assert_eq!(node.report(&scene), before);
}

#[test]
fn time_without_data_is_unknown_until_another_member_supplies_it() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    scene.0.time_ms += DAY_MS - 60_000;
    let (mut own, mut other) =
        (Node::start(&dir.path().join("a")), Node::start(&dir.path().join("b")));
    other.look(&scene);
    scene.fail(0..3, "fra");
    other.look(&scene);
    for up in [false, true] {
        SITES[1..].iter().for_each(|site| scene.set([2], site, up));
        other.look(&scene);
        other.wait(&mut scene, 100);
    }
    own.look(&scene);
    assert_eq!(own.report(&scene).unknown_ms, scene.0.time_ms - START_MS);
    assert!(own.events(&scene, "a2.g.example")[0].starts_with("no complete data until"));

    for mut gap in own.history.gaps(scene.0.time_ms) {
        while let Some(page) = other.history.page(gap).unwrap() {
            own.history.append(&page.records, Some(page.span)).unwrap();
            gap.0 = page.span.1;
        }
    }
    let reply = own.report(&scene);
    assert_eq!(reply, other.report(&scene));
    assert_eq!(reply.unknown_ms, DAY_MS - 60_000);
    let Availability { unhealthy_ms, incidents, failovers, failover_max_ms, .. } = reply.names[0];
    assert_eq!((unhealthy_ms, incidents, failovers, failover_max_ms), (102_000, 1, 1, Some(2_000)));
}

#[test]
fn a_restart_or_a_returning_quorum_repeats_nothing() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    let mut node = Node::start(dir.path());
    node.look(&scene);
    for apps in [0..1, 1..3] {
        scene.fail(apps, "fra");
        node.look(&scene);
    }
    node.wait(&mut scene, 10);
    drop(node);
    // The oldest failure ends, so the restarted node derives another ID.
    scene.set([0], "fra", true);
    let mut node = Node::start(dir.path());
    node.look(&scene);
    node.writer.step(&as_served(&scene.0), scene.0.time_ms + 1, false, &Default::default);
    scene.drain("a1-iad");
    node.look(&scene);
    scene.set(1..3, "fra", true);
    node.look(&scene);
    assert_eq!(of_app(&node.report(&scene), "a1").incidents, 1);
    assert!(!node.events(&scene, "a1.g.example").concat().contains("drain"));
}

#[test]
fn a_restart_does_not_list_an_open_incident_again() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    let mut node = Node::start(dir.path());
    node.look(&scene);
    scene.fail([0], "fra");
    node.look(&scene);
    node.wait(&mut scene, 10);
    let before = node.events(&scene, "a0.g.example");
    drop(node);
    let mut node = Node::start(dir.path());
    node.look(&scene);
    assert_eq!(node.events(&scene, "a0.g.example"), before);
}

#[test]
fn each_kind_of_record_expires_on_its_own() {
    let dir = tempfile::tempdir().unwrap();
    let (history, first) = (History::new(dir.path()), START_MS / DAY_MS);
    history.append(&[], Some(Span(START_MS, START_MS + 3 * DAY_MS))).unwrap();
    let fill = |kind: Kind, day: u64, bytes: u64| {
        history.files(kind).append(first + day, [0]).unwrap();
        let file = std::fs::File::options().write(true).open(history.files(kind).file(first + day));
        file.unwrap().set_len(bytes).unwrap();
    };
    let kept = |kind: Kind| history.files(kind).bytes(first) > 0;
    for kind in [Kind::Incidents, Kind::Endpoints, Kind::Names] {
        fill(kind, 0, 1);
    }
    fill(Kind::Endpoints, 1, Kind::Endpoints.bytes_max());
    fill(Kind::Names, 1, Kind::Names.bytes_max() - 1);
    history.expire(START_MS + RETENTION_DAYS * DAY_MS, true).unwrap();
    assert_eq!([Kind::Incidents, Kind::Endpoints, Kind::Names].map(kept), [true, false, true]);
    fill(Kind::Names, 2, 1);
    history.expire(START_MS + RETENTION_DAYS * DAY_MS, true).unwrap();
    assert_eq!(history.recorded().first(), Some(Span(START_MS + DAY_MS, START_MS + 3 * DAY_MS)));
    assert!(kept(Kind::Incidents) && !kept(Kind::Names));
    history.expire(START_MS + (RETENTION_DAYS + 1) * DAY_MS, false).unwrap();
    assert!(kept(Kind::Incidents));
    history.expire(START_MS + (RETENTION_DAYS + 1) * DAY_MS, true).unwrap();
    assert!(!kept(Kind::Incidents));
}

#[test]
fn deployments_do_not_hide_a_failover() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    let mut node = Node::start(dir.path());
    node.look(&scene);
    for _ in 0..RECORDS_MAX {
        // The second drain extends the first one, while the endpoint is down.
        for up in [false, true] {
            scene.drain("a0-fra");
            node.look(&scene);
            scene.set([0], "fra", up);
            node.look(&scene);
        }
        let target = scene.0.override_target("a0-fra").unwrap();
        let clear = gslb_state::Command::ClearOverride(gslb_state::command::ClearOverride {
            target,
            reason: String::new(),
        });
        scene.0.time_ms += 1_000;
        scene.0 = scene.0.dry_run_as("ann", clear).unwrap();
        node.look(&scene);
    }
    assert_eq!(of_app(&node.report(&scene), "a0").incidents, 0);
    for up in [false, true, false, true] {
        scene.set([0], "fra", up);
        node.look(&scene);
    }
    let Availability { failovers, failover_total_ms, .. } = *of_app(&node.report(&scene), "a0");
    assert_eq!((failovers, failover_total_ms), (2, 4_000));
    let selection = Selection { name: "a0.g.example".parse().ok(), app: None };
    let answers = timeline(&node.excerpt(&scene), &selection, 5).unwrap().0.answers;
    let periods = answers.iter().map(|it| (scene.0.time_ms - it.from_ms, it.regions[0].as_str()));
    assert_eq!(Vec::from_iter(periods), [(1_000, "iad"), (0, "fra")]);
}

#[test]
fn an_incident_keeps_its_id_until_it_ends() {
    let (mut scene, mut recorder) = (Scene::new(3), super::recorder::Recorder::default());
    let mut ids = |scene: &Scene| {
        recorder.examine(&as_served(&scene.0), scene.0.time_ms, &Default::default);
        Vec::from_iter(recorder.incidents.iter().map(|it| it.line().id))
    };
    // This failure under an extended drain must not join the incident and keep it open.
    scene.drain("a2-fra");
    scene.fail([2], "fra");
    scene.drain("a2-fra");
    scene.degrade(0, "fra", gslb_state::Degradation::FailedProbes);
    let first = ids(&scene);
    assert_eq!(first.len(), 1);
    for (app, up) in [(0, false), (1, false), (0, true)] {
        scene.set([app], "fra", up);
        assert_eq!(ids(&scene), first);
    }
    scene.drain("a1-fra");
    assert_eq!(ids(&scene), first);
    scene.set([1], "fra", true);
    assert_eq!(ids(&scene), [""; 0]);
}

#[test]
fn failover_time_includes_summaries_and_degradation() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    let mut node = Node::start(dir.path());
    node.look(&scene);
    for up in [false, true].repeat(30) {
        scene.set([0], "fra", up);
        node.look(&scene);
    }
    scene.degrade(1, "fra", gslb_state::Degradation::SlowProbes);
    node.look(&scene);
    let report = node.report(&scene);
    let totals =
        ["a0", "a1"].map(|app| of_app(&report, app)).map(|it| (it.failovers, it.failover_total_ms));
    assert_eq!(totals, [(30, 60_000), (1, scene.0.time_ms - START_MS + 2_000)]);
}

#[test]
fn the_timeline_of_an_app_has_the_changes_that_were_recorded_with_its_first_name() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(2));
    let mut node = Node::start(dir.path());
    node.look(&Scene::new(1));
    scene.set([1], "fra", true);
    scene.drain("a1-fra");
    node.look(&scene);
    let selection = Selection { name: None, app: "a1".parse().ok() };
    let (reply, _) = timeline(&node.excerpt(&scene), &selection, 100).unwrap();
    assert!(reply.events.iter().any(|it| it.detail == "CHG-1"), "{reply:?}");
}

#[test]
fn shedding_and_an_undone_move_have_a_start_and_an_end_with_their_causes() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(1));
    scene.0.generation = Generation::NEWEST;
    let mut node = Node::start(dir.path());
    node.look(&scene);
    let pool = || "a0".parse().unwrap();
    let mut commit = |scene: &mut Scene, command| {
        scene.0 = scene.0.dry_run(command).unwrap();
        node.wait(scene, 600);
    };
    for kept in [600, 1_000] {
        let step = ErrorStep { key: (pool(), "fra".parse().unwrap()), kept, errors_per_mille: 300 };
        commit(&mut scene, Command::ShedErrors(ShedErrors { steps: vec![step] }));
    }
    scene.degrade(0, "fra", Degradation::SlowProbes);
    let [from, to] = ["fra", "iad"].map(|it| it.parse().unwrap());
    let undone = UndoneMove { from, to, duration_ms: 600_000, until_ms: u64::MAX, is_over: false };
    for undone in [None, Some(undone)] {
        commit(&mut scene, Command::UndoMoves(UndoMoves { pools: [(pool(), undone)].into() }));
    }
    let events = node.events(&scene, "a0.g.example");
    let causes = Vec::from_iter(events.iter().filter(|it| it.starts_with("clients of")));
    assert!(!causes[0].contains("first bad probe"), "{events:#?}");
    assert!(causes[1].ends_with("| fra no longer sheds traffic"), "{events:#?}");
    assert!(causes[3].contains("| the move was undone"), "{events:#?}");
}

#[test]
fn gap_is_the_clusters_only_once_every_member_has_confirmed_it() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(1));
    scene.0.time_ms += 60_000;
    let mut node = Node::start(dir.path());
    node.look(&scene);
    let first_event = |node: &Node| node.events(&scene, "a0.g.example").remove(0);
    assert!(first_event(&node).contains("node n1 has no records of that time"));
    assert!(node.report(&scene).missing.unwrap().contains("from node n1"));

    node.history.note_missing_everywhere(node.history.gaps(scene.0.time_ms));
    assert!(first_event(&node).contains("no member was recording"));
    assert_eq!(node.report(&scene).missing, None);
}

#[test]
fn member_that_cannot_write_reports_the_records_of_another_member() {
    let (dir, mut scene) = (tempfile::tempdir().unwrap(), Scene::new(3));
    let mut sick = Node::start(&dir.path().join("sick"));
    let mut healthy = Node::start(&dir.path().join("healthy"));
    sick.look(&scene);
    healthy.look(&scene);
    healthy.wait(&mut scene, 20);
    scene.fail(0..3, "fra");
    healthy.look(&scene);
    healthy.wait(&mut scene, 100);

    let mut excerpt = sick.excerpt(&scene);
    let [gap] = excerpt.own_gaps()[..] else { panic!("{:?}", excerpt.own_gaps()) };
    excerpt.add(healthy.history.page(gap).unwrap().unwrap());

    let all = Selection::default();
    assert_eq!(report(&excerpt, &all).unwrap(), healthy.report(&scene));
    let events = |excerpt: &Excerpt| timeline(excerpt, &all, 100).unwrap().0.events;
    let expected = events(&healthy.excerpt(&scene));
    assert_eq!(events(&excerpt), expected);

    // The member can write again, and stores the same records while the request is running.
    let page = healthy.history.page(gap).unwrap().unwrap();
    sick.history.append(&page.records, Some(page.span)).unwrap();
    assert_eq!(events(&excerpt), expected);
}
