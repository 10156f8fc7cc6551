//! Random faults on real nodes, by a seed: what they promise of health and failover is held meanwhile.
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
//! Held all the time: every query to a live node is answered, after one retry at most; no answer is empty;
//! every address is one that is declared for the name; a node that serves the revision of a drain gives
//! nothing of what is drained; what a node answers follows from the health that it tells (`oracle`); nodes
//! at one revision answer alike; no agreed health turns without a fault that explains it, nor more often.
//! At the end everything is up again on all nodes. A run in which one of the things that were planned did
//! not happen fails too: it has shown less than it says.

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
