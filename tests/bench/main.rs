//! A load generator with bounded duration. It compares the cost of a node's answers with the cost of the kernel's
//! packet handling alone.
//!
//! ```text
//! options    command-line options
//! world      the traffic file and zones that the node serves
//! scenario   the queries of each scenario
//! servers    the node and the bare responder, both running on one core
//! bare       the bare responder, a baseline that only receives and sends packets
//! batch      batched UDP I/O               socket   one connected socket
//! client     closed loop, fixed rate  ---> tally    query counters and latencies
//! cpu        CPU affinity and CPU time
//! side       one of the two servers that are queried alternately
//! rounds     short alternating time slices for both servers, and the ratio of each pair
//! size       cost of many names
//! endpoints  cost of `gslbctl health` and `status` with many endpoints
//! region_sets  cost of many region sets
//! paths      restarts and floods
//! peers      the node beside other name servers           ---> tcp       queries over TCP
//! limits     each documented limit at a tenth and in full
//! storm      three nodes under simultaneous disruptions    ---> weather   the disruptions
//! xdp        AF_XDP against sockets, over veth
//! report     results as a table and as JSON
//! ```

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "test code: a panic on unexpected input ends the run"
)]

mod bare;
mod batch;
mod client;
mod cpu;
mod endpoints;
mod limits;
mod options;
mod paths;
mod peers;
mod region_sets;
mod report;
mod rounds;
mod scenario;
mod servers;
mod side;
mod size;
mod socket;
mod storm;
mod tally;
mod tcp;
mod weather;
mod world;
mod xdp;

use clap::Parser as _;
use gslb_tests::{programs, standalone};
use options::{Options, Role};
use std::process::ExitCode;

fn main() -> ExitCode {
    let mut options = Options::parse();
    if let Some(Role::Bare { listen }) = options.role {
        return bare::serve(listen);
    }
    if !options.bench {
        println!("run with: cargo bench -p gslb-tests --bench load -- --help");
        return ExitCode::SUCCESS;
    }
    if let Err(reason) = options.finalize() {
        eprintln!("load: {reason}");
        return ExitCode::from(2);
    }
    if options.xdp || options.peers {
        // Build the binaries first, because the namespaces have no network.
        let _ = programs::gslb_node();
        return standalone::run(|| measure(&options));
    }
    if measure(&options) { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Runs the selected benchmark and prints its results. Returns `false` after a wrong or missing answer. Poor speed is
/// only reported, except for the limits that `--size` enforces.
fn measure(options: &Options) -> bool {
    let (table, json, passed) = match (options.storm, options.size, options.endpoints) {
        _ if options.xdp => xdp::run(options),
        _ if options.peers => peers::run(options),
        _ if options.limits => limits::run(options),
        (true, ..) => storm::run(options),
        (_, true, _) => size::run(options),
        (.., true) => size::run_endpoints(options),
        _ if options.paths => paths::run(options),
        _ if options.region_sets => region_sets::run(options),
        _ => rounds::run(options),
    };
    print!("{table}");
    report::write(&options.json_file(), &json);
    passed
}
