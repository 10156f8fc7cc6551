//! Orders the pools of a group for one client. The pools with the best preference share the answers.

use super::region_set::RegionSet;

/// The best service that a pool offers to a client, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    Healthy,
    Degraded,
    /// The healthy regions have the runtime weight 0.
    TurnedOff,
    Failing,
    /// Operators or drills have taken all endpoints out.
    Out,
    /// The pool has no endpoint that the client may get.
    Absent,
}

/// The regions of a pool by their standing, best first, for IPv4 and for IPv6.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standings([Vec<(Standing, RegionSet)>; 2]);

impl Standings {
    /// Takes the standing of each region, by position.
    pub fn new(by_family: [Vec<Standing>; 2]) -> Self {
        Self(by_family.map(|regions| {
            let mut levels = regions.clone();
            levels.sort_unstable();
            levels.dedup();
            levels
                .into_iter()
                .map(|it| (it, RegionSet::filter(&regions, |own| *own == it)))
                .collect()
        }))
    }

    /// Returns the standings for A queries and for other queries of a client that may get the `allowed` regions.
    ///
    /// For other queries, the better family counts. A pool with healthy IPv4 thus denies its AAAA queries, instead of
    /// passing all IPv6 clients to a canary or a standby.
    pub fn within(&self, allowed: RegionSet) -> [Standing; 2] {
        let [v4, v6] = self.0.each_ref().map(|levels| {
            let best = levels.iter().find(|(_, regions)| !regions.intersection(allowed).is_empty());
            best.map_or(Standing::Absent, |(standing, _)| *standing)
        });
        [v4, v4.min(v6)]
    }
}

/// The rank of a pool in its group. A lower value is preferred.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Preference {
    pub standing: Standing,
    pub is_standby: bool,
}

impl Preference {
    /// Returns the preference of a pool with this share of its group, and its weight among equally preferred pools.
    pub fn of(standing: Standing, share: f64) -> (Self, f64) {
        let is_standby = share <= 0.0;
        (Self { standing, is_standby }, if is_standby { 1.0 } else { share })
    }

    /// Returns the fraction of the answers that each pool gets, given the result of [`Self::of`] for each.
    pub fn parts(pools: &[(Self, f64)]) -> Vec<f64> {
        let best = pools.iter().map(|(preference, _)| preference).min();
        let weights = pools.iter().map(|(it, weight)| if Some(it) == best { *weight } else { 0.0 });
        let sum: f64 = weights.clone().sum();
        weights.map(|weight| weight / sum).collect()
    }
}
