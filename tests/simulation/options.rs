//! Command-line options of `cargo test -p gslb-tests --test simulation --`.

use crate::plant::Plant;
use crate::site_failures::Cell;
use crate::two_sites::SitePlant;
use clap::{Parser, ValueEnum};
use gslb_tests::standalone::HarnessOptions;
use std::fmt;

/// Number of seeds of the general simulation that are run by default.
const GENERAL_SEEDS: u64 = 32;

/// Number of seeds of the two-site simulation that are run by default.
const TWO_SITE_SEEDS: u64 = 30;

const GENERAL_TEST: &str = "general_seeds";
const TWO_SITE_TEST: &str = "two_site_seeds";

/// One run: the kind of simulation, a seed and an optional planted fault.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Case {
    General(u64, Option<Plant>),
    TwoSites(u64, Option<SitePlant>),
    SiteFailure(Cell),
    Restore(u64),
    LostVolume(u64),
}

/// Returns a planted fault's name on the command line.
fn name(plant: &impl ValueEnum) -> String {
    plant.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
}

impl Case {
    pub(crate) fn is_planted(self) -> bool {
        matches!(self, Self::General(_, Some(_)) | Self::TwoSites(_, Some(_)))
    }

    /// Returns the name under which `--list` shows the case. Seeds that must together cause certain events are one test.
    pub(crate) fn test_name(self) -> String {
        match self {
            Self::General(_, None) => GENERAL_TEST.to_owned(),
            Self::TwoSites(_, None) => TWO_SITE_TEST.to_owned(),
            _ => self.to_string(),
        }
    }

    /// Returns the command that runs only this case.
    pub(crate) fn command(self) -> String {
        let options = match self {
            Self::General(seed, None) => format!("--seed {seed}"),
            Self::General(seed, Some(plant)) => format!("--planted {} --seed {seed}", name(&plant)),
            Self::TwoSites(seed, None) => format!("--two-sites --seed {seed}"),
            Self::SiteFailure(cell) => format!("--site-failures --seed {} {self}", cell.seed),
            Self::TwoSites(..) | Self::Restore(_) | Self::LostVolume(_) => {
                format!("--exact {self}")
            }
        };
        format!("cargo test -p gslb-tests --test simulation -- {options}")
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (prefix, seed, plant) = match self {
            Self::SiteFailure(cell) => return write!(f, "site_failures::{cell}"),
            Self::Restore(seed) => ("restores::", seed, None),
            Self::LostVolume(seed) => ("lost_volumes::", seed, None),
            Self::General(seed, plant) => ("", seed, plant.as_ref().map(name)),
            Self::TwoSites(seed, plant) => ("two_sites::", seed, plant.as_ref().map(name)),
        };
        match plant {
            None => write!(f, "{prefix}seed_{seed}"),
            Some(plant) => write!(f, "{prefix}planted_{}_{seed}", plant.replace('-', "_")),
        }
    }
}

/// Runs the cluster simulation, with one test per seed.
#[derive(Parser)]
#[command(name = "simulation")]
pub(crate) struct Options {
    /// Run only the two-site simulation, to which `--seed`, `--seeds` and `--from` then apply.
    #[arg(long, conflicts_with = "planted")]
    two_sites: bool,
    /// Run only the table of site failures, once for each seed.
    #[arg(long, conflicts_with_all = ["planted", "two_sites"])]
    site_failures: bool,
    /// Run this seed only.
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Number of consecutive seeds to run.
    #[arg(long)]
    seeds: Option<u64>,
    /// The first seed to run.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Run only this planted fault, which an invariant must detect.
    #[arg(long, value_enum)]
    planted: Option<Plant>,
    /// Run the same plans with other election timeouts, polling orders and IDs.
    #[arg(long, default_value_t = 0)]
    pub(crate) variant: u64,
    /// Run only the selected case with this index, in this process.
    #[arg(long, hide = true)]
    pub(crate) child: Option<usize>,
    /// Print each event as it happens.
    #[arg(long)]
    pub(crate) trace: bool,
    /// Run only the tests whose name (such as `simulation::seed_7`) contains one of these strings.
    filter: Vec<String>,
    #[command(flatten)]
    pub(crate) passed: HarnessOptions,
}

impl Options {
    /// Returns the cases to run.
    pub(crate) fn cases(&self) -> Vec<Case> {
        let mut cases = Vec::new();
        if let Some(plant) = self.planted {
            cases.push(Case::General(self.seed.unwrap_or(0), Some(plant)));
        } else if !self.two_sites && !self.site_failures {
            cases.extend(self.cases_of(Case::General, GENERAL_SEEDS));
        }
        if self.includes_two_sites() {
            cases.extend(self.cases_of(Case::TwoSites, TWO_SITE_SEEDS));
        }
        if self.site_failures || self.runs_every_simulation() {
            let first = self.seed.unwrap_or(self.from);
            cases.extend(
                (first..first + self.seeds.unwrap_or(1)).flat_map(Cell::all).map(Case::SiteFailure),
            );
        }
        if self.runs_every_simulation() {
            cases.extend((0..crate::restores::SEEDS).map(Case::Restore));
            cases.extend((0..crate::lost_volumes::SEEDS).map(Case::LostVolume));
        }
        cases.retain(|case| {
            let name = format!("simulation::{case}");
            let matches = |part: &String| match self.passed.exact {
                true => *part == case.to_string() || *part == case.test_name(),
                false => name.contains(part.as_str()),
            };
            self.filter.is_empty() || self.filter.iter().any(matches)
        });
        cases
    }

    /// Returns the selected seeds of one simulation. All its planted faults are included, unless `--seed` is given.
    fn cases_of<P: ValueEnum>(&self, case: fn(u64, Option<P>) -> Case, seeds: u64) -> Vec<Case> {
        if let Some(seed) = self.seed {
            return vec![case(seed, None)];
        }
        let planted = P::value_variants().iter().map(|plant| case(0, Some(plant.clone())));
        let seeds = self.from..self.from + self.seeds.unwrap_or(seeds);
        planted.chain(seeds.map(|seed| case(seed, None))).collect()
    }

    fn includes_two_sites(&self) -> bool {
        self.two_sites || self.runs_every_simulation()
    }

    fn runs_every_simulation(&self) -> bool {
        let selects_seeds = self.seed.is_some() || self.seeds.is_some() || self.from > 0;
        !(selects_seeds || self.two_sites || self.site_failures || self.planted.is_some())
    }

    /// Returns the events that must occur. A simulation has required events only if all its default seeds are run.
    pub(crate) fn required_events(&self) -> Vec<&'static str> {
        let runs_all = |test: &str, default: u64| {
            let all = self.from == 0 && self.seeds.is_none_or(|seeds| seeds >= default);
            all && self.seed.is_none()
                && self.planted.is_none()
                && (self.filter.is_empty() || self.filter == [test])
        };
        let mut events = Vec::new();
        if !self.two_sites && !self.site_failures && runs_all(GENERAL_TEST, GENERAL_SEEDS) {
            events.extend(crate::REQUIRED_EVENTS);
        }
        if self.includes_two_sites() && runs_all(TWO_SITE_TEST, TWO_SITE_SEEDS) {
            events.extend(crate::two_sites::REQUIRED_EVENTS);
        }
        events
    }

    pub(crate) fn threads(&self) -> usize {
        let cores = || std::thread::available_parallelism().map_or(1, usize::from);
        self.passed.test_threads.unwrap_or_else(cores).max(1)
    }
}
