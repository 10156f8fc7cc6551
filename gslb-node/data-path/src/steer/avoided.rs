//! Degraded regions, which a client gets only if no healthy region can take it.

use super::choice::RegionStatus;
use super::region_set::RegionSet;

/// The share of its normal traffic that an endpoint on trial keeps, in per mille.
pub const TRIAL_PER_MILLE: u16 = 50;

/// How much of its traffic a region that is up loses to healthy regions, from least to most.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Avoidance {
    #[default]
    None,
    /// Only real requests can show the recovery, so the region keeps [`TRIAL_PER_MILLE`] of its traffic.
    Trial,
    Full,
}

/// The degraded regions of a pool.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Avoided {
    pub regions: RegionSet,
    /// The part of `regions` that is on trial.
    pub on_trial: RegionSet,
    /// The regions that take no clients from `regions`.
    pub no_refuge: RegionSet,
}

impl Avoided {
    /// Collects the avoidance of each region and whether it is a refuge, by position.
    pub fn new(levels: impl Iterator<Item = (Avoidance, bool)>) -> Self {
        let mut found = Self::default();
        for (region, (level, is_refuge)) in levels.enumerate() {
            if level != Avoidance::None {
                found.regions.insert(region);
            } else if !is_refuge {
                found.no_refuge.insert(region);
            }
            if level == Avoidance::Trial {
                found.on_trial.insert(region);
            }
        }
        found
    }

    pub fn from_status(status: &[RegionStatus]) -> Self {
        Self::new(status.iter().map(|region| (region.avoidance, region.is_refuge)))
    }
}
