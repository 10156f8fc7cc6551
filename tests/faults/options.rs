//! Command-line options of the fault injection test.

use crate::fault::{ALL, Fault};
use clap::Parser;
use gslb_tests::standalone::HarnessOptions;
use std::time::Duration;

/// Injects real faults into a cluster under continuous queries and changes, and checks the cluster's guarantees.
///
/// Requires root, because the nodes run in network namespaces on a bridge. Without --minutes, each fault is injected
/// once, which takes about two minutes. Exits with code 1 if a guarantee was violated.
#[derive(Debug, Parser)]
#[command(name = "faults", max_term_width = 100)]
#[command(bin_name = "cargo test -p gslb-tests --test faults --")]
#[command(after_help = "\
Examples (each after `cargo test -p gslb-tests --test faults --`):
                           every fault once
  --minutes 10             all faults, repeated for ten minutes
  disk- slow-link          only faults whose name contains one of these strings
  sick                     six scenarios with sick nodes; `sick-` runs all, `sick-fulldisk` some
  --timers region          with the timers of a cluster within one region")]
pub(crate) struct Options {
    /// Inject only the faults whose name contains one of these strings [default: all].
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Repeat the list of faults for this many minutes, 1 to 120.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=120))]
    minutes: Option<u64>,
    /// Queries per second across all live nodes, 100 to 10,000.
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u64).range(100..=10_000))]
    pub(crate) rate: u64,
    /// The Raft timer preset of the nodes: region, continent or global.
    #[arg(long, default_value = "continent", value_parser = ["region", "continent", "global"])]
    timers: String,
    #[command(flatten)]
    pub(crate) passed: HarnessOptions,
}

impl Options {
    pub(crate) fn faults(&self) -> Vec<&'static Fault> {
        let wanted = |fault: &&Fault| {
            self.names.is_empty()
                || self.names.iter().any(|name| name == "faults" || fault.name.contains(name))
        };
        ALL.iter().filter(wanted).collect()
    }

    pub(crate) fn sick_scenarios(&self) -> Option<&str> {
        self.names.iter().map(String::as_str).find(|name| name.starts_with("sick"))
    }

    /// Returns the time for which the list of faults is repeated.
    pub(crate) fn duration(&self) -> Duration {
        Duration::from_secs(self.minutes.unwrap_or(0) * 60)
    }

    pub(crate) fn timers(&self) -> &'static str {
        match self.timers.as_str() {
            "region" => "region",
            "global" => "global",
            _ => "continent",
        }
    }

    /// Returns the time within which changes must be accepted again once there is a majority.
    pub(crate) fn recovery_limit(&self) -> Duration {
        Duration::from_secs(match self.timers() {
            "region" => 3,
            "global" => 12,
            _ => 5,
        })
    }
}
