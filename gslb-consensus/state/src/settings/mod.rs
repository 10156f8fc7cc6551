//! One view of all runtime settings: overrides, weights, splits, shifts, drills and probe pauses.
//!
//! ```text
//! command --> setting, with its Origin --> State::settings --> lists, notes
//!                                                          `-> ownership: may this caller end it?
//! apply ----> app_wide: the new pools of an app get the settings of that app
//! ```

mod app_wide;
mod ownership;
#[cfg(test)]
mod tests;

pub use ownership::Origin;

use crate::command::change::Scope;
use crate::{Drill, Override, OverrideKind, OverrideTarget, Revision, RuntimeWeight, State};
use gslb_model::percent::format_per_mille;
use gslb_model::{AppId, DnsName, PoolId, RegionId};
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SettingTarget {
    Endpoints(OverrideTarget),
    App(AppId, RegionId),
    /// The share of a pool in the answers of a name.
    Share(DnsName, PoolId),
    /// The weights of all regions of a pool.
    Split(PoolId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SettingValue {
    Override(OverrideKind),
    Weight(u16),
    Shift {
        per_mille: u16,
    },
    /// The split that was set at a revision.
    Split(Revision),
    Drill {
        id: u64,
    },
    ProbePause,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting<'s> {
    pub target: SettingTarget,
    pub value: SettingValue,
    pub author: &'s str,
    pub origin: Origin,
    pub expires_ms: Option<u64>,
    /// The revision that made the setting. It is 0.0 for a probe pause from before format generation 17.
    pub changed: Revision,
}

impl SettingTarget {
    /// Returns the target for a region, which is limited to a pool or else to an app.
    pub fn in_region(region: &RegionId, pool: Option<&PoolId>, app: Option<&AppId>) -> Self {
        match (pool.cloned(), app.cloned(), region.clone()) {
            (Some(pool), _, region) => Self::Endpoints(OverrideTarget::Pool(pool, region)),
            (None, Some(app), region) => Self::App(app, region),
            (None, None, region) => Self::Endpoints(OverrideTarget::Region(region)),
        }
    }

    /// Returns the app that owns the target, and the physical region in which the target lies.
    pub fn app_and_region<'s>(&'s self, state: &'s State) -> (Option<&'s AppId>, Option<RegionId>) {
        match self {
            Self::Endpoints(target) => match target.scope(state).within() {
                Scope::Within(region, pool) => {
                    (pool.and_then(|id| state.apps.owner_of_pool(&id)), Some(region))
                }
                _ => (None, None),
            },
            Self::App(app, region) => (Some(app), Some(region.clone())),
            Self::Share(name, _) => (state.apps.owners.names.get(name), None),
            Self::Split(pool) => (state.apps.owner_of_pool(pool), None),
        }
    }

    /// Returns whether the target belongs to an app, or is a whole region in which that app has endpoints.
    pub fn concerns(&self, app: &AppId, state: &State) -> bool {
        match self {
            Self::Endpoints(OverrideTarget::Region(region)) => {
                !state.app_pools_in(app, region).is_empty()
            }
            _ => self.app_and_region(state).0 == Some(app),
        }
    }
}

impl fmt::Display for SettingTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Endpoints(target) => target.fmt(f),
            Self::App(app, region) => write!(f, "app {app} in region {region}"),
            Self::Share(name, pool) => write!(f, "pool {pool} of {name}"),
            Self::Split(pool) => write!(f, "pool {pool}"),
        }
    }
}

impl fmt::Display for SettingValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Override(kind) => kind.fmt(f),
            Self::Weight(weight) => write!(f, "weight {weight}"),
            Self::Shift { per_mille } => write!(f, "shift to {}", format_per_mille(*per_mille)),
            Self::Split(_) => f.write_str("split"),
            Self::Drill { id } => write!(f, "drill {id}"),
            Self::ProbePause => f.write_str("probe pause"),
        }
    }
}

impl fmt::Display for Setting<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { value, target, author, origin: Origin { reason, .. }, .. } = self;
        let colon = if reason.is_empty() { "" } else { ": " };
        write!(f, "the {value} on {target} (by {author}{colon}{reason})")
    }
}

impl<'s> Setting<'s> {
    /// Returns the target as the command named it: the app, if this is one pool's part of an app's setting.
    pub fn whole_target(&self) -> SettingTarget {
        match (&self.target, &self.origin.for_app) {
            (SettingTarget::Endpoints(OverrideTarget::Pool(_, region)), Some(app)) => {
                SettingTarget::App(app.clone(), region.clone())
            }
            (other, _) => other.clone(),
        }
    }

    pub(crate) fn of_override(target: &OverrideTarget, set: &'s Override, state: &State) -> Self {
        let target = SettingTarget::Endpoints(target.clone());
        let is_protected = set.app.is_none() || set.app.as_ref() != target.app_and_region(state).0;
        let origin =
            Origin { is_protected, for_app: set.for_app.clone(), reason: set.reason.clone() };
        let (value, Override { expires_ms, changed, .. }) = (SettingValue::Override(set.kind), set);
        Self {
            target,
            value,
            author: &set.owner,
            origin,
            expires_ms: *expires_ms,
            changed: *changed,
        }
    }

    fn of_weight(target: SettingTarget, set: &'s RuntimeWeight) -> Self {
        let (value, expires_ms) =
            (SettingValue::Weight(set.weight), set.expiry.as_ref().map(|it| it.at_ms));
        Self {
            target,
            value,
            author: &set.actor,
            origin: set.origin.clone(),
            expires_ms,
            changed: set.changed,
        }
    }

    fn of_drill(drill: &'s Drill) -> Self {
        let (target, value) = (drill.target(), SettingValue::Drill { id: drill.id });
        let origin = Origin {
            is_protected: drill.is_protected,
            for_app: None,
            reason: drill.reason.clone(),
        };
        Self {
            target,
            value,
            author: &drill.owner,
            origin,
            expires_ms: drill.ends_ms(),
            changed: drill.started,
        }
    }
}

impl State {
    /// Returns all runtime settings. An override or weight of an app has one entry for each pool.
    pub fn settings(&self) -> Vec<Setting<'_>> {
        let mut all = Vec::from_iter(
            self.all_overrides().map(|(target, set)| Setting::of_override(target, set, self)),
        );
        for ((pool, region), set) in self.weights.iter() {
            all.push(Setting::of_weight(
                SettingTarget::in_region(&region, pool.as_ref(), None),
                set,
            ));
        }
        for (pool, splits) in self.splits.iter() {
            all.extend(splits.iter().rev().map(|split| Setting {
                target: SettingTarget::Split(pool.clone()),
                value: SettingValue::Split(split.changed),
                author: &split.actor,
                origin: split.origin.clone(),
                expires_ms: split.expires_ms,
                changed: split.changed,
            }));
        }
        for (name, shifts) in self.shifts.iter() {
            all.extend(shifts.iter().rev().map(|shift| Setting {
                target: SettingTarget::Share(name.clone(), shift.pool.clone()),
                value: SettingValue::Shift { per_mille: shift.per_mille },
                author: &shift.actor,
                origin: shift.origin.clone(),
                expires_ms: shift.expires_ms,
                changed: shift.changed,
            }));
        }
        all.extend(self.drills.running.values().map(Setting::of_drill));
        all.extend(self.all_probe_pauses().map(|(region, app, pause)| Setting {
            target: SettingTarget::in_region(region, None, app),
            value: SettingValue::ProbePause,
            author: &pause.owner,
            origin: Origin {
                is_protected: pause.is_protected,
                for_app: None,
                reason: pause.reason.clone(),
            },
            expires_ms: Some(pause.ends_ms),
            changed: pause.changed,
        }));
        all
    }

    /// Returns the settings that `other` lacks. If `other` lacks a pool, an app's setting continues in its other pools.
    pub fn settings_missing_in(&self, other: &Self) -> Vec<Setting<'_>> {
        let mut known = BTreeSet::new();
        for it in other.settings() {
            known.extend(
                [it.whole_target(), it.target]
                    .map(|target| (target, it.value, it.author, it.expires_ms)),
            );
        }
        let mut missing = self.settings();
        missing.retain(|setting| {
            let target = match &setting.target {
                SettingTarget::Endpoints(target) if !target.exists(&other.config) => {
                    setting.whole_target()
                }
                target => target.clone(),
            };
            !known.contains(&(target, setting.value, setting.author, setting.expires_ms))
        });
        missing
    }

    /// Returns a state for the lists of one app. It has only the settings, drill reports and schedules of that app.
    #[must_use]
    pub fn with_settings_of(&self, app: &AppId) -> Self {
        let mut view = Self { site_drills: Arc::default(), ..self.clone() };
        let has = |region: &RegionId, pool: Option<&PoolId>, named: Option<&AppId>| {
            SettingTarget::in_region(region, pool, named).concerns(app, self)
        };
        Arc::make_mut(&mut view.overrides)
            .retain(|target, _| SettingTarget::Endpoints(target.clone()).concerns(app, self));
        Arc::make_mut(&mut view.weights).regions.retain(|region, _| has(region, None, None));
        Arc::make_mut(&mut view.weights)
            .pools
            .retain(|(pool, region), _| has(region, Some(pool), None));
        Arc::make_mut(&mut view.splits)
            .retain(|pool, _| self.apps.owner_of_pool(pool) == Some(app));
        Arc::make_mut(&mut view.shifts)
            .retain(|name, _| self.apps.owners.names.get(name) == Some(app));
        Arc::make_mut(&mut view.probe_pauses).retain(|region, _| has(region, None, None));
        Arc::make_mut(&mut view.app_probe_pauses).retain(|(_, owner), _| owner == app);
        let drills = Arc::make_mut(&mut view.drills);
        drills.running.retain(|_, drill| drill.target().concerns(app, self));
        drills.ended.retain(|drill| drill.target().concerns(app, self));
        drills.schedules.retain(|_, schedule| schedule.plan.target().concerns(app, self));
        view
    }
}
