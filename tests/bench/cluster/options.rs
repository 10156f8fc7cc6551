//! What can be typed.

use crate::busy_work::Work;
use clap::{Parser, ValueEnum};

/// Measures a cluster of real nodes on this machine: changes, DNS updates, failover, joining, snapshots,
/// idleness, endpoints that die, observers.
///
/// Nodes, clients and disk share the machine, so that every figure is a bound from above.
#[derive(Debug, Parser)]
#[command(name = "cluster", max_term_width = 100)]
#[command(bin_name = "cargo bench -p gslb-tests --bench cluster --")]
#[command(after_help = "\
Examples (each after `cargo bench -p gslb-tests --bench cluster --`):
                             everything, in a few minutes
  --only writes --json       changes only, for programs
  --only failover --rounds 9 more rounds for each set of timers
  --only detection --kills 400
                             more endpoints that die
  --only crowd --followers 50 fewer observers; 200 of them take 3 GiB")]
pub(crate) struct Options {
    /// Only this part; may be given more than once [default: all].
    #[arg(long, value_enum)]
    only: Vec<Part>,
    /// Rounds of each failover and each join, of which the median counts, 1 to 25.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=25))]
    pub(crate) rounds: u64,
    /// Changes that are made one at a time, 10 to 10,000.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u64).range(10..=10_000))]
    pub(crate) changes: u64,
    /// Seconds of as many changes as go, and of each look at idle nodes, 1 to 60; steady updates take five times that.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=60))]
    pub(crate) seconds: u64,
    /// Endpoints that die, 8 to 2,000; with three failures that turn a verdict a quarter of it.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(8..=2_000))]
    pub(crate) kills: u64,
    /// Observers that follow one node in the end, 5 to 400.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(5..=400))]
    pub(crate) followers: u64,
    /// The large change of the part `busy`; may be given more than once [default: all].
    #[arg(long, value_enum)]
    work: Vec<Work>,
    /// A GeoIP file for that part to roll out; may be given more than once [default: a small sample].
    #[arg(long, value_name = "FILE")]
    pub(crate) geoip: Vec<String>,
    /// JSON instead of a table.
    #[arg(long)]
    pub(crate) json: bool,
    /// Given by `cargo bench`.
    #[arg(long, hide = true)]
    pub(crate) bench: bool,
}

/// A part of the measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Part {
    /// Changes: one at a time, until all nodes serve them, and as many as go.
    Writes,
    /// DNS updates among 100,000 records, beside a weight and a change of the traffic file.
    Updates,
    /// The same in signed zones.
    SignedUpdates,
    /// The leader is killed.
    Failover,
    /// A node comes to the cluster.
    Join,
    /// A voter was away for so long that it gets a snapshot.
    Behind,
    /// Nobody does anything.
    Idle,
    /// Endpoints die.
    Detection,
    /// Endpoints die or are drained during large changes.
    Busy,
    /// Many observers follow one node.
    Crowd,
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
