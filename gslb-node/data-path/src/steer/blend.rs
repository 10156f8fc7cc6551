//! Handles ramping regions, which keep only part of their traffic. The remainder is steered as if the region were out
//! of service. Drills, load shedding and slow start remove their share in this way before weights apply.
//!
//! ```text
//! all --[a chosen region keeps 300 of 1,000]--> 300: chosen with the region in service
//!                                          `--> 700: chosen without the region; the next region may be split too
//! ```

use super::avoided::{Avoided, TRIAL_PER_MILLE};
use super::choice::{Choice, Health, RegionStatus, Selection, choose};
use super::dial::turn_down;
use super::region_set::RegionSet;
use super::stages::Stages;
use super::tiers::{Candidate, Tiers};
use gslb_model::PerRegion;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// The share of its traffic that an unrestricted region keeps, in per mille.
pub const WHOLE: u16 = 1_000;

/// Fixed-point value that represents 100 % of the answers to a client class.
const ALL_ANSWERS: u64 = 1 << 40;

/// Smallest share of the answers that is split further: 1/512 of all answers. This limit bounds the work, however many
/// regions keep only part of their traffic.
const SPLIT_PART_MIN: u64 = ALL_ANSWERS >> 9;

/// A choice of regions and the share of the answers that use it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Part {
    pub choice: Choice,
    /// The weight of this choice, relative to the sum of all parts.
    pub part: u64,
}

/// Like [`Part`], but without allocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Portion {
    pub selection: Selection,
    pub part: u64,
}

/// A list of portions with inline capacity for one per region plus one per failover tier.
pub(super) type Portions = SmallVec<Portion, 512>;

/// A share of the answers that still has to be split for ramping regions, which keep only part of their traffic. Each
/// split gives one share with the region in service and one share without it.
#[derive(Clone, Copy)]
struct PendingPart {
    part: u64,
    /// Ramping regions that count as out of service for these answers.
    out: RegionSet,
    /// Ramping regions for which these answers have not been split yet.
    ramping: RegionSet,
    /// Degraded regions that these answers avoid.
    avoided: RegionSet,
}

/// Calls `each` with the portions of a client class. A portion is a choice of regions with its share of the answers.
///
/// There is a single portion unless failover tiers share traffic, a traffic dial is turned down, or a chosen region is
/// ramping (keeps only part of its traffic). Some portions then include the ramping region, and the others treat it as
/// out of service.
///
/// As a result, a drill moves traffic linearly from the normal answers to the answers without the region, under any
/// policy. Lowering a weight would not achieve that for a policy that chooses by failover order or by distance.
pub(super) fn portions(
    tiers: &Tiers,
    status: &[RegionStatus],
    stages: Option<&Stages>,
    avoided: Avoided,
    each: &mut dyn FnMut(Portion),
) {
    let health = Health::new(status);
    let ramping = RegionSet::filter(status, |region| (1..WHOLE).contains(&region.kept_per_mille));
    let is_split = !ramping.union(avoided.on_trial).is_empty();
    if stages.is_none() && !is_split && !status.iter().any(RegionStatus::is_turned_down) {
        let selection = choose(tiers, health.avoiding(avoided, tiers));
        return each(Portion { selection, part: 1 });
    }
    share_out(tiers, health, stages, ramping, avoided, each);
}

/// Splits the answers into portions. Not inlined, because its lists take about 70 KiB of stack that most queries do not
/// need.
#[inline(never)]
fn share_out(
    tiers: &Tiers,
    health: Health<'_>,
    stages: Option<&Stages>,
    ramping: RegionSet,
    degraded @ Avoided { regions: avoided, on_trial, .. }: Avoided,
    each: &mut dyn FnMut(Portion),
) {
    let mut whole = Portions::new();
    choices(tiers, health.avoiding(degraded, tiers), stages, &mut whole);
    if ramping.union(on_trial).is_empty() {
        return whole.iter().copied().for_each(each);
    }
    let waiting = stages.map(|stages| stages.waiting(health.status)).unwrap_or_default();
    let waiting = waiting.union(RegionSet::filter(health.status, |region| region.is_turned_off));
    let waits = |portions: &[Portion]| {
        portions.iter().any(|portion| !portion.selection.regions.intersection(waiting).is_empty())
    };
    let basis = choose(tiers, health).basis;
    let mut other = Portions::new();
    let mut pending: PerRegion<PendingPart> = PerRegion::new();
    let mut all = PendingPart { part: ALL_ANSWERS, out: RegionSet::default(), ramping, avoided };
    if !on_trial.is_empty() {
        let part = ALL_ANSWERS / u64::from(WHOLE) * u64::from(TRIAL_PER_MILLE);
        pending.push(PendingPart { part, avoided: avoided.without(on_trial), ..all });
        all.part -= part;
    }
    pending.push(all);
    while let Some(this @ PendingPart { part, out, ramping, avoided }) = pending.pop() {
        // Work out where the traffic would go without the regions in `out`. Leave the traffic in place if it would go
        // to regions that are down, taken out or turned off by an operator, or awaiting manual failback.
        let health = health.with_out(out).avoiding(Avoided { regions: avoided, ..degraded }, tiers);
        choices(tiers, health, stages, &mut other);
        let is_worse = choose(tiers, health).basis > basis || (waits(&other) && !waits(&whole));
        let next = if is_worse { &whole } else { &other };
        let splits = next
            .iter()
            .find_map(|portion| portion.selection.regions.intersection(ramping).iter().next());
        match splits.filter(|_| !is_worse && part >= SPLIT_PART_MIN) {
            Some(at) => {
                let region = RegionSet::from_iter([at]);
                let per_mille = health.status.get(at).map_or(0, |region| region.kept_per_mille);
                let kept = part / u64::from(WHOLE) * u64::from(per_mille);
                pending.push(PendingPart { part: part - kept, out: out.union(region), ..this });
                pending.push(PendingPart { part: kept, ramping: ramping.without(region), ..this });
            }
            None => {
                let sum = next.iter().map(|portion| portion.part).sum::<u64>().max(1);
                for portion in next {
                    let part = u128::from(part) * u128::from(portion.part) / u128::from(sum);
                    each(Portion { part: u64::try_from(part).unwrap_or(ALL_ANSWERS), ..*portion });
                }
            }
        }
    }
}

/// Sets `portions` to the region choices of a client class, ignoring drills, load shedding and slow start.
fn choices(tiers: &Tiers, health: Health<'_>, stages: Option<&Stages>, portions: &mut Portions) {
    portions.clear();
    match stages {
        Some(stages) => stages.share(tiers, health, portions),
        None => portions.push(Portion { selection: choose(tiers, health), part: 1 }),
    }
    let health = stages.map_or(health, |stages| stages.without_awaiting_failback(tiers, health));
    turn_down(portions, tiers, health, stages);
}

/// Returns the share of each region that appears in `parts`, keyed by its position in the pool.
pub fn shares(parts: &[Part]) -> BTreeMap<usize, f64> {
    let whole: u64 = parts.iter().map(|part| part.part).sum();
    let mut shares = BTreeMap::new();
    for Part { choice, part } in parts {
        for (region, share) in split_by_weight(choice.candidates.iter().copied(), *part, whole) {
            *shares.entry(region).or_default() += share;
        }
    }
    shares
}

/// Divides the fraction `part / whole` among the candidate regions by weight, or evenly if all weights are 0.
pub(super) fn split_by_weight(
    candidates: impl Iterator<Item = Candidate> + Clone,
    part: u64,
    whole: u64,
) -> impl Iterator<Item = (usize, f64)> {
    let sum: u64 = candidates.clone().map(|candidate| u64::from(candidate.weight)).sum();
    let count = candidates.clone().count();
    candidates.map(move |candidate| {
        let share = match sum {
            0 => 1.0 / count as f64,
            sum => f64::from(candidate.weight) / sum as f64,
        };
        (candidate.region, share * part as f64 / whole.max(1) as f64)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steer::tests::{OUT, SICK, UP, blend, percent};
    use crate::steer::tiers;

    /// Returns the share of each region, in per mille.
    fn per_mille_shares(weights: &[u16], regions: &[RegionStatus], kept: &[u16]) -> Vec<u16> {
        let regions = regions.iter().zip(weights).zip(kept);
        let regions: Vec<RegionStatus> = regions
            .map(|((status, weight), kept)| RegionStatus {
                weight: *weight,
                kept_per_mille: *kept,
                ..*status
            })
            .collect();
        let parts = blend(&tiers(None, &[], &regions, &vec![]), &regions, None);
        percent(&parts, regions.len()).iter().map(|share| (share * 10.0).round() as u16).collect()
    }

    #[test]
    fn ramping_region_keeps_only_its_part() {
        for (health, kept, expected) in [
            ([UP; 3], [1_000, 1_000, 1_000], [500, 500, 0]),
            ([UP; 3], [0, 1_000, 1_000], [500, 500, 0]),
            ([UP; 3], [300, 1_000, 1_000], [150, 850, 0]),
            ([UP, OUT, UP], [300, 1_000, 1_000], [300, 0, 700]),
            // No other region is up, so the ramping region keeps all its traffic.
            ([UP, OUT, OUT], [300, 1_000, 1_000], [1_000, 0, 0]),
            ([UP, SICK, OUT], [300, 1_000, 1_000], [1_000, 0, 0]),
            // Two regions are ramping. Each keeps its configured share of the traffic that reaches it, including the
            // traffic that the other ramping region sheds.
            ([UP; 3], [300, 400, 1_000], [240, 340, 420]),
        ] {
            // The last region has weight 0, so it is used only if no other region is left.
            assert_eq!(
                per_mille_shares(&[5, 5, 0], &health, &kept),
                expected,
                "{health:?} {kept:?}"
            );
        }
    }

    #[test]
    fn many_ramping_regions_each_shed_their_part() {
        let shares = per_mille_shares(&[10, 10, 10, 10, 10, 10, 10, 10, 0], &[UP; 9], &[500; 9]);
        assert!(shares[..8].iter().all(|share| (124..=125).contains(share)), "{shares:?}");
        let mut kept = [500; 8];
        kept[7] = 1_000;
        let shares = per_mille_shares(&[10; 8], &[UP; 8], &kept);
        // Seven regions are each in service for half of the answers. The eighth region is always in service and
        // competes with 0 to 7 others, so it gets (1 - 2^-8) / 4 of the answers.
        assert_eq!(shares, [107, 107, 107, 107, 107, 107, 107, 249]);
    }
}
