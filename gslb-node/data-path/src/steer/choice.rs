//! From tiers and health to the regions that are drawn among.

use super::region_set::RegionSet;
use super::tiers::{Candidate, Tiers};
use gslb_state::Dial;

/// What counts of a region of a pool when it is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RegionStatus {
    /// Whether as many of its endpoints are up as the pool asks for.
    pub up: bool,
    /// Whether it has endpoints that are up or merely sick: not drained, not forced down.
    pub servable: bool,
    /// How many of its endpoints are up, of how many.
    pub endpoints: (usize, usize),
    pub weight: u16,
    /// How far its weight is turned down.
    pub dial: Dial,
    /// What it keeps of its answers, per mille: less than all while a drill, its capacity or its slow start takes some.
    pub kept: u16,
    /// Whether it was left, and waits for an operator where the policy says so.
    pub left: bool,
}

/// What a choice rests on, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Basis {
    Up,
    /// Nothing is up: endpoints that probes call down are given all the same.
    AllSick,
    /// Nothing is left that an operator did not take out: everything is given.
    AllOut,
}

/// The regions that one is drawn among, by weight.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Choice {
    pub basis: Basis,
    /// The regions, never none if the pool has any.
    pub candidates: Vec<Candidate>,
}

/// A [`Choice`] that needs no allocation: the weights are in its [`Tiers`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Selection {
    pub basis: Basis,
    pub regions: RegionSet,
    /// Whether its regions have weight 0, and are used only if nothing else is left.
    pub is_last_resort: bool,
}

impl Selection {
    /// Returns whether its regions are up and have a weight.
    pub(super) fn is_regular(self) -> bool {
        self.basis == Basis::Up && !self.is_last_resort
    }
}

/// The regions of a pool, some of which may count as down for a part of the answers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Health<'s> {
    /// Read `up` and `servable` from the sets below, not from here.
    pub(super) status: &'s [RegionStatus],
    pub(super) up: RegionSet,
    servable: RegionSet,
}

impl<'s> Health<'s> {
    pub(super) fn new(status: &'s [RegionStatus]) -> Self {
        let up = RegionSet::filter(status, |region| region.up);
        Self { status, up, servable: RegionSet::filter(status, |region| region.servable) }
    }

    pub(super) fn with_down(self, regions: RegionSet) -> Self {
        Self { up: self.up.without(regions), ..self }
    }

    /// Returns the same with regions that are neither up nor servable.
    pub(super) fn with_out(self, regions: RegionSet) -> Self {
        Self { servable: self.servable.without(regions), ..self.with_down(regions) }
    }
}

/// Selects from the first tier with a region that is up, else from the first with a servable one, else from the first.
pub(super) fn choose(tiers: &Tiers, health: Health<'_>) -> Selection {
    let pick = |basis, wanted: RegionSet| {
        let mut groups = tiers.groups().map(|tier| tier.intersection(wanted));
        groups.find(|regions| !regions.is_empty()).map(|regions| (basis, regions))
    };
    let (basis, regions) = pick(Basis::Up, health.up)
        .or_else(|| pick(Basis::AllSick, health.servable))
        .unwrap_or_else(|| (Basis::AllOut, tiers.groups().next().unwrap_or_default()));
    let is_last_resort = regions.iter().all(|region| tiers.weight(region) == 0);
    Selection { basis, regions, is_last_resort }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steer::tests::{OUT, SICK, UP};
    use crate::steer::tiers;

    #[test]
    fn every_state_of_two_tiers_has_its_declared_choice() {
        // Region 0 has weight, region 1 has none: two tiers.
        let two = tiers(None, &[], &[UP, RegionStatus { weight: 0, ..UP }], &vec![]);
        for (regions, region, basis) in [
            ([UP, UP], 0, Basis::Up),
            ([UP, SICK], 0, Basis::Up),
            ([SICK, UP], 1, Basis::Up),
            ([OUT, UP], 1, Basis::Up),
            ([SICK, SICK], 0, Basis::AllSick),
            ([SICK, OUT], 0, Basis::AllSick),
            ([OUT, SICK], 1, Basis::AllSick),
            ([OUT, OUT], 0, Basis::AllOut),
        ] {
            let choice = choose(&two, Health::new(&regions));
            let found: Vec<usize> = choice.regions.iter().collect();
            assert_eq!((found, choice.basis), (vec![region], basis), "{regions:?}");
        }
    }
}
