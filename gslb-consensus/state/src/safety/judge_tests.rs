//! Compares [`State::lost_regions`] with a reference implementation that evaluates every region of every
//! pool.
//!
//! Released nodes use the reference algorithm, and all nodes must refuse the same log entries with the same text.

use super::Remaining;
use crate::bench::{overriding, put, region, set_override, weigh};
use crate::{EndpointState, Generation, Health, OverrideKind, Proposal, RefusalCode, Reply, State};
use gslb_model::{Pool, PoolId, RegionId};
use gslb_test_traffic::TrafficFile;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{RngSeed, TestRunner};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

const REGIONS: [&str; 2] = ["fra", "iad"];

/// Variants of the pool `web`. Each has the pool's settings and the region of each endpoint.
const LAYOUTS: [(&str, &str); 5] = [
    ("monitor = \"m\"", "fra iad"),
    ("monitor = \"m\"", "iad fra iad"),
    ("monitor = \"m\"\nmin_healthy = 2", "fra iad fra iad"),
    ("monitor = \"m\"", "fra fra"),
    ("", "fra iad"),
];

/// Returns a traffic file with the pool `web`, and with a pool that no name uses.
fn traffic_file(settings: &str, regions: &str) -> String {
    let mut file = TrafficFile::default();
    file.zone("g.example")
        .records("@ 60 SOA ns1 host 1 3600 600 86400 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53");
    file.region("fra");
    file.region("iad");
    file.monitor("m", "icmp");
    file.name("www.g.example", "web");
    for (pool, settings, regions) in [("unused", "", "fra iad"), ("web", settings, regions)] {
        file.pool(pool).raw(settings);
        for (number, region) in (1..).zip(regions.split(' ')) {
            file.endpoint(format!("{pool}{number}"), region).address(format!("192.0.2.{number}"));
        }
    }
    file.finish()
}

#[derive(Clone, Debug)]
struct Scenario {
    layout: usize,
    /// The probe result of each endpoint of `web`.
    health: Vec<bool>,
    /// The override of each region, and whether its weight is 0.
    regions: Vec<(Option<OverrideKind>, bool)>,
}

impl Scenario {
    fn state(&self, layouts: &[State]) -> State {
        let mut state = layouts[self.layout].clone();
        for (id, (kind, has_no_weight)) in REGIONS.into_iter().zip(&self.regions) {
            let commands = [
                kind.map(|kind| set_override(region(id), kind, 60_000)),
                has_no_weight.then(|| weigh(id, 0)),
            ];
            for command in commands.into_iter().flatten() {
                // Ignore refusals, which can occur if the region has no endpoints.
                if let Ok(next) = state.dry_run(overriding("INC-1", command)) {
                    state = next;
                }
            }
        }
        let agreed = &mut Arc::make_mut(&mut state.health).agreed;
        for (number, up) in (1..).zip(&self.health) {
            agreed.insert(format!("web{number}").parse().unwrap(), Health::new(*up, 1));
        }
        state
    }
}

fn any_scenario() -> impl Strategy<Value = Scenario> {
    let kinds = vec![OverrideKind::Drain, OverrideKind::ForceDown, OverrideKind::ForceUp];
    let regions = vec((option::weighted(0.4, select(kinds)), prop::bool::weighted(0.25)), 2);
    (0..LAYOUTS.len(), vec(prop::bool::weighted(0.6), 4), regions)
        .prop_map(|(layout, health, regions)| Scenario { layout, health, regions })
}

fn reference_remaining(state: &State, pool: &Pool) -> Remaining {
    let of_region = |region: &RegionId| {
        let endpoints = || pool.endpoints.iter().filter(|endpoint| endpoint.region == *region);
        let up = endpoints().filter(|endpoint| {
            state.endpoint_state(pool, endpoint).0 == EndpointState::Up
                && (state.generation >= Generation::THIRTEENTH || state.health.is_up(&endpoint.id))
        });
        match (
            up.count() >= pool.required_endpoints(endpoints().count()),
            state.share(pool, region),
        ) {
            (false, _) => Remaining::Down,
            (true, 0) => Remaining::WithoutWeight,
            (true, _) => Remaining::Region,
        }
    };
    pool.regions().into_iter().map(of_region).max().unwrap()
}

/// Returns the first pool whose best remaining region is worse than in `before`. Skips pools that are unused or had
/// only one region.
fn reference_worse_pool(before: &State, after: &State) -> Option<(PoolId, Remaining)> {
    after.config.pools.values().find_map(|pool| {
        let previous = before.config.pools.get(&pool.id)?;
        let remaining = reference_remaining(after, pool);
        let is_worse = remaining < reference_remaining(before, previous);
        let is_used = after.config.names.values().any(|name| name.pool == pool.id);
        (is_worse && is_used && previous.regions().len() > 1).then(|| (pool.id.clone(), remaining))
    })
}

fn reference_message(before: &State, after: &State) -> Option<String> {
    let (pool, remaining) = reference_worse_pool(before, after)?;
    let has_new_wording = after.generation >= Generation::THIRTEENTH;
    let cause = match (remaining, has_new_wording) {
        (Remaining::Down, true) => format!(
            "pool {pool} would have no region left that is up, and its clients would be sent to endpoints that are down"
        ),
        (Remaining::Down, false) => format!(
            "no region of pool {pool} would be left up, and its clients would be led to what is down"
        ),
        (_, true) => format!(
            "pool {pool} would have only regions of weight 0 left, and they would get all of its clients"
        ),
        (_, false) => format!(
            "of pool {pool} only regions of weight 0 would be left up, and they would get all clients"
        ),
    };
    let hint =
        if has_new_wording { "intended, an admin can use" } else { "meant, an admin goes on with" };
    Some(format!("{cause}. If that is {hint} --override-safety --reason"))
}

#[test]
fn every_generation_refuses_the_same_changes_as_the_reference() {
    let empty = State { generation: Generation::NEWEST, ..State::default() };
    let commands = LAYOUTS.map(|(settings, regions)| put(&traffic_file(settings, regions)));
    let layouts: Vec<State> = commands.iter().map(|put| empty.dry_run(put).unwrap()).collect();
    // Use a command that applies a configuration, because such a command is checked against all pools.
    let proposal: Proposal = commands[0].clone().into();
    let (rng_seed, failure_persistence) = (RngSeed::Fixed(13), None);
    let config = ProptestConfig { cases: 60, rng_seed, failure_persistence, ..Default::default() };
    let outcomes = RefCell::new(BTreeSet::new());
    let result = TestRunner::new(config).run(&vec(any_scenario(), 5), |scenarios| {
        let mut states: Vec<State> = scenarios.iter().map(|one| one.state(&layouts)).collect();
        for generation in [Generation::SECOND, Generation::THIRTEENTH, Generation::NEWEST] {
            states.iter_mut().for_each(|state| state.generation = generation);
            for before in &states {
                for after in &states {
                    let message = reference_message(before, after);
                    let refusal = |message| Reply::refused(RefusalCode::SafetyRule, message);
                    let expected = message.clone().map(refusal);
                    assert_eq!(
                        after
                            .lost_regions(before, &proposal)
                            .first()
                            .map(|it| it.refusal(Generation::FIFTEENTH)),
                        expected
                    );
                    outcomes.borrow_mut().insert(message);
                }
            }
        }
        Ok(())
    });
    result.unwrap();
    assert_eq!(outcomes.into_inner().len(), 5, "acceptance, and two refusals in two wordings");
}
