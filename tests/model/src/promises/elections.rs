//! Plays random events on a pool with `expect = "one"`. A server in the mode `missing` replies as a standby.

use super::notation::read;
use super::plan::Mode;
use super::run::Run;
use super::servers::Client;
use gslb_state::State;
use gslb_state::feed::Serving;
use gslb_tools::random::{Random, pick, seeds};
use std::net::IpAddr;

const FILE: &str = r#"
names = [
    { name = "db.z.example", pool = "a" },
    { name = "guarded.z.example", pool = "a", policy = "p" },
    { name = "outer.z.example", pool = "top" },
]
policies = [{ id = "p", all_down = "fallback", fallback = ["192.0.2.9"] }]
[[pools]]
id = "a"
monitor = "http"
expect = "one"
endpoints = [
    { id = "e1", region = "fra", address = "192.0.2.1" },
    { id = "e2", region = "fra", address = "192.0.2.2" },
    { id = "e3", region = "iad", address = "192.0.2.3" },
]
[[pools]]
id = "top"
endpoints = [{ id = "to-db", region = "sin", alias = "db.z.example" }]
"#;

/// Events that must never move the clients.
const OTHER_EVENTS: [&str; 11] = [
    "drain site=fra",
    "drain site=iad",
    "drain endpoint=e1",
    "clear site=fra",
    "force-down site=iad",
    "force-up endpoint=e2",
    "weight site=fra 0",
    "drill site=fra",
    "lose-quorum",
    "regain-quorum",
    "restart",
];

fn address(server: usize) -> IpAddr {
    [192, 0, 2, server as u8].into()
}

#[test]
fn clients_follow_the_one_server_that_passes() {
    for seed in seeds(0..60) {
        let (mut random, (_, plan)) =
            (Random::new(seed), read(&format!("== elections{FILE}--\n")).unwrap().remove(0));
        let (mut run, mut story) = (Run::new(&plan).unwrap(), Vec::new());
        let mut play = |run: &mut Run, event: String| {
            run.world.play(&event.parse().unwrap());
            story.push(event);
            story.join("\n")
        };
        play(&mut run, "missing endpoint=e2".to_owned());
        play(&mut run, "missing endpoint=e3".to_owned());
        let (mut leader, mut leaderless) = (Some(1), 0);
        for _ in 0..16 {
            let mode =
                pick(&mut random, &["healthy", "missing", "missing", "silent", "refusing", "", ""]);
            let event = match mode {
                "" => pick(&mut random, &OTHER_EVENTS).to_owned(),
                mode => format!("{mode} endpoint=e{}", 1 + random.below(3)),
            };
            // The other nodes have not seen the earlier leaders, so they agree only on one that passes alone.
            let passing = (1..=3).filter(|it| run.world.mode(address(*it)) == Mode::Healthy);
            if event == "regain-quorum" && passing.count() != 1 {
                continue;
            }
            let is_setting =
                ["drain", "force", "weight", "drill"].iter().any(|it| event.starts_with(it));
            let story = play(&mut run, event);
            let passing =
                Vec::from_iter((1..=3).filter(|it| run.world.mode(address(*it)) == Mode::Healthy));
            leaderless = if passing.is_empty() { leaderless + 1 } else { 0 };
            let state = run.world.served();
            let gets = |state: &State, name: &str| {
                let question = (name.parse().unwrap(), Client::European, true);
                Vec::from_iter(run.answers_in(state)[&question].keys().copied())
            };
            // If the leader stops while two others pass, either of them may follow.
            let db = gets(&state, "db.z.example");
            if !passing.is_empty() && leader.is_none_or(|it| !passing.contains(&it)) {
                leader = passing.iter().copied().find(|it| db == [Some(address(*it))]);
            }
            let expected =
                [Some(address(leader.unwrap_or_else(|| panic!("{db:?} after\n{story}"))))];
            assert_eq!(
                (&*db, &*gets(&state, "outer.z.example")),
                (&expected[..], &expected[..]),
                "{story}"
            );
            if let Some(preview) = run.world.nodes.rehearsed.as_ref().filter(|_| is_setting) {
                assert_eq!(gets(preview, "db.z.example"), expected, "the preview after\n{story}");
            }
            if !run.world.nodes.is_alone() {
                let copy = run.world.committed().if_all_healthy();
                assert_eq!(gets(&copy, "guarded.z.example"), expected, "the copy after\n{story}");
            }

            // Each event takes 45 s.
            let guarded = if leaderless > 1 { [Some(address(9))] } else { expected };
            assert_eq!(gets(&state, "guarded.z.example"), guarded, "{story}");
            let fed = Serving::from_state(run.world.committed()).state().clone();
            assert_eq!(
                gets(&run.world.nodes.on_observer(fed), "guarded.z.example"),
                guarded,
                "{story}"
            );
            assert_eq!(
                state.unsettled(&state.config.pools["a"]).is_some(),
                passing.is_empty(),
                "{story}"
            );
        }
    }
}

#[test]
fn leader_that_is_forced_down_loses_its_clients() {
    let (_, plan) = read(&format!("== elections{FILE}--\n")).unwrap().remove(0);
    let mut run = Run::new(&plan).unwrap();
    let mut gets_after = |events: &[&str]| {
        events.iter().for_each(|event| run.world.play(&event.parse().unwrap()));
        let question = ("guarded.z.example".parse().unwrap(), Client::European, true);
        let state = run.world.served();
        let leader = state.leader(&state.config.pools["a"]).map(|it| it.id.to_string());
        (leader, Vec::from_iter(run.answers_in(&state)[&question].keys().copied()))
    };
    let led_by = |server| (Some(format!("e{server}")), vec![Some(address(server))]);
    assert_eq!(gets_after(&["missing endpoint=e2", "missing endpoint=e3"]), led_by(1));
    assert_eq!(gets_after(&["force-down endpoint=e1"]), (None, vec![Some(address(9))]));
    assert_eq!(gets_after(&["healthy endpoint=e3"]), led_by(3));
}

/// Each server is probed only from its own site. The queried node is in iad, and node 2 is in fra.
const PRIVATE_FILE: &str = r#"
names = [{ name = "db.z.example", pool = "a" }]
monitors = [
    { id = "in-fra", kind = "http", sites = ["fra"] },
    { id = "in-iad", kind = "http", sites = ["iad"] },
]
[[pools]]
id = "a"
monitor = "in-fra"
expect = "one"
endpoints = [
    { id = "e1", region = "fra", address = "192.0.2.1" },
    { id = "e3", region = "iad", address = "192.0.2.3", monitor = "in-iad" },
]
"#;

#[test]
fn pass_that_no_node_renews_yields_only_to_a_fresh_one() {
    for loss in ["kill-node", "lose-quorum"] {
        let text = format!("== elections{PRIVATE_FILE}-- three-sites\n");
        let (_, plan) = read(&text).unwrap().remove(0);
        let mut run = Run::new(&plan).unwrap();
        let mut gets_after = |event: &str| {
            run.world.play(&event.parse().unwrap());
            let question = ("db.z.example".parse().unwrap(), Client::European, true);
            let state = run.world.served();
            let passing = state.passing_as_leader(&state.config.pools["a"]).len();
            (passing, Vec::from_iter(run.answers_in(&state)[&question].keys().copied()))
        };
        let only = |server| (1, vec![Some(address(server))]);

        assert_eq!(gets_after("missing endpoint=e3"), only(1));
        assert_eq!(gets_after(loss), only(1), "the server may outlive its node: {loss}");
        assert_eq!(gets_after("wait"), only(1), "{loss}");
        assert_eq!(gets_after("healthy endpoint=e3"), only(3), "{loss}");
    }
}

#[test]
fn broken_and_repaired_links_never_elect_a_standby() {
    let events = [
        "cut endpoint=e1",
        "cut endpoint=e3",
        "cut",
        "mend",
        "lose-quorum",
        "regain-quorum",
        "restart",
    ];
    for seed in seeds(0..20) {
        let (_, plan) = read(&format!("== elections{FILE}-- three-sites\n")).unwrap().remove(0);
        let mut run = Run::new(&plan).unwrap();
        for standby in ["missing endpoint=e2", "missing endpoint=e3"] {
            run.world.play(&standby.parse().unwrap());
        }

        let mut random = Random::new(seed);
        let mut story = Vec::new();
        for _ in 0..8 {
            let event = pick(&mut random, &events);
            story.push(event);
            run.world.start(&event.parse().unwrap());

            // The answers must be right at once, and not only after the nodes have settled.
            for _ in 0..2 {
                let question = ("db.z.example".parse().unwrap(), Client::European, true);
                let answers = run.answers_in(&run.world.served());
                assert!(answers[&question].keys().eq([&Some(address(1))]), "{story:?}");
                run.world.settle();
            }
        }
    }
}

#[test]
fn likely_minority_returns_no_demoted_leader() {
    for start in [&["lose-quorum"][..], &["uplink-down site=iad", "lose-quorum"]] {
        let (_, plan) = read(&format!("== elections{FILE}-- three-sites\n")).unwrap().remove(0);
        let mut run = Run::new(&plan).unwrap();
        let mut gets_after = |events: &[&str]| {
            events.iter().for_each(|event| run.world.play(&event.parse().unwrap()));
            let answers = run.answers_in(&run.world.served());
            ["db.z.example", "guarded.z.example"].map(|name| {
                let question = (name.parse().unwrap(), Client::European, true);
                Vec::from_iter(answers[&question].keys().copied())
            })
        };
        let led_by = |server| [vec![Some(address(server))], vec![Some(address(server))]];
        let demoted = [vec![None], vec![Some(address(9))]];

        assert_eq!(gets_after(&["missing endpoint=e1", "missing endpoint=e2"]), led_by(3));
        gets_after(start);
        assert_eq!(gets_after(&["silent", "wait-hours"]), led_by(3), "silence proves nothing");
        assert_eq!(gets_after(&["missing endpoint=e3"]), demoted, "{start:?}");
        assert_eq!(gets_after(&["restart", "refusing endpoint=e3"]), demoted, "{start:?}");
        assert_eq!(gets_after(&["healthy endpoint=e2"]), led_by(2), "{start:?}");
    }
}
