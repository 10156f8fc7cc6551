//! Command-line options of the load benchmark.

use crate::cpu;
use crate::scenario::Scenario;
use clap::{Parser, ValueEnum as _};
use gslb_tests::programs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// Sends queries over loopback, alternately to a real node and to a bare responder that only receives and sends
/// packets.
///
/// Every result is compared with the bare responder's result at the same time and on the same core. The ratio stays
/// valid on a busy machine, even if the absolute values do not. Exits with code 1 if an answer of the node was wrong or
/// missing.
#[derive(Debug, Parser)]
#[command(name = "load", max_term_width = 100)]
#[command(bin_name = "cargo bench -p gslb-tests --bench load --")]
#[command(after_help = "\
Examples (each after `cargo bench -p gslb-tests --bench load --`):
                                        every scenario, in about a minute
  --scenario ecs --scenario static      these two
  --scenario ecs --seconds 20 --rate 0  more precise CPU per query, no fixed-rate phase
  --rate 50000                          latency at 50,000 queries per second
  --xdp --seconds 20 --slice-ms 300     CPU per query with AF_XDP, over veth (needs root)
  --peers                               CPU per query of other name servers, over UDP and TCP
  --storm                               tail latency during health changes, reloads and leader loss
  --size                                memory, startup time and CPU per query with a million names
  --endpoints                           CPU to list 20,000 endpoints, relative to 2,000
  --region-sets                         memory and startup time with 2,000 different region sets
  --limits --only zones                 CPU and memory at a tenth of a limit and at the limit
  --server-core 2 --client-core 3       on a machine with more cores

Columns: CPU ns/query of node and bare responder; x bare, x static: medians of ratios of
adjacent time slices, with their quartiles; latencies in microseconds at the fixed rate.")]
pub(crate) struct Options {
    /// Run only this scenario. May be repeated [default: all].
    #[arg(long, value_name = "NAME")]
    pub(crate) scenario: Vec<Scenario>,
    /// Duration of each scenario's closed loop, 1 to 20 seconds. The fixed-rate phase takes half as long.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=20))]
    pub(crate) seconds: u64,
    /// Queries per second in the fixed-rate phase, up to 100,000. 0 skips that phase.
    #[arg(long, default_value_t = 20_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(0..=100_000))]
    pub(crate) rate: u64,
    /// Number of outstanding queries in the closed loop, 1 to 1024.
    #[arg(long, default_value_t = 128, value_parser = clap::value_parser!(u64).range(1..=1024))]
    pub(crate) in_flight: u64,
    /// Number of client sockets, 1 to 32.
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..=32))]
    pub(crate) sockets: u64,
    /// Duration of one time slice, 50 to 1000 ms.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(50..=1000))]
    pub(crate) slice_ms: u64,
    /// Number of names with static records in the zone, 1 to 900,000.
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(1..=900_000))]
    pub(crate) names: u64,
    /// Seed for all random choices.
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// The core that both servers run on [default: the first available core].
    #[arg(long, value_name = "CORE")]
    server_core: Option<usize>,
    /// The core that the client runs on [default: the last available core].
    #[arg(long, value_name = "CORE")]
    client_core: Option<usize>,
    /// Instead of the scenarios, measure tail latency at the fixed rate during simultaneous disruptions.
    #[arg(long)]
    pub(crate) storm: bool,
    /// Instead of the scenarios, measure memory, startup time and CPU per query with a million names, and check the
    /// results against their limits.
    #[arg(long, conflicts_with = "storm")]
    pub(crate) size: bool,
    /// Number of names on the large node of --size, 50,000 to 999,000. The maximum is the record limit minus room for
    /// other records.
    #[arg(long, value_name = "NAMES", default_value_t = 999_000)]
    #[arg(value_parser = clap::value_parser!(u64).range(50_000..=999_000))]
    pub(crate) many: u64,
    /// Instead of the scenarios, measure the CPU time of `gslbctl health` and `status`, in `gslbctl` and in the node,
    /// with 2,000 and with 20,000 endpoints. --size includes this measurement.
    #[arg(long, conflicts_with_all = ["storm", "size"])]
    pub(crate) endpoints: bool,
    /// Instead of the scenarios, measure memory and startup time with 2,000 pools that each have a different region
    /// set, under the `proximity` and the `latency` filter.
    #[arg(long, conflicts_with_all = ["storm", "size", "endpoints"])]
    pub(crate) region_sets: bool,
    /// Measure CPU time and peak memory at a tenth of each documented limit and at the limit, instead of the scenarios.
    #[arg(long, conflicts_with_all = ["storm", "size", "endpoints"])]
    pub(crate) limits: bool,
    /// Instead of the scenarios, compare AF_XDP with sockets, over veth in network namespaces. Needs root and ethtool.
    #[arg(long, conflicts_with_all = ["storm", "size", "endpoints", "region_sets", "limits"])]
    pub(crate) xdp: bool,
    /// Instead of the scenarios, check that floods cause no election and no false verdict.
    #[arg(long, conflicts_with_all = ["storm", "size", "endpoints", "region_sets", "limits", "xdp"])]
    pub(crate) paths: bool,
    /// Instead of the scenarios, compare the node with gdnsd, Knot DNS, NSD, BIND and PowerDNS, as far as they are
    /// installed. Needs root, for a network namespace.
    #[arg(long, conflicts_with_all = ["storm", "size", "endpoints", "region_sets", "limits", "xdp", "paths"])]
    pub(crate) peers: bool,
    /// With --paths: also measure a restart with this GeoIP city database. May be repeated.
    #[arg(long, value_name = "FILE", requires = "paths")]
    pub(crate) geoip: Vec<PathBuf>,
    /// With --limits: measure only this limit. May be repeated [default: all].
    #[arg(long, value_name = "NAME", requires = "limits", value_parser = crate::limits::names())]
    pub(crate) only: Vec<String>,
    /// With --limits: divide all sizes by this number. Useful for unoptimised binaries.
    #[arg(long, value_name = "DIVISOR", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) scale: u32,
    /// Duration of the --storm measurement, 5 to 60 seconds.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(5..=60))]
    pub(crate) storm_seconds: u64,
    /// File for the JSON results [default: bench/load.json in the target directory].
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Flag that `cargo bench` passes to every benchmark.
    #[arg(long, hide = true)]
    pub(crate) bench: bool,
    /// The role of a child process. `None` in the main process, which is the client.
    #[command(subcommand)]
    pub(crate) role: Option<Role>,
}

/// The role of a child process of the load generator.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Role {
    /// Runs the bare responder until stdin is closed.
    #[command(hide = true)]
    Bare {
        /// The address to listen on, which is on loopback or in the benchmark's network namespace.
        listen: SocketAddr,
    },
}

impl Options {
    /// Chooses the default cores and validates the options. Must be called before the process is pinned to a core.
    pub(crate) fn finalize(&mut self) -> Result<(), String> {
        if self.storm && self.rate == 0 {
            return Err("--storm measures at a fixed rate and needs --rate 1 or more".to_owned());
        }
        let cores = cpu::allowed();
        let server = *self.server_core.get_or_insert(cores.first().copied().unwrap_or_default());
        let client = *self.client_core.get_or_insert(cores.last().copied().unwrap_or_default());
        if let Some(core) = [server, client].iter().find(|core| !cores.contains(core)) {
            return Err(format!("core {core} is not available; the available cores are {cores:?}"));
        }
        if server == client {
            eprintln!("client and servers share one core, so the latencies are not meaningful");
        }
        Ok(())
    }

    /// Returns the core that runs both servers and all background work.
    pub(crate) fn server_core(&self) -> usize {
        self.server_core.expect("finalize() has chosen the core")
    }

    pub(crate) fn client_core(&self) -> usize {
        self.client_core.expect("finalize() has chosen the core")
    }

    /// Returns the selected scenarios, in declaration order.
    pub(crate) fn scenarios(&self) -> Vec<Scenario> {
        let wanted = |s: &Scenario| self.scenario.is_empty() || self.scenario.contains(s);
        Scenario::value_variants().iter().copied().filter(wanted).collect()
    }

    /// Returns the duration of one time slice.
    pub(crate) fn slice(&self) -> Duration {
        Duration::from_millis(self.slice_ms)
    }

    /// Returns the path of the JSON results file.
    pub(crate) fn json_file(&self) -> PathBuf {
        self.json.clone().unwrap_or_else(|| {
            let (target, _) = programs::target();
            target.join("bench/load.json")
        })
    }
}
