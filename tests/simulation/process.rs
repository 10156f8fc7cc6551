//! Runs each case in its own process, because tokio mixes a process-wide counter into its random numbers.
//!
//! The child prints its result to stdout, and its event counts to stderr.

use crate::options::{Case, Options};
use crate::plan::Plan;
use crate::{entropy, lost_volumes, panics, restores, run, site_failures, two_sites};
use gslb_tests::tally::Tally;
use std::process::{Command, ExitCode, Output, Stdio};
use std::sync::Arc;
use std::time::Instant;

/// Runs the case at `index` of the selected cases, prints its result, and adds its events to `tally`.
pub(crate) fn passes(index: usize, case: Case, options: &Options, tally: &Tally) -> bool {
    let (start, mut command) = (Instant::now(), child(index));
    if options.trace {
        command.stdout(Stdio::inherit());
    }
    let Output { status, stdout, stderr } =
        command.args(std::env::args().skip(1)).output().unwrap();
    let [result, events] = [&stdout, &stderr].map(|bytes| String::from_utf8_lossy(bytes));
    let (result, took) = (result.trim_end(), start.elapsed().as_secs_f64());
    if !status.success() {
        let command = format!("{} --variant {}", case.command(), options.variant);
        println!(
            "test {case} ... FAILED <{took:.1}s>\nto reproduce: {command}\n{result}\n{events}{status}"
        );
        return false;
    }
    println!("test {case} ... ok <{took:.1}s> {result}");
    // The events of a run with a planted (deliberate) fault prove nothing about a correct cluster.
    if !case.is_planted() {
        for (event, times) in events.lines().filter_map(|line| line.rsplit_once(' ')) {
            tally.add(event.trim(), times.parse().unwrap());
        }
    }
    true
}

/// Returns whether two runs of a case have the same events at the same times, and another variant does not.
pub(crate) fn runs_repeat() -> bool {
    let run = |variant: u8| {
        child(0)
            .args(["--seed", "31", "--trace", "--variant", &variant.to_string()])
            .output()
            .unwrap()
    };
    let first = run(0);
    // Variants differ only if an election timeout decides something, as it does with this seed.
    first == run(0) && (1..10).any(|variant| first != run(variant))
}

fn child(index: usize) -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--child", &index.to_string()]);
    command
}

pub(crate) fn run_child(case: Case, options: &Options) -> ExitCode {
    panics::install_hook();
    let (outcome, events) = entropy::seeded((case.command(), options.variant), || match case {
        Case::General(seed, None) => run::run(&Plan::generate(seed), options),
        Case::General(seed, Some(plant)) => run::run(&Plan::planted(seed, plant), options),
        Case::TwoSites(seed, plant) => two_sites::run(seed, plant, options),
        Case::Restore(seed) => (restores::run(seed, options), Arc::default()),
        Case::LostVolume(seed) => (lost_volumes::run(seed, options), Arc::default()),
        Case::SiteFailure(cell) => (site_failures::run(cell, options), Arc::default()),
    });
    let (Ok(text) | Err(text)) = &outcome;
    println!("{text}");
    eprint!("{events}");
    if outcome.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
