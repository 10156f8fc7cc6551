//! Extends the settings of an app to its new pools.
//!
//! Each pool stores its own copy of such a setting. Observers therefore need no owners, and `clear --pool` ends one copy.

use crate::command::change::Scope;
use crate::{Override, OverrideTarget, Reply, Revision, RuntimeWeight, State};
use gslb_model::{AppId, PoolId, RegionId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The settings of one app in one region.
#[derive(Default)]
struct AppWide {
    overrides: Vec<Override>,
    weight: Option<RuntimeWeight>,
}

impl State {
    /// Returns the pools of an app that have endpoints in a region.
    pub fn app_pools_in(&self, app: &AppId, region: &RegionId) -> Vec<PoolId> {
        self.apps
            .pools_of(app)
            .filter(|pool| self.config.pool_reaches(pool, region))
            .cloned()
            .collect()
    }

    pub(crate) fn app_has(&self, app: &AppId, pool: &PoolId, region: &RegionId) -> bool {
        self.apps.owner_of_pool(pool) == Some(app) && self.config.pool_reaches(pool, region)
    }

    pub(crate) fn scope_of_app(&self, app: &AppId, region: &RegionId) -> Scope {
        Scope::Pools(
            self.app_pools_in(app, region).into_iter().map(|pool| (pool, region.clone())).collect(),
        )
    }

    /// Fails if a command names an app that has no endpoints in its region.
    pub(crate) fn check_app_in(&self, app: Option<&AppId>, region: &RegionId) -> Result<(), Reply> {
        let Some(app) = app.filter(|app| self.app_pools_in(app, region).is_empty()) else {
            return Ok(());
        };
        refuse!(
            NotFound,
            "there is no app {app} with endpoints in region {region}: see gslbctl app list"
        )
    }

    fn app_wide(&self) -> BTreeMap<(&AppId, &RegionId), AppWide> {
        let mut all = BTreeMap::<_, AppWide>::new();
        for (target, set) in self.all_overrides() {
            if let (OverrideTarget::Pool(pool, region), Some(app)) = (target, &set.for_app)
                && self.apps.owner_of_pool(pool) == Some(app)
            {
                let known = &mut all.entry((app, region)).or_default().overrides;
                if !known.iter().any(|it| it.is_same(set)) {
                    known.push(Override { stacked: Vec::new(), ..set.clone() });
                }
            }
        }
        for ((pool, region), set) in &self.weights.pools {
            let Some(app) = self.apps.owner_of_pool(pool) else { continue };
            let is_wide = |it: &RuntimeWeight| it.origin.for_app.as_ref() == Some(app);
            let mut set = set.clone();
            set.expiry
                .iter_mut()
                .for_each(|it| drop(it.previous.take_if(|it| !is_wide(&it.runtime))));
            let found = if is_wide(&set) {
                Some(set)
            } else {
                set.expiry.and_then(|it| it.into_previous())
            };
            if let Some(found) = found {
                let known = &mut all.entry((app, region)).or_default().weight;
                *known = known.take().into_iter().chain([found]).max_by_key(|it| it.changed);
            }
        }
        all
    }

    /// Copies the overrides and weights that apps have in `from`. `gets` selects the pools, given the revision of the
    /// setting. A copy replaces no other setting.
    pub(crate) fn cover_pools(
        &mut self,
        from: &Self,
        gets: &dyn Fn(&AppId, &PoolId, &RegionId, Revision) -> bool,
    ) {
        for ((app, region), wide) in from.app_wide() {
            for pool in self.app_pools_in(app, region) {
                let target = OverrideTarget::Pool(pool.clone(), region.clone());
                for set in wide.overrides.iter().filter(|it| gets(app, &pool, region, it.changed)) {
                    if !self
                        .overrides_on(&target)
                        .iter()
                        .any(|it| it.yields_to(set.kind, &set.owner))
                    {
                        // A target with a full stack is out of service already.
                        let _ = self.add_override(&target, set.clone());
                    }
                }
                if let Some(set) =
                    wide.weight.clone().filter(|it| gets(app, &pool, region, it.changed))
                {
                    Arc::make_mut(&mut self.weights)
                        .pools
                        .entry((pool, region.clone()))
                        .or_insert(set);
                }
            }
        }
    }

    /// Completes an emergency change from a node on which an app had only the pools `known`.
    pub(crate) fn cover_later_pools(&mut self, app: &AppId, region: &RegionId, known: &[PoolId]) {
        self.cover_pools(&self.clone(), &|owner, pool, at, _| {
            (owner, at) == (app, region) && !known.contains(pool)
        });
    }

    /// Returns the parts of apps' settings that an operator has ended, for the pools that leave a region in `after`.
    pub(crate) fn ended_parts(&self, after: &Self) -> Vec<(PoolId, RegionId, Revision)> {
        let mut parts = Vec::new();
        for ((app, region), wide) in self.app_wide() {
            for pool in self
                .app_pools_in(app, region)
                .into_iter()
                .filter(|it| !after.app_has(app, it, region))
            {
                let own = self.overrides_on(&OverrideTarget::Pool(pool.clone(), region.clone()));
                let overrides =
                    wide.overrides.iter().filter(|set| !own.iter().any(|it| it.is_same(set)));
                let weight = wide
                    .weight
                    .iter()
                    .filter(|_| !self.weights.pools.contains_key(&(pool.clone(), region.clone())));
                let revisions = overrides.map(|it| it.changed).chain(weight.map(|it| it.changed));
                parts.extend(revisions.map(|at| (pool.clone(), region.clone(), at)));
            }
        }
        parts
    }

    /// Updates the pools of the drills of apps.
    pub(crate) fn follow_drilled_apps(&mut self) {
        for drill in Arc::clone(&self.drills).running.values().filter(|it| it.app.is_some()) {
            let updated = drill.clone().for_app(drill.app_id(), self);
            Arc::make_mut(&mut self.drills).running.insert(drill.id, updated);
        }
    }
}
