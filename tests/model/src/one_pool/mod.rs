//! Checks steering features in combination, against an independent model.
//!
//! ```text
//! seed --> scenario --> traffic file, commands --> State --> incremental and fresh compiler --> responses, `explain`
//!              `------> model --> expected shares of regions and addresses -------------------------^
//! ```
//!
//! A scenario has a random pool and policy, and goes through random changes of dials, drains, health, host addresses
//! and configuration. To try other seeds, or to repeat one, set `GSLB_TEST_SEEDS=FIRST..END`.
//!
//! That model predicts the exact shares within one pool. `promises` covers whole services.

mod checks;
mod cluster;
mod explanation;
mod file;
mod model;
mod scenario;

use crate::wire;
use checks::{Audience, Stage};
use cluster::Cluster;
use geo::PlaceTable;
use gslb_data_path::compile::{Compiler, ZoneKeys};
use gslb_model::DnsName;
use gslb_state::ServedState;
use gslb_state::feed::Serving;
use gslb_tools::random::{Random, one_in, pick, seeds};
use scenario::{Family, PLACES, Scenario, UNKNOWN};
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

const SEEDS: Range<u64> = 0..45;

/// The number of states that are checked in each scenario.
const STAGES: usize = 5;

mod long {
    use super::*;

    #[test]
    fn answers_scopes_and_explain_follow_the_model() {
        let failed: Vec<u64> = seeds(SEEDS).filter(|seed| !passes(*seed)).take(10).collect();
        assert!(failed.is_empty(), "failed seeds: {failed:?}");
    }
}

/// Runs the scenario of a seed. If a check fails, prints the scenario and returns `false`.
fn passes(seed: u64) -> bool {
    let mut random = Random::new(seed);
    let mut cluster = Cluster::new(Scenario::generate(&mut random));
    let mut audience = None;
    let result = catch_unwind(AssertUnwindSafe(|| run(&mut cluster, &mut random, &mut audience)));
    if result.is_err() {
        let Cluster { scenario, changes, .. } = &cluster;
        eprintln!("GSLB_TEST_SEEDS={seed}..{} failed for {audience:?}", seed + 1);
        eprintln!("changes: {changes:#?}\n{scenario:?}\n{}", file::text(scenario));
    }
    result.is_ok()
}

/// Changes the cluster step by step, and checks each state. `current` receives the audience that is being checked.
fn run(cluster: &mut Cluster, random: &mut Random, current: &mut Option<Audience>) {
    let geoip = Arc::new(PlaceTable::empty());
    let name: DnsName = file::steered_name(&cluster.scenario).parse().unwrap();
    let mut compiler = Compiler::new(1);
    cluster.configure();
    for number in 0..STAGES {
        for _ in 0..number.min(1) + random.below(3) {
            cluster.change(random);
        }
        let scenario = &cluster.scenario;
        let state = &ServedState::without_additions(cluster.state().clone());
        let key = scenario.is_signed.then(|| (file::ZONE.parse().unwrap(), Some(wire::zone_key())));
        let keys = Arc::new(key.into_iter().collect::<ZoneKeys>());
        compiler.set_keys(Arc::clone(&keys));
        let incremental = &compiler.compile(state, &geoip).unwrap();
        let places = &compiler.patched_geoip(state, &geoip).unwrap();
        // Every second fresh compiler gets only the part of the state that an observer receives.
        let observed = state.derive(|state| Serving::from_state(state).state().clone());
        let mut other = Compiler::new(2);
        other.set_keys(keys);
        let fresh =
            &other.compile(if number % 2 == 0 { state } else { &observed }, &geoip).unwrap();
        let stage = Stage { scenario, state, name: &name, places, incremental, fresh };
        for location in (0..PLACES.len()).map(Some).chain([None]) {
            let prefixes = location.map_or(UNKNOWN, |place| PLACES[place].prefixes);
            stage.check(*current.insert(Audience {
                location,
                prefix: pick(random, &prefixes).parse().unwrap(),
                family: pick(random, &[Family::V4, Family::V6]),
                has_ecs: !one_in(random, 4),
                offset: random.draw() >> 40,
            }));
        }
    }
}
