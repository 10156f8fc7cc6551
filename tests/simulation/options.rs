//! Command-line options of `cargo test -p gslb-tests --test simulation --`.

use crate::plant::Plant;
use clap::{Parser, ValueEnum as _};
use std::fmt;

/// Number of seeds that are run by default.
const SEEDS: u64 = 40;

/// Number of seeds with which each planted fault is run.
const PLANTED_SEEDS: u64 = 1;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Case {
    pub(crate) seed: u64,
    pub(crate) plant: Option<Plant>,
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.plant {
            None => write!(f, "seed_{}", self.seed),
            Some(plant) => write!(f, "planted_{}_{}", plant.name().replace('-', "_"), self.seed),
        }
    }
}

/// Runs the cluster simulation, with one test per seed.
#[derive(Parser)]
#[command(name = "simulation")]
pub(crate) struct Options {
    /// Run this seed only.
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Number of consecutive seeds to run [default: 40].
    #[arg(long)]
    seeds: Option<u64>,
    /// The first seed to run.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Run only this planted fault, which an invariant must detect.
    #[arg(long, value_enum)]
    planted: Option<Plant>,
    /// Print each event as it happens.
    #[arg(long)]
    pub(crate) trace: bool,
    /// Number of seeds to run in parallel.
    #[arg(long, visible_alias = "test-threads")]
    threads: Option<usize>,
    /// List the tests without running them.
    #[arg(long)]
    pub(crate) list: bool,
    /// Run only the tests whose name (such as `simulation::seed_7`) contains one of these strings.
    filter: Vec<String>,
    /// Ignored flag, accepted for compatibility with the standard test harness.
    #[arg(long, short, hide = true)]
    quiet: bool,
    /// Ignored flag, accepted for compatibility with the standard test harness.
    #[arg(long, hide = true)]
    nocapture: bool,
    /// Ignored flag, accepted for compatibility with the standard test harness.
    #[arg(long, hide = true)]
    exact: bool,
    /// Ignored flag, accepted for compatibility with the standard test harness.
    #[arg(long, hide = true)]
    include_ignored: bool,
}

impl Options {
    /// Returns the cases to run, each with a seed and an optional planted fault.
    ///
    /// All planted faults are included, unless `--planted` or `--seed` is given.
    pub(crate) fn cases(&self) -> Vec<Case> {
        let plants: &[Plant] = match &self.planted {
            Some(plant) => std::slice::from_ref(plant),
            None if self.seed.is_none() => Plant::value_variants(),
            None => &[],
        };
        let planted_seeds = self.seed.map_or(0..PLANTED_SEEDS, |seed| seed..seed + 1);
        let planted = plants
            .iter()
            .flat_map(|plant| planted_seeds.clone().map(|seed| Case { seed, plant: Some(*plant) }));
        let seeds = match (self.planted, self.seed) {
            (Some(_), _) => 0..0,
            (None, Some(seed)) => seed..seed + 1,
            (None, None) => self.from..self.from + self.seeds.unwrap_or(SEEDS),
        };
        let seeds = seeds.map(|seed| Case { seed, plant: None });
        let wanted = |case: &Case| {
            let name = format!("simulation::{case}");
            self.filter.is_empty() || self.filter.iter().any(|part| name.contains(part.as_str()))
        };
        planted.chain(seeds).filter(wanted).collect()
    }

    /// Returns whether all default seeds are run. Only then does the simulation fail if one of the required events
    /// never occurred.
    pub(crate) fn requires_all_events(&self) -> bool {
        let all = self.from == 0 && self.seeds.is_none_or(|seeds| seeds >= SEEDS);
        all && self.seed.is_none() && self.planted.is_none() && self.filter.is_empty()
    }

    pub(crate) fn threads(&self) -> usize {
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        self.threads.unwrap_or_else(cores).max(1)
    }

    pub(crate) fn command(case: Case) -> String {
        let planted = case.plant.map(|plant| format!("--planted {} ", plant.name()));
        let planted = planted.unwrap_or_default();
        format!("cargo test -p gslb-tests --test simulation -- {planted}--seed {}", case.seed)
    }
}
