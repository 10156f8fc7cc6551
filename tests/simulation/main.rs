//! Simulates a cluster in one process, with a network, disks and clocks that fail according to a seeded plan.
//!
//! ```text
//! seed --> plan (nodes, network, faults) --> lab: real nodes on a simulated network, disks and clocks
//!                                             |
//!   clients, probes     -- propose, read -->  |  <--- faults: injected and reverted according to the plan
//!                                             v
//!   checker: checks every invariant on all nodes; after all faults are repaired, the nodes must converge
//! ```
//!
//! The simulation runs the product's own code: log, state machine, snapshots, supervisor, leader tasks, clock handling,
//! proposals with their encoded messages and routes, and probes with their verdicts and reports. Only the network, the
//! log's storage, the clocks and the endpoints are simulated. Time is paused and advances when all tasks are idle.
//!
//! The module `two_sites` has plans and checks of its own, for emergency changes and takeovers. The module
//! `site_failures` checks the answers while nodes fail together with the servers of their site. The module
//! `restores` restores a majority from old copies, and clones a node. The module `lost_volumes` readmits a node that
//! has lost its data.
//!
//! The module `plant` violates each invariant on purpose, to prove that its check can fail. A seed selects the
//! plan. Together with `--variant`, it also fixes election timeouts and polling order, so every run can be repeated.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "test code: a panic on unexpected input ends the run"
)]

mod checker;
mod client;
mod clock;
mod converge;
mod disk;
mod endpoints;
mod entropy;
mod fault_injectors;
mod faults;
mod invariants;
mod journal;
mod lab;
mod ledger;
mod lost_volumes;
mod network;
mod node;
mod options;
mod panics;
mod plan;
mod plant;
mod probing_node;
mod process;
mod restores;
mod run;
mod site_failures;
mod three_nodes;
mod two_sites;

use clap::Parser as _;
use gslb_tests::tally::Tally;
use options::Options;
use std::collections::BTreeSet;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

/// Events that must each occur at least once across the default seeds.
const REQUIRED_EVENTS: [&str; 38] = [
    "cut",
    "refused",
    "isolated",
    "split",
    "lossy",
    "slow",
    "crash",
    "blackout",
    "stop",
    "slow disk",
    "dead disk",
    "skew",
    "lead",
    "demote",
    "replace",
    "drain",
    "freeze",
    "remove",
    "add",
    "observer cut off",
    "observer crash",
    "liar crash",
    "lost entries noticed",
    "new leader",
    "voters changed",
    "vote given",
    "vote taken",
    "node removed",
    "node added",
    "snapshot installed",
    "log purged",
    "raft started again",
    "call lost",
    "call doubled",
    "feed followed",
    "feed changed its node",
    "feed resynchronised",
    "reply lost",
];

fn main() -> ExitCode {
    let options = Options::parse();
    let cases = options.cases();
    if options.passed.list {
        return options
            .passed
            .print_list(BTreeSet::from_iter(cases.iter().map(|case| case.test_name())));
    }
    if let Some(index) = options.child {
        return process::run_child(cases[index], &options);
    }
    println!("\nrunning {} tests", cases.len());
    let (start, next) = (Instant::now(), AtomicUsize::new(0));
    let (failed, tally) = (AtomicUsize::new(0), Tally::default());
    std::thread::scope(|scope| {
        for _ in 0..options.threads() {
            scope.spawn(|| {
                let indexes = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
                for index in indexes.take_while(|index| *index < cases.len()) {
                    if !process::passes(index, cases[index], &options, &tally) {
                        failed.fetch_add(1, Ordering::Relaxed);
                    }
                }
            });
        }
    });
    println!("\nevent counts:\n{tally}");
    let required = options.required_events();
    let missing = tally.missing(&required);
    assert!(
        !required.starts_with(&REQUIRED_EVENTS) || process::runs_repeat(),
        "the seed does not determine the events"
    );
    assert!(missing.is_empty(), "never happened: {}", missing.join(", "));
    let failed = failed.into_inner();
    let ok = failed == 0;
    println!(
        "\ntest result: {}. {} passed; {failed} failed; 0 ignored; 0 measured; 0 filtered out; \
         finished in {:.2}s\n",
        if ok { "ok" } else { "FAILED" },
        cases.len() - failed,
        start.elapsed().as_secs_f64()
    );
    if ok { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
