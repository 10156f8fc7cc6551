//! Injects real faults into a cluster in network namespaces under load, and checks that the cluster's guarantees hold.
//!
//! ```text
//! options   what can be typed
//! scene     three nodes on hosts of their own, queries and changes that never cease, what status says
//! overlap   clients that share one id, and whether all that was confirmed to them was made
//! load      2,000 queries a second over the live nodes, each answer judged
//! fault     the list: what is done, what status must say of it, how it ends
//! nodes     faults of nodes: killed, frozen, drained, restarted, without their data
//! network   faults of the ways between them: cut, cut one way, slow
//! disk      faults of disks: full, slow, failing
//! clock     clocks that are wrong, and step
//! report    the table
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
    reason = "test code: what it does not expect ends the run"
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

use clap::Parser as _;
use gslb_tests::standalone;
use options::Options;
use std::process::ExitCode;

fn main() -> ExitCode {
    let options = Options::parse();
    let faults = options.faults();
    if options.passed.list || faults.is_empty() {
        fault::ALL.iter().for_each(|fault| println!("{}: test", fault.name));
        return ExitCode::SUCCESS;
    }
    standalone::run("faults", || {
        let report = scene::play(&options, &faults);
        print!("{report}");
        report.is_sound()
    })
}
