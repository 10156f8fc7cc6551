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
    ActiveSite, AuditEntry, Drill, OldFeature, Override, OverrideTarget, Reply, Revision,
    RuntimeWeight, Shift, Split, Splits, State, WeightKey, shifted_groups,
};
use gslb_model::limits::OVERRIDES_MAX;
use gslb_model::{DnsName, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The settings that a new configuration dropped, because it changed or removed their targets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DroppedSettings {
    /// The dropped overrides, with their original expiry.
    pub(super) overrides: BTreeMap<OverrideTarget, Override>,
    /// The dropped weights, each with its `is_dial` flag.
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
    #[serde(with = "optional")]
    splits: Splits,
}

impl OtherSettings {
    /// Collects the settings that exist in `before`, but that `after` lacks or has to abort.
    fn new(before: &State, after: &State) -> Self {
        let mut shifts = Vec::new();
        for (name, all) in before.shifts.iter() {
            for shift in all {
                if !after.shifts_of(name).contains(shift) {
                    shifts.push((name.clone(), shift.clone()));
                }
            }
        }

        let running = after.drills.running.values();
        let drills =
            running.filter(|drill| after.drill_abort_reason(drill).is_some()).cloned().collect();

        let mut awaiting_failback = BTreeMap::clone(&before.awaiting_failback);
        awaiting_failback.retain(|key, _| !after.awaiting_failback.contains_key(key));

        // Record the active sites of the dropped failovers, and the chosen sites that were dropped.
        let mut active_sites = BTreeMap::new();
        for (pool, _) in awaiting_failback.keys() {
            if let Some(site) = before.active_sites.get(pool) {
                active_sites.insert(pool.clone(), site.clone());
            }
        }
        for (pool, site) in before.chosen_sites().iter() {
            if !after.active_sites.contains_key(pool) {
                active_sites.insert(pool.clone(), site.clone());
            }
        }

        let ended_parts = before.ended_parts(after);
        let mut splits = Splits::clone(&before.splits);
        splits.retain(|pool, _| !after.splits.contains_key(pool));
        Self { shifts, drills, awaiting_failback, active_sites, ended_parts, splits }
    }
}

/// The settings that a new configuration has ended. An app's setting that continues in other pools has not ended.
struct EndedSettings<'s> {
    before: &'s State,
    after: &'s State,
    /// The target, value and author of each setting.
    missing: BTreeSet<(SettingTarget, SettingValue, &'s str)>,
}

impl<'s> EndedSettings<'s> {
    fn new(before: &'s State, after: &'s State) -> Self {
        let missing = before.settings_missing_in(after).into_iter();
        let missing =
            missing.map(|setting| (setting.target, setting.value, setting.author)).collect();
        Self { before, after, missing }
    }

    /// Returns the ended overrides of the targets that have no override left.
    fn overrides(&self) -> BTreeMap<OverrideTarget, Override> {
        let mut overrides = BTreeMap::new();
        for target in self.before.overrides.keys() {
            if self.after.overrides.contains_key(target) {
                continue;
            }

            // The first override has precedence, and holds the others.
            let all = self.before.overrides_on(target);
            let mut ended = all.into_iter().filter(|entry| self.has_override(target, entry));
            if let Some(top) = ended.next() {
                overrides.insert(target.clone(), Override { stacked: ended.collect(), ..top });
            }
        }
        overrides
    }

    fn has_override(&self, target: &OverrideTarget, entry: &Override) -> bool {
        let target = SettingTarget::Endpoints(target.clone());
        self.missing.contains(&(target, SettingValue::Override(entry.kind), &entry.owner))
    }

    /// Returns whether a runtime weight has ended, and no other weight has replaced it.
    fn has_weight(&self, key: &WeightKey) -> bool {
        if self.after.weights.get(key).is_some() {
            return false;
        }
        let Some(runtime) = self.before.weights.get(key) else { return false };

        let (pool, region) = key;
        let target = SettingTarget::in_region(region, pool.as_ref(), None);
        self.missing.contains(&(target, SettingValue::Weight(runtime.weight), &runtime.actor))
    }
}

impl DroppedSettings {
    /// Collects the settings that exist in `before` but not in `after`.
    pub(super) fn new(before: &State, after: &State) -> Self {
        let ended = EndedSettings::new(before, after);
        let mut dropped = Self { overrides: ended.overrides(), ..Self::default() };

        for (key, runtime) in before.weights.iter() {
            if ended.has_weight(&key) {
                dropped.weights.insert(key, (runtime.plain(), runtime.is_dial));
            }
        }
        for (key, expiry) in before.weights.expiries() {
            if ended.has_weight(&key) {
                dropped.weight_expiries.insert(key, expiry.clone());
            }
        }

        if after.has(OldFeature::KeptSettings) {
            dropped.others = OtherSettings::new(before, after);
        }
        dropped
    }

    /// Describes each dropped override, weight, split, shift and drill in a phrase.
    pub(super) fn describe(&self) -> Vec<String> {
        let mut phrases = Vec::new();
        for (target, top) in &self.overrides {
            for Override { kind, owner, reason, .. } in top.all() {
                phrases.push(format!("the {kind} on {target} (by {owner}: {reason})"));
            }
        }
        for (key, (runtime, _)) in &self.weights {
            let weight = describe_weight(key, runtime.weight);
            phrases.push(format!("the {weight} (by {})", runtime.actor));
        }
        for (name, Shift { pool, actor, .. }) in &self.others.shifts {
            phrases.push(format!("the shift of pool {pool} of {name} (by {actor})"));
        }
        for (pool, splits) in &self.others.splits {
            for Split { actor, .. } in splits {
                phrases.push(format!("the split of pool {pool} (by {actor})"));
            }
        }
        for drill in &self.others.drills {
            let scope = drill.scope();
            phrases.push(format!("the rest of drill {} on {scope} (by {})", drill.id, drill.owner));
        }
        phrases
    }
}

impl State {
    /// Returns the unconfirmed change that `put` reverts, if any. Returns `None` before format generation 17.
    pub(crate) fn rolled_back_by(&self, put: &PutConfig) -> Option<Revision> {
        if !self.has(OldFeature::KeptSettings) {
            return None;
        }
        let pending = self.pending_rollback_of(put.app())?.revision;

        let reverts_pending = match put.past? {
            RevertTarget::Undo(revision) => revision == pending,
            RevertTarget::At(revision) => revision == self.applied.of(put.app()).before(pending),
        };
        reverts_pending.then_some(pending)
    }

    /// Completes the settings after `put` has replaced the configuration of `before`. An undo restores the settings that
    /// its apply dropped, and the new pools of an app get the settings of that app.
    pub(crate) fn carry_settings(&mut self, before: &Self, put: &PutConfig) -> Result<(), Reply> {
        let undone = match put.past {
            Some(RevertTarget::Undo(revision)) => Some(revision),
            Some(RevertTarget::At(_)) | None => before.rolled_back_by(put),
        };
        let dropped = undone.and_then(|revision| self.settings_dropped_at(revision));
        let (mut dropped, ended_ms) = dropped.unwrap_or_default();
        let others = std::mem::take(&mut dropped.others);

        self.restore_overrides_and_weights(dropped, ended_ms);
        self.cover_pools(before, &|app, pool, region, revision| {
            !before.app_has(app, pool, region)
                && !others.ended_parts.contains(&(pool.clone(), region.clone(), revision))
        });
        self.follow_drilled_apps();
        self.restore_others(before, others, ended_ms);

        // The limit refuses neither a revert, nor a configuration that adds no override.
        let overrides_max = before.overrides.len().max(APP_OVERRIDES_MAX);
        if put.past.is_none() && self.overrides.len() > overrides_max {
            let message = format!(
                "with those for the new pools, there would be more than {APP_OVERRIDES_MAX} overrides: clear some first"
            );
            refuse!(Limit, message);
        }
        Ok(())
    }

    /// Returns the settings that the configuration of `revision` dropped, and the time at which it did. Returns `None`
    /// if the history has no readable entry for that revision.
    fn settings_dropped_at(&self, revision: Revision) -> Option<(DroppedSettings, u64)> {
        let applied = self.applied.at(revision)?;
        let record = applied.undo_record().ok()?;
        Some((record.ended, applied.at_ms))
    }

    /// Restores the splits, shifts, failovers and drills that were dropped at `ended_ms`.
    fn restore_others(&mut self, before: &Self, dropped: OtherSettings, ended_ms: u64) {
        self.restore_shifts(dropped.shifts, ended_ms);
        self.restore_splits(dropped.splits, ended_ms);
        self.restore_failovers(before, &dropped.active_sites, &dropped.awaiting_failback, ended_ms);
        for drill in dropped.drills {
            self.resume_drill(drill);
        }
    }

    /// Restores the shifts that were dropped at `ended_ms`, for the duration that they had left at that time. Skips a
    /// shift that no longer fits its name, or whose pool has been shifted again.
    fn restore_shifts(&mut self, mut dropped: Vec<(DnsName, Shift)>, ended_ms: u64) {
        dropped.retain(|(name, shift)| {
            let Some(steered) = self.config.names.get(name) else { return false };
            !shifted_groups(steered, &shift.pool).is_empty()
                && self.shift_of(name, &shift.pool).is_none()
        });

        let passed_ms = self.time_ms.saturating_sub(ended_ms);
        for (name, mut shift) in dropped {
            shift.expires_ms = shift.expires_ms.map(|at_ms| at_ms.saturating_add(passed_ms));
            self.edit_shifts(&name, |shifts| {
                shifts.push(shift);
                shifts.sort_by_key(|shift| shift.changed);
            });
        }
    }

    /// Like [`Self::restore_shifts`], for the splits of pools.
    fn restore_splits(&mut self, dropped: Splits, ended_ms: u64) {
        let passed_ms = self.time_ms.saturating_sub(ended_ms);
        for (id, splits) in dropped {
            let Some(pool) = self.config.pools.get(&id) else { continue };
            if self.split_of(&id).is_some() {
                continue;
            }

            let mut splits = self.fit_splits(&splits, pool).unwrap_or_default();
            for split in &mut splits {
                split.expires_ms = split.expires_ms.map(|at_ms| at_ms.saturating_add(passed_ms));
            }
            self.set_splits(&id, splits);
        }
    }

    /// Restores the overrides and weights that were dropped at `at_ms`. Skips those that have been set again since.
    fn restore_overrides_and_weights(&mut self, ended: DroppedSettings, at_ms: u64) {
        for (target, dropped) in ended.overrides {
            self.restore_override(target, dropped, at_ms);
        }

        for (key, (weight, is_dial)) in ended.weights {
            // A temporary weight gets the time that it had left. A cluster that was restored from a backup of format
            // generation 14 cannot store an expiry yet.
            let expiry = ended.weight_expiries.get(&key);
            if expiry.is_some() && !self.has(OldFeature::TemporaryWeights) {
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
        let has_same_weight =
            self.config.regions.get(region).is_some_and(|now| now.weight == runtime.declared);
        let exists = pool.as_ref().is_none_or(|pool| self.config.pool_reaches(pool, region));
        if !has_same_weight || !exists || self.weights.get(&key).is_some() {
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
