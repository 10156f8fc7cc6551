//! The planned switch of a name with manual failback. The chosen region precedes the failover order from then on.

use super::decision::{Choice, Sites};
use super::linked_pools::has_region;
use super::lists;
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::schedule::Trigger;
use crate::{Generation, Reply, State};
use gslb_model::limits::REASON_LEN_MAX;
use gslb_model::text::abbreviated_list;
use gslb_model::{DnsName, Failover, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};

/// The command that makes `region` the active site of `name`, and of the names that are linked to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Switchover {
    pub name: DnsName,
    pub region: RegionId,
    pub reason: String,
}

impl Change for Switchover {
    fn summary(&self, _: Generation) -> String {
        format!("switchover {} {}", self.name, self.region)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            let steered = state.config.names.get(&self.name);
            let active = steered.and_then(|name| state.active_regions_of(name)).unwrap_or_default();
            format!("active site {}", abbreviated_list(active, usize::MAX))
        })
    }

    /// Switches all linked pools to the region, or refuses if any of them cannot follow.
    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let Self { name, region, reason } = self;
        if reason.trim().is_empty() || reason.len() > REASON_LEN_MAX {
            refuse!(
                Invalid,
                "a switchover needs a reason of 1 to {REASON_LEN_MAX} bytes: --reason \"...\""
            );
        }
        let Some(steered) = state.config.names.get(name) else {
            refuse!(NotFound, "there is no steered name {name}");
        };
        let Some(order) = state.config.manual_order(steered) else {
            refuse!(
                Invalid,
                "{name} has no manual failback, and so no active site: use drain or set-weight"
            );
        };
        if !lists(order, region) {
            let listed = abbreviated_list(order.regions(), usize::MAX);
            refuse!(NotFound, "the failover order of {name} has {listed}, but not {region}");
        }

        let linked = state.linked_pools(&steered.pool);
        let mut sites = Vec::new();
        for pool in &linked.pools {
            state.check_can_switch(pool, region)?;
            sites.push((pool.id.clone(), region.clone()));
        }

        // A return to the first tier clears the chosen site, so that linked names follow their own orders again. A
        // single site is always chosen explicitly.
        let first_tier = Choice::default().active_tier(&linked, &linked.order(order));
        let returns_to_order = !linked.is_single_site() && first_tier.regions.contains(&region);
        let chosen = if returns_to_order { None } else { Some(region) };

        for (pool, _) in &sites {
            state.choose_site(pool, chosen);
        }
        state.readmit(&sites, Trigger::SwitchedOver);
        Ok(None)
    }
}

impl Switchover {
    /// Returns all regions of the linked pools, because the command also takes clients from the other regions.
    pub(crate) fn scope(&self, state: &State) -> Scope {
        let Some(name) = state.config.names.get(&self.name) else { return Scope::Cluster };

        let mut sites = Vec::new();
        for pool in state.linked_pools(&name.pool).pools {
            for region in pool.regions() {
                sites.push((pool.id.clone(), region.clone()));
            }
        }
        Scope::Pools(sites)
    }
}

impl State {
    /// Refuses a switchover to a region that the pool lacks, that may have stale data, or that cannot serve clients.
    fn check_can_switch(&self, pool: &Pool, region: &RegionId) -> Result<(), Reply> {
        let id = &pool.id;
        if !has_region(pool, region) {
            refuse!(
                Conflict,
                "pool {id} has no endpoint in {region}, so its clients could not follow"
            );
        }
        if self.may_have_stale_sites(id) && self.awaits_failback(id, region) {
            refuse!(
                Conflict,
                "region {region} may have stale data since a failover; once it has caught up, readmit it with \
                 gslbctl failback {region} --pool {id} --standby --reason \"...\""
            );
        }
        self.check_can_take_over(pool, region)
    }

    /// Returns the region that precedes the failover order of a pool, or `None` if the order alone applies.
    pub(crate) fn chosen_site(&self, pool: &PoolId) -> Option<&RegionId> {
        self.active_sites.get(pool)?.chosen.as_ref()
    }

    /// Sets or clears the chosen site of a pool. Also clears its outage, which would postpone the switch.
    pub(super) fn choose_site(&mut self, pool: &PoolId, region: Option<&RegionId>) {
        if let Some(site) = self.active_sites_mut().get_mut(pool) {
            site.chosen = region.cloned();
            site.outage = None;
        }
    }

    /// Returns the regions that precede a failover order in the answers: the single site, or else the tier of the
    /// chosen site. The result is empty if the order alone gives the active site.
    pub fn chosen_tier(&self, pool: &Pool, order: &Failover) -> Vec<RegionId> {
        if let Some(region) = self.single_site(pool) {
            return vec![region.clone()];
        }

        // With its weight from the split, a standby could precede the active site in the answers.
        let chosen = self.chosen_site(&pool.id);
        let follows_order = chosen.is_none_or(|region| self.awaits_failback(&pool.id, region));
        if follows_order && self.has_split_for_standby(pool) {
            let mut active = self.active_regions(pool, order);
            active.retain(|region| self.diverting_weight(&pool.id, region) != Some(0));
            return active.into_iter().cloned().collect();
        }
        let Some(chosen) = chosen else { return Vec::new() };

        let order = self.pool_alone(pool).order(order);
        let tiers = Choice { chosen: Some(chosen), ..Choice::default() }.tiers(&order);
        let Some(first_tier) = tiers.first() else { return Vec::new() };
        first_tier.iter().copied().cloned().collect()
    }

    /// Returns whether a split gives a share to a region that has the weight 0 in the traffic file.
    fn has_split_for_standby(&self, pool: &Pool) -> bool {
        pool.weights.iter().any(|(region, declared)| {
            *declared == 0 && self.diverting_weight(&pool.id, region).is_some_and(|split| split > 0)
        })
    }
}
