//! The planned switch of a name with manual failback. The chosen region precedes the failover order from then on.

use super::decision::{Choice, Sites};
use super::linked_pools::has_region;
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::schedule::Trigger;
use crate::{Generation, Reply, State};
use gslb_model::limits::REASON_LEN_MAX;
use gslb_model::text::abbreviated_list;
use gslb_model::{DnsName, Failover, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};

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
            let active =
                state.config.names.get(&self.name).and_then(|it| state.active_regions_of(it));
            format!("active site {}", abbreviated_list(active.unwrap_or_default(), usize::MAX))
        })
    }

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
        if order.regions().all(|it| it != region) {
            let listed = abbreviated_list(order.regions(), usize::MAX);
            refuse!(NotFound, "the failover order of {name} has {listed}, but not {region}");
        }
        let mut keys = Vec::new();
        for pool @ Pool { id, .. } in state.linked_pools(&steered.pool).pools {
            if !has_region(pool, region) {
                refuse!(
                    Conflict,
                    "pool {id} has no endpoint in {region}, so its clients could not follow"
                );
            } else if state.may_have_stale_sites(id) && state.awaits_failback(id, region) {
                refuse!(
                    Conflict,
                    "region {region} may have stale data since a failover; once it has caught up, readmit it with \
                     gslbctl failback {region} --pool {id} --standby --reason \"...\""
                );
            }
            state.check_can_take_over(pool, region)?;
            keys.push((id.clone(), region.clone()));
        }
        // A return to the first tier also gives linked names their own orders back.
        let linked = state.linked_pools(&steered.pool);
        let first_tier = Choice::default().active_tier(&linked, &linked.order(order));
        let is_usual = !linked.is_single_site() && first_tier.regions.contains(&region);
        keys.iter().for_each(|(pool, _)| state.choose_site(pool, (!is_usual).then_some(region)));
        state.readmit(&keys, Trigger::SwitchedOver);
        Ok(None)
    }
}

impl Switchover {
    /// Returns all regions of the linked pools, because the command also takes clients from the other regions.
    pub(crate) fn scope(&self, state: &State) -> Scope {
        let Some(name) = state.config.names.get(&self.name) else { return Scope::Cluster };
        let pools = state.linked_pools(&name.pool).pools.into_iter();
        Scope::Pools(
            pools
                .flat_map(|pool| pool.regions().into_iter().map(|id| (pool.id.clone(), id.clone())))
                .collect(),
        )
    }
}

impl State {
    pub(crate) fn chosen_site(&self, pool: &PoolId) -> Option<&RegionId> {
        self.active_sites.get(pool)?.chosen.as_ref()
    }

    pub(super) fn choose_site(&mut self, pool: &PoolId, region: Option<&RegionId>) {
        if let Some(site) = self.active_sites_mut().get_mut(pool) {
            (site.chosen, site.outage) = (region.cloned(), None);
        }
    }

    /// Returns the regions that precede a failover order in the answers.
    pub fn chosen_tier(&self, pool: &Pool, order: &Failover) -> Vec<RegionId> {
        if let Some(region) = self.single_site(pool) {
            return vec![region.clone()];
        }
        let Some(chosen) = self.chosen_site(&pool.id) else { return Vec::new() };

        let order = self.pool_alone(pool).order(order);
        let tiers = Choice { chosen: Some(chosen), ..Choice::default() }.tiers(&order);
        tiers.into_iter().take(1).flatten().map(|&region| region.clone()).collect()
    }
}
