//! Injects seeded random faults into real nodes and endpoints, and checks the guarantees for health checking and
//! failover.
//!
//! ```text
//! seed --> plan: endpoint faults, node faults and operator actions for the length of the run
//!            |
//! stage      three nodes on separate hosts, twelve endpoints that are real servers
//!   |        certificates, server: how an endpoint responds, to all nodes or to only one
//!   |
//!   +-- faults, node_faults, acts execute the plan, each on its own thread
//!   +-- load                      queries all live nodes continuously
//!   +-- watch                     tracks the revision that each node serves
//!   +-- judge                     compares each node's answers with the health that it reports
//!   +-- turns                     checks that a fault explains every change of committed health
//!   |
//! watchdog   prints progress, and detects pauses of the test process
//! board      state shared between the threads, and the violations found
//! ```
//!
//! These guarantees are checked continuously:
//!
//! - A live node answers every query after at most one retry.
//! - No answer is empty, and every address is declared for the name.
//! - A node that serves the revision of a drain returns no drained address.
//! - A node's answers follow from the health that it reports (`oracle`).
//! - Nodes at the same revision give the same answers.
//! - Committed health changes only when a fault explains it, and no more often than the faults explain.
//!
//! At the end, every endpoint must be up again on all nodes. A run also fails if a required event never occurred,
//! because it would have tested less than it claims.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "test code: a panic on unexpected input ends the run"
)]

mod acts;
mod api;
mod board;
mod certificates;
mod faults;
mod judge;
mod load;
mod node_faults;
mod options;
mod oracle;
mod plan;
mod revision;
mod run;
mod server;
mod stage;
mod turns;
mod watch;
mod watchdog;

use clap::Parser as _;
use gslb_tests::standalone;
use options::Options;
use plan::Plan;
use std::process::ExitCode;

fn main() -> ExitCode {
    let options = Options::parse();
    if options.passed.list {
        return options.passed.print_list(["trial"]);
    }
    let plan = Plan::generate(options.seed, options.duration());
    if options.plan {
        print!("{plan}");
        return ExitCode::SUCCESS;
    }
    standalone::run(|| match run::run(&plan, &options) {
        Ok(summary) => {
            println!("{summary}\ntrial of seed {}: ok", options.seed);
            true
        }
        Err(reason) => {
            println!(
                "{reason}\ntrial of seed {}: FAILED\nto reproduce: {}",
                options.seed,
                options.command()
            );
            false
        }
    })
}
