//! Checks the promises of `docs/behaviour.md` for whole services: several pools, nested names and fallbacks.
//!
//! ```text
//! seed --> plan --> world --> nodes: their results, commands --> State --> compiler --> responses --> judge
//!            `----> servers: which ones work, and which ones the file and the operators permit ---------^
//! ```
//!
//! `survival` compares a node without a quorum with a cluster that has one.
//! `previews` compares the previewed share of each address with the answers after a change.
//! `single_site` turns the names into databases, and follows their active sites.
//! `bystanders` compares the other names with and without the manual failback of one name.
//! `edits` changes the file of such databases for a while.
//! `elections` has pools whose servers elect a leader.
//! `teams` makes the service an app, and adds limited callers, applies and undos.
//!
//! A failing plan is shrunk and printed as an example (`notation`). `examples` plays such examples from files.
//! `coverage` fails if a steering field or command is never drawn.

mod active_site;
#[cfg(test)]
mod bystanders;
mod causes;
pub mod coverage;
pub mod edits;
#[cfg(test)]
mod elections;
pub mod examples;
mod holds;
pub mod judge;
pub mod nodes;
pub mod notation;
mod paths;
pub mod plan;
mod previews;
pub mod run;
pub mod servers;
mod single_site;
mod survival;
#[cfg(test)]
mod teams;
pub mod world;

use coverage::Coverage;
use gslb_tools::random::Random;
use plan::Plan;
use run::{FurtherCheck, Run, Violation};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::thread;

/// The plans from this seed on have `single_site` and switchovers.
pub const FIRST_DATABASE_SEED: u64 = 1_000_000;
/// The plans from this seed on have slow servers and failing requests instead.
pub const FIRST_SLOW_SEED: u64 = 2_000_000;
/// The plans from this seed on have broken paths.
pub const FIRST_PATH_SEED: u64 = 3_000_000;
/// The plans from this seed on have databases, and edits of their file.
pub const FIRST_EDIT_SEED: u64 = 4_000_000;

/// The first seeds. `tests/properties/status` runs more, together with the checks that need the daemon.
#[test]
fn promises_are_kept() {
    check_seeds(gslb_tools::random::seeds(0..50), |_| Ok(()));
}

/// Draws the plan of a seed, and starts its cluster.
pub fn start(seed: u64) -> (Run, Plan) {
    let mut random = Random::new(seed);
    let mut plans = std::iter::repeat_with(|| match seed {
        ..FIRST_DATABASE_SEED => Plan::generate(&mut random, 6),
        FIRST_EDIT_SEED.. => {
            Plan::generate(&mut random, 3).with_databases(&mut random).with_edits(&mut random)
        }
        FIRST_PATH_SEED.. => Plan::generate(&mut random, 6).with_broken_paths(&mut random),
        FIRST_SLOW_SEED.. => Plan::generate(&mut random, 6).with_slowness(&mut random),
        _ => Plan::generate(&mut random, 6).with_databases(&mut random),
    });
    plans.find_map(|plan| Some((Run::new(&plan).ok()?, plan))).unwrap()
}

/// Plays the plan of each seed on all cores, and panics if any breaks a promise.
pub fn check_seeds(seeds: impl Iterator<Item = u64> + Send, further: FurtherCheck) -> Coverage {
    let seeds = Mutex::new(seeds);
    let coverage = Mutex::new(Coverage::default());
    let violations = Mutex::new(BTreeMap::new());
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().unwrap().get() {
            scope.spawn(|| {
                loop {
                    let Some(seed) = seeds.lock().unwrap().next() else { break };
                    let (mut run, plan) = start(seed);
                    if let Err(violation) = run.play(&plan.events, further) {
                        violations.lock().unwrap().insert(seed, violation);
                    }
                    coverage.lock().unwrap().add(&run);
                }
            });
        }
    });

    let coverage = coverage.into_inner().unwrap();
    eprintln!("{coverage}");
    assert_no_violations(violations.into_inner().unwrap(), further);
    coverage
}

/// Panics with the violation of each seed. Prints only the first seed as an example, because shrinking takes seconds.
fn assert_no_violations(mut violations: BTreeMap<u64, Violation>, further: FurtherCheck) {
    let lines = violations.iter().map(|(seed, violation)| format!("seed {seed}: {violation}\n"));
    let lines = String::from_iter(lines);
    let Some((seed, violation)) = violations.pop_first() else { return };

    let (plan, violation) = shrink(start(seed).1, violation, |plan| {
        Run::new(plan).ok()?.play(&plan.events, further).err()
    });
    eprintln!("== GSLB_TEST_SEEDS={seed}..{}\n# {violation}\n{plan}", seed + 1);
    panic!("these seeds break a promise:\n{lines}");
}

/// Removes events, objects and fields for as long as the same promise stays broken.
fn shrink(
    mut plan: Plan,
    mut violation: Violation,
    find_violation: impl Fn(&Plan) -> Option<Violation>,
) -> (Plan, Violation) {
    // Continue behind the last removal, because the earlier attempts would mostly fail again.
    let mut start = 0;
    loop {
        let events =
            (0..plan.events.len()).map(|at| [&plan.events[..at], &plan.events[at + 1..]].concat());
        let events = events.map(|events| Plan { events, ..plan.clone() });
        let services =
            smaller(&plan.service).into_iter().map(|service| Plan { service, ..plan.clone() });
        let all = events.chain(services).enumerate();
        let found = all.clone().skip(start).chain(all.take(start)).find_map(|(at, plan)| {
            let found = find_violation(&plan)?;
            (found.promise == violation.promise).then_some((at, plan, found))
        });
        let Some(found) = found else { return (plan, violation) };
        (start, plan, violation) = found;
    }
}

/// Returns each value that lacks one item or field of `value`, at any depth. Rules stay whole, because the judge knows
/// only one fence.
fn smaller(value: &Value) -> Vec<Value> {
    let mut found = Vec::new();
    for (at, item) in value.as_array().into_iter().flatten().enumerate() {
        for inner in [None].into_iter().chain(smaller(item).into_iter().map(Some)) {
            let mut items = value.as_array().unwrap().clone();
            items.splice(at..=at, inner);
            found.push(items.into());
        }
    }
    for (key, field) in value.as_object().into_iter().flatten().filter(|(key, _)| *key != "rules") {
        for inner in [None].into_iter().chain(smaller(field).into_iter().map(Some)) {
            let mut fields = value.as_object().unwrap().clone();
            fields.remove(key);
            fields.extend(inner.map(|it| (key.clone(), it)));
            found.push(fields.into());
        }
    }
    found
}
