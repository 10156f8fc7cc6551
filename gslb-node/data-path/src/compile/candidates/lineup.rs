//! The pools that compete for the clients of one group.

use super::ipv6_denial::regions_without_ipv6;
use crate::compile::pool::families::Ipv6Rule;
use crate::compile::pool_view::{Kind, PoolView};
use crate::compile::{AnswerSource, Group};
use crate::steer::{Offer, Preference, RankRows, RegionOffers, RegionSet};
use geo::Continent;
use gslb_model::{AllDown, Fallback, Policy, Pool, PoolId, RegionId};
use gslb_state::{RegionInPool, State};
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
    /// The regions because of which all AAAA queries get NODATA, each with its pool.
    pub regions_without_ipv6: Vec<(PoolId, RegionId)>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Contender {
    pub source: AnswerSource,
    /// The share of the group while all pools are healthy.
    pub share: f64,
    is_canary: bool,
    /// `None` for the fallback.
    offers: Option<RegionOffers>,
}

/// One pool of a group.
pub(super) struct Member<'s> {
    pub(super) pool: &'s Arc<Pool>,
    share: f64,
    pub(super) is_canary: bool,
}

/// The size of a pool within its group. Sizes are compared by their shares first.
#[derive(Clone, Copy, Default, PartialEq, PartialOrd)]
struct Size {
    share: f64,
    declared_weight: f64,
}

impl Size {
    /// Returns whether the share or the declared weight is above 0, but less than half that of the `largest` pool.
    fn is_canary_beside(self, largest: Self) -> bool {
        is_small(self.share, largest.share)
            || is_small(self.declared_weight, largest.declared_weight)
    }
}

fn is_small(own: f64, largest: f64) -> bool {
    own > 0.0 && own * 2.0 < largest
}

/// Returns the pools of a group, or `None` if one does not exist. A canary is much smaller than the largest pool that
/// is up.
pub(super) fn members<'s>(state: &'s State, group: Group<'s>) -> Option<Vec<Member<'s>>> {
    let declared = group.split.and_then(|(name, position)| {
        state.config.names.get(name)?.groups().into_iter().nth(position)
    });
    let Some(declared) = declared else {
        let pool = state.config.pools.get(group.pool)?;
        return Some(vec![Member { pool, share: 1.0, is_canary: false }]);
    };

    let mut sized = Vec::new();
    let mut largest = Size::default();
    for ((id, share), entry) in group.shares(state).into_iter().zip(declared.entries) {
        let pool = state.config.pools.get(id)?;
        let size = Size { share, declared_weight: entry.weight.into() };
        if size > largest && state.regions_in(pool).values().any(RegionInPool::is_up) {
            largest = size;
        }
        sized.push((pool, size));
    }

    let mut members = Vec::new();
    for (pool, size) in sized {
        members.push(Member { pool, share: size.share, is_canary: size.is_canary_beside(largest) });
    }
    Some(members)
}

impl Lineup {
    /// Builds the lineup from the pools of a group, each with the source of its answers.
    pub(super) fn new(members: Vec<(Member<'_>, AnswerSource)>) -> Self {
        let mut pools = Vec::with_capacity(members.len());
        for (Member { share, is_canary, .. }, source) in members {
            let by_family = [Kind::V4, Kind::V6].map(|kind| offers_of_regions(&source, kind));
            let offers = Some(RegionOffers::new(by_family));
            pools.push(Contender { source, share, is_canary, offers });
        }

        let ipv4_fallback = ipv4_fallback(&pools);
        let regions_without_ipv6 = regions_without_ipv6(&pools);
        let mut lineup =
            Self { pools, ipv4_fallback, detours: BTreeMap::new(), regions_without_ipv6 };
        lineup.set_ipv6_rule_of_denial(Ipv6Rule::Denied);
        lineup
    }

    /// Ends a denial of AAAA queries, so that the answers show the IPv6 addresses that other weights would serve.
    pub(in crate::compile) fn allow_ipv6(&mut self) {
        self.set_ipv6_rule_of_denial(Ipv6Rule::Together);
        self.regions_without_ipv6.clear();
    }

    /// Gives all pools this rule if a region causes a denial. Their views then no longer are shared with other groups.
    fn set_ipv6_rule_of_denial(&mut self, rule: Ipv6Rule) {
        if self.regions_without_ipv6.is_empty() {
            return;
        }
        for pool in &mut self.pools {
            Arc::make_mut(&mut pool.source.view).ipv6 = rule;
        }
    }

    /// Returns the pools, followed by the fallback for A queries.
    pub fn contenders(self) -> impl Iterator<Item = Contender> {
        self.pools.into_iter().chain(self.ipv4_fallback)
    }
}

/// Returns the offer of each region of a pool for one address family. If the name keeps the families together, a
/// region whose IPv4 works makes the same offer for IPv6.
fn offers_of_regions(source: &AnswerSource, kind: Kind) -> Vec<Offer> {
    let view = &source.view;
    let is_together = view.keeps_families_together();

    let mut offers = Vec::with_capacity(view.regions.len());
    for region in 0..view.regions.len() {
        let follows_ipv4 = is_together && view.offer(region, Kind::V4).preference.is_up();
        offers.push(view.offer(region, if follows_ipv4 { Kind::V4 } else { kind }));
    }
    offers
}

impl Contender {
    pub fn is_fallback(&self) -> bool {
        self.offers.is_none()
    }

    /// Returns whether the pool takes clients without a fence from a degraded pool.
    pub fn is_refuge(&self) -> bool {
        self.offers_within(self.regions()).into_iter().any(Offer::takes_degraded_clients)
    }

    /// Returns whether the offers differ between clients.
    pub fn is_fenced(&self) -> bool {
        !self.is_fallback() && self.source.policy.as_deref().is_some_and(Policy::has_fence)
    }

    /// Returns the offers for the A queries and for the other queries of a client. Does not allocate.
    pub fn offers(&self, ranks: &impl RankRows) -> [Offer; 2] {
        let allowed = if self.is_fenced() { self.source.allowed(ranks) } else { self.regions() };
        self.offers_within(allowed)
    }

    fn regions(&self) -> RegionSet {
        (0..self.source.view.regions.len()).collect()
    }

    /// Returns the offers of the `allowed` regions, for A queries and for other queries. The fallback offers only A
    /// records.
    fn offers_within(&self, allowed: RegionSet) -> [Offer; 2] {
        let Some(offers) = &self.offers else {
            return [Preference::AllDownAnswer, Preference::Absent].map(Offer::new);
        };
        // A canary takes no clients from other pools.
        offers
            .within(allowed)
            .map(|offer| Offer { is_refuge: offer.is_refuge && !self.is_canary, ..offer })
    }
}

/// Returns the fallback for A queries, or `None` if no client needs it or all pools are down anyway.
fn ipv4_fallback(pools: &[Contender]) -> Option<Contender> {
    let source = pools.iter().map(|pool| &pool.source).find(|source| source.view.is_up())?;
    if !needs_ipv4_fallback(pools, source) {
        return None;
    }

    // A source whose regions are all down answers with its fallback.
    let mut source = source.clone();
    for region in &mut Arc::make_mut(&mut source.view).status {
        region.up = false;
    }
    Some(Contender { source, share: 0.0, is_canary: false, offers: None })
}

/// Returns whether the fallback of `source` has a working IPv4 address, and some clients get none from the regions that
/// are up in `pools`. Fallback addresses have no check, so they count as working. A fallback pool is needed only if no
/// region has IPv4, even under a fence.
fn needs_ipv4_fallback(pools: &[Contender], source: &AnswerSource) -> bool {
    let Some(policy) = source.policy.as_deref() else { return false };
    let AllDown::Fallback(fallback) = &policy.all_down else { return false };

    let mut has_region_with_ipv4 = false;
    let mut has_region_without_ipv4 = false;
    for view in pools.iter().map(|pool| &pool.source.view) {
        for (preference, _) in
            ipv4_preferences(view).zip(&view.status).filter(|(_, region)| region.up)
        {
            has_region_with_ipv4 |= preference.is_up();
            has_region_without_ipv4 |= !preference.is_up();
        }
    }

    match fallback {
        Fallback::Addresses(addresses) => {
            // A fence may permit only the region that lacks IPv4.
            let is_lacking =
                if policy.has_fence() { has_region_without_ipv4 } else { !has_region_with_ipv4 };
            is_lacking && addresses.iter().any(IpAddr::is_ipv4)
        }
        Fallback::Pool(_) => {
            let Some(view) = &source.fallback else { return false };
            !has_region_with_ipv4
                && ipv4_preferences(view)
                    .any(|preference| preference <= Preference::BelowMinHealthy)
        }
    }
}

/// Returns the rank of each region of a pool for A queries.
fn ipv4_preferences(view: &PoolView) -> impl Iterator<Item = Preference> {
    (0..view.regions.len()).map(|region| view.offer(region, Kind::V4).preference)
}
