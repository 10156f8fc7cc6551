//! The pools and zones that recent configurations replaced. [`super::suspects`] compares them with the current health.

use super::AppliedConfig;
use super::revert::RevertTarget;
use crate::config::changes::Changes;
use crate::{Revision, State};
use gslb_model::limits::SUSPECT_MS;
use gslb_model::record::rtype;
use gslb_model::{Config, DnsName, Monitor, Pool, PoolId, differing};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::once;
use std::sync::Arc;

/// A pool together with the monitors that decide its health.
#[derive(Clone, Debug)]
pub(super) struct MonitoredPool {
    pub(super) pool: Arc<Pool>,
    monitors: Vec<Arc<Monitor>>,
}

impl MonitoredPool {
    pub(super) fn new(config: &Config, id: &PoolId) -> Option<Self> {
        let pool = Arc::clone(config.pools.get(id)?);
        let monitors =
            config.monitors_in(&pool).flat_map(|own| once(own).chain(config.leaves(own)));
        let monitors = monitors.cloned().collect();
        Some(Self { pool, monitors })
    }

    /// Returns whether an endpoint that passes these monitors also passes the monitors of `newer`. Ignores settings
    /// that affect only the timing of verdicts.
    pub(super) fn has_checks_of(&self, newer: &Self) -> bool {
        if self.monitors.len() != newer.monitors.len() {
            return false;
        }
        self.monitors.iter().zip(&newer.monitors).all(|(old, new)| {
            old.check == new.check
                && old.invert == new.invert
                && old.allow == new.allow
                && old.quorum == new.quorum
                && old.timeout_ms <= new.timeout_ms
        })
    }
}

/// A switch of clients from the pool `before` to the pool `after`.
#[derive(Debug)]
pub(super) struct Switch {
    /// `None` if the names had static records.
    pub(super) before: Option<MonitoredPool>,
    pub(super) after: PoolId,
    /// The steered names that moved to the pool. Empty if the pool itself changed.
    pub(super) names: Vec<DnsName>,
}

/// The effects of one applied configuration that can make answers worse.
#[derive(Debug)]
pub(super) struct RecentChange {
    changes: Changes,
    pub(super) switches: Vec<Switch>,
    /// The pools whose clients the change concerns.
    pools: BTreeSet<PoolId>,
    /// The zones that became secondary zones, and whose names were answered before.
    pub(super) secondary_zones: Vec<DnsName>,
}

impl RecentChange {
    fn new(changes: Changes, old: &Config, new: &Config) -> Self {
        let switches = switches(old, new);
        let pools = concerned_pools(old, new, &switches);
        Self { changes, switches, pools, secondary_zones: new_secondary_zones(old, new) }
    }
}

/// Returns the destinations of `switches`, and the pools of the other names that are new, removed or changed.
fn concerned_pools(old: &Config, new: &Config, switches: &[Switch]) -> BTreeSet<PoolId> {
    let mut names = BTreeSet::from_iter(differing(&old.names, &new.names));
    let policies = differing(&old.policies, &new.policies);
    for (name, steered) in new.names.iter() {
        if steered.policy.as_ref().is_some_and(|id| policies.contains(&id)) {
            names.insert(name);
        }
    }
    for name in switches.iter().flat_map(|switch| &switch.names) {
        names.remove(name);
    }

    let mut pools: BTreeSet<PoolId> = switches.iter().map(|switch| switch.after.clone()).collect();
    for name in names {
        if let Some(steered) = new.names.get(name).or_else(|| old.names.get(name)) {
            pools.extend(steered.pool_ids().cloned());
        }
    }
    pools
}

/// Returns a switch for each pool whose definition or checks have changed, and for each pair of pools between which
/// names have moved.
fn switches(old: &Config, new: &Config) -> Vec<Switch> {
    // The key is the pool before, and the pool after.
    let mut moved: BTreeMap<(Option<&PoolId>, &PoolId), Vec<DnsName>> = BTreeMap::new();
    for id in new.pools.keys() {
        if let Some(before) = MonitoredPool::new(old, id)
            && let Some(after) = MonitoredPool::new(new, id)
            && (before.pool != after.pool || !before.has_checks_of(&after))
        {
            moved.insert((Some(id), id), Vec::new());
        }
    }

    for (name, after) in new.names.iter() {
        let before = old.names.get(name);
        // A name that had no answer before cannot get worse.
        if before.is_none() && !has_static_answer(old, name) {
            continue;
        }
        let old_pool = before.map(|steered| &steered.pool);
        for pool in after.pool_ids() {
            if before.is_none_or(|steered| !steered.uses_pool(pool)) {
                moved.entry((old_pool, pool)).or_default().push(name.clone());
            }
        }
    }

    let mut switches = Vec::new();
    for ((before, after), names) in moved {
        let before = before.and_then(|id| MonitoredPool::new(old, id));
        switches.push(Switch { before, after: after.clone(), names });
    }
    switches
}

/// Returns whether a name has a static A, AAAA or CNAME record.
fn has_static_answer(config: &Config, name: &DnsName) -> bool {
    let mut records = config.zone_of(name).into_iter().flat_map(|zone| zone.records_of(name));
    records.any(|record| [rtype::A, rtype::AAAA, rtype::CNAME].contains(&record.rtype))
}

/// Returns the secondary zones, other than catalog zones, whose apex was in a primary zone in `old`.
fn new_secondary_zones(old: &Config, new: &Config) -> Vec<DnsName> {
    let mut zones = Vec::new();
    for apex in differing(&old.zones, &new.zones) {
        let is_secondary =
            new.zones.get(apex).is_some_and(|zone| zone.is_secondary() && !zone.is_catalog());
        if is_secondary && old.zone_of(apex).is_some_and(|zone| !zone.is_secondary()) {
            zones.push(apex.clone());
        }
    }
    zones
}

impl AppliedConfig {
    fn is_recent(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.at_ms) <= SUSPECT_MS
    }
}

/// A cache of the configurations that were applied within [`SUSPECT_MS`]. Reconstructing an earlier configuration is
/// expensive, so each change is examined once.
#[derive(Debug, Default)]
pub struct RecentChanges(BTreeMap<Revision, RecentChange>);

impl RecentChanges {
    pub(super) fn get(&self, revision: Revision) -> Option<&RecentChange> {
        self.0.get(&revision)
    }

    /// Returns the pools whose clients a recent configuration concerns, or `None` for any other revision.
    pub fn pools_of(&self, revision: Revision) -> Option<&BTreeSet<PoolId>> {
        Some(&self.get(revision)?.pools)
    }

    /// Adds the changes that are new in `state`, and drops the changes that are no longer recent.
    pub(super) fn update(&mut self, state: &State, now_ms: u64) {
        self.0.retain(|revision, _| {
            state.applied.at(*revision).is_some_and(|applied| applied.is_recent(now_ms))
        });

        let mut oldest_to_examine = None;
        for applied in state.applied.iter().rev().take_while(|applied| applied.is_recent(now_ms)) {
            if self.0.contains_key(&applied.revision) {
                continue;
            }
            let Ok(record) = applied.undo_record() else { return };

            // Reconstruct no configuration for a change of static records, because zones can be very large.
            if record.changes.are_only_records(&state.config) {
                let change = RecentChange {
                    changes: record.changes,
                    switches: Vec::new(),
                    pools: BTreeSet::new(),
                    secondary_zones: Vec::new(),
                };
                self.0.insert(applied.revision, change);
            } else {
                oldest_to_examine = Some(applied.revision);
            }
        }

        if let Some(oldest) = oldest_to_examine {
            self.examine_back_to(state, oldest);
        }
    }

    /// Reconstructs the configurations back to the predecessor of `oldest`, and adds the changes that the cache lacks.
    /// Stops at an entry that cannot be reverted.
    fn examine_back_to(&mut self, state: &State, oldest: Revision) {
        let mut config = (*state.config).clone();
        for applied in state.applied.iter().rev().take_while(|applied| applied.revision >= oldest) {
            let Ok(record) = applied.undo_record() else { return };
            let new = config.clone();
            if record.revert(&mut config).is_err() {
                return;
            }
            self.0
                .entry(applied.revision)
                .or_insert_with(|| RecentChange::new(record.changes, &config, &new));
        }
    }

    /// Returns the command that reverts a change. `undo` is refused if a later change touched the same objects, so the
    /// command is then a rollback to the previous configuration.
    pub(super) fn way_back(&self, state: &State, revision: Revision) -> RevertTarget {
        // A refused undo in an app prints the command that restores that app.
        let is_main_file = state.applied.at(revision).is_some_and(|applied| applied.app.is_none());
        if is_main_file && self.is_touched_later(state, revision) {
            RevertTarget::At(state.applied.before(revision))
        } else {
            RevertTarget::Undo(revision)
        }
    }

    /// Returns whether a later change that is still in effect has touched an object of the change at `revision`.
    fn is_touched_later(&self, state: &State, revision: Revision) -> bool {
        let Some(own) = self.get(revision) else { return false };
        for later in state.applied.after(revision) {
            // A change since `revision` and its undo cancel each other out.
            let is_undone = state.applied.undone_by(later.revision).is_some();
            let is_undo =
                matches!(later.past, Some(RevertTarget::Undo(undone)) if undone >= revision);
            if is_undone || is_undo {
                continue;
            }

            let Some(later) = self.get(later.revision) else { continue };
            if own.changes.all().into_iter().any(|objects| later.changes.touch(objects)) {
                return true;
            }
        }
        false
    }
}
