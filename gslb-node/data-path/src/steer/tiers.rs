//! Orders the regions for one client class into tiers, best first.

use super::choice::{Choice, RegionStatus, Selection};
use super::classifier::RankRows;
use super::region_set::RegionSet;
use geo::Place;
use gslb_model::{FENCED_OFF, Filter, OWN_WEIGHT, PerRegion, Policy, Region};
use gslb_state::Dial;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Candidate {
    /// The region's position in the pool.
    pub region: usize,
    pub weight: u32,
}

/// The regions of a pool in tiers, best first. A tier holds the regions that no filter distinguished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tiers {
    /// The regions, sorted by tier and then by position.
    order: PerRegion<Member>,
    /// The weight of each region, by position.
    weights: PerRegion<u32>,
    /// Whether a `weighted` filter has been applied. Later filters then do not split the tiers any further.
    is_closed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Member {
    tier: u16,
    region: u8,
}

/// Returns the tiers of a client class. Each filter splits the regions that the previous filters left tied.
pub fn tiers(
    policy: Option<&Policy>,
    regions: &[&Region],
    status: &[RegionStatus],
    ranks: &impl RankRows,
) -> Tiers {
    let mut tiers = Tiers::new(status);
    let mut location_ranks = ranks.rows();
    for filter in policy.map_or(&[][..], |p| &p.filters) {
        tiers.apply(filter, regions, status, &mut location_ranks);
    }
    tiers.finish(status);
    tiers
}

impl Tiers {
    /// Creates a single tier that contains all regions.
    pub(super) fn new(status: &[RegionStatus]) -> Self {
        let member = |(region, _)| Member { tier: 0, region };
        let order = (0..=u8::MAX).zip(status).map(member).collect();
        Self {
            order,
            weights: status.iter().map(|region| region.weight.into()).collect(),
            is_closed: false,
        }
    }

    /// Applies one filter. If the filter is location-dependent, its ranks are the next item of `location_ranks`.
    pub(super) fn apply<'r>(
        &mut self,
        filter: &Filter,
        regions: &[&Region],
        status: &[RegionStatus],
        location_ranks: &mut impl Iterator<Item = &'r [u8]>,
    ) {
        let fixed;
        let ranks = if filter.depends_on_location() {
            Some(location_ranks.next().unwrap_or_default())
        } else {
            fixed = filter.ranks(regions, &Place::default());
            fixed.as_deref()
        };
        match (filter, ranks) {
            (Filter::Fence(_), Some(ranks)) => {
                self.retain(RegionSet::filter(ranks, |rank| *rank != FENCED_OFF));
            }
            (Filter::Weights(_), Some(declared)) => {
                for (region, weight) in self.weights.iter_mut().enumerate() {
                    *weight = weight_for(&Candidate { region, weight: *weight }, declared, status);
                }
                self.close();
            }
            (_, Some(_)) if self.is_closed => {}
            (Filter::Failover(order), Some(ranks)) if order.is_manual() => self.split(|at| {
                let rank = ranks.get(at).filter(|_| !status.get(at).is_some_and(|it| it.is_chosen));
                rank.map_or(0, |rank| rank.saturating_add(1))
            }),
            (_, Some(ranks)) => self.split(|region| ranks.get(region).copied().unwrap_or(u8::MAX)),
            (_, None) => self.close(),
        }
    }

    /// Multiplies the weights by the regions' capacities. Moves the regions with weight 0 after all others, so that
    /// they are used only if no other region is left.
    pub(super) fn finish(&mut self, status: &[RegionStatus]) {
        if status.iter().any(|region| region.capacity != Dial::WHOLE) {
            let largest = self.weights.iter().copied().max().unwrap_or(0).max(1);
            let scale = u64::from(CAPACITY_SCALE.min(u32::MAX / largest));
            for (weight, region) in self.weights.iter_mut().zip(status) {
                let scaled = region.capacity.scale(u64::from(*weight) * scale);
                *weight = u32::try_from(scaled).unwrap_or(u32::MAX);
            }
        }
        let zero = self.unweighted();
        if !zero.is_empty() {
            self.reorder(|member| {
                let is_off =
                    status.get(usize::from(member.region)).is_some_and(|it| it.is_turned_off);
                (u16::from(zero.contains(member.region.into())) + u16::from(is_off)) << 8
                    | member.tier
            });
        }
    }

    /// Removes all regions that are not in `regions`.
    pub(super) fn retain(&mut self, regions: RegionSet) {
        self.order.retain(|member| regions.contains(member.region.into()));
    }

    pub(crate) fn regions(&self) -> RegionSet {
        self.order.iter().map(|member| member.region.into()).collect()
    }

    /// Returns the regions of each tier, best first.
    pub fn groups(&self) -> impl Iterator<Item = RegionSet> {
        let tiers = self.order.chunk_by(|a, b| a.tier == b.tier);
        tiers.map(|tier| tier.iter().map(|member| member.region.into()).collect())
    }

    pub(super) fn weight(&self, region: usize) -> u32 {
        self.weights.get(region).copied().unwrap_or(0)
    }

    /// Returns the regions of a selection with their weights.
    pub(super) fn candidates(
        &self,
        selection: Selection,
    ) -> impl Iterator<Item = Candidate> + Clone {
        selection.regions.iter().map(|region| Candidate { region, weight: self.weight(region) })
    }

    pub(super) fn choice(&self, selection: Selection) -> Choice {
        Choice { basis: selection.basis, candidates: self.candidates(selection).collect() }
    }

    fn unweighted(&self) -> RegionSet {
        RegionSet::filter(&self.weights, |weight| *weight == 0)
    }

    /// Splits off the regions with weight 0, and prevents later filters from splitting the tiers further.
    fn close(&mut self) {
        let zero = self.unweighted();
        if !self.is_closed && !zero.is_empty() {
            self.split(|region| zero.contains(region).into());
        }
        self.is_closed = true;
    }

    fn split(&mut self, rank: impl Fn(usize) -> u8) {
        self.reorder(|member| member.tier << 8 | u16::from(rank(member.region.into())));
    }

    /// Sorts the regions by `key` and renumbers the tiers from 0, so that each tier number fits in 8 bits.
    fn reorder(&mut self, key: impl Fn(&Member) -> u16) {
        self.order.iter_mut().for_each(|member| member.tier = key(member));
        self.order.sort_unstable();
        for (tier, number) in self.order.chunk_by_mut(|a, b| a.tier == b.tier).zip(0..) {
            tier.iter_mut().for_each(|member| member.tier = number);
        }
    }
}

/// Scale factor for weights, so that a small weight keeps some precision when a traffic dial reduces it.
const WEIGHT_SCALE: u32 = 60;

/// Largest scale factor for weights, so that `partial_weight` does not round them.
const CAPACITY_SCALE: u32 = 1 << 16;

/// Returns a region's weight for a client class, scaled by [`WEIGHT_SCALE`]. If a filter rule sets a weight for the
/// class, that weight is multiplied by the region's traffic dial. Otherwise the region's normal weight applies.
fn weight_for(candidate: &Candidate, weights: &[u8], status: &[RegionStatus]) -> u32 {
    let declared = weights.get(candidate.region).copied().filter(|weight| *weight != OWN_WEIGHT);
    let Some(declared) = declared.filter(|_| candidate.weight > 0) else {
        return candidate.weight.saturating_mul(WEIGHT_SCALE);
    };
    let dial = status.get(candidate.region).map_or(Dial::WHOLE, |region| region.dial);
    let whole = u64::from(declared) * u64::from(WEIGHT_SCALE);
    let part = whole * u64::from(dial.millionths()) / u64::from(Dial::WHOLE.millionths());
    u32::try_from(part).unwrap_or(u32::MAX).max(u32::from(declared > 0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steer::Ranks;
    use crate::steer::tests::{UP, policy, regions};
    use gslb_model::Failover;

    fn order(filters: Vec<Filter>, weights: &[u16], location_ranks: &Ranks) -> Vec<Vec<usize>> {
        let regions = regions(3);
        let regions: Vec<&Region> = regions.iter().collect();
        let status: Vec<_> =
            weights.iter().map(|weight| RegionStatus { weight: *weight, ..UP }).collect();
        let tiers = tiers(Some(&policy(filters)), &regions, &status, location_ranks);
        tiers.groups().map(|tier| tier.iter().collect()).collect()
    }

    fn failover(ids: &[&str]) -> Filter {
        let order = ids.iter().map(|id| id.parse().unwrap()).collect();
        Filter::Failover(Failover::ordered(order))
    }

    #[test]
    fn filter_splits_only_tied_regions() {
        let ranks = vec![vec![1, 0, 0]];
        assert_eq!(
            order(vec![Filter::Proximity, failover(&["c", "b", "a"])], &[1; 3], &ranks),
            [[2], [1], [0]]
        );
        assert_eq!(
            order(vec![failover(&["a"]), Filter::Proximity], &[1; 3], &ranks),
            [vec![0], vec![1, 2]]
        );
    }

    #[test]
    fn weighted_closes_a_tier() {
        assert_eq!(order(vec![Filter::Weighted, failover(&["c"])], &[1; 3], &vec![]), [[0, 1, 2]]);
        assert_eq!(
            order(vec![failover(&["c"]), Filter::Weighted], &[1; 3], &vec![]),
            [vec![2], vec![0, 1]]
        );
    }

    #[test]
    fn rule_weights_respect_dial() {
        let regions = regions(3);
        let regions: Vec<&Region> = regions.iter().collect();
        let half = RegionStatus { weight: 50, dial: Dial::from_weights(50, 100), ..UP };
        let status = [RegionStatus { weight: 100, ..UP }, half, RegionStatus { weight: 2, ..UP }];
        let policy = policy(vec![Filter::Weights(Default::default())]);
        let shared = |weights: Vec<u8>| {
            let tiers = tiers(Some(&policy), &regions, &status, &vec![weights]);
            let weights =
                tiers.groups().map(|tier| tier.iter().map(|at| tiers.weight(at)).collect());
            weights.collect::<Vec<Vec<u32>>>()
        };
        assert_eq!(shared(vec![3, 2, OWN_WEIGHT]), [[180, 60, 120]]);
        assert_eq!(shared(vec![OWN_WEIGHT; 3]), [[6_000, 3_000, 120]]);
        assert_eq!(shared(vec![0, 1, 1]), [vec![30, 60], vec![0]]);
    }

    #[test]
    fn weight_zero_is_last_resort() {
        assert_eq!(order(vec![failover(&["a", "b"])], &[0, 5, 5], &vec![]), [[1], [2], [0]]);
        assert_eq!(order(vec![], &[0, 0, 0], &vec![]), [[0, 1, 2]]);
    }
}
