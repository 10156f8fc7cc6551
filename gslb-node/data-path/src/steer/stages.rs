//! Splits traffic between failover tiers: how much each tier keeps, and where the rest goes.

use super::blend::{Portion, Portions, WHOLE};
use super::choice::{Basis, Health, RegionStatus, Selection, choose};
use super::region_set::RegionSet;
use super::tiers::Tiers;
use gslb_model::{Failover, Region, Spill};

/// Fixed-point value that represents 100 % of the answers to one client class.
pub(super) const UNIT: u64 = 1_000_000;

/// A declared failover tier, applied to the regions of one pool.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stage {
    /// The tier's regions, by their position in the pool.
    pub regions: RegionSet,
    /// Number of the tier's endpoints that must be up.
    pub needs: usize,
}

/// The declared failover tiers of a policy, applied to the regions of one pool.
#[derive(Clone, Debug)]
pub struct Stages {
    /// The tiers, in order of preference.
    pub stages: Vec<Stage>,
    /// Whether failback is manual, so that a region gets traffic back only when an operator resumes it.
    is_manual: bool,
    spill: Spill,
    trickle: u16,
}

impl Stages {
    /// Builds the tiers of a failover filter. Returns `None` if there is no such filter, or if the filter is a simple
    /// order in which one tier at a time gets all traffic.
    pub fn from_failover(
        failover: Option<&Failover>,
        regions: &[&Region],
        status: &[RegionStatus],
    ) -> Option<Self> {
        let failover = failover.filter(|failover| !failover.is_plain())?;
        let stages = failover.tiers.iter().map(|tier| {
            let regions = RegionSet::filter(regions, |region| tier.regions.contains(&region.id));
            let count = regions.iter().filter_map(|at| Some(status.get(at)?.endpoints.1)).sum();
            Stage { regions, needs: tier.required_endpoints(count) }
        });
        Some(Self {
            stages: stages.filter(|stage| !stage.regions.is_empty()).collect(),
            is_manual: failover.is_manual(),
            spill: failover.spill,
            trickle: failover.trickle,
        })
    }

    pub(super) fn is_manual(&self) -> bool {
        self.is_manual
    }

    /// Returns the regions that await manual failback.
    pub(super) fn waiting(&self, status: &[RegionStatus]) -> RegionSet {
        RegionSet::filter(status, |region| self.is_manual && region.awaits_failback)
    }

    /// Returns the number of a tier's endpoints that are up, counting only regions that are up.
    pub fn up(&self, stage: &Stage, status: &[RegionStatus]) -> usize {
        self.up_with(stage, Health::new(status))
    }

    /// Returns the share of its traffic that a tier keeps, in per mille. The rest goes to the next tier.
    pub fn kept(&self, stage: &Stage, status: &[RegionStatus]) -> u16 {
        self.kept_with(stage, Health::new(status))
    }

    fn up_with(&self, stage: &Stage, health: Health<'_>) -> usize {
        let up = stage.regions.intersection(health.up).iter();
        let up = up.filter_map(|region| health.status.get(region));
        up.filter(|region| !(self.is_manual && region.awaits_failback))
            .map(|region| region.endpoints.0)
            .sum()
    }

    pub(super) fn kept_with(&self, stage: &Stage, health: Health<'_>) -> u16 {
        let up = self.up_with(stage, health);
        match (up >= stage.needs, self.spill) {
            (true, _) => WHOLE,
            (false, Spill::All) => 0,
            (false, Spill::Proportion) => {
                u16::try_from(up * usize::from(WHOLE) / stage.needs.max(1)).unwrap_or(WHOLE)
            }
        }
    }

    /// Fills the empty `portions` with the region choices of a client class. Their shares add up to [`UNIT`].
    ///
    /// The tiers are visited in the order that the class prefers. Each tier keeps its share of the traffic that earlier
    /// tiers passed on. Some traffic may be left over after the last tier, or be headed for regions with weight 0. That
    /// traffic is divided among the tiers in proportion to what they keep.
    ///
    /// If no tier keeps any traffic, the regions are chosen by tier order alone. This happens if no tier is healthy
    /// enough, or if all healthy regions await manual failback.
    pub(super) fn share(&self, tiers: &Tiers, health: Health<'_>, portions: &mut Portions) {
        let whole = choose(tiers, self.without_awaiting_failback(tiers, health));
        if whole.basis == Basis::Up {
            self.cascade(tiers, health, portions);
        }
        let kept: u64 = portions.iter().map(|portion| portion.part).sum();
        let mut rest = UNIT - kept.min(UNIT);
        for portion in portions.iter_mut() {
            let more = (UNIT - kept) * portion.part / kept.max(1);
            portion.part += more;
            rest = rest.saturating_sub(more);
        }
        match portions.first_mut() {
            Some(first) => first.part += rest,
            None => portions.push(Portion { selection: whole, part: UNIT }),
        }
    }

    /// Returns a copy of `health` in which the regions that await manual failback are down. This applies even if no
    /// tier has enough endpoints up. Returns `health` unchanged if such a region is in a better state than all others.
    pub(super) fn without_awaiting_failback<'s>(
        &self,
        tiers: &Tiers,
        health: Health<'s>,
    ) -> Health<'s> {
        let others = health.with_out(self.waiting(health.status));
        let is_as_good = !tiers.regions().intersection(others.up).is_empty()
            || choose(tiers, others).basis == choose(tiers, health).basis;
        if is_as_good { others } else { health }
    }

    fn cascade(&self, tiers: &Tiers, health: Health<'_>, portions: &mut Portions) {
        let mut remaining = health.with_down(self.waiting(health.status));
        let turned_on =
            remaining.with_down(RegionSet::filter(health.status, |it| it.is_turned_off));
        if !tiers.regions().intersection(turned_on.up).is_empty() {
            remaining = turned_on;
        }
        let (mut left, mut trickle) = (UNIT, self.trickle);
        let has_weight = !choose(tiers, remaining).is_last_resort;
        while left > 0 {
            let selection = choose(tiers, remaining);
            if selection.basis != Basis::Up || (has_weight && selection.is_last_resort) {
                return;
            }
            let Some(stage) = self.stage_of(selection) else {
                portions.push(Portion { selection, part: left });
                return;
            };
            let mut kept = self.kept_with(stage, health);
            if kept > 0 {
                kept = kept.min(WHOLE - trickle);
                trickle = 0;
                let part = left * u64::from(kept) / u64::from(WHOLE);
                left -= part;
                portions.push(Portion { selection, part });
            }
            remaining = remaining.with_down(stage.regions);
        }
    }

    /// Returns the tier of a selection, or `None` if no tier names its regions.
    pub(super) fn stage_of(&self, selection: Selection) -> Option<&Stage> {
        let first = selection.regions.iter().next()?;
        self.stages.iter().find(|stage| stage.regions.contains(first))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steer::tests::{UP, blend, percent, policy, regions};
    use crate::steer::{Part, shares, tiers};
    use gslb_model::{FailoverTier, Filter, Return, Share};
    use proptest::prelude::*;

    /// Returns the region order and the stages of a failover filter.
    fn world(failover: &Failover, status: &[RegionStatus]) -> (Tiers, Stages) {
        let all = regions(status.len());
        let all: Vec<&Region> = all.iter().collect();
        let policy = policy(vec![Filter::Failover(failover.clone())]);
        let stages = Stages::from_failover(Some(failover), &all, status).unwrap();
        (tiers(Some(&policy), &all, status, &vec![]), stages)
    }

    fn parts(stages: &Stages, tiers: &Tiers, status: &[RegionStatus]) -> Vec<Part> {
        let mut portions = Portions::new();
        stages.share(tiers, Health::new(status), &mut portions);
        portions
            .iter()
            .map(|portion| Part { choice: tiers.choice(portion.selection), part: portion.part })
            .collect()
    }

    /// Returns the status of regions with ten endpoints each, of which `up` gives the number that are up.
    fn status(up: &[usize], weights: &[u16]) -> Vec<RegionStatus> {
        let to_status = |(up, weight): (&usize, &u16)| RegionStatus {
            up: *up > 0,
            endpoints: (*up, 10),
            weight: *weight,
            ..UP
        };
        up.iter().zip(weights).map(to_status).collect()
    }

    /// Returns a tier of these regions that needs `percent` of its endpoints up.
    fn tier(ids: &str, percent: u8) -> FailoverTier {
        let regions = ids.split(' ').map(|id| id.parse().unwrap()).collect();
        FailoverTier { min_share: Share::try_from(percent).unwrap(), ..FailoverTier::new(regions) }
    }

    fn failover(tiers: Vec<FailoverTier>, spill: Spill, trickle: u16) -> Failover {
        Failover { tiers, spill, trickle, ..Failover::default() }
    }

    /// Returns the share of each region, in percent.
    fn percent_shares(failover: &Failover, regions: &[RegionStatus]) -> Vec<f64> {
        let (tiers, stages) = world(failover, regions);
        percent(&blend(&tiers, regions, Some(&stages)), regions.len())
    }

    #[test]
    fn short_tier_spills_all_or_proportionally() {
        let (all, part) = (Spill::All, Spill::Proportion);
        let two = |spill| failover(vec![tier("a b", 50), tier("c", 0)], spill, 0);
        let three = |spill| failover(vec![tier("a", 100), tier("b", 100), tier("c", 0)], spill, 0);
        let strict = |spill| failover(vec![tier("a", 100), tier("b", 100)], spill, 0);
        for (failover, up, expected) in [
            (two(all), vec![10, 10, 10], vec![50.0, 50.0, 0.0]),
            (two(all), vec![10, 0, 10], vec![100.0, 0.0, 0.0]),
            (two(all), vec![9, 0, 10], vec![0.0, 0.0, 100.0]),
            (two(all), vec![9, 0, 0], vec![100.0, 0.0, 0.0]),
            // The first tier needs ten endpoints up. With fewer, it keeps a proportional share of the traffic.
            (two(part), vec![9, 0, 10], vec![90.0, 0.0, 10.0]),
            (two(part), vec![3, 2, 10], vec![25.0, 25.0, 50.0]),
            (two(part), vec![3, 2, 0], vec![50.0, 50.0, 0.0]),
            (three(part), vec![5, 8, 1], vec![50.0, 40.0, 10.0]),
            (three(part), vec![5, 0, 1], vec![50.0, 0.0, 50.0]),
            (three(all), vec![5, 8, 1], vec![0.0, 0.0, 100.0]),
            // The last tier cannot pass traffic on, so the remainder is split in proportion to what the tiers keep.
            (strict(part), vec![5, 5], vec![66.67, 33.33]),
            (strict(part), vec![1, 0], vec![100.0, 0.0]),
            // No tier has enough endpoints up, so the first tier gets all traffic.
            (strict(all), vec![5, 8], vec![100.0, 0.0]),
            // No region is up, so the first tier gets all traffic.
            (strict(part), vec![0, 0], vec![100.0, 0.0]),
        ] {
            let got = percent_shares(&failover, &status(&up, &[100; 3]));
            assert_eq!(got, expected, "{failover:?} {up:?}");
        }
    }

    #[test]
    fn trickle_goes_to_next_weighted_tier() {
        let order =
            |trickle| failover(vec![tier("a", 0), tier("b", 0), tier("c", 0)], Spill::All, trickle);
        for (trickle, up, weights, expected) in [
            (20, [10, 10, 10], [5, 5, 5], [98.0, 2.0, 0.0]),
            (20, [0, 10, 10], [5, 5, 5], [0.0, 98.0, 2.0]),
            (500, [10, 0, 10], [5, 5, 5], [50.0, 0.0, 50.0]),
            (20, [10, 0, 0], [5, 5, 5], [100.0, 0.0, 0.0]),
            (20, [10, 10, 10], [5, 0, 5], [98.0, 0.0, 2.0]),
            (20, [10, 10, 10], [5, 0, 0], [100.0, 0.0, 0.0]),
            (20, [10, 10, 10], [0, 5, 5], [0.0, 98.0, 2.0]),
        ] {
            let got = percent_shares(&order(trickle), &status(&up, &weights));
            assert_eq!(got, expected, "{trickle} {up:?} {weights:?}");
        }
        // The trickle is the small share that the next tier always gets. Traffic that spills over from a tier with too
        // few endpoints up counts towards it.
        let both = failover(vec![tier("a", 100), tier("b", 0)], Spill::Proportion, 20);
        assert_eq!(percent_shares(&both, &status(&[9, 10], &[5, 5])), [90.0, 10.0]);
        assert_eq!(percent_shares(&both, &status(&[10, 10], &[5, 5])), [98.0, 2.0]);
        // A tier with too few endpoints up is preferred to a tier with weight 0.
        let short = failover(vec![tier("a", 60), tier("b", 0)], Spill::All, 0);
        assert_eq!(percent_shares(&short, &status(&[2, 10], &[5, 0])), [100.0, 0.0]);
    }

    #[test]
    fn region_awaiting_failback_is_last_resort() {
        let manual = Failover {
            resume: Return::Manual,
            ..failover(vec![tier("a b", 0), tier("c", 0)], Spill::All, 0)
        };
        let auto = Failover { resume: Return::Auto, trickle: 500, ..manual.clone() };
        for (failover, up, left, expected) in [
            (&manual, [1, 1, 1], [false; 3], vec![(0, 0.5), (1, 0.5)]),
            (&manual, [1, 1, 1], [true, false, false], vec![(1, 1.0)]),
            (&manual, [1, 0, 1], [true, false, false], vec![(2, 1.0)]),
            (&manual, [1, 0, 0], [true, false, true], vec![(0, 1.0)]),
            // A policy with automatic failback ignores the `awaits_failback` flag of a region. The flag can be set
            // under such a policy, because it belongs to the pool and not to the policy.
            (&auto, [1, 0, 1], [true, false, false], vec![(0, 0.5), (2, 0.5)]),
        ] {
            let mut regions = status(&up, &[5; 3]);
            regions.iter_mut().zip(left).for_each(|(region, left)| region.awaits_failback = left);
            let (tiers, stages) = world(failover, &regions);
            let got: Vec<_> = shares(&parts(&stages, &tiers, &regions)).into_iter().collect();
            assert_eq!(got, expected, "{up:?} {left:?}");
        }
    }

    #[test]
    fn drill_also_reduces_tier_health() {
        let two = failover(vec![tier("a b", 100), tier("c", 0)], Spill::Proportion, 0);
        // A drill leaves region `b` in service for 40 % of the answers. For the other 60 %, only half of its tier is
        // up, so the tier passes half of that traffic to region `c`.
        let mut regions = status(&[10; 3], &[5; 3]);
        regions[1].kept_per_mille = 400;
        assert_eq!(percent_shares(&two, &regions), [50.0, 20.0, 30.0]);
    }

    proptest! {
        #[test]
        fn parts_sum_to_unit_and_use_healthy_regions(
            up in prop::collection::vec(0_usize..=10, 5),
            weights in prop::collection::vec(0_u16..3, 5),
            needs in prop::collection::vec(0_u8..=100, 3),
            trickle in 0_u16..=500,
            kept in prop::collection::vec(1_u16..=1_000, 5),
            spill in prop::bool::ANY,
        ) {
            let spill = if spill { Spill::Proportion } else { Spill::All };
            let tiers_of = |ids: &str, n: usize| tier(ids, needs[n]);
            let failover = failover(
                vec![tiers_of("b", 0), tiers_of("a d", 1), tiers_of("c", 2)],
                spill,
                trickle.max(1),
            );
            let mut regions = status(&up, &weights);
            for (region, kept) in regions.iter_mut().zip(kept) {
                (region.servable, region.kept_per_mille) = (region.endpoints.0 > 2, kept);
            }
            let (tiers, stages) = world(&failover, &regions);
            let parts = parts(&stages, &tiers, &regions);
            prop_assert_eq!(parts.iter().map(|part| part.part).sum::<u64>(), UNIT);
            let any_up = up.iter().any(|up| *up > 0);
            let blended = blend(&tiers, &regions, Some(&stages));
            let sum: f64 = shares(&blended).values().sum();
            prop_assert!((sum - 1.0).abs() < 1e-9);
            for part in parts.iter().chain(&blended) {
                prop_assert!(!part.choice.candidates.is_empty());
                prop_assert_eq!(part.choice.basis == Basis::Up, any_up);
            }
            // A region with weight 0 gets no share while a region with a nonzero weight is up.
            let weighs = |region: usize| weights[region] > 0;
            if (0..5).any(|region| weighs(region) && up[region] > 0) {
                let mut given = shares(&parts).into_iter();
                prop_assert!(given.all(|(region, share)| weighs(region) || share == 0.0));
            }
            prop_assert_eq!(blended, blend(&tiers, &regions, Some(&stages)));
        }
    }
}
