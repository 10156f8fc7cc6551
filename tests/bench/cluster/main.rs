//! Benchmarks cluster operations with real nodes on loopback, with disk syncs enabled.
//!
//! ```text
//! options    what can be typed
//! lab        nodes, and clients of their API     api   one client, one HTTP/2 connection
//! writes     changes one at a time, to the nodes that serve them, and as many as go at once
//! updates    DNS updates in a zone of 100,000 records        updater    their client
//! failover   the leader is killed: until the next change is acknowledged
//! joining    a node that comes to the cluster, with little state and with much
//! behind     a voter that gets a snapshot, since the log that it lacks is gone
//! idle       what nodes cost that do nothing                 time_used  time on a core
//! crowd      observers: what they cost the node that feeds them, and a change until all serve it
//! detection  an endpoint dies: until no node gives it out
//! busy       the same during large changes                   busy_work  those changes
//! figures    a table for people, JSON for programs
//! ```

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "test code: what it does not expect ends the run"
)]

mod api;
mod behind;
mod busy;
mod busy_work;
mod crowd;
mod detection;
mod failover;
mod figures;
mod idle;
mod joining;
mod lab;
mod options;
#[allow(dead_code, reason = "shared with the benchmark of the limits")]
#[path = "../limits/primary.rs"]
mod primary;
mod time_used;
mod updater;
mod updates;
mod writes;

use clap::Parser as _;
use figures::Figures;
use options::{Options, Part};
use std::process::ExitCode;

fn main() -> ExitCode {
    let options = Options::parse();
    if !options.bench {
        println!("run it by: cargo bench -p gslb-tests --bench cluster -- --help");
        return ExitCode::SUCCESS;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .expect("threads can be started");
    let _inside = runtime.enter();
    let mut figures = Figures::default();
    for part in options.parts() {
        eprintln!("{part:?} ...");
        match part {
            Part::Writes => writes::run(&runtime, &options, &mut figures),
            Part::Updates => updates::run(&runtime, &options, &mut figures),
            Part::SignedUpdates => updates::run_signed(&runtime, &options, &mut figures),
            Part::Failover => failover::run(&runtime, &options, &mut figures),
            Part::Join => joining::run(&runtime, &options, &mut figures),
            Part::Behind => behind::run(&runtime, &options, &mut figures),
            Part::Idle => idle::run(&options, &mut figures),
            Part::Detection => detection::run(&options, &mut figures),
            Part::Busy => busy::run(&runtime, &options, &mut figures),
            Part::Crowd => crowd::run(&runtime, &options, &mut figures),
        }
    }
    if options.json {
        println!("{}", figures.json());
    } else {
        print!("{}", figures.table());
    }
    ExitCode::SUCCESS
}
