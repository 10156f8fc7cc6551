//! Counts the client requests that fail during incidents, with gslb, gdnsd and PowerDNS as the traffic manager.
//!
//! ```text
//! client --> Unbound --> a name server in each of three sites --> probes --> HTTP endpoints
//!    `-------------------------------- requests --------------------------------^
//!
//! incident   the incidents
//! plan       the names, endpoints and start times of one run
//! network    three network namespaces, and a relay that adds their RTTs
//! endpoints  HTTP servers that fail according to the plan
//! traffic    the cluster and its traffic file
//! peers      gdnsd, PowerDNS, Unbound and HAProxy
//! clients    resolve names, send requests and count the failures
//! run        one run of all selected incidents at once
//! report     the counters, and the table of results
//! ```

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "test code: a panic on unexpected input ends the run"
)]

mod clients;
mod endpoints;
mod incident;
mod network;
mod peers;
mod plan;
mod report;
mod run;
mod traffic;

use clap::{Parser, ValueEnum as _};
use gslb_tests::hosts::Hosts;
use gslb_tests::programs::{self, Programs};
use incident::Incident;
use network::Network;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

const NEEDED: [&str; 8] =
    ["unbound", "gdnsd", "pdns_server", "haproxy", "ip", "nft", "ethtool", "setpriv"];
const PACKAGES: &str =
    "unbound gdnsd pdns-backend-bind haproxy iproute2 nftables ethtool util-linux";

/// Counts the client requests that fail during incidents, with gslb, gdnsd and PowerDNS.
///
/// Each column has one configuration for all incidents. gslb probes `/health` with default settings, with and without
/// the statistics of HAProxy. gdnsd, PowerDNS and a third column of gslb probe the clients' page with a timeout
/// of 1 s.
///
/// Needs root. A run takes six minutes, and all its traffic stays in its own network namespaces. A run whose clients
/// or relay were late is void: it is left out of the table, and the exit code is 1.
#[derive(Debug, Parser)]
#[command(name = "incidents", max_term_width = 100)]
#[command(bin_name = "cargo bench -p gslb-tests --bench incidents --")]
struct Options {
    /// Number of runs, 1 to 20. The table shows their median.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=20))]
    runs: u32,
    /// Run only this incident. May be repeated [default: all].
    #[arg(long, value_enum)]
    only: Vec<Incident>,
    /// Use the gslb-node and gslbctl in this directory, instead of building them.
    #[arg(long, value_name = "DIRECTORY")]
    binaries: Option<PathBuf>,
    /// Number of failed probes after which gdnsd takes an endpoint down, from 1 to its own default of 10. The default
    /// here equals `fall` in gslb.
    #[arg(long, value_name = "PROBES", default_value_t = peers::FALL)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=10))]
    gdnsd_down_thresh: u32,
    /// Save the nodes' logs, the health history and the audit trail of each run in this directory.
    #[arg(long, value_name = "DIRECTORY")]
    logs: Option<PathBuf>,
    /// Flag that `cargo bench` passes to every benchmark.
    #[arg(long, hide = true)]
    bench: bool,
}

impl Options {
    /// Returns the selected incidents, in the order of the table.
    fn rows(&self) -> Vec<Incident> {
        let all = Incident::value_variants().iter().copied();
        all.filter(|incident| self.only.is_empty() || self.only.contains(incident)).collect()
    }
}

fn main() -> ExitCode {
    let options = Options::parse();
    if !options.bench {
        println!("run with: cargo bench -p gslb-tests --bench incidents -- --help");
        return ExitCode::SUCCESS;
    }
    let outcome = if Hosts::is_inside() { Ok(measure(&options)) } else { isolate(&options) };
    match outcome {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(reason) => {
            eprintln!("error: {reason}");
            ExitCode::FAILURE
        }
    }
}

/// Checks that all binaries exist, and reruns the benchmark in its own namespaces. Returns whether it succeeded.
fn isolate(options: &Options) -> Result<bool, String> {
    if let Some(reason) = programs::missing(&NEEDED) {
        return Err(format!("{reason}; on Debian, install {PACKAGES}"));
    }
    let given = options.binaries.clone().map(Programs::in_directory);
    let mut binaries = given.iter().flat_map(|given| [given.node(), given.ctl()]);
    if let Some(path) = binaries.find(|path| !path.is_file()) {
        return Err(format!("{} does not exist; check --binaries", path.display()));
    }
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let mut command =
        Hosts::rerun().map_err(|reason| format!("{reason}; the benchmark needs root"))?;
    let status = command.args(arguments).status().map_err(|error| format!("unshare: {error}"))?;
    Ok(status.success())
}

/// Performs the runs, and prints the median of the valid ones. Returns whether all runs were valid.
fn measure(options: &Options) -> bool {
    if let Some(directory) = &options.binaries {
        programs::use_directory(directory.clone());
    }
    let (programs, rows) = (Programs::built(), options.rows());
    let network = Arc::new(Network::new());
    let mut valid = Vec::new();
    for number in 1..=options.runs {
        eprintln!("run {number} of {}, about six minutes ...", options.runs);
        let logs = options.logs.as_ref().map(|directory| directory.join(format!("run-{number}")));
        let outcome =
            run::run(&network, &programs, &rows, options.gdnsd_down_thresh, logs.as_deref());
        eprintln!("run {number}: {outcome}");
        if options.runs > 1 || outcome.is_void() {
            eprintln!("{}", report::table(std::slice::from_ref(&outcome.scores), &rows));
        }
        if !outcome.is_void() {
            valid.push(outcome.scores);
        }
    }
    if !valid.is_empty() {
        println!("{}", report::table(&valid, &rows));
    }
    println!("Valid runs: {} of {}.", valid.len(), options.runs);
    valid.len() == options.runs as usize
}
