//! Runs the model test together with the checks of `status`, which need the daemon.

mod advice;
mod texts;

use gslb_model::{Filter, SteeredName, Target};
use gslb_node::Fuzzing;
use gslb_state::{ServedState, State};
use gslb_test_model::promises::coverage::Coverage;
use gslb_test_model::promises::examples::check_file;
use gslb_test_model::promises::judge::{Exception, Promise};
use gslb_test_model::promises::notation::read;
use gslb_test_model::promises::plan::Mode;
use gslb_test_model::promises::run::{Run, Violation, require};
use gslb_test_model::promises::{
    FIRST_DATABASE_SEED, FIRST_EDIT_SEED, FIRST_PATH_SEED, FIRST_SLOW_SEED, check_seeds,
};
use gslb_tests::load::random::seeds;
use gslb_tests::tree;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;
use texts::TWO_POOLS;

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

const KNOWN_FAILURES: &str = "tests/model/known-failures.txt";

fn first_seeds() -> Vec<u64> {
    let mut seeds = Vec::from_iter(SEEDS.take(100));
    for range in [DATABASE_SEEDS, SLOW_SEEDS, PATH_SEEDS, EDIT_SEEDS] {
        seeds.extend(range.take(10));
    }
    seeds
}

/// Checks the seeds, except those that `known_failures_still_fail` plays.
fn check_default_seeds(mut seeds: Vec<u64>) -> Coverage {
    let known = std::fs::read_to_string(tree::root().join(KNOWN_FAILURES)).unwrap();
    let known = BTreeSet::from_iter(known.lines());
    seeds.retain(|seed| !known.contains(format!("-- seed={seed}").as_str()));
    check_seeds(seeds.into_iter(), check_status)
}

/// Finds outdated expectations and generators in a plain `cargo verify`.
#[test]
fn first_seeds_check_status_and_draw_every_feature() {
    check_default_seeds(first_seeds()).assert_all_drawn(&["AcceptBrake", "ClearOverride"]);
}

#[test]
fn known_failures_still_fail() {
    let errors = check_file(&tree::root().join(KNOWN_FAILURES), check_status);
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

#[test]
fn examples_pass_the_checks_of_status() {
    let examples = tree::root().join("tests/properties/status/examples.txt");
    let errors = check_file(&examples, check_status);
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

mod long {
    use super::*;

    #[test]
    fn every_client_gets_the_best_permitted_endpoint() {
        let chosen = seeds(SEEDS);
        if chosen != SEEDS {
            check_seeds(chosen, check_status);
            return;
        }

        let first = first_seeds();
        let ranges = [SEEDS, DATABASE_SEEDS, SLOW_SEEDS, PATH_SEEDS, EDIT_SEEDS];
        let all = ranges.into_iter().flatten().chain(RARE_SEEDS);
        let mut coverage = check_default_seeds(all.filter(|seed| !first.contains(seed)).collect());
        coverage.add(&failure_during_a_pause());
        coverage.assert_all_drawn(&[]);
        coverage.assert_all_exceptions_used();
    }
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
fn check_status(run: &Run) -> Result<(), Violation> {
    let state = &run.world.served();
    // A pause keeps a failure that has ended.
    if !state.probe_pauses.is_empty() {
        return Ok(());
    }

    let (incidents, messages) = Fuzzing::diagnose(state, run.world.nodes.own_verdicts());
    for incident in &incidents {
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
        require(is_unplanned || is_harmful_work, Promise::TrueCause, || {
            format!("an incident has no cause: {}", incident.text)
        })?;
    }

    check_moved_share(run, state)?;
    for message in &messages {
        advice::check_message(run, message)?;
    }

    // This check is last, so that its known failures hide no other violation.
    for step in incidents.into_iter().filter_map(|incident| incident.next_step) {
        if let Some(line) = step.command {
            advice::check_next_step(run, &line)?;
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
    let regions = |state: &State| {
        let mut shares = BTreeMap::new();
        for (address, count) in run.sample(state, &name.name, DRAWS) {
            let own = config
                .endpoints()
                .find(|(_, it)| Some(&it.target) == address.map(Target::Address).as_ref());
            let region = own.map(|(_, endpoint)| &endpoint.region);
            *shares.entry(region).or_default() += 100.0 * count as f64 / DRAWS as f64;
        }
        shares
    };
    let (active_sites, shifts) = (Arc::new(state.chosen_sites()), Arc::clone(&state.shifts));
    let all_well = State {
        active_sites,
        shifts,
        splits: Arc::clone(&state.splits),
        ..State::clone(state).with_traffic(State::default().traffic())
    };
    let (usual, now): (BTreeMap<_, f64>, _) = (regions(&all_well), regions(state));
    let lost =
        usual.iter().map(|(region, share)| (share - now.get(region).unwrap_or(&0.0)).max(0.0));
    let lost = lost.sum::<f64>();
    let shown = Fuzzing::moved_percent(state, run.world.nodes.own_verdicts(), &name.name);
    require((lost - shown).abs() < 15.0, Promise::Truthful, || {
        format!("{}: {shown} % away, but the answers are {now:?} instead of {usual:?}", name.name)
    })
}
