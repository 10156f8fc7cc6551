//! Pins the results of `State::apply` for each released format generation. Members of different versions apply the same
//! log, so these results must never change.
//!
//! ```text
//! scripts: commands of other tests --+
//! small_services --------------------+--> recorder --> selection --> tests/data/logs --> log: replay
//! random_commands -------------------+
//! ```

mod log;
mod random_commands;
mod recorder;
mod scripts;
mod selection;
mod settled;
mod small_services;

use gslb_state::Generation;
use gslb_tools::{old, programs, tree};
use std::path::PathBuf;
use std::thread;

/// The limit for the logs of all generations together.
const BYTES_MAX: u64 = 2_000_000;

/// Returns all generations that a release has written, and the newest one.
fn generations() -> impl DoubleEndedIterator<Item = Generation> {
    let numbers = [1, 2].into_iter().chain(13..=Generation::NEWEST.number());
    numbers.map(|number| number.to_string().parse().unwrap())
}

fn is_released(generation: Generation) -> bool {
    // The first release has two generations, and each later release has one.
    generations().take(old::RELEASED.len() + 1).any(|it| it == generation)
}

fn path(generation: Generation) -> PathBuf {
    tree::data(&format!("logs/generation-{generation}.xz"))
}

/// Records the newest generation, for `cargo verify --record`.
fn record() {
    let generation = Generation::NEWEST;
    assert!(!is_released(generation), "generation {generation} is released, so its logs must stay");
    let (collected, mut cargo) = (tempfile::tempdir().unwrap(), programs::cargo());
    cargo.args("test --locked --quiet -p gslb-state -p gslb-tests --lib".split(' '));
    cargo.env("GSLB_COLLECT_COMMANDS", collected.path());
    assert!(cargo.status().unwrap().success(), "the unit tests of the state fail");
    log::write(&path(generation), &selection::record(&scripts::all(collected.path())));
}

/// Replays the logs of a generation on all cores, and describes the first entry that differs.
fn first_difference(generation: Generation) -> Option<String> {
    let (logs, cores) =
        (&log::read(&path(generation)), thread::available_parallelism().unwrap().get());
    let replay = |first| {
        let mut own = logs.iter().enumerate().skip(first).step_by(cores);
        own.find_map(|(at, log)| Some((at, log.replay().err()?)))
    };
    let (_, difference) = thread::scope(|scope| {
        let threads = Vec::from_iter((0..cores).map(|first| scope.spawn(move || replay(first))));
        threads.into_iter().filter_map(|thread| thread.join().unwrap()).min()
    })?;
    Some(format!("generation {generation}, {difference}"))
}

#[test]
fn recorded_logs_give_the_same_results() {
    if std::env::var_os("GSLB_RECORD_LOGS").is_some() {
        record();
    }
    let recorded = || generations().filter(|it| is_released(*it) || path(*it).exists());
    let differences = Vec::from_iter(recorded().filter_map(first_difference));
    assert!(
        differences.is_empty(),
        "`State::apply` has changed. A new result needs a `Feature` of an unreleased generation.\n{}",
        differences.join("\n")
    );
    let bytes: u64 = recorded().map(|it| path(it).metadata().unwrap().len()).sum();
    assert!(bytes <= BYTES_MAX, "the logs take {bytes} bytes");
}
