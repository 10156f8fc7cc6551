//! Command-line options of `trial`, the randomised fault injection test.

use clap::Parser;
use gslb_tests::standalone::HarnessOptions;
use std::time::Duration;

/// Default duration of a run, in seconds.
const DEFAULT_DURATION_S: u64 = 45;

/// Injects random faults into endpoints and nodes under continuous queries and operator changes, and checks the
/// guarantees for health checking and failover.
///
/// Requires root, because the nodes run in network namespaces on a bridge. The seed determines the plan, but the timing
/// of each node's reaction depends on the machine. Exits with code 1 if a guarantee was violated.
#[derive(Debug, Parser)]
#[command(name = "trial", max_term_width = 100)]
#[command(bin_name = "cargo test -p gslb-tests --test trial --")]
#[command(after_help = "\
Examples (each after `cargo test -p gslb-tests --test trial --`):
                          45 seconds of seed 1
  --minutes 60 --seed 7   one hour with another seed
  --minutes 60 --plan     print the schedule without running it")]
pub(crate) struct Options {
    /// The seed from which the plan is generated.
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Duration of the fault injection, 1 to 240 minutes [default: 45 seconds].
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=240))]
    minutes: Option<u64>,
    /// Queries per second to each node, 10 to 2,000.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(10..=2_000))]
    pub(crate) rate: u64,
    /// Print each event as it happens.
    #[arg(long)]
    pub(crate) trace: bool,
    /// Print the plan without running it.
    #[arg(long)]
    pub(crate) plan: bool,
    /// The name of the only test, as cargo-nextest passes it.
    #[arg(hide = true, value_parser = ["trial"])]
    name: Option<String>,
    #[command(flatten)]
    pub(crate) passed: HarnessOptions,
}

impl Options {
    pub(crate) fn duration(&self) -> Duration {
        Duration::from_secs(self.minutes.map_or(DEFAULT_DURATION_S, |minutes| minutes * 60))
    }

    pub(crate) fn command(&self) -> String {
        let minutes = self.minutes.map(|minutes| format!(" --minutes {minutes}"));
        format!(
            "cargo test -p gslb-tests --test trial -- --seed {}{}",
            self.seed,
            minutes.unwrap_or_default()
        )
    }
}
