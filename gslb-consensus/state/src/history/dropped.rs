//! The runtime settings that a new configuration ends, and their return when it is undone.

use super::RevertTarget;
use crate::audit::cluster_action;
use crate::command::PutConfig;
use crate::command::change::NONE;
use crate::formats::optional;
use crate::settings::{SettingTarget, SettingValue};
use crate::traffic::weights::describe_weight;
use crate::traffic::{APP_OVERRIDES_MAX, WeightExpiries, WeightExpiry};
use crate::{
    ActiveSite, AuditEntry, Drill, Feature, Override, OverrideTarget, Reply, Revision,
    RuntimeWeight, Shift, State, WeightKey, shifted_groups,
};
use gslb_model::limits::OVERRIDES_MAX;
use gslb_model::{DnsName, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat;
use std::sync::Arc;

/// The settings that a new configuration dropped, because it changed or removed their targets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DroppedSettings {
    /// The dropped overrides, with their original expiry.
    pub(super) overrides: BTreeMap<OverrideTarget, Override>,
    pub(super) weights: BTreeMap<WeightKey, (RuntimeWeight, bool)>,
    /// The original expiries of the dropped weights that were temporary.
    #[serde(with = "optional")]
    pub(super) weight_expiries: WeightExpiries,
    #[serde(with = "optional")]
    others: OtherSettings,
}

/// The dropped settings that are recorded from format generation 17 on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct OtherSettings {
    shifts: Vec<(DnsName, Shift)>,
    drills: Vec<Drill>,
    awaiting_failback: BTreeMap<(PoolId, RegionId), u64>,
    active_sites: BTreeMap<PoolId, ActiveSite>,
    /// The settings of an app that did not cover a removed pool, and must not cover it when it returns.
    ended_parts: Vec<(PoolId, RegionId, Revision)>,
}

impl OtherSettings {
    fn new(before: &State, after: &State) -> Self {
        let shifts =
            before.shifts.iter().flat_map(|(name, all)| repeat(name.clone()).zip(all.clone()));
        let drills =
            after.drills.running.values().filter(|drill| after.drill_abort_reason(drill).is_some());
        let mut awaiting_failback = BTreeMap::clone(&before.awaiting_failback);
        awaiting_failback.retain(|key, _| !after.awaiting_failback.contains_key(key));
        let sites = awaiting_failback
            .keys()
            .filter_map(|(pool, _)| Some((pool.clone(), before.active_sites.get(pool)?.clone())));
        let chosen = BTreeMap::clone(&before.chosen_sites())
            .into_iter()
            .filter(|(id, _)| !after.active_sites.contains_key(id));
        Self {
            shifts: shifts.filter(|(name, shift)| !after.shifts_of(name).contains(shift)).collect(),
            drills: drills.cloned().collect(),
            active_sites: sites.chain(chosen).collect(),
            awaiting_failback,
            ended_parts: before.ended_parts(after),
        }
    }
}

impl DroppedSettings {
    /// Collects the settings that exist in `before` but not in `after`.
    pub(super) fn new(before: &State, after: &State) -> Self {
        let missing = before.settings_missing_in(after);
        let missing =
            BTreeSet::from_iter(missing.into_iter().map(|it| (it.target, it.value, it.author)));
        let mut overrides = BTreeMap::new();
        for target in before.overrides.keys().filter(|it| !after.overrides.contains_key(it)) {
            let has_ended = |it: &Override| {
                missing.contains(&(
                    SettingTarget::Endpoints(target.clone()),
                    SettingValue::Override(it.kind),
                    &it.owner,
                ))
            };
            let mut ended = before.overrides_on(target).into_iter().filter(has_ended);
            overrides.extend(
                ended
                    .next()
                    .map(|top| (target.clone(), Override { stacked: ended.collect(), ..top })),
            );
        }
        let is_dropped = |key: &WeightKey| {
            let target = SettingTarget::in_region(&key.1, key.0.as_ref(), None);
            after.weights.get(key).is_none()
                && before.weights.get(key).is_some_and(|it| {
                    missing.contains(&(target, SettingValue::Weight(it.weight), &it.actor))
                })
        };
        let weights = before.weights.iter().filter(|(key, _)| is_dropped(key));
        let weights: BTreeMap<_, _> =
            weights.map(|(key, set)| (key, (set.plain(), set.is_dial))).collect();
        let expiries = before.weights.expiries().filter(|(key, _)| is_dropped(key));
        let weight_expiries: BTreeMap<_, _> =
            expiries.map(|(key, expiry)| (key, expiry.clone())).collect();
        let others = if after.has(Feature::KeptSettings) {
            OtherSettings::new(before, after)
        } else {
            OtherSettings::default()
        };
        Self { overrides, weights, weight_expiries, others }
    }

    pub(super) fn describe(&self) -> Vec<String> {
        let overrides =
            self.overrides.iter().flat_map(|(target, top)| repeat(target).zip(top.all()));
        let overrides = overrides.map(|(target, entry)| {
            format!("the {} on {target} (by {}: {})", entry.kind, entry.owner, entry.reason)
        });
        let weights = self.weights.iter().map(|(key, (runtime, _))| {
            format!("the {} (by {})", describe_weight(key, runtime.weight), runtime.actor)
        });
        let shifts =
            self.others.shifts.iter().map(|(name, it)| {
                format!("the shift of pool {} of {name} (by {})", it.pool, it.actor)
            });
        let drills =
            self.others.drills.iter().map(|it| {
                format!("the rest of drill {} on {} (by {})", it.id, it.scope(), it.owner)
            });
        overrides.chain(weights).chain(shifts).chain(drills).collect()
    }
}

impl State {
    /// Returns the unconfirmed change that `put` reverts, if any.
    pub(crate) fn rolled_back_by(&self, put: &PutConfig) -> Option<Revision> {
        let pending = self
            .pending_rollback_of(put.app())
            .filter(|_| self.has(Feature::KeptSettings))?
            .revision;
        let targets = [
            RevertTarget::Undo(pending),
            RevertTarget::At(self.applied.of(put.app()).before(pending)),
        ];
        targets.contains(&put.past?).then_some(pending)
    }

    /// Completes the settings after `put` has replaced the configuration of `before`. An undo restores the settings that
    /// its apply dropped, and the new pools of an app get the settings of that app.
    pub(crate) fn carry_settings(&mut self, before: &Self, put: &PutConfig) -> Result<(), Reply> {
        let undone = match put.past {
            Some(RevertTarget::Undo(revision)) => Some(revision),
            _ => before.rolled_back_by(put),
        };
        let record = undone
            .and_then(|at| self.applied.at(at))
            .and_then(|it| Some((it.undo_record().ok()?.ended, it.at_ms)));
        let (mut ended, at_ms) = record.unwrap_or_default();
        let others = std::mem::take(&mut ended.others);
        self.restore_overrides_and_weights(ended, at_ms);
        self.cover_pools(before, &|app, pool, region, revision| {
            !before.app_has(app, pool, region)
                && !others.ended_parts.contains(&(pool.clone(), region.clone(), revision))
        });
        self.follow_drilled_apps();
        self.restore_others(before, others, at_ms);
        if put.past.is_none()
            && self.overrides.len() > before.overrides.len().max(APP_OVERRIDES_MAX)
        {
            refuse!(
                Limit,
                "with those for the new pools, there would be more than {APP_OVERRIDES_MAX} overrides: clear some first"
            );
        }
        Ok(())
    }

    fn restore_others(&mut self, before: &Self, dropped: OtherSettings, ended_ms: u64) {
        let (now, passed_ms) = (self.clone(), self.time_ms.saturating_sub(ended_ms));
        for (name, shift) in dropped.shifts {
            let fits = now
                .config
                .names
                .get(&name)
                .is_some_and(|it| !shifted_groups(it, &shift.pool).is_empty());
            if fits && now.shift_of(&name, &shift.pool).is_none() {
                self.edit_shifts(&name, |all| {
                    all.push(Shift {
                        expires_ms: shift.expires_ms.map(|at| at.saturating_add(passed_ms)),
                        ..shift
                    });
                    all.sort_by_key(|it| it.changed);
                });
            }
        }
        self.restore_failovers(before, &dropped.active_sites, &dropped.awaiting_failback, ended_ms);
        dropped.drills.into_iter().for_each(|drill| self.resume_drill(drill));
    }

    /// Skips the settings that have been set again since `at_ms`.
    fn restore_overrides_and_weights(&mut self, ended: DroppedSettings, at_ms: u64) {
        for (target, dropped) in ended.overrides {
            self.restore_override(target, dropped, at_ms);
        }
        for (key, (weight, is_dial)) in ended.weights {
            // A temporary weight gets the time that it had left. A cluster that was restored from a backup of format
            // generation 14 cannot store an expiry yet.
            let expiry = ended.weight_expiries.get(&key);
            if expiry.is_some() && !self.has(Feature::TemporaryWeights) {
                continue;
            }
            let expiry = expiry.map(|expiry| WeightExpiry {
                at_ms: self.time_ms.saturating_add(expiry.at_ms.saturating_sub(at_ms)),
                previous: expiry.previous.clone(),
            });
            self.restore_weight(key, weight, is_dial, expiry);
        }
    }

    /// Restores a dropped runtime weight, unless the region's configured weight has changed since the runtime weight
    /// was set.
    fn restore_weight(
        &mut self,
        key: WeightKey,
        runtime: RuntimeWeight,
        is_dial: bool,
        expiry: Option<WeightExpiry>,
    ) {
        let (pool, region) = &key;
        let is_same =
            self.config.regions.get(region).is_some_and(|now| now.weight == runtime.declared);
        let exists = pool.as_ref().is_none_or(|pool| self.config.pool_reaches(pool, region));
        if !is_same || !exists || self.weights.get(&key).is_some() {
            return;
        }
        let change = format!("{} is back in effect", describe_weight(&key, runtime.weight));
        let after = format!("weight {}", runtime.weight);
        self.audit_action(AuditEntry { after, ..cluster_action(change, NONE.to_owned()) });
        let runtime = RuntimeWeight { changed: self.revision(), ..runtime };
        Arc::make_mut(&mut self.weights).set(key, Some(runtime), is_dial, expiry);
    }

    /// Restores an override that was dropped at `ended_ms`, for the duration that it had left at that time.
    fn restore_override(&mut self, target: OverrideTarget, dropped: Override, ended_ms: u64) {
        let is_free = !self.overrides.contains_key(&target) && self.overrides.len() < OVERRIDES_MAX;
        if !is_free || !target.exists(&self.config) {
            return;
        }
        let change = format!("{} {target} is back in effect", dropped.kind);
        self.put_back(&target, dropped, ended_ms);
        let after = self.describe_override(&target);
        self.audit_action(AuditEntry { after, ..cluster_action(change, NONE.to_owned()) });
    }
}
