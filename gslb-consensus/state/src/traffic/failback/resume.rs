//! Fails back to a recovered region that waits for an operator.

use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::formats::optional;
use crate::schedule::Trigger;
use crate::{EndpointState, Feature, Generation, Reply, State};
use gslb_model::limits::REASON_LEN_MAX;
use gslb_model::{AppId, Config, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resume {
    pub region: RegionId,
    /// The pool to fail back. `None` for every pool in which the region awaits failback.
    pub pool: Option<PoolId>,
    pub reason: String,
    /// Limits the failback to the pools of this app.
    #[serde(with = "optional")]
    pub app: Option<AppId>,
    /// Whether the region only becomes a standby again. This requires a `pool` with `single_site`.
    #[serde(with = "optional")]
    pub as_standby: bool,
}

impl Change for Resume {
    fn summary(&self, _: Generation) -> String {
        let pool = self.pool.as_ref().map_or(String::new(), |pool| format!(" --pool {pool}"));
        let app = self.app.as_ref().map_or(String::new(), |app| format!(" --app {app}"));
        let standby = if self.as_standby { " --standby" } else { "" };
        format!("resume {}{pool}{app}{standby}", self.region)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let describe = |state: &State| {
            let of_region =
                state.awaiting_failback.keys().filter(|(_, region)| *region == self.region);
            let pools: Vec<&str> = of_region.map(|(pool, _)| pool.as_str()).collect();
            let pool_list = pools.join(", ");
            match pools.is_empty() {
                true => worded!(state.generation, "not waiting for failback", "left by no pool"),
                false => {
                    worded!(
                        state.generation,
                        "waiting for failback in {pool_list}",
                        "left by {pool_list}"
                    )
                }
            }
        };
        describe_both(before, after, describe)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let Self { region, pool, reason, app, as_standby } = self;
        if reason.trim().is_empty() || reason.len() > REASON_LEN_MAX {
            refuse!(
                Invalid,
                state.generation,
                "resume needs a reason of 1 to {REASON_LEN_MAX} bytes: --reason \"...\"",
                "to resume needs a reason of 1 to {REASON_LEN_MAX} bytes"
            );
        }
        let limited = self.pools(state);
        let is_selected = |(p, r): &(PoolId, RegionId)| {
            r == region && limited.as_ref().is_none_or(|all| all.contains(p))
        };
        // The failback of a whole region or app must not return a database to stale data.
        let (skipped, selected): (Vec<_>, Vec<_>) = state
            .awaiting_failback
            .keys()
            .filter(|key| is_selected(key))
            .cloned()
            .partition(|(id, _)| pool.is_none() && state.may_have_stale_sites(id));
        if !state.config.regions.contains_key(region) {
            refuse!(NotFound, "there is no region {region}");
        }
        if let Some((id, _)) = skipped.first().filter(|_| selected.is_empty()) {
            refuse!(
                Conflict,
                "pool {id} has single_site, and {region} may have stale data: once it has caught up, use --pool {id} \
                 --standby to readmit it, or --pool {id} to return the clients"
            );
        }
        if *as_standby && !pool.as_ref().is_some_and(|id| state.may_have_stale_sites(id)) {
            refuse!(Invalid, "--standby needs the --pool of a name with single_site");
        }
        if selected.is_empty() {
            let of_app = app.as_ref().map_or(String::new(), |app| format!(" of app {app}"));
            let pool_suffix = pool.as_ref().map_or(of_app, |pool| format!(" of pool {pool}"));
            refuse!(
                NotFound,
                state.generation,
                "region {region}{pool_suffix} is not waiting for failback: see gslbctl status",
                "region {region}{pool_suffix} was not left: see gslbctl status"
            );
        }
        for (id, _) in selected.iter().filter(|_| !as_standby) {
            state
                .config
                .pools
                .get(id)
                .map_or(Ok(()), |it| state.check_can_take_over(it, region))?;
            if state.chosen_site(id).is_some() {
                state.choose_site(id, Some(region));
            }
        }
        state.readmit(&selected, Trigger::FailedBack);
        let without_policy = pools_without_policy(&state.config);
        for (pool, region) in &selected {
            if !without_policy.contains(pool)
                && is_awaited_by_all(&state.config, pool, region)
                && !state.is_single_site(pool)
            {
                state.start_slowly(pool, region);
            }
        }
        Ok(None)
    }
}

impl State {
    /// Refuses to make a region active that cannot serve the clients of a pool.
    pub(super) fn check_can_take_over(
        &self,
        pool @ Pool { id, .. }: &Pool,
        region: &RegionId,
    ) -> Result<(), Reply> {
        let is_ready = match self.has(Feature::Switchovers) {
            true => self.site(pool, region).is_eligible(),
            false => self.site(pool, region).is_up() && !self.site(pool, region).has_lost_ipv4(),
        };
        if is_ready || (self.has(Feature::ForcedSwitches) && self.would_stay_active(pool, region)) {
            return Ok(());
        } else if self.has(Feature::FamilyFailover) && self.site(pool, region).is_only_taken_out() {
            refuse!(
                Conflict,
                "region {region} is taken out of pool {id}: end its drain, override or drill first"
            );
        } else if self.has(Feature::ForcedSwitches) {
            refuse!(
                Conflict,
                "region {region} is still down in pool {id} according to its probes: see gslbctl health. If the check \
                 is wrong, first run gslbctl force {region} up --pool {id} --for 1h --reason \"...\""
            );
        } else if self.has(Feature::Switchovers) {
            refuse!(
                Conflict,
                "region {region} is still down in pool {id} according to its probes: see gslbctl health"
            );
        }
        refuse!(
            Conflict,
            self.generation,
            "region {region} is still down in pool {id} and would fail over again at once",
            "region {region} is down in pool {id} still, and would be left again at once"
        )
    }

    /// Returns whether a region is in service and would not fail over at once. Its probes may fail nevertheless, if it
    /// is forced up or frozen. The proposing node reports that as a finding.
    fn would_stay_active(&self, pool: &Pool, region: &RegionId) -> bool {
        self.site(pool, region)
            .has_enough(&|it| self.endpoint_state(pool, it).0 == EndpointState::Up)
            && self.site(pool, region).is_up()
            && !self.site(pool, region).has_lost_ipv4()
            && !self.site(pool, region).has_failed()
    }

    /// Ends the wait of these regions, also for nodes that remember an earlier failover.
    pub(super) fn readmit(&mut self, keys: &[(PoolId, RegionId)], trigger: Trigger) {
        for key in keys {
            self.awaiting_failback_mut().remove(key);
            self.settle_failovers(key, self.time_ms, None);
        }
        self.settle_ids(trigger, keys.iter().map(|(pool, _)| pool));
    }
}

impl Resume {
    /// Returns the pools to which the command is limited, including those that switch with the named one.
    pub(crate) fn pools(&self, state: &State) -> Option<BTreeSet<PoolId>> {
        let Some(pool) = &self.pool else {
            return Some(state.apps.pools_of(self.app.as_ref()?).cloned().collect());
        };
        Some(
            state.linked_pools(pool).pools.iter().map(|it| &it.id).chain([pool]).cloned().collect(),
        )
    }

    pub(crate) fn scope(&self, _: &State) -> Scope {
        Scope::Regions(vec![self.region.clone()])
    }
}

/// Returns the pools used by a steered name that has no policy.
fn pools_without_policy(config: &Config) -> BTreeSet<PoolId> {
    let names = config.names.values().filter(|name| name.policy.is_none());
    names.flat_map(|name| name.pool_ids()).cloned().collect()
}

/// Returns whether every policy used with a pool withholds traffic from the region while it awaits failback.
fn is_awaited_by_all(config: &Config, pool: &PoolId, region: &RegionId) -> bool {
    config.names.index().for_pool(pool).all(|id| {
        let failover = config.policies.get(id).and_then(|policy| policy.failover());
        failover.is_some_and(|failover| {
            failover.is_manual() && failover.regions().any(|named| named == region)
        })
    })
}
