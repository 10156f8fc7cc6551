//! Manual failback before format generation 17, in which each pool and each failover order decides by itself.
//!
//! ```text
//! up --[probes fail, and a lower-priority region is up]--> awaiting failback --[failback]--> up
//!  ^                                                               |
//!  +-------[all other regions are down too]------------------------+
//! ```
//!
//! A region fails over only to regions that come later in the policy's order. A standby that fails briefly while the
//! first choice is serving has not failed over, and stays available. A waiting region serves temporarily if an operator
//! or a drill takes out all other regions. It waits again once one of them returns.

use crate::schedule::Scheduled;
use crate::traffic::failback::{lists, manual_failovers, tiers_of};
use crate::{OldFeature, Replica, Reply, State};
use gslb_model::{Failover, Pool, PoolId, RegionId};
use std::collections::BTreeMap;
use std::sync::Arc;

impl State {
    /// Updates the regions of a pool that await failback. Does nothing from format generation 17 on.
    pub(crate) fn update_failback_before_active_sites(&mut self, _: Scheduled, pool: &Pool) {
        if self.has(OldFeature::ActiveSites) {
            return;
        }
        let config = Arc::clone(&self.config);
        for failover in manual_failovers(&config, &pool.id) {
            self.update_failback_by_order(pool, failover);
        }
    }

    /// Updates the regions of a pool that await failback, according to one failover order.
    fn update_failback_by_order(&mut self, pool: &Pool, failover: &Failover) {
        let tiers = tiers_of(&pool.regions(), failover);

        // If all regions that are up await failback, the first of them in the failover order must take the traffic.
        let admitted =
            self.first_up(pool, &tiers, |region| !self.awaits_failback(&pool.id, region));
        let Some(serving) = admitted.or_else(|| self.first_up(pool, &tiers, |_| true)) else {
            return;
        };

        // Those regions stop waiting, unless their replacement is only taken out for a while.
        let mut returning: Vec<&RegionId> = Vec::new();
        if admitted.is_none() && self.are_others_lost(pool) {
            let regions = tiers.get(serving).into_iter().flatten();
            returning.extend(regions.filter(|region| self.site(pool, region).is_up()));
        }

        // The lost regions up to the serving tier have failed over.
        let mut lost = Vec::new();
        for region in tiers.iter().take(serving + 1).flatten() {
            if lists(failover, region)
                && self.site(pool, region).is_lost()
                && !self.awaits_failback(&pool.id, region)
            {
                lost.push(*region);
            }
        }

        let now_ms = self.time_ms;
        for region in returning {
            self.failovers_by_order_mut().remove(&(pool.id.clone(), region.clone()));
        }
        for region in lost {
            self.failovers_by_order_mut().insert((pool.id.clone(), region.clone()), now_ms);
        }
    }

    /// Returns the index of the first failover tier that has an eligible region that is up. Regions of weight 0 count
    /// only if no tier has such a region with a weight. Returns `None` if no eligible region is up.
    fn first_up(
        &self,
        pool: &Pool,
        tiers: &[Vec<&RegionId>],
        is_eligible: impl Fn(&RegionId) -> bool,
    ) -> Option<usize> {
        for min_weight in [1, 0] {
            for (position, tier) in tiers.iter().enumerate() {
                let can_serve = tier.iter().any(|region| {
                    is_eligible(region)
                        && self.share(pool, region) >= min_weight
                        && self.site(pool, region).is_up()
                });
                if can_serve {
                    return Some(position);
                }
            }
        }
        None
    }

    /// Returns whether the regions that await failback have lost the regions that took over their traffic. This is the
    /// case if any region that does not await failback has failed, or if all regions await failback. Regions taken out
    /// by an operator or a drill do not count as failed, because they will return.
    fn are_others_lost(&self, pool: &Pool) -> bool {
        let regions = pool.regions();
        let mut others = regions.iter().filter(|id| !self.awaits_failback(&pool.id, id)).peekable();
        others.peek().is_none() || others.any(|id| self.site(pool, id).is_lost())
    }

    /// Cancels the failovers of a pool since `since_ms`, after the mass-failure brake has identified them as a false
    /// alarm. Does nothing from format generation 17 on.
    pub(crate) fn cancel_failovers_before_active_sites(&mut self, pool: &PoolId, since_ms: u64) {
        // The new site of a name with `single_site` has accepted writes, whatever caused the switch.
        if self.has(OldFeature::ActiveSites) || self.may_have_stale_sites(pool) {
            return;
        }
        let is_false_alarm = |id: &PoolId, at_ms: u64| id == pool && at_ms >= since_ms;
        if self.awaiting_failback.iter().any(|((id, _), at_ms)| is_false_alarm(id, *at_ms)) {
            self.failovers_by_order_mut().retain(|(id, _), at_ms| !is_false_alarm(id, *at_ms));
        }
    }

    /// Refuses to make a region active that is down or has lost IPv4. The region need not pass its probes.
    pub(crate) fn check_can_take_over_before_generation_18(
        &self,
        pool: &Pool,
        region: &RegionId,
    ) -> Result<(), Reply> {
        let site = self.site(pool, region);
        if site.is_up() && !site.has_lost_ipv4() {
            return Ok(());
        }

        self.check_not_only_taken_out(pool, region)?;
        let id = &pool.id;
        refuse!(
            Conflict,
            self.generation,
            "region {region} is still down in pool {id} and would fail over again at once",
            "region {region} is down in pool {id} still, and would be left again at once"
        )
    }

    #[expect(
        clippy::disallowed_methods,
        reason = "these rules owned the table in their generations"
    )]
    fn failovers_by_order_mut(&mut self) -> &mut BTreeMap<(PoolId, RegionId), u64> {
        Arc::make_mut(&mut self.awaiting_failback).content_of_copy()
    }
}
