//! Benchmarks cluster operations with real nodes on loopback, with disk syncs enabled.
//!
//! ```text
//! options    command-line options
//! lab        cluster setup and API clients       api   a client with one HTTP/2 connection
//! writes     latency of sequential changes, and throughput of concurrent changes
//! updates    DNS updates in a zone of 100,000 records        updater    the update client
//! failover   time from killing the leader until the next change is acknowledged
//! joining    time to add a node, with a small and with a large state
//! behind     time for a voter to catch up from a snapshot
//! idle       CPU usage of idle nodes                         time_used  CPU time of processes
//! crowd      many observers: CPU usage of their upstream node, and time until all serve a change
//! detection  time from an endpoint failure until no node returns the endpoint
//! busy       detection time during large changes             busy_work  the large changes
//! tabs       CPU usage of a node while console tabs are open
//! figures    results as a table or as JSON
//! ```

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "test code: a panic on unexpected input ends the run"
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
mod tabs;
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
        println!("run with: cargo bench -p gslb-tests --bench cluster -- --help");
        return ExitCode::SUCCESS;
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .expect("threads can be started");
    let _runtime_guard = runtime.enter();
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
            Part::Tabs => tabs::run(&options, &mut figures),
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
