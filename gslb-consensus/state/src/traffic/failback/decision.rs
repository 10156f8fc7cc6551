//! The choice of the active site, as a function from facts to a decision. Nothing here reads or changes the state.
//!
//! The active site is not stored as such. It is the first tier of a failover order that has a region which does not
//! await failback. A failover therefore consists of letting the failed regions wait. `decision_tests` has a table of
//! examples.

use super::lists;
use gslb_model::{Failover, RegionId};
use std::collections::{BTreeMap, BTreeSet};

pub(super) type Regions<'s> = Vec<&'s RegionId>;

/// The regions that await failback, each with the time of its failover in ms of cluster time.
pub(super) type Waiting<'s> = BTreeMap<&'s RegionId, u64>;

/// The facts about the sites of some linked pools. They are computed on demand, because a calm pool needs few of them.
pub(super) trait Sites {
    /// Returns whether the names of these pools have `single_site`.
    fn is_single_site(&self) -> bool;

    /// Returns whether the region has failed in any of the pools.
    fn has_failed(&self, region: &RegionId) -> bool;

    /// Returns whether the region still serves clients. This matters for a region that the failover order omits.
    fn still_serves(&self, region: &RegionId) -> bool;

    /// Returns whether the region can serve the clients of every pool in which it has endpoints.
    fn can_take_over(&self, region: &RegionId) -> bool;

    /// Returns whether an operator has set the region's weight to 0 in any of the pools.
    fn is_turned_off(&self, region: &RegionId) -> bool;

    /// Returns whether the region has failed only in that no node has reached it since the node's start.
    fn is_unseen(&self, region: &RegionId) -> bool;

    /// Returns whether a pool lacks the region `to`, and would keep its clients on one of the regions `from`.
    fn would_split_clients(&self, from: &[&RegionId], to: &RegionId) -> bool;
}

/// A failover order, applied to the regions of some linked pools.
pub(super) struct Order<'s, 'f> {
    pub(super) failover: &'f Failover,
    /// All regions of the pools, by tier. A tier can be empty.
    pub(super) tiers: Vec<Regions<'s>>,
}

/// Everything that determines the active site of some linked pools.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Choice<'s> {
    /// The region whose tier precedes the failover order. With `single_site`, this is the active region.
    pub(super) chosen: Option<&'s RegionId>,
    pub(super) waiting: Waiting<'s>,
}

/// The tier that gets the clients. A later tier compares as greater.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ActiveTier<'s> {
    position: usize,
    pub(super) regions: Regions<'s>,
}

/// A region that could get the clients. The smallest one is the best, so the fields are in order of importance.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Successor {
    awaits_failback: bool,
    is_turned_off: bool,
    tier: usize,
}

impl<'s> Choice<'s> {
    /// Returns the tiers of an order, starting with the tier of the chosen region.
    pub(super) fn tiers<'o>(&self, order: &'o Order<'s, '_>) -> Vec<&'o Regions<'s>> {
        let mut tiers = Vec::from_iter(&order.tiers);
        if let Some(chosen) = self.chosen {
            tiers.sort_by_key(|tier| !tier.contains(&chosen));
        }
        tiers
    }

    /// Returns the regions of all orders, best first.
    pub(super) fn ranked_regions(&self, orders: &[Order<'s, '_>]) -> Regions<'s> {
        orders.iter().flat_map(|order| self.tiers(order)).flatten().copied().collect()
    }

    /// Returns the tier that gets the clients under one order, without its regions that await failback.
    pub(super) fn active_tier(&self, sites: &impl Sites, order: &Order<'s, '_>) -> ActiveTier<'s> {
        let is_admitted = |region: &RegionId| !self.waiting.contains_key(region);

        // A region that the order omits cannot await failback, so it is passed over while it has failed.
        let is_usable =
            |region: &RegionId| lists(order.failover, region) || sites.still_serves(region);
        if let Some(tier) =
            self.first_tier(order, |region| is_admitted(region) && is_usable(region))
        {
            return tier;
        }
        if let Some(tier) = self.first_tier(order, is_admitted) {
            return tier;
        }

        // An apply or a partition can leave only regions that wait. A single site must answer nevertheless.
        if sites.is_single_site() {
            return self.first_tier(order, |_| true).unwrap_or_default();
        }
        ActiveTier::default()
    }

    /// Returns the regions that `counts` selects in the first tier that has any.
    fn first_tier(
        &self,
        order: &Order<'s, '_>,
        counts: impl Fn(&RegionId) -> bool,
    ) -> Option<ActiveTier<'s>> {
        for (position, tier) in self.tiers(order).into_iter().enumerate() {
            let regions: Regions<'s> =
                tier.iter().copied().filter(|region| counts(region)).collect();
            if !regions.is_empty() {
                return Some(ActiveTier { position, regions });
            }
        }
        None
    }

    /// Returns the regions that get clients under any of the orders.
    pub(super) fn active_regions(
        &self,
        sites: &impl Sites,
        orders: &[Order<'s, '_>],
    ) -> BTreeSet<&'s RegionId> {
        orders.iter().flat_map(|order| self.active_tier(sites, order).regions).collect()
    }

    /// Returns the same choice in the form that is stored. `active` must be its active regions.
    pub(super) fn normalized(
        mut self,
        sites: &impl Sites,
        orders: &[Order<'s, '_>],
        active: &BTreeSet<&'s RegionId>,
    ) -> Self {
        // A single site is always chosen explicitly, so that a readmitted region does not take its clients.
        if sites.is_single_site() {
            self.chosen = active.first().copied();
            self.waiting.retain(|region, _| !active.contains(region));
            return self;
        }

        // A switchover ends once its region is gone, or the failover orders have the same effect.
        if let Some(chosen) = self.chosen {
            let exists = self.ranked_regions(orders).contains(&chosen);
            let is_first_anyway = orders
                .iter()
                .all(|order| Self::default().active_tier(sites, order).regions.contains(&chosen));
            if !exists || is_first_anyway {
                self.chosen = None;
            }
        }
        self
    }

    /// Returns the choice after the failovers that the facts call for.
    pub(super) fn after_failovers(
        &self,
        sites: &impl Sites,
        orders: &[Order<'s, '_>],
        now_ms: u64,
    ) -> Self {
        let mut next = self.clone();
        if sites.is_single_site() {
            next.replace_failed_single_site(sites, orders, now_ms);
        } else {
            for order in orders {
                next.fail_over(sites, order, orders, now_ms);
            }
        }
        next
    }

    /// Returns the standby that would replace a single site, or `None` if no standby is eligible.
    pub(super) fn next_single_site(
        &self,
        sites: &impl Sites,
        orders: &[Order<'s, '_>],
    ) -> Option<&'s RegionId> {
        let admitted = self
            .ranked_regions(orders)
            .into_iter()
            .filter(|region| !self.waiting.contains_key(region));
        // The first admitted region is the active site itself.
        let standbys = admitted.skip(1).filter(|region| sites.can_take_over(region));
        standbys.min_by_key(|region| sites.is_turned_off(region))
    }

    /// Replaces a failed single site with an eligible standby. A region that awaits failback never takes over.
    fn replace_failed_single_site(
        &mut self,
        sites: &impl Sites,
        orders: &[Order<'s, '_>],
        now_ms: u64,
    ) {
        let Some(active) = self.chosen else { return };
        // An unseen site may still serve clients behind a broken link.
        if !sites.has_failed(active) || sites.is_unseen(active) {
            return;
        }
        if let Some(standby) = self.next_single_site(sites, orders) {
            self.waiting.insert(active, now_ms);
            self.chosen = Some(standby);
        }
    }

    /// Lets the failed regions of one `order` wait, if another region can take their clients.
    fn fail_over(
        &mut self,
        sites: &impl Sites,
        order: &Order<'s, '_>,
        orders: &[Order<'s, '_>],
        now_ms: u64,
    ) {
        let active = self.active_tier(sites, order).regions;
        let must_switch = active.iter().all(|region| sites.has_failed(region));
        let can_take_clients = |region: &RegionId| {
            sites.can_take_over(region)
                && (active.contains(&region) || !sites.would_split_clients(&active, region))
        };

        // Find the best region for the clients. In a calm pool, that is one of the active regions.
        let tiers = self.tiers(order);
        let mut successors = Vec::new();
        for (tier, regions) in tiers.iter().enumerate() {
            for region in regions.iter().filter(|region| can_take_clients(region)) {
                let awaits_failback = self.waiting.contains_key(region);
                successors.push(Successor {
                    awaits_failback,
                    is_turned_off: sites.is_turned_off(region),
                    tier,
                });
            }
        }
        let Some(best) = successors.into_iter().min() else { return };
        // Clients return to a region that awaits failback only if they have nothing else.
        if best.awaits_failback && !must_switch {
            return;
        }

        // Make the best region's tier the first one with a region that does not wait.
        let in_use = self.active_regions(sites, orders);
        for (tier, regions) in tiers.into_iter().enumerate().take(best.tier + 1) {
            for &region in regions.iter().filter(|region| lists(order.failover, region)) {
                // A region that was passed over must not take the clients when its drain ends.
                let is_passed_over = must_switch && tier < best.tier && !in_use.contains(region);
                if sites.has_failed(region) || is_passed_over {
                    self.waiting.entry(region).or_insert(now_ms);
                } else if best.awaits_failback && tier == best.tier && can_take_clients(region) {
                    self.waiting.remove(region);
                }
            }
        }
    }
}
