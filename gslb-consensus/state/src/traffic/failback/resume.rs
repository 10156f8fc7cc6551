//! Fails back to a recovered region that waits for an operator.

use super::lists;
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::formats::optional;
use crate::schedule::Trigger;
use crate::{EndpointState, Generation, OldFeature, Reply, State};
use gslb_model::limits::REASON_LEN_MAX;
use gslb_model::{AppId, Config, Endpoint, Pool, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The command behind `gslbctl failback`.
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
        describe_both(before, after, |state| self.describe_wait(state))
    }

    /// Readmits the region in the selected pools, and returns their clients to it unless `as_standby` is set.
    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let Self { region, reason, .. } = self;
        if reason.trim().is_empty() || reason.len() > REASON_LEN_MAX {
            refuse!(
                Invalid,
                state.generation,
                "resume needs a reason of 1 to {REASON_LEN_MAX} bytes: --reason \"...\"",
                "to resume needs a reason of 1 to {REASON_LEN_MAX} bytes"
            );
        }
        if !state.config.regions.contains_key(region) {
            refuse!(NotFound, "there is no region {region}");
        }
        let sites = self.select_sites(state)?;

        if !self.as_standby {
            for (id, _) in &sites {
                if let Some(pool) = state.config.pools.get(id) {
                    state.check_can_take_over(pool, region)?;
                }
                // A chosen site precedes the failover order, and would otherwise keep the clients.
                if state.chosen_site(id).is_some() {
                    state.choose_site(id, Some(region));
                }
            }
        }

        state.readmit(&sites, Trigger::FailedBack);
        state.start_slowly_after_failback(&sites);
        Ok(None)
    }
}

impl State {
    /// Refuses to make a region active that cannot serve the clients of a pool.
    pub(super) fn check_can_take_over(&self, pool: &Pool, region: &RegionId) -> Result<(), Reply> {
        if !self.has(OldFeature::Switchovers) {
            return self.check_can_take_over_before_generation_18(pool, region);
        }
        let site = self.site(pool, region);
        if site.is_eligible() {
            return Ok(());
        }
        if self.has(OldFeature::ForcedSwitches) && self.would_stay_active(pool, region) {
            return Ok(());
        }

        self.check_not_only_taken_out(pool, region)?;
        let id = &pool.id;
        if self.has(OldFeature::ForcedSwitches) {
            refuse!(
                Conflict,
                "region {region} is still down in pool {id} according to its probes: see gslbctl health. If the check \
                 is wrong, first run gslbctl force {region} up --pool {id} --for 1h --reason \"...\""
            );
        }
        refuse!(
            Conflict,
            "region {region} is still down in pool {id} according to its probes: see gslbctl health"
        )
    }

    /// Refuses a region whose only problem is a drain, an override or a drill, from format generation 16 on.
    pub(crate) fn check_not_only_taken_out(
        &self,
        pool: &Pool,
        region: &RegionId,
    ) -> Result<(), Reply> {
        if self.has(OldFeature::FamilyFailover) && self.site(pool, region).is_only_taken_out() {
            let id = &pool.id;
            refuse!(
                Conflict,
                "region {region} is taken out of pool {id}: end its drain, override or drill first"
            );
        }
        Ok(())
    }

    /// Returns whether a region is in service and would not fail over at once. Its probes may fail nevertheless, if it
    /// is forced up or frozen. The proposing node reports that as a finding.
    fn would_stay_active(&self, pool: &Pool, region: &RegionId) -> bool {
        let site = self.site(pool, region);
        let is_in_service = site.has_enough(&|endpoint| {
            self.endpoint_state(pool, endpoint).0 == EndpointState::Up
                && !self.would_fail_once_active(pool, endpoint)
        });
        is_in_service && site.is_up() && !site.has_lost_ipv4() && !site.has_failed()
    }

    /// Returns whether [`Self::commit_confirmed_failures`] would take an endpoint out as soon as its region is active.
    fn would_fail_once_active(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        self.has(OldFeature::LastingSwitches)
            && self.held.get(&endpoint.id).is_some_and(|held| held.is_confirmed)
            && self.config.has_fallback(&pool.id)
            && !self.is_forced_up(pool, endpoint)
    }

    /// Begins the slow start of those readmitted sites from which every name of their pool has withheld its clients. A
    /// slow start applies to the whole pool, so it would otherwise take traffic from names that already use the site.
    fn start_slowly_after_failback(&mut self, sites: &[(PoolId, RegionId)]) {
        let without_policy = pools_without_policy(&self.config);
        for (pool, region) in sites {
            let was_unused =
                !without_policy.contains(pool) && is_awaited_by_all(&self.config, pool, region);
            // The clients of a single site all move together.
            if was_unused && !self.is_single_site(pool) {
                self.start_slowly(pool, region);
            }
        }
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
    /// Describes in which pools the region awaits failback, for the audit log.
    fn describe_wait(&self, state: &State) -> String {
        let mut pools = Vec::new();
        for (pool, region) in state.awaiting_failback.keys() {
            if *region == self.region {
                pools.push(pool.as_str());
            }
        }
        if pools.is_empty() {
            return worded!(state.generation, "not waiting for failback", "left by no pool");
        }

        let pool_list = pools.join(", ");
        worded!(state.generation, "waiting for failback in {pool_list}", "left by {pool_list}")
    }

    /// Returns the waiting sites that the command readmits. Refuses the command if there are none, or if `as_standby`
    /// is set without a pool that has `single_site`.
    fn select_sites(&self, state: &State) -> Result<Vec<(PoolId, RegionId)>, Reply> {
        let region = &self.region;
        let limit = self.pools(state);

        let mut selected = Vec::new();
        let mut skipped = Vec::new();
        for (pool, waiting) in state.awaiting_failback.keys() {
            let is_within_limit = limit.as_ref().is_none_or(|pools| pools.contains(pool));
            if waiting != region || !is_within_limit {
                continue;
            }
            // The failback of a whole region or app must not return a database to stale data.
            if self.pool.is_none() && state.may_have_stale_sites(pool) {
                skipped.push(pool);
            } else {
                selected.push((pool.clone(), region.clone()));
            }
        }

        if selected.is_empty()
            && let Some(id) = skipped.first()
        {
            refuse!(
                Conflict,
                "pool {id} has single_site, and {region} may have stale data: once it has caught up, use --pool {id} \
                 --standby to readmit it, or --pool {id} to return the clients"
            );
        }
        let names_single_site = self.pool.as_ref().is_some_and(|id| state.may_have_stale_sites(id));
        if self.as_standby && !names_single_site {
            refuse!(Invalid, "--standby needs the --pool of a name with single_site");
        }
        if selected.is_empty() {
            let pool_suffix = match (&self.pool, &self.app) {
                (Some(pool), _) => format!(" of pool {pool}"),
                (None, Some(app)) => format!(" of app {app}"),
                (None, None) => String::new(),
            };
            refuse!(
                NotFound,
                state.generation,
                "region {region}{pool_suffix} is not waiting for failback: see gslbctl status",
                "region {region}{pool_suffix} was not left: see gslbctl status"
            );
        }
        Ok(selected)
    }

    /// Returns the pools to which the command is limited: the named pool and those that switch with it, or else the
    /// pools of the app. Returns `None` if the command applies to all pools.
    pub(crate) fn pools(&self, state: &State) -> Option<BTreeSet<PoolId>> {
        if let Some(named) = &self.pool {
            let mut pools = BTreeSet::from([named.clone()]);
            pools.extend(state.linked_pools(named).pools.iter().map(|pool| pool.id.clone()));
            return Some(pools);
        }

        let app = self.app.as_ref()?;
        Some(state.apps.pools_of(app).cloned().collect())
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
        failover.is_some_and(|failover| failover.is_manual() && lists(failover, region))
    })
}
