//! The pools and zones that recent configurations replaced. [`super::suspects`] compares them with the current health.

use super::AppliedConfig;
use super::revert::RevertTarget;
use crate::config::changes::Changes;
use crate::{Revision, State};
use gslb_model::limits::SUSPECT_MS;
use gslb_model::record::rtype;
use gslb_model::{Config, DnsName, Monitor, Pool, PoolId, differing};
use std::collections::BTreeMap;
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
        let is_alike = |(old, new): (&Arc<Monitor>, &Arc<Monitor>)| {
            (&old.check, old.invert, &old.allow, old.quorum)
                == (&new.check, new.invert, &new.allow, new.quorum)
                && old.timeout_ms <= new.timeout_ms
        };
        self.monitors.len() == newer.monitors.len()
            && self.monitors.iter().zip(&newer.monitors).all(is_alike)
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
    /// The zones that became secondary zones, and whose names were answered before.
    pub(super) secondary_zones: Vec<DnsName>,
}

impl RecentChange {
    fn new(changes: Changes, old: &Config, new: &Config) -> Self {
        let mut moved: BTreeMap<(Option<&PoolId>, &PoolId), Vec<DnsName>> = BTreeMap::new();
        for id in new.pools.keys() {
            if let (Some(before), Some(after)) =
                (MonitoredPool::new(old, id), MonitoredPool::new(new, id))
                && (before.pool != after.pool || !before.has_checks_of(&after))
            {
                moved.insert((Some(id), id), Vec::new());
            }
        }
        for (name, after) in new.names.iter() {
            let before = old.names.get(name);
            let was_static = || {
                let mut records =
                    old.zone_of(name).into_iter().flat_map(|zone| zone.records_of(name));
                records.any(|record| [rtype::A, rtype::AAAA, rtype::CNAME].contains(&record.rtype))
            };
            let is_new = |pool: &&PoolId| before.map_or_else(was_static, |it| !it.uses_pool(pool));
            for pool in after.pool_ids().filter(is_new) {
                moved.entry((before.map(|it| &it.pool), pool)).or_default().push(name.clone());
            }
        }
        let switches = moved.into_iter().map(|((before, after), names)| {
            let before = before.and_then(|id| MonitoredPool::new(old, id));
            Switch { before, after: after.clone(), names }
        });
        let became_secondary = |apex: &&DnsName| {
            new.zones.get(*apex).is_some_and(|zone| zone.is_secondary() && !zone.is_catalog())
                && old.zone_of(apex).is_some_and(|zone| !zone.is_secondary())
        };
        let zones = differing(&old.zones, &new.zones).into_iter().filter(became_secondary);
        Self { changes, switches: switches.collect(), secondary_zones: zones.cloned().collect() }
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

    /// Adds the changes that are new in `state`, and drops the changes that are no longer recent.
    pub(super) fn update(&mut self, state: &State, now_ms: u64) {
        let is_recent =
            |applied: &&AppliedConfig| now_ms.saturating_sub(applied.at_ms) <= SUSPECT_MS;
        self.0.retain(|revision, _| state.applied.at(*revision).filter(is_recent).is_some());
        let mut oldest = None;
        for applied in state.applied.iter().rev().take_while(is_recent) {
            if self.0.contains_key(&applied.revision) {
                continue;
            }
            let Ok(record) = applied.undo_record() else { return };
            // Reconstruct no configuration for a change of static records, because zones can be very large.
            if record.changes.are_only_records(&state.config) {
                let (switches, secondary_zones) = (Vec::new(), Vec::new());
                let change = RecentChange { changes: record.changes, switches, secondary_zones };
                self.0.insert(applied.revision, change);
            } else {
                oldest = Some(applied.revision);
            }
        }
        let Some(oldest) = oldest else { return };
        let mut config = (*state.config).clone();
        for applied in state.applied.iter().rev().take_while(|applied| applied.revision >= oldest) {
            let (new, Ok(record)) = (config.clone(), applied.undo_record()) else { return };
            if record.revert(&mut config).is_err() {
                return;
            }
            let examine = || RecentChange::new(record.changes, &config, &new);
            self.0.entry(applied.revision).or_insert_with(examine);
        }
    }

    /// Returns the command that reverts a change. `undo` is refused if a later change touched the same objects, so the
    /// command is then a rollback to the previous configuration.
    pub(super) fn way_back(&self, state: &State, revision: Revision) -> RevertTarget {
        let is_in_effect = |later: &&AppliedConfig| {
            state.applied.undone_by(later.revision).is_none()
                && !matches!(later.past, Some(RevertTarget::Undo(undone)) if undone >= revision)
        };
        let own: Vec<_> =
            self.get(revision).into_iter().flat_map(|own| own.changes.all()).collect();
        let later = state.applied.after(revision).filter(is_in_effect);
        let is_touched = later
            .filter_map(|later| self.get(later.revision))
            .any(|later| own.iter().any(|objects| later.changes.touch(objects)));
        // A refused undo in an app prints the command that restores that app.
        match is_touched && state.applied.at(revision).is_some_and(|applied| applied.app.is_none())
        {
            true => RevertTarget::At(state.applied.before(revision)),
            false => RevertTarget::Undo(revision),
        }
    }
}
