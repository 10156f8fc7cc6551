//! A region that keeps only a part of its answers: the rest goes as if it was out.
//!
//! ```text
//! all --[the choice has a region that keeps 300 of 1,000]--> 300: as if it kept all
//!                                                       `--> 700: as if it was out; the next may keep a part too
//! ```

use super::choice::{Choice, Health, RegionStatus, Selection, choose};
use super::dial::turn_down;
use super::region_set::RegionSet;
use super::stages::Stages;
use super::tiers::{Candidate, Tiers};
use gslb_model::PerRegion;
use gslb_state::Dial;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// What a region keeps of its answers while nothing takes any, per mille.
pub const WHOLE: u16 = 1_000;

/// All answers of a class, while they are shared out.
const ALL: u64 = 1 << 40;

/// What is less is not shared out further, a 512th: so the work is bounded, however many regions ramp.
const FINEST: u64 = ALL >> 9;

/// A choice and how much of the answers goes by it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Part {
    pub choice: Choice,
    /// Its part, over the sum of all parts.
    pub part: u64,
}

/// A [`Part`] that needs no allocation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Portion {
    pub selection: Selection,
    pub part: u64,
}

/// Has room for a portion for each region and one for each failover tier.
pub(super) type Portions = SmallVec<[Portion; 512]>;

/// Answers that are still to be shared out.
#[derive(Clone, Copy)]
struct Open {
    part: u64,
    /// Ramping regions that count as out for these answers.
    out: RegionSet,
    /// Ramping regions by which these answers were not split yet.
    ramping: RegionSet,
}

/// Calls `each` with the portions of a class: one, unless failover tiers share, a dial is turned down, or a region that
/// would be chosen keeps only some of its answers. Then there are some with it and some as if it was out.
///
/// So what a drill takes moves evenly from what is answered without it to what is answered when the
/// region is out, whatever the policy: a weight alone would not, where an order or a distance decides.
pub(super) fn portions(
    tiers: &Tiers,
    status: &[RegionStatus],
    stages: Option<&Stages>,
    each: &mut dyn FnMut(Portion),
) {
    let health = Health::new(status);
    let ramping = RegionSet::filter(status, |region| (1..WHOLE).contains(&region.kept));
    if stages.is_none()
        && ramping.is_empty()
        && status.iter().all(|region| region.dial == Dial::WHOLE)
    {
        return each(Portion { selection: choose(tiers, health), part: 1 });
    }
    share_out(tiers, health, stages, ramping, each);
}

/// Not inlined: its lists take about 70 KiB of stack, which most queries do not need.
#[inline(never)]
fn share_out(
    tiers: &Tiers,
    health: Health<'_>,
    stages: Option<&Stages>,
    ramping: RegionSet,
    each: &mut dyn FnMut(Portion),
) {
    let mut whole = Portions::new();
    choices(tiers, health, stages, &mut whole);
    if ramping.is_empty() {
        return whole.iter().copied().for_each(each);
    }
    let waiting = stages.map(|stages| stages.waiting(health.status)).unwrap_or_default();
    let waits = |portions: &[Portion]| {
        portions.iter().any(|portion| !portion.selection.regions.intersection(waiting).is_empty())
    };
    let basis = choose(tiers, health).basis;
    let mut other = Portions::new();
    let mut open: PerRegion<Open> = PerRegion::new();
    open.push(Open { part: ALL, out: RegionSet::default(), ramping });
    while let Some(Open { part, out, ramping }) = open.pop() {
        // Rather all of it where it is than any of it where nothing is up, or an operator took it out or has to
        // resume it.
        let health = health.with_out(out);
        choices(tiers, health, stages, &mut other);
        let is_worse = choose(tiers, health).basis > basis || (waits(&other) && !waits(&whole));
        let next = if is_worse { &whole } else { &other };
        let splits =
            next.iter().find_map(|one| one.selection.regions.intersection(ramping).iter().next());
        match splits.filter(|_| !is_worse && part >= FINEST) {
            Some(at) => {
                let region = RegionSet::from_iter([at]);
                let per_mille = health.status.get(at).map_or(0, |region| region.kept);
                let kept = part / u64::from(WHOLE) * u64::from(per_mille);
                open.push(Open { part: part - kept, out: out.union(region), ramping });
                open.push(Open { part: kept, out, ramping: ramping.without(region) });
            }
            None => {
                let sum = next.iter().map(|one| one.part).sum::<u64>().max(1);
                for one in next {
                    let part = u128::from(part) * u128::from(one.part) / u128::from(sum);
                    each(Portion { part: u64::try_from(part).unwrap_or(ALL), ..*one });
                }
            }
        }
    }
}

/// Sets `portions` to where a class is steered while no drill, load shedding or slow start takes anything.
fn choices(tiers: &Tiers, health: Health<'_>, stages: Option<&Stages>, portions: &mut Portions) {
    portions.clear();
    match stages {
        Some(stages) => stages.share(tiers, health, portions),
        None => portions.push(Portion { selection: choose(tiers, health), part: 1 }),
    }
    let health = stages.map_or(health, |stages| stages.without_left(tiers, health));
    turn_down(portions, tiers, health, stages);
}

/// Returns the share of each region in these parts, by position: those that have one.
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

/// Splits `part` of `whole` among candidates by weight, or evenly if none has a weight.
pub(super) fn split_by_weight(
    candidates: impl Iterator<Item = Candidate> + Clone,
    part: u64,
    whole: u64,
) -> impl Iterator<Item = (usize, f64)> {
    let sum: u32 = candidates.clone().map(|candidate| u32::from(candidate.weight)).sum();
    let count = candidates.clone().count();
    candidates.map(move |candidate| {
        let share = match sum {
            0 => 1.0 / count as f64,
            sum => f64::from(candidate.weight) / f64::from(sum),
        };
        (candidate.region, share * part as f64 / whole.max(1) as f64)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steer::tests::{OUT, SICK, UP, blend, percent};
    use crate::steer::tiers;

    /// The share of each region, per mille.
    fn told(weights: &[u16], regions: &[RegionStatus], kept: &[u16]) -> Vec<u16> {
        let regions = regions.iter().zip(weights).zip(kept);
        let regions: Vec<RegionStatus> = regions
            .map(|((of, weight), kept)| RegionStatus { weight: *weight, kept: *kept, ..*of })
            .collect();
        let parts = blend(&tiers(None, &[], &regions, &vec![]), &regions, None);
        percent(&parts, regions.len()).iter().map(|share| (share * 10.0).round() as u16).collect()
    }

    #[test]
    fn a_ramping_region_is_chosen_in_its_part_only() {
        for (health, kept, expected) in [
            ([UP; 3], [1_000, 1_000, 1_000], [500, 500, 0]),
            ([UP; 3], [0, 1_000, 1_000], [500, 500, 0]),
            ([UP; 3], [300, 1_000, 1_000], [150, 850, 0]),
            ([UP, OUT, UP], [300, 1_000, 1_000], [300, 0, 700]),
            // Nothing else is there: it keeps all of it.
            ([UP, OUT, OUT], [300, 1_000, 1_000], [1_000, 0, 0]),
            ([UP, SICK, OUT], [300, 1_000, 1_000], [1_000, 0, 0]),
            // Each keeps its part of what comes to it, also of what the other one turned away.
            ([UP; 3], [300, 400, 1_000], [240, 340, 420]),
        ] {
            // The last one only if nothing else is left.
            assert_eq!(told(&[5, 5, 0], &health, &kept), expected, "{health:?} {kept:?}");
        }
    }

    #[test]
    fn however_many_regions_ramp_each_gives_its_part_away() {
        let shares = told(&[10, 10, 10, 10, 10, 10, 10, 10, 0], &[UP; 9], &[500; 9]);
        assert!(shares[..8].iter().all(|share| (124..=125).contains(share)), "{shares:?}");
        let mut kept = [500; 8];
        kept[7] = 1_000;
        let shares = told(&[10; 8], &[UP; 8], &kept);
        // Who keeps all is chosen among one to eight: (1 - 2^-8) / 4 of the answers.
        assert_eq!(shares, [107, 107, 107, 107, 107, 107, 107, 249]);
    }
}
