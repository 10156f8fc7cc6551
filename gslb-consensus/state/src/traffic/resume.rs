//! Fails back to a recovered region that waits for an operator.

use super::manual_failback::{is_awaited_by_all, pools_without_policy};
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::formats::optional;
use crate::{Feature, Generation, Reply, State, SwitchCause};
use gslb_model::limits::REASON_LEN_MAX;
use gslb_model::{AppId, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resume {
    pub region: RegionId,
    /// The pool to fail back. `None` for every pool in which the region awaits failback.
    pub pool: Option<PoolId>,
    pub reason: String,
    /// Limits the failback to the pools of this app.
    #[serde(with = "optional")]
    pub app: Option<AppId>,
}

impl Change for Resume {
    fn summary(&self, _: Generation) -> String {
        let pool = self.pool.as_ref().map_or(String::new(), |pool| format!(" --pool {pool}"));
        let app = self.app.as_ref().map_or(String::new(), |app| format!(" --app {app}"));
        format!("resume {}{pool}{app}", self.region)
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
        let Self { region, pool, reason, app } = self;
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
        let selected: Vec<_> =
            state.awaiting_failback.keys().filter(|key| is_selected(key)).cloned().collect();
        if !state.config.regions.contains_key(region) {
            refuse!(NotFound, "there is no region {region}");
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
        for (id, _) in &selected {
            let pool = state.config.pools.get(id).filter(|pool| !state.has_recovered(pool, region));
            if state.has(Feature::FamilyFailover)
                && pool.is_some_and(|pool| state.is_only_taken_out(pool, region))
            {
                refuse!(
                    Conflict,
                    "region {region} is taken out of pool {id}: end its drain, override or drill first"
                );
            }
            if pool.is_some() {
                refuse!(
                    Conflict,
                    state.generation,
                    "region {region} is still down in pool {id} and would fail over again at once",
                    "region {region} is down in pool {id} still, and would be left again at once"
                );
            }
        }
        Arc::make_mut(&mut state.awaiting_failback).retain(|key, _| !is_selected(key));
        selected.iter().for_each(|key| state.settle_failovers(key, state.time_ms, None));
        state.update_active_sites(selected.iter().map(|(pool, _)| pool), SwitchCause::Failback);
        let without_policy = pools_without_policy(&state.config);
        for (pool, region) in &selected {
            if !without_policy.contains(pool) && is_awaited_by_all(&state.config, pool, region) {
                state.start_slowly(pool, region);
            }
        }
        Ok(None)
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
