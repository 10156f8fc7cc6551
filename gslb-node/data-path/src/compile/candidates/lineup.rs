//! The pools that compete for the clients of one group.

use crate::compile::pool_view::{Kind, PoolView};
use crate::compile::{AnswerSource, Group};
use crate::steer::{Offer, RankRows, RegionSet, Standing, Standings};
use geo::Continent;
use gslb_model::{AllDown, Fallback, Policy, Pool};
use gslb_state::State;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// The result of the decision for a group.
#[derive(Clone, Debug, PartialEq)]
pub struct Lineup {
    /// The pools, in the order of the group.
    pub pools: Vec<Contender>,
    /// The fallback for A queries, while only IPv6 keeps a pool up. A pool that is down returns the fallback by itself.
    pub ipv4_fallback: Option<Contender>,
    /// The lineups of the continents that cannot reach an endpoint.
    pub detours: BTreeMap<Continent, Self>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Contender {
    pub source: AnswerSource,
    /// The share of the group while all pools are healthy.
    pub share: f64,
    is_canary: bool,
    /// `None` for the fallback.
    standings: Option<Standings>,
}

/// Returns the pools of a group, each with its share and whether it is a canary. A canary has less than half the share
/// or declared weight of the largest pool that is up, but more than 0.
pub(super) fn members<'s>(
    state: &'s State,
    group: Group<'s>,
) -> Option<Vec<(&'s Arc<Pool>, f64, bool)>> {
    let entries = group.split.and_then(|(name, at)| {
        Some(state.config.names.get(name)?.groups().into_iter().nth(at)?.entries)
    });
    let Some(entries) = entries else {
        return Some(vec![(state.config.pools.get(group.pool)?, 1.0, false)]);
    };
    let sized = group.shares(state).into_iter().zip(entries);
    let sized = sized.map(|((id, share), entry)| {
        Some((state.config.pools.get(id)?, [share, entry.weight.into()]))
    });
    let sized: Vec<_> = sized.collect::<Option<_>>()?;
    let up = sized.iter().filter(|(pool, _)| state.regions_in(pool).values().any(|it| it.is_up()));
    let largest =
        up.fold([0.0; 2], |largest, (_, size)| if *size > largest { *size } else { largest });
    let is_canary = |size: [f64; 2]| {
        size.into_iter().zip(largest).any(|(own, most)| own > 0.0 && own * 2.0 < most)
    };
    Some(sized.iter().map(|&(pool, size @ [share, _])| (pool, share, is_canary(size))).collect())
}

impl Lineup {
    /// Takes the answer source of each pool, with its share and whether it is a canary.
    pub(super) fn new(pools: Vec<(AnswerSource, f64, bool)>) -> Self {
        let ipv4_fallback = ipv4_fallback(pools.iter().map(|(source, ..)| source));

        let contender = |(source, share, is_canary): (AnswerSource, _, bool)| {
            let (view, regions) = (&source.view, source.view.regions.len());
            let is_together = source.policy.as_deref().is_some_and(Policy::keeps_families_together);
            let offer = |at, kind| {
                let follows_ipv4 =
                    is_together && view.offer(at, Kind::V4).standing <= Standing::TurnedOff;
                view.offer(at, if follows_ipv4 { Kind::V4 } else { kind })
            };
            let standings = Standings::new(
                [Kind::V4, Kind::V6].map(|kind| (0..regions).map(|at| offer(at, kind)).collect()),
            );
            Contender { source, share, is_canary, standings: Some(standings) }
        };
        Self {
            pools: pools.into_iter().map(contender).collect(),
            ipv4_fallback,
            detours: BTreeMap::new(),
        }
    }

    /// Returns the pools, followed by the fallback for A queries.
    pub fn contenders(self) -> impl Iterator<Item = Contender> {
        self.pools.into_iter().chain(self.ipv4_fallback)
    }
}

impl Contender {
    pub fn is_fallback(&self) -> bool {
        self.standings.is_none()
    }

    /// Returns whether the pool takes clients without a fence from a degraded pool.
    pub fn is_refuge(&self) -> bool {
        self.offers_within(self.regions())
            .iter()
            .any(|it| it.standing == Standing::Healthy && it.is_refuge)
    }

    /// Returns whether the offers differ between clients.
    pub fn is_fenced(&self) -> bool {
        !self.is_fallback() && self.source.policy.as_deref().is_some_and(Policy::has_fence)
    }

    /// Returns the offers for the A queries and for the other queries of a client. Does not allocate.
    pub fn offers(&self, ranks: &impl RankRows) -> [Offer; 2] {
        self.offers_within(if self.is_fenced() {
            self.source.allowed(ranks)
        } else {
            self.regions()
        })
    }

    fn regions(&self) -> RegionSet {
        (0..self.source.view.regions.len()).collect()
    }

    fn offers_within(&self, allowed: RegionSet) -> [Offer; 2] {
        let Some(all) = &self.standings else {
            return [Standing::Fallback, Standing::Absent].map(Offer::new);
        };
        all.within(allowed).map(|it| Offer { is_refuge: it.is_refuge && !self.is_canary, ..it })
    }
}

/// Returns the fallback if it has a working IPv4 address, and some clients have none in a region that is up.
fn ipv4_fallback<'a>(
    mut sources: impl Iterator<Item = &'a AnswerSource> + Clone,
) -> Option<Contender> {
    let standings = |view: &'a PoolView| {
        (0..view.regions.len()).map(move |at| view.offer(at, Kind::V4).standing)
    };
    let mut regions = sources
        .clone()
        .flat_map(|it| standings(&it.view).zip(&it.view.status))
        .filter(|(_, it)| it.up);
    let source = sources.find(|it| it.view.is_up())?;
    let (policy, lacks_ipv4) =
        (source.policy.as_deref()?, |(standing, _)| standing > Standing::TurnedOff);
    let is_needed = match &policy.all_down {
        AllDown::Fallback(Fallback::Addresses(all)) => {
            all.iter().any(IpAddr::is_ipv4)
                && if policy.has_fence() {
                    regions.any(lacks_ipv4)
                } else {
                    regions.all(lacks_ipv4)
                }
        }
        AllDown::Fallback(Fallback::Pool(_)) => {
            regions.all(lacks_ipv4)
                && standings(source.fallback.as_deref()?).any(|it| it <= Standing::Short)
        }
        _ => false,
    };
    let mut source = is_needed.then(|| source.clone())?;
    Arc::make_mut(&mut source.view).status.iter_mut().for_each(|region| region.up = false);
    Some(Contender { source, share: 0.0, is_canary: false, standings: None })
}
