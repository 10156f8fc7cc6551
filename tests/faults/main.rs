//! Injects real faults into a cluster in network namespaces under load, and checks that the cluster's guarantees hold.
//!
//! ```text
//! options   command-line options
//! scene     three nodes on separate hosts, continuous queries and changes, checks of `gslbctl status`
//! overlap   clients that share one ID; checks that every confirmed change was applied
//! load      2,000 queries per second across the live nodes; checks every answer
//! fault     the list of faults
//! nodes     node faults: killed, frozen, drained, restarted, data lost
//! network   network faults: partition, one-way partition, slow link
//! disk      disk faults: full, slow, failing
//! clock     clock faults: wrong and jumping
//! sick      a cluster of its own, whose leader, majority or all nodes lack a disk, a log or sockets
//! report    the table of results
//! ```
//!
//! The test checks these guarantees:
//!
//! - A live node answers every query after at most one retry, and no answer is wrong.
//! - Changes are accepted again in time once there is a majority.
//! - The history of changes seen by clients is linearizable, so no change is lost or applied twice.
//! - `gslbctl status` reports the problem and its remedy during a fault, and no warning afterwards.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "test code: a panic on unexpected input ends the run"
)]

#[path = "../trial/api.rs"]
mod api;
mod clock;
mod disk;
mod fault;
mod load;
mod network;
mod nodes;
mod options;
mod overlap;
mod report;
mod scene;
mod sick;

use clap::Parser as _;
use gslb_tests::{programs, standalone};
use options::Options;
use std::process::ExitCode;

fn main() -> ExitCode {
    let options = Options::parse();
    let faults = options.faults();
    if options.passed.list {
        // All faults share one cluster, so they are one test. Sick nodes mostly wait, so their scenarios run in parallel.
        let tests = ["faults".to_owned()].into_iter().chain(sick::default_names());
        return options.passed.print_list(tests);
    } else if let Some(name) = options.sick_scenarios() {
        programs::need(&["strace", "prlimit", "sysctl"]);
        return standalone::run(|| sick::run(name, options.timers()));
    } else if faults.is_empty() {
        return options.passed.print_list(fault::ALL.iter().map(|fault| fault.name));
    }
    programs::need(&["strace", &programs::libfaketime()]);
    standalone::run(|| {
        let report = scene::play(&options, &faults);
        print!("{report}");
        report.passed()
    })
}
