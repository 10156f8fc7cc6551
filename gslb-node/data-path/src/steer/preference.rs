//! The ranks of preference, by which the answers to one client are divided among the pools of a group. That runs at
//! query time, so it must not allocate.

use super::blend::WHOLE;
use super::{Avoidance, RegionSet, TRIAL_PER_MILLE};
use gslb_model::limits::NAME_POOLS_MAX;
use smallvec::SmallVec;
use std::cmp::Ordering;

/// A list with inline capacity for the pools of a group and its fallback.
pub type PerPool<T> = SmallVec<T, { NAME_POOLS_MAX + 1 }>;

/// The ranks of preference in `docs/concepts.md`, from best to worst. A client gets the first rank that has endpoints.
///
/// `PoolView::offer` in `compile/pool/families.rs` gives each region its rank, and [`pool_parts`] chooses among pools
/// by it. The choice within a pool has the same order, but does not use this type:
///
/// - Ranks 1, 5 and 6: `choose` in `steer/choice.rs` takes the best `Basis`, and the first tier that has it.
/// - Rank 2: `Health::avoiding` in that file hides the degraded regions while others can take their clients.
/// - Standbys and rank 3: `Tiers::finish` in `steer/tiers.rs` moves them to the last tiers.
/// - Rank 4: a pool without a region that is up returns its `all_down` answer, in `AnswerSource::outcome`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Preference {
    /// Rank 1. A standby has this rank too, but no weight.
    Healthy,
    /// Rank 2: the endpoints are slow, fail some requests, or have a broken path.
    Degraded,
    /// Rank 3: the endpoints work, but `set-weight` has given their region the weight 0.
    RuntimeWeight0,
    /// Rank 4: the declared fallback. It competes with the pools only while IPv6 alone keeps them up. Otherwise, a pool
    /// that is down returns its `all_down` answer by itself.
    AllDownAnswer,
    /// Rank 5: some endpoints work, but their region has fewer than `min_healthy` of them.
    BelowMinHealthy,
    /// Rank 6: the endpoints fail their checks.
    Failed,
    /// The end of rank 6: operators or drills have taken all endpoints out.
    Drained,
    /// The pool has no endpoint that the client may get.
    Absent,
}

impl Preference {
    /// Returns whether a region with this rank is up, which is so in the first three ranks.
    pub fn is_up(self) -> bool {
        self <= Self::RuntimeWeight0
    }
}

/// The service of one region, or of the best regions of a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Offer {
    pub preference: Preference,
    pub avoidance: Avoidance,
    /// Whether the clients of a degraded pool may move here.
    pub is_refuge: bool,
    /// The share of its traffic that drills, load shedding and slow start leave, in per mille.
    pub kept: u16,
    /// The traffic dial in per mille, or `None` for regions without a weight.
    pub dial: Option<u16>,
    /// Whether the pool sheds failing requests, which may also move to a standby.
    pub sheds_errors: bool,
}

impl Offer {
    pub const fn new(preference: Preference) -> Self {
        Self {
            preference,
            avoidance: Avoidance::None,
            is_refuge: false,
            kept: WHOLE,
            dial: None,
            sheds_errors: false,
        }
    }

    /// Returns whether the clients of a degraded pool move to this offer.
    pub fn takes_degraded_clients(self) -> bool {
        self.preference == Preference::Healthy && self.is_refuge
    }

    /// Adds a region of the same pool, in ascending order. Traffic stays in the pool if any region accepts it.
    fn join(self, other: Self) -> Self {
        match self.preference.cmp(&other.preference) {
            // The clients of a degraded region stay there unless a healthy region is a refuge.
            Ordering::Less if other.preference == Preference::Degraded && !self.is_refuge => other,
            Ordering::Less => self,
            Ordering::Greater => other,
            Ordering::Equal => Self {
                preference: self.preference,
                avoidance: self.avoidance.max(other.avoidance),
                is_refuge: self.is_refuge || other.is_refuge,
                kept: self.kept.max(other.kept),
                // One region must accept the traffic by both measures.
                dial: match [self, other].map(|it| Some(u32::from(it.dial?) * u32::from(it.kept))) {
                    [Some(a), Some(b)] => {
                        Some(a.max(b).div_ceil(self.kept.max(other.kept).into()) as u16)
                    }
                    _ => self.dial.max(other.dial),
                },
                sheds_errors: self.sheds_errors || other.sheds_errors,
            },
        }
    }

    fn accepted(self) -> f64 {
        fraction(self.kept) * fraction(self.dial.unwrap_or(WHOLE))
    }
}

fn fraction(per_mille: u16) -> f64 {
    f64::from(per_mille) / f64::from(WHOLE)
}

/// The regions of a pool by their offer, for IPv4 and for IPv6.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegionOffers([Vec<(Offer, RegionSet)>; 2]);

impl RegionOffers {
    /// Takes the offer of each region, by position.
    pub fn new(by_family: [Vec<Offer>; 2]) -> Self {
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

    /// Returns the offers for A queries and for other queries of a client that may get the `allowed` regions.
    ///
    /// A pool in which only IPv4 works denies its AAAA queries, instead of passing all IPv6 clients to a canary or a
    /// standby.
    pub fn within(&self, allowed: RegionSet) -> [Offer; 2] {
        let [v4, v6] = self.0.each_ref().map(|levels| {
            let offers =
                levels.iter().filter(|(_, regions)| !regions.intersection(allowed).is_empty());
            offers.fold(Offer::new(Preference::Absent), |best, (offer, _)| best.join(*offer))
        });
        let denies = v4.preference.is_up() && !v6.preference.is_up();
        [v4, if denies { Offer { is_refuge: false, ..v4 } } else { v6 }]
    }
}

/// Returns the fraction of the answers that each pool gets, given its offer and its usual share. A standby has share 0.
///
/// The pools with the best rank share the answers. Degraded pools then pass their part to refuges. Finally, a pool with
/// a partial move passes traffic to the pools that accept the most, but never to a pool with a worse rank.
pub fn pool_parts(pools: &[(Offer, f64)]) -> PerPool<f64> {
    // A degraded pool starts with its usual share, and loses it below if there is a refuge.
    let rank =
        |(offer, share): &(Offer, f64)| (offer.preference.max(Preference::Degraded), *share <= 0.0);
    let among = |is_eligible: &dyn Fn(&(Offer, f64)) -> bool| {
        let best = pools.iter().filter(|it| is_eligible(it)).map(rank).min();
        let weight = |it: &(Offer, f64)| match is_eligible(it) && Some(rank(it)) == best {
            true if it.1 > 0.0 => it.1,
            is_standby => f64::from(is_standby),
        };
        let sum = pools.iter().map(weight).sum::<f64>().max(f64::MIN_POSITIVE);
        PerPool::from_iter(pools.iter().map(|it| weight(it) / sum))
    };
    let mut parts = among(&|_| true);
    for (at, (offer, _)) in
        pools.iter().enumerate().filter(|(_, it)| it.0.preference == Preference::Degraded)
    {
        let is_refuge = |(offer, _): &(Offer, f64)| offer.takes_degraded_clients();
        let most = pools
            .iter()
            .filter(|it| is_refuge(it))
            .map(|(it, share)| (it.kept, *share > 0.0))
            .max();
        let refuges = among(&|it| is_refuge(it) && Some((it.0.kept, it.1 > 0.0)) == most);
        let trial = if offer.avoidance == Avoidance::Trial { TRIAL_PER_MILLE } else { 0 };
        // Traffic beyond the capacity of a refuge stays in the degraded pool.
        let taken = refuges.iter().zip(pools).map(|(part, (it, _))| part * fraction(it.kept));
        pass_on(&mut parts, at, taken.map(|part| part * fraction(WHOLE - trial)));
    }
    for (at, own @ (offer, _)) in pools.iter().enumerate().filter(|(_, it)| it.0.accepted() < 1.0) {
        let is_peer = |it: &(Offer, f64)| {
            (rank(it) == rank(own) || (offer.sheds_errors && it.0.is_refuge))
                && it.0.preference <= offer.preference
        };
        let most =
            pools.iter().filter(|it| is_peer(it)).map(|it| it.0.accepted()).fold(0.0, f64::max);
        let takers = among(&|it| is_peer(it) && it.0.accepted() == most);
        pass_on(&mut parts, at, takers.iter().map(|part| part * (1.0 - offer.accepted() / most)));
    }
    parts
}

/// Moves a fraction of the part at position `from` to each pool.
fn pass_on(parts: &mut [f64], from: usize, fractions: impl Iterator<Item = f64>) {
    let (whole, mut left) = (parts.get(from).copied().unwrap_or(0.0), 1.0);
    for (part, fraction) in parts.iter_mut().zip(fractions) {
        *part += whole * fraction;
        left -= fraction;
    }
    if let Some(part) = parts.get_mut(from) {
        // A rounding error must not leave the pool a share.
        *part = if left < 1e-9 { 0.0 } else { whole * left };
    }
}
