//! The steps of a decision, recorded by the code that decides.

use super::choice::RegionStatus;
use super::classifier::{RankRows, Ranks};
use super::region_set::RegionSet;
use super::tiers::Tiers;
use gslb_model::{Policy, Region};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The filter's word; `weights` for the last step, which every decision has.
    pub filter: &'static str,
    /// The ranks that a place gave each region, if the filter goes by place.
    pub ranks: Option<Vec<u8>>,
    /// The regions by tier, best first.
    pub tiers: Vec<RegionSet>,
}

/// Orders the regions as [`super::tiers()`] does, keeping every step: one a filter, and the last one.
pub fn explain(
    policy: Option<&Policy>,
    regions: &[&Region],
    status: &[RegionStatus],
    by_place: &Ranks,
) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut tiers = Tiers::new(status);
    let mut ranks = by_place.rows().peekable();
    for filter in policy.map_or(&[][..], |p| &p.filters) {
        let shown = if filter.is_by_place() { ranks.peek().map(|row| row.to_vec()) } else { None };
        tiers.apply(filter, regions, status, &mut ranks);
        steps.push(Step { filter: filter.word(), ranks: shown, tiers: tiers.groups().collect() });
    }
    tiers.finish();
    steps.push(Step { filter: "weights", ranks: None, tiers: tiers.groups().collect() });
    steps
}
