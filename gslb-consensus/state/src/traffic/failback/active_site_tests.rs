//! Tests for the active site of a name with several pools, and of a nested name.

use super::tests::{resume, traffic_file};
use crate::bench::{Bench, clear, drain, endpoint, region};
use crate::command::SetGeneration;
use crate::health::PauseProbes;
use crate::served::{Facts, Survivor};
use crate::{Command, Generation, Proposal, RefusalCode, Resume, SwitchCause};

const ALL: &str = "f1 i1 s1 f2 i2 s2";

/// Returns a cluster whose name `app` has the public pool `web` and the internal pool `office`.
fn linked(generation: Generation) -> Bench {
    let text = traffic_file().replace("brake = \"off\"", "")
        + r#"
[[pools]]
id = "office"
monitor = "m"
endpoints = [
    { id = "f2", region = "fra", address = "10.0.0.1" },
    { id = "i2", region = "iad", address = "10.0.0.2" },
    { id = "s2", region = "sin", address = "10.0.0.3" },
]
[[names]]
name = "app.g.example"
policy = "order"
pools = [{ pool = "web" }, { pool = "office", sources = ["10.0.0.0/8"] }]
"#;
    let mut bench = Bench { tick_ms: 1_000, ..Bench::new(generation, 1, &text) };
    bench.set(ALL, true);
    bench
}

impl Bench {
    fn set(&mut self, ids: &str, up: bool) {
        self.votes(&Vec::from_iter(ids.split(' ').map(|id| (id, up))));
        assert!(self.state.is_up_to_date());
    }

    /// Returns the active region and its cause, which must be the same in all pools.
    fn active(&self) -> (&str, SwitchCause) {
        let mut all = Vec::from_iter(
            self.state
                .active_sites
                .values()
                .flat_map(|it| it.regions.iter().map(|id| (id.as_str(), it.cause))),
        );
        all.dedup();
        assert_eq!(all.len(), 1, "{all:?}");
        all[0]
    }
}

#[test]
fn linked_pools_fail_over_and_back_together() {
    let mut bench = linked(Generation::NEWEST);
    bench.set("f1", false);
    assert_eq!(
        (bench.active(), bench.waiting()),
        (("iad", SwitchCause::Failure), vec!["fra", "fra"])
    );
    assert!(bench.state.active_sites.values().all(|it| it.since_ms == bench.state.time_ms));
    bench.refused_because(
        resume("fra", Some("office")),
        RefusalCode::Conflict,
        "still down in pool web",
    );
    bench.set("f1", true);
    bench.done(resume("fra", Some("office")));
    assert_eq!((bench.active(), bench.waiting()), (("fra", SwitchCause::Failback), vec![]));
}

#[test]
fn new_site_works_in_every_pool() {
    for (failed, active) in
        [("f1 i2", "sin"), ("f2 i1", "sin"), ("f1 i2 s2", "fra"), ("f1 i1 s1", "fra"), (ALL, "fra")]
    {
        let mut bench = linked(Generation::NEWEST);
        bench.set(failed, false);
        assert_eq!(bench.active().0, active, "{failed}");
        bench.set(failed, true);
        assert_eq!(bench.active().0, active, "{failed}");
    }
}

#[test]
fn brake_keeps_a_failover() {
    let mut bench = linked(Generation::NEWEST);
    bench.set("f1", false);
    bench.set("i1 s1", false);
    assert!(!bench.state.held.is_empty());
    bench.set("f1", true);
    bench.set("i1 s1", true);
    assert_eq!(bench.active().0, "iad");
}

#[test]
fn end_of_a_drain_switches_nothing() {
    let mut bench = linked(Generation::NEWEST);
    bench.done(drain(region("iad")));
    bench.set("f1", false);
    bench.done(clear(region("iad")));
    assert_eq!((bench.active().0, bench.waiting().len()), ("sin", 4));

    // The order omits `sin`, which still stays active during its own drain.
    bench.set("f1", true);
    bench.done(drain(region("sin")));
    assert_eq!((bench.active().0, bench.waiting().len()), ("sin", 4));
}

#[test]
fn nested_name_fails_over_only_if_its_failure_follows_its_drain() {
    let text = traffic_file().replace("policy = \"order\"", "")
        + r#"
[[pools]]
id = "outer"
endpoints = [{ id = "a", region = "fra", alias = "www.g.example" }, { id = "b", region = "iad", address = "192.0.2.9" }]
[[names]]
name = "outer.g.example"
pool = "outer"
policy = "order"
"#;
    for (before, after, active) in [("i1 s1", "i1", "fra"), ("s1", "i1", "iad")] {
        let mut bench = Bench { tick_ms: 1_000, ..Bench::new(Generation::NEWEST, 1, &text) };
        bench.set(before, false);
        bench.done(Proposal {
            override_safety: Some("CHG-1".to_owned()),
            ..drain(endpoint("f1")).into()
        });
        bench.set(after, false);
        // The drained server restarts, and is still down when its drain ends.
        bench.set("f1", false);
        bench.done(clear(endpoint("f1")));
        assert_eq!(bench.active().0, active);
    }
}

#[test]
fn upgrade_chooses_the_standby() {
    let mut bench = linked(Generation::SIXTEENTH);
    bench.set("f1 i2", false);
    let failed_ms = bench.state.time_ms;
    bench.set("f1", true);
    assert!(bench.waiting() == ["fra"] && bench.state.active_sites.is_empty());
    bench.done(Command::SetGeneration(SetGeneration { to: Generation::NEWEST }));
    assert_eq!(
        (bench.active(), bench.waiting()),
        (("iad", SwitchCause::Failure), vec!["fra", "fra"])
    );
    assert!(bench.state.active_sites.values().all(|it| it.since_ms == failed_ms));
}

#[test]
fn thousand_linked_pools_share_one_decision() {
    const POOLS: usize = 1_000;
    let team = |at: usize| {
        format!(
            r#"
[[pools]]
id = "p{at}"
monitor = "m"
endpoints = [
    {{ id = "f-{at}", region = "fra", address = "10.0.0.1" }},
    {{ id = "i-{at}", region = "iad", address = "10.0.0.2" }},
]
[[names]]
name = "n{at}.g.example"
policy = "order"
pools = [{{ pool = "web" }}, {{ pool = "p{at}", sources = ["10.0.0.0/8"] }}]
"#
        )
    };
    let text = traffic_file() + &String::from_iter((0..POOLS).map(team));
    let mut bench = Bench { tick_ms: 1_000, ..Bench::new(Generation::SIXTEENTH, 1, &text) };
    bench.set("f1", false);
    bench.done(Command::SetGeneration(SetGeneration { to: Generation::NEWEST }));
    assert_eq!((bench.active().0, bench.waiting().len()), ("iad", POOLS + 1));

    let mut survivor = Survivor::default();
    survivor.advance(&bench.state, Facts { node: 1, ..Facts::default() });
    assert!(survivor.changes.awaiting_failback.is_empty());
}

#[test]
fn failback_of_an_app_needs_the_finished_upgrade() {
    let Command::Resume(whole) = resume("fra", None) else { unreachable!() };
    let of_app = Command::Resume(Resume { app: "shop".parse().ok(), ..whole });
    let mut bench = linked(Generation::NEWEST);
    bench.set("f1", false);
    bench.set("f1", true);
    bench.refused_because(of_app, RefusalCode::NotFound, "fra of app shop is not waiting");
}

#[test]
fn paused_standby_with_a_held_failure_does_not_become_active() {
    for (generation, held, active) in
        [(Generation::NINETEENTH, 4, "iad"), (Generation::NEWEST, 6, "fra")]
    {
        let mut bench = linked(generation);
        bench.set(ALL, false);
        assert_eq!(bench.state.held.len(), 6);

        let reason = "noisy check".to_owned();
        let pause = PauseProbes {
            region: "iad".parse().unwrap(),
            for_ms: Some(3_600_000),
            reason,
            app: None,
        };
        bench.done(Command::PauseProbes(pause));
        assert_eq!(bench.state.held.len(), held, "generation {generation}");

        // Each further report recounts the votes.
        for _ in 0..3 {
            bench.votes(&[("f1", false), ("f2", false)]);
            bench.pass(60_000);
        }
        assert_eq!(bench.active().0, active, "generation {generation}");
    }
}
