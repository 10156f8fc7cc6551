//! Command-line options of the cluster benchmark.

use crate::busy_work::Work;
use clap::{Parser, ValueEnum};

/// Benchmarks a cluster of real nodes on this machine: changes, DNS updates, leader failover, joining, snapshots, idle
/// CPU usage, endpoint failures and observers.
///
/// Nodes and clients share one machine and one disk, so every measured time is an upper bound.
#[derive(Debug, Parser)]
#[command(name = "cluster", max_term_width = 100)]
#[command(bin_name = "cargo bench -p gslb-tests --bench cluster --")]
#[command(after_help = "\
Examples (each after `cargo bench -p gslb-tests --bench cluster --`):
                             everything, in a few minutes
  --only writes --json       changes only, as JSON
  --only failover --rounds 9 more rounds for each set of timers
  --only detection --kills 400
                             more endpoint failures
  --only crowd --followers 50 fewer observers; 200 of them take 3 GiB")]
pub(crate) struct Options {
    /// Run only this part. May be repeated [default: all].
    #[arg(long, value_enum)]
    only: Vec<Part>,
    /// Number of rounds for each failover and join measurement, 1 to 25. The median is reported.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=25))]
    pub(crate) rounds: u64,
    /// Number of sequential changes, 10 to 10,000.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u64).range(10..=10_000))]
    pub(crate) changes: u64,
    /// Duration of the throughput measurement and of each idle measurement, 1 to 60 seconds. The constant-rate DNS
    /// updates run five times as long.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=60))]
    pub(crate) seconds: u64,
    /// Number of endpoint failures, 8 to 2,000. The measurement with `fall = 3` uses a quarter of this number.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(8..=2_000))]
    pub(crate) kills: u64,
    /// Largest number of observers that follow one node, 5 to 400.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(5..=400))]
    pub(crate) followers: u64,
    /// The large change to make during the part `busy`. May be repeated [default: all].
    #[arg(long, value_enum)]
    work: Vec<Work>,
    /// A GeoIP file to roll out during the part `busy`. May be repeated [default: a small sample].
    #[arg(long, value_name = "FILE")]
    pub(crate) geoip: Vec<String>,
    /// Print JSON instead of a table.
    #[arg(long)]
    pub(crate) json: bool,
    /// Flag that `cargo bench` passes to every benchmark.
    #[arg(long, hide = true)]
    pub(crate) bench: bool,
}

/// A part of the cluster benchmark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Part {
    /// Latency of sequential changes until all nodes serve them, and throughput of concurrent changes.
    Writes,
    /// DNS updates in a zone of 100,000 records, compared with weight changes and traffic file changes.
    Updates,
    /// DNS updates in signed zones of 100,000 records.
    SignedUpdates,
    /// Time until changes are accepted again after the leader is killed.
    Failover,
    /// Time until a newly added node answers queries.
    Join,
    /// Time for a voter to catch up from a snapshot.
    Behind,
    /// CPU usage of idle nodes.
    Idle,
    /// Time until a failed endpoint is no longer returned.
    Detection,
    /// Time until a failed or drained endpoint is no longer returned, during large changes.
    Busy,
    /// CPU usage and change latency with many observers that follow one node.
    Crowd,
    /// CPU usage of a node with 5,000 names while ten console tabs are open.
    Tabs,
}

impl Options {
    pub(crate) fn works(&self) -> impl Iterator<Item = Work> {
        let all = Work::value_variants().iter().copied();
        all.filter(|work| self.work.is_empty() || self.work.contains(work))
    }

    pub(crate) fn parts(&self) -> Vec<Part> {
        let all = Part::value_variants().iter().copied();
        all.filter(|part| self.only.is_empty() || self.only.contains(part)).collect()
    }
}
