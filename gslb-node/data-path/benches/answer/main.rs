//! Measures the cost of answering a query, in nanoseconds and, if callgrind is available, in instructions.
//!
//! ```text
//! cargo bench -p gslb-data-path --bench answer   prints a table of all query kinds
//!   ... -- --check                               compares the counts with ceilings.txt
//!   ... -- --accept                              writes the counts to ceilings.txt
//! ```
//!
//! `cargo verify` adds `--profile dev --config profile.toml`, so that only the query path is recompiled with
//! optimizations.
//!
//! The inputs are fixed, so instruction counts are exactly reproducible on one machine, regardless of its load.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::disallowed_methods,
    reason = "a program for the terminal of a developer"
)]

#[path = "../../tests/data_path/ask.rs"]
#[allow(dead_code, reason = "shared with the tests of the data path")]
mod ask;
mod ceilings;
mod count;
#[path = "../../tests/data_path/kinds.rs"]
mod kinds;
#[path = "../../tests/data_path/signed_world.rs"]
#[allow(dead_code, reason = "shared with the tests of the data path")]
mod signed_world;
mod stages;
#[path = "../../tests/data_path/world.rs"]
#[allow(dead_code, reason = "shared with the tests of the data path")]
mod world;

use ceilings::Ceilings;
use stages::Bench;
use std::process::ExitCode;
use std::time::Instant;

/// Number of benchmark rounds over which instructions are counted. With this many rounds, counting adds less than one
/// instruction per round.
const COUNTED_ROUNDS: u32 = 200;

/// Rounds per timed run, and the number of runs. The fastest run is reported.
const TIMED_ROUNDS_AND_RUNS: (u32, u32) = (20_000, 7);

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).filter(|arg| arg != "--bench").collect();
    match args.iter().map(String::as_str).collect::<Vec<_>>().as_slice() {
        [] => print_table(&Ceilings::read()),
        ["--check"] => check(&Ceilings::read()),
        ["--accept"] => accept(),
        ["--count"] => count::run_counted(COUNTED_ROUNDS),
        _ => {
            eprintln!("answer [--check | --accept]");
            ExitCode::from(2)
        }
    }
}

/// Prints the time, instruction count and ceiling of each benchmark.
fn print_table(ceilings: &Ceilings) -> ExitCode {
    println!("{:<36} {:>8} {:>13} {:>8}", "", "ns", "instructions", "ceiling");
    let counts =
        if count::is_valgrind_missing() { Vec::new() } else { count::instructions(COUNTED_ROUNDS) };
    for (number, bench) in stages::all().into_iter().enumerate() {
        let counted = counts.get(number).map_or("-".to_owned(), |(_, count)| count.to_string());
        let ceiling = ceilings.get(&bench.name).map_or("-".to_owned(), |count| count.to_string());
        println!("{:<36} {:>8.1} {counted:>13} {ceiling:>8}", bench.name, ns_per_round(&bench));
    }
    if count::is_valgrind_missing() {
        println!(
            "instructions are not counted: valgrind is not installed (apt-get install valgrind)"
        );
    }
    ExitCode::SUCCESS
}

/// Fails if any benchmark exceeds its instruction ceiling.
fn check(ceilings: &Ceilings) -> ExitCode {
    if count::is_valgrind_missing() {
        println!("the instruction counts need valgrind: apt-get install valgrind");
        return ExitCode::FAILURE;
    }
    let (mut passed, mut failed) = (0, 0);
    for (name, counted) in count::instructions(COUNTED_ROUNDS) {
        let Some(ceiling) = ceilings.get(&name) else {
            println!("{name}: {counted} instructions, but no ceiling in ceilings.txt");
            failed += 1;
            continue;
        };
        if counted > ceilings::with_slack(ceiling) {
            println!("{name}: {counted} instructions, the ceiling is {ceiling}");
            failed += 1;
        } else {
            passed += 1;
        }
    }
    if failed > 0 {
        println!(
            "investigate the increase; if it is justified, run again with --accept instead of --check"
        );
    }
    println!("instruction counts: {passed} passed, {failed} failed");
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Writes the current instruction counts as the new ceilings.
fn accept() -> ExitCode {
    Ceilings::write(count::instructions(COUNTED_ROUNDS).into_iter());
    ExitCode::SUCCESS
}

/// Returns the nanoseconds per round of the fastest run, because other load on the machine can only add time.
fn ns_per_round(bench: &Bench) -> f64 {
    let (rounds, runs) = TIMED_ROUNDS_AND_RUNS;
    let run = |_| {
        let begin = Instant::now();
        bench.run(rounds);
        begin.elapsed().as_secs_f64() * 1e9 / f64::from(rounds)
    };
    (0..runs).map(run).fold(f64::INFINITY, f64::min)
}
