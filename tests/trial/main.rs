//! Injects seeded random faults into real nodes and endpoints, and checks the guarantees for health checking and
//! failover.
//!
//! ```text
//! seed --> plan: faults of endpoints, faults of nodes, acts of operators, over so many minutes
//!            |
//! stage      three nodes on hosts of their own, twelve endpoints that are real servers
//!   |        certificates, server: what an endpoint says, to all nodes or to one only
//!   |
//!   +-- faults, node_faults, acts have the plan happen, each on a thread of its own
//!   +-- load                      asks all live nodes all the time
//!   +-- watch                     the revision that each node serves
//!   +-- judge                     what each node says of itself against what it answers
//!   +-- turns                     turns of agreed health against the faults that explain them
//!   |
//! watchdog   that the run goes on, and when this process stood still itself
//! board      what they tell each other, and what was broken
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
    reason = "test code: what it does not expect ends the run"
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
        println!("trial: test");
        return ExitCode::SUCCESS;
    }
    let plan = Plan::draw(options.seed, options.length());
    if options.plan {
        print!("{plan}");
        return ExitCode::SUCCESS;
    }
    standalone::run("trial", || match run::run(&plan, &options) {
        Ok(told) => {
            println!("{told}\ntrial of seed {}: ok", options.seed);
            true
        }
        Err(why) => {
            println!("{why}\ntrial of seed {}: FAILED\nagain: {}", options.seed, options.command());
            false
        }
    })
}
