//! What can be typed behind `cargo test -p gslb-tests --test simulation --`.

use crate::plant::Plant;
use clap::{Parser, ValueEnum as _};
use std::fmt;

/// How many seeds are tried if nothing is said.
const SEEDS: u64 = 50;

/// Over how many seeds each planted fault is run.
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

/// Runs the cluster in simulation, one test a seed.
#[derive(Parser)]
#[command(name = "simulation")]
pub(crate) struct Options {
    /// Run this seed only.
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Run so many seeds, from 0 on (50 unless told).
    #[arg(long)]
    seeds: Option<u64>,
    /// Begin with this seed.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Run this planted fault only: an invariant must notice it.
    #[arg(long, value_enum)]
    planted: Option<Plant>,
    /// Print what happens as it happens.
    #[arg(long)]
    pub(crate) trace: bool,
    /// Run so many seeds at once.
    #[arg(long, visible_alias = "test-threads")]
    threads: Option<usize>,
    /// List the tests and run none.
    #[arg(long)]
    pub(crate) list: bool,
    /// Run tests whose name (`simulation::seed_7`) has one of these in it.
    filter: Vec<String>,
    /// Taken for the sake of cargo's other tests.
    #[arg(long, short, hide = true)]
    quiet: bool,
    /// As above.
    #[arg(long, hide = true)]
    nocapture: bool,
    /// As above.
    #[arg(long, hide = true)]
    exact: bool,
    /// As above.
    #[arg(long, hide = true)]
    include_ignored: bool,
}

impl Options {
    /// The seeds to run, and what is planted in each.
    ///
    /// Without a word of which, all planted faults are among them.
    pub(crate) fn cases(&self) -> Vec<Case> {
        let plants: &[Plant] = match &self.planted {
            Some(plant) => std::slice::from_ref(plant),
            None if self.seed.is_none() => Plant::value_variants(),
            None => &[],
        };
        let few = self.seed.map_or(0..PLANTED_SEEDS, |seed| seed..seed + 1);
        let planted = plants
            .iter()
            .flat_map(|plant| few.clone().map(|seed| Case { seed, plant: Some(*plant) }));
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

    /// Whether all that is on the list must happen: if all seeds are run that are run as a rule.
    pub(crate) fn wants_all(&self) -> bool {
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
