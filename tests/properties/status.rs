//! Runs the model test together with the checks of `status`, which need the daemon.

use gslb_model::{Filter, SteeredName, Target};
use gslb_node::Fuzzing;
use gslb_state::command::{AcceptBrake, ClearOverride, Resume, SetOverride, SetWeight, Switchover};
use gslb_state::health::Relearn;
use gslb_state::history::RevertTarget;
use gslb_state::{Command, OverrideKind, OverrideTarget, Revert, ServedState, State};
use gslb_test_model::promises::judge::{Exception, Promise};
use gslb_test_model::promises::notation::{played, read};
use gslb_test_model::promises::plan::Mode;
use gslb_test_model::promises::run::{Answers, Run, Violation, require};
use gslb_test_model::promises::{
    FIRST_DATABASE_SEED, FIRST_EDIT_SEED, FIRST_PATH_SEED, FIRST_SLOW_SEED, check_seeds,
};
use gslb_tests::load::random::seeds;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;

/// The default seeds of `cargo verify --full`.
const SEEDS: Range<u64> = 0..520;
const DATABASE_SEEDS: Range<u64> = FIRST_DATABASE_SEED..FIRST_DATABASE_SEED + 80;
const SLOW_SEEDS: Range<u64> = FIRST_SLOW_SEED..FIRST_SLOW_SEED + 60;
const PATH_SEEDS: Range<u64> = FIRST_PATH_SEED..FIRST_PATH_SEED + 50;
const EDIT_SEEDS: Range<u64> = FIRST_EDIT_SEED + 100..FIRST_EDIT_SEED + 170;
/// Seeds with combinations that occur only once in many thousands.
const RARE_SEEDS: [u64; 17] = [
    4_000_022, 4_000_342, 4_000_780, 1_001_033, 2_000_695, 1_015, 1_247, 1_719, 1_952, 2_544,
    3_984, 4_195, 7_725, 8_419, 9_081, 38_328, 2_001_985,
];

#[test]
fn every_client_gets_the_best_permitted_endpoint() {
    match seeds(SEEDS) {
        chosen if chosen != SEEDS => drop(check_seeds(chosen, check_status)),
        _ => {
            let others = [DATABASE_SEEDS, SLOW_SEEDS, PATH_SEEDS, EDIT_SEEDS].into_iter().flatten();
            let all = SEEDS.chain(RARE_SEEDS).chain(others);
            let (paused, mut coverage) = (failure_during_a_pause(), check_seeds(all, check_status));
            coverage.add(&paused);
            coverage.assert_all_drawn(&[]);
            coverage.assert_all_exceptions_used();
        }
    }
}

/// Finds outdated expectations and generators in a plain `cargo verify`.
#[test]
fn first_seeds_check_status_and_draw_every_feature() {
    let others =
        [DATABASE_SEEDS, SLOW_SEEDS, PATH_SEEDS, EDIT_SEEDS].into_iter().flat_map(|it| it.take(10));
    check_seeds(SEEDS.take(100).chain(others), check_status)
        .assert_all_drawn(&["AcceptBrake", "ClearOverride"]);
}

/// The pauses of generated plans end before the next event is checked.
fn failure_during_a_pause() -> Run {
    let text = format!("== pause{TWO_POOLS}--\nbriefly pause site=fra\nrefusing site=fra\n");
    let (_, plan) = read(&text).unwrap().remove(0);
    let mut run = Run::new(&plan).unwrap();
    run.play(&plan.events, check_status).map_err(|it| it.detail).unwrap();
    assert!(run.exceptions.contains(&Exception::ProbePause));
    run
}

/// Checks that only injected failures and harmful overrides open incidents, and that the suggested commands are safe.
fn check_status(run: &Run, answers: &Answers) -> Result<(), Violation> {
    let state = &run.world.served();
    // A pause or a safeguard keeps a failure that has ended, and most advice needs a quorum.
    if run.world.nodes.is_alone() || !state.probe_pauses.is_empty() {
        return Ok(());
    }
    let (incidents, messages) = Fuzzing::diagnose(state);
    for incident in incidents {
        let mut servers = run.names().flat_map(|it| run.servers(state, &it.name));
        let is_unplanned = servers.any(|it| {
            let sheds =
                it.any(|step| state.error_share(&step.pool.id, &step.endpoint.region).is_some());
            (run.world.mode_in_europe(it.address) != Mode::Healthy
                || it.is_offline
                || it.is_deleted
                || sheds)
                && it.any(|step| incident.pools.contains(&step.pool.id))
        });
        let mut of_names = incident.names.iter().flat_map(|name| run.servers(state, name));
        let is_harmful_work = incident.harms_clients() && of_names.any(|server| server.is_drained);
        require(is_unplanned || is_harmful_work, Promise::TrueCause, || incident.text)?;
        if let Some(line) = incident.next_step.and_then(|it| it.command) {
            let command = parse_step(&line);
            let refusal = command.and_then(|it| state.dry_run_as("ann", it).err());
            require(refusal.is_none(), Promise::SafeAdvice, || format!("{line}: {refusal:?}"))?;
        }
    }
    check_moved_share(run, state)?;
    for message in &messages {
        for command in message.split("gslbctl ").skip(1).filter_map(|it| parse(state, it)) {
            check_advice(run, state, message, command, answers)?;
        }
    }
    Ok(())
}

/// Compares the moved clients in `status` with the answers, for a name whose answers do not depend on the client.
fn check_moved_share(run: &Run, state: &ServedState) -> Result<(), Violation> {
    const DRAWS: usize = 256;
    let config = &state.config;
    let is_uniform = |name: &&Arc<SteeredName>| {
        let filters = name.policy.as_ref().map(|id| &*config.policies[id].filters);
        let mut endpoints = name.pool_ids().flat_map(|id| &config.pools[id].endpoints);
        matches!(filters, Some([Filter::Failover(_)]))
            && !name.single_site
            && name.pools.iter().all(|it| it.sources.is_empty())
            && endpoints.all(|it| matches!(it.target, Target::Address(IpAddr::V4(_))))
    };
    let Some(name) = run.names().find(is_uniform).filter(|_| run.world.cut.is_empty()) else {
        return Ok(());
    };
    // Each response has one address, or all addresses of one pool in one region.
    let is_single = name.policy.as_ref().is_some_and(|id| config.policies[id].max_answers == 1);
    let regions = |state: &State| {
        let mut shares = BTreeMap::new();
        for (address, count) in run.sample(state, &name.name, DRAWS) {
            let own = config
                .endpoints()
                .find(|(_, it)| Some(&it.target) == address.map(Target::Address).as_ref());
            shares.insert(
                (own.map(|(pool, it)| (&it.region, &pool.id)), address.filter(|_| is_single)),
                100.0 * count as f64 / DRAWS as f64,
            );
        }
        let mut sums = BTreeMap::new();
        for ((own, _), share) in shares {
            *sums.entry(own.map(|(region, _)| region)).or_default() += share;
        }
        sums
    };
    let (active_sites, shifts) = (Arc::new(state.chosen_sites()), Arc::clone(&state.shifts));
    let all_well = State {
        active_sites,
        shifts,
        ..State::clone(state).with_traffic(State::default().traffic())
    };
    let (usual, now): (BTreeMap<_, f64>, _) = (regions(&all_well), regions(state));
    let lost =
        usual.iter().map(|(region, share)| (share - now.get(region).unwrap_or(&0.0)).max(0.0));
    let (lost, shown) = (lost.sum::<f64>(), Fuzzing::moved_percent(state, &name.name));
    require((lost - shown).abs() < 15.0, Promise::Truthful, || {
        format!("{}: {shown} % away, but the answers are {now:?} instead of {usual:?}", name.name)
    })
}

/// Parses the next step of an incident, which must not change anything without `--plan`.
fn parse_step(line: &str) -> Option<Command> {
    let reason = "test".to_owned();
    Some(match *Vec::from_iter(line.split(' ').skip(1)) {
        ["health", "--pool", _] => return None,
        // The node suggests the end of a change only after a dry run of that command.
        ["clear", .., "--plan"]
        | ["drill", "stop", _, "--plan"]
        | ["set-weight", _, "--clear", .., "--plan"]
        | ["shift", _, _, "--clear", "--plan"] => return None,
        ["switchover", name, region, "--reason", _, "--plan"] => Command::Switchover(Switchover {
            name: name.parse().unwrap(),
            region: region.parse().unwrap(),
            reason,
        }),
        ["set-weight", region, "70%", "--pool", pool, "--plan"] => {
            let weight = SetWeight::new(region.parse().unwrap(), Some(70));
            Command::SetWeight(SetWeight { pool: pool.parse().ok(), dial: true, ..weight })
        }
        ["drain", region, "--pool", pool, "--for", "1h", "--reason", _, "--plan"] => {
            let target = OverrideTarget::Pool(pool.parse().unwrap(), region.parse().unwrap());
            Command::SetOverride(SetOverride {
                target,
                kind: OverrideKind::Drain,
                reason,
                for_ms: Some(3_600_000),
            })
        }
        ["relearn", region, "--pool", pool, "--plan"] => Command::Relearn(Relearn {
            region: region.parse().unwrap(),
            pool: pool.parse().ok(),
            app: None,
            reason,
            clear: false,
        }),
        _ => panic!("unknown step: {line}"),
    })
}

/// Runs a suggested command. It may change only the pools in the message, and those of the names in it.
fn check_advice(
    run: &Run,
    state: &State,
    message: &str,
    command: Command,
    before: &Answers,
) -> Result<(), Violation> {
    let Ok(after) = state.dry_run_as("ann", command) else { return Ok(()) };
    // A drill aborts itself once the command has confirmed a failure elsewhere.
    if after.drills.running.len() < state.drills.running.len() {
        return Ok(());
    }
    let words = Vec::from_iter(message.split(|c: char| !c.is_alphanumeric()));
    let after = run.answers_in(&after);
    for (((name, ..), _), _) in before.iter().zip(after.values()).filter(|((_, a), b)| a != b) {
        let is_named = |id: &str| words.contains(&id.trim_end_matches(".z.example."));
        let is_covered = run.servers(state, name).iter().any(|it| {
            it.any(|step| {
                let mut users =
                    run.names().filter(|it| it.pool_ids().any(|id| *id == step.pool.id));
                is_named(step.pool.id.as_str()) || users.any(|it| is_named(&it.name.to_string()))
            })
        });
        // A long list ends with a count, such as "and 2 more names".
        require(is_covered || words.contains(&"more"), Promise::SafeAdvice, || {
            format!("{name}: {message}")
        })?;
    }
    Ok(())
}

/// Parses the command at the start of a text. Returns `None` if it changes nothing.
fn parse(state: &State, text: &str) -> Option<Command> {
    let reason = "test".to_owned();
    Some(match *Vec::from_iter(text.split([' ', ')'])) {
        ["failback", region, "--pool", pool, flag @ ("--reason" | "--standby"), ..] => {
            Command::Resume(Resume {
                as_standby: flag == "--standby",
                region: region.parse().unwrap(),
                pool: pool.parse().ok(),
                app: None,
                reason,
            })
        }
        ["unfreeze", pool, "--reason", ..] => {
            Command::AcceptBrake(AcceptBrake { pool: pool.parse().unwrap(), reason })
        }
        ["clear", region, "--pool", pool] => {
            let target = OverrideTarget::Pool(pool.parse().unwrap(), region.parse().unwrap());
            Command::ClearOverride(ClearOverride { target, reason })
        }
        ["clear", id] => Command::ClearOverride(ClearOverride {
            target: state.override_target(id).unwrap(),
            reason,
        }),
        ["undo", revision] => {
            let to = RevertTarget::Undo(revision.parse().unwrap());
            Command::Revert(Revert { to, expect: None, reason, overrules: false })
        }
        ["apply", "--from-revision", revision] => {
            let to = RevertTarget::At(revision.parse().unwrap());
            Command::Revert(Revert { to, expect: None, reason, overrules: false })
        }
        ["apply", "--from-revision", _, "--plan"]
        | ["undo", _, "--plan"]
        | ["names" | "health" | "overrides", ..] => return None,
        _ => panic!("unknown advice: {text}"),
    })
}

const NESTED: &str = r#"
pools = [
    { id = "a", monitor = "http", endpoints = [{ id = "e1", region = "fra", address = "192.0.2.1" }] },
    { id = "b", monitor = "http", endpoints = [{ id = "e2", region = "iad", address = "192.0.2.2" }] },
    { id = "top", endpoints = [
        { id = "top-eu", region = "europe", alias = "eu.z.example" },
        { id = "top-us", region = "overseas", alias = "us.z.example" },
    ] },
]
policies = [{ id = "p", filters = [{ kind = "proximity" }] }]
names = [
    { name = "eu.z.example", policy = "p", pool = "a" },
    { name = "us.z.example", policy = "p", pool = "b" },
    { name = "www.z.example", policy = "p", pool = "top" },
]
"#;

const TWO_POOLS: &str = r#"
pools = [
    { id = "a", monitor = "http", endpoints = [
        { id = "e1", region = "fra", address = "192.0.2.1" },
        { id = "e2", region = "iad", address = "192.0.2.2" },
    ] },
    { id = "b", monitor = "http", endpoints = [
        { id = "e3", region = "fra", address = "192.0.2.3" },
        { id = "e4", region = "iad", address = "192.0.2.4" },
    ] },
]
policies = [{ id = "p", filters = [{ kind = "proximity" }] }]
names = [{ name = "www.z.example", policy = "p", pools = [{ pool = "a", weight = 50 }, { pool = "b", weight = 50 }] }]
"#;

const ALIAS: &str = r#"
pools = [
    { id = "a", monitor = "http", endpoints = [
        { id = "e1", region = "fra", address = "192.0.2.1" },
        { id = "e2", region = "iad", address = "192.0.2.2" },
    ] },
    { id = "top", endpoints = [{ id = "top-eu", region = "europe", alias = "eu.z.example" }] },
]
policies = [{ id = "p", filters = [{ kind = "proximity" }] }]
names = [
    { name = "eu.z.example", policy = "p", pool = "a" },
    { name = "www.z.example", policy = "p", pool = "top" },
]
"#;

/// Returns the title and the number of names of each incident, and the messages of `status`.
fn diagnose(file: &str, events: &[&str]) -> (Vec<String>, Vec<String>) {
    let (incidents, messages) = Fuzzing::diagnose(&played(file, events).served());
    (incidents.iter().map(|it| format!("{}: {}", it.title, it.name_count)).collect(), messages)
}

#[test]
fn dispute_behind_an_alias_shortens_the_outer_ttl() {
    let mut state = played(NESTED, &[]).committed().clone();
    Arc::make_mut(&mut state.disputed).insert("e1".parse().unwrap());
    assert_eq!(
        ["a", "b", "top"].map(|id| state.unsettled(&state.config.pools[id]).is_some()),
        [true, false, true]
    );
}

#[test]
fn stopping_a_standby_pool_opens_no_incident_although_the_brake_engages() {
    let world = played(&TWO_POOLS.replacen("weight = 50", "weight = 0", 1), &["missing pool=a"]);
    let state = &world.served();
    assert_eq!((state.brakes.pools.len(), Fuzzing::diagnose(state).0), (1, Vec::new()));
}

#[test]
fn status_names_the_cause_behind_an_alias() {
    let (incidents, messages) = diagnose(NESTED, &["drill site=fra"]);
    assert!(
        incidents.is_empty() && messages[0].ends_with("fra is out of service for a drill."),
        "{messages:?}"
    );
    assert!(diagnose(NESTED, &["drain site=fra"]).0.is_empty());
    assert_eq!(diagnose(NESTED, &["refusing site=fra"]).0, ["fra is down: 2"]);
}

#[test]
fn status_names_the_outer_name_of_a_failover_and_the_end_of_a_harmful_force() {
    let (incidents, messages) = diagnose(ALIAS, &["refusing site=fra"]);
    assert_eq!(incidents, ["fra is down: 2"]);
    assert!(messages[0].contains("and 1 more name get iad instead of fra"), "{messages:?}");

    let (_, messages) = diagnose(ALIAS, &["refusing site=fra", "force-up site=fra"]);
    assert!(messages[0].contains("fra was forced up"), "{messages:?}");
    assert!(messages[1].ends_with(": gslbctl clear fra"), "{messages:?}");
}

#[test]
fn status_reports_neither_harm_nor_other_regions_for_clients_that_have_left_a_pool() {
    let events = ["missing pool=a", "flaky endpoint=e1"];
    for events in [&events[..1], &events] {
        let line = &diagnose(TWO_POOLS, events).1[0];
        assert!(!line.contains("failed endpoints") && !line.contains("instead of"), "{line}");
    }
}

#[test]
fn forced_alias_does_not_hide_the_failure_behind_it() {
    let line =
        &diagnose(&ALIAS.replace("europe", "fra"), &["force-up site=fra", "refusing site=fra"]).1
            [0];
    assert!(line.contains("www.z.example get endpoints that fail"), "{line}");
}

#[test]
fn failure_of_a_drained_single_site_opens_an_incident() {
    let manual =
        ALIAS.replace(r#""proximity""#, r#""failover", order = ["fra", "iad"], resume = "manual""#);
    let single = manual.replace(r#"pool = "a""#, r#"pool = "a", single_site = true"#);
    let incidents =
        |file: String| diagnose(&file, &["drain site=fra", "refusing site=fra"]).0.len();
    assert_eq!([manual, single].map(incidents), [0, 1]);
}

#[test]
fn broken_path_is_reported_with_its_clients() {
    let diagnose = |events: &str| {
        let (_, plan) =
            read(&format!("== path{ONE_POOL}-- three-sites\n{events}")).unwrap().remove(0);
        let mut run = Run::new(&plan).unwrap();
        plan.events.iter().for_each(|it| run.world.play(it));
        let (incidents, messages) = Fuzzing::diagnose(&run.world.served());
        (Vec::from_iter(incidents.into_iter().map(|it| it.title)), messages.join("\n"))
    };
    for (events, incidents, effect) in [
        ("cut site=fra", &["fra is unreachable from Europe"][..], "get iad instead of fra"),
        ("cut site=fra\ndrain site=iad", &["fra is unreachable from Europe"], "still get fra"),
        ("cut site=iad", &[], "cannot fail over to iad"),
    ] {
        let (titles, text) = diagnose(events);
        assert_eq!(titles, incidents);
        assert!(
            text.contains(&format!("www.z.example in Europe {effect}, which is unreachable")),
            "{text}"
        );
    }
}

const ONE_POOL: &str = r#"
pools = [{ id = "a", monitor = "http", endpoints = [
    { id = "e1", region = "fra", address = "192.0.2.1" },
    { id = "e2", region = "iad", address = "192.0.2.2" },
] }]
policies = [{ id = "p", filters = [{ kind = "failover", order = ["fra", "iad"] }] }]
names = [{ name = "www.z.example", policy = "p", pool = "a" }]
"#;
