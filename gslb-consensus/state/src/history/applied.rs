//! The history of applied configurations.

use super::reverse_delta::{ReverseDelta, UndoRecord, unpack_summary};
use super::revert::RevertTarget;
use crate::command::PutConfig;
use crate::config::changes::Objects;
use crate::formats::optional;
use crate::{ChunkBytes, OldFeature, Revision, State};
use gslb_model::apps::Owners;
use gslb_model::limits::{
    APP_APPLIED_BYTES_MAX, APP_APPLIED_MAX, APPLIED_BYTES_MAX, APPLIED_MAX,
    REMOVED_APPS_APPLIED_MAX,
};
use gslb_model::{AppId, Config, Monitor};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

/// Maximum number of exports in [`AppliedConfig::matched_by`].
const MATCHED_MAX: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedConfig {
    pub revision: Revision,
    pub at_ms: u64,
    pub actor: String,
    pub reason: String,
    /// The undo or rollback that produced this configuration. `None` if it came from a file.
    pub past: Option<RevertTarget>,
    pub added: u32,
    pub changed: u32,
    pub removed: u32,
    /// The encoded [`UndoRecord`].
    back: ChunkBytes,
    /// The app whose objects changed. `None` for the main file.
    #[serde(with = "optional")]
    pub app: Option<AppId>,
    /// Whether objects changed their owner. Each affected owner then has an entry with this revision. If only
    /// static records moved, the app's entry lacks this flag, and can be undone.
    #[serde(with = "optional")]
    pub is_adoption: bool,
    /// The revision from which the applied file was exported. Recorded from format generation 21 on.
    #[serde(with = "optional")]
    pub exported: Option<Revision>,
    /// The exports that were applied without changes while this configuration was the newest of its owner, oldest
    /// first. Recorded from format generation 21 on.
    #[serde(with = "optional")]
    pub matched_by: VecDeque<AppliedExport>,
}

/// An exported file, and the user who applied it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedExport {
    pub actor: String,
    pub exported: Revision,
}

impl AppliedConfig {
    /// Describes in one line what this configuration changed.
    pub fn summary(&self) -> String {
        unpack_summary(&self.back).unwrap_or_default()
    }

    /// Describes the overrides and runtime weights that this configuration removed.
    pub fn ended(&self) -> Vec<String> {
        self.undo_record().map(|record| record.ended.describe()).unwrap_or_default()
    }

    pub(super) fn undo_record(&self) -> Result<UndoRecord, String> {
        UndoRecord::unpack(&self.back)
            .map_err(|reason| format!("what {} changed: {reason}", self.revision))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedConfigs {
    /// Revision of the configuration that preceded the oldest entry of the main file.
    since: Revision,
    entries: VecDeque<Arc<AppliedConfig>>,
}

impl AppliedConfigs {
    /// Iterates over the entries, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &AppliedConfig> + Clone {
        self.entries.iter().map(AsRef::as_ref)
    }

    pub fn at(&self, revision: Revision) -> Option<&AppliedConfig> {
        self.iter().rfind(|applied| applied.revision == revision)
    }

    /// Returns the history of an app, or of the main file for `None`.
    pub fn of(&self, owner: Option<&AppId>) -> Self {
        let own = self.entries.iter().filter(|applied| applied.app.as_ref() == owner);
        let entries: VecDeque<_> = own.cloned().collect();

        // `since` belongs to the main file. The history of an app starts just before its oldest entry.
        let mut since = self.since;
        if owner.is_some()
            && let Some(oldest) = entries.front()
        {
            since = Revision { index: oldest.revision.index.saturating_sub(1), ..oldest.revision };
        }
        Self { since, entries }
    }

    /// Returns the oldest revision whose configuration can be reconstructed.
    pub fn since(&self) -> Revision {
        self.since
    }

    /// Returns the revision of the configuration that was replaced at `revision`.
    pub(super) fn before(&self, revision: Revision) -> Revision {
        let before = self.iter().rev().find(|applied| applied.revision < revision);
        before.map_or(self.since, |applied| applied.revision)
    }

    /// Returns the newest entry that is not an undo and has not been undone.
    pub fn newest_in_effect(&self) -> Option<&AppliedConfig> {
        let mut undone = Vec::new();
        for applied in self.iter().rev() {
            // This also skips an undo that was itself undone, so that its target stays in effect.
            if undone.contains(&applied.revision) {
                continue;
            }
            match applied.past {
                Some(RevertTarget::Undo(target)) => undone.push(target),
                Some(RevertTarget::At(_)) | None => return Some(applied),
            }
        }
        None
    }

    /// Returns the entry that undid `revision`, unless that undo was itself undone.
    pub fn undone_by(&self, revision: Revision) -> Option<&AppliedConfig> {
        let undo = self.iter().rev().find(|by| by.past == Some(RevertTarget::Undo(revision)))?;
        self.undone_by(undo.revision).is_none().then_some(undo)
    }

    /// Returns the entries after `revision`, newest first.
    pub(super) fn after(&self, revision: Revision) -> impl Iterator<Item = &AppliedConfig> {
        self.iter().rev().take_while(move |applied| applied.revision > revision)
    }

    /// Adds an entry and evicts the oldest entries of its owner beyond the limits. The new entry is always kept, so that
    /// the last apply can be undone. So are the entries from `unconfirmed` on, which its rollback needs.
    fn push(&mut self, applied: AppliedConfig, unconfirmed: Option<Revision>) {
        let owner = applied.app.clone();
        let (count_max, bytes_max) = match owner {
            Some(_) => (APP_APPLIED_MAX, APP_APPLIED_BYTES_MAX),
            None => (APPLIED_MAX, APPLIED_BYTES_MAX),
        };
        self.entries.push_back(Arc::new(applied));

        let own = self.iter().filter(|entry| entry.app == owner);
        let mut count = own.clone().count();
        let mut bytes: usize = own.map(|entry| entry.back.as_slice().len()).sum();

        self.entries.retain(|entry| {
            let exceeds_limits = count > count_max || (bytes > bytes_max && count > 1);
            let is_needed = unconfirmed.is_some_and(|revision| entry.revision >= revision);
            if entry.app != owner || !exceeds_limits || is_needed {
                return true;
            }

            count -= 1;
            bytes -= entry.back.as_slice().len();
            if owner.is_none() {
                self.since = entry.revision;
            }
            false
        });
    }

    /// Evicts the oldest entries of removed apps beyond their shared limit. An app whose removal may still be rolled
    /// back does not count as removed.
    fn forget_removed_apps(&mut self, owners: &Owners, awaits_rollback: impl Fn(&AppId) -> bool) {
        let apps = owners.apps();
        let is_removed = |entry: &AppliedConfig| {
            entry.app.as_ref().is_some_and(|app| !apps.contains(app) && !awaits_rollback(app))
        };
        let mut count = self.iter().filter(|entry| is_removed(entry)).count();

        self.entries.retain(|entry| {
            if count <= REMOVED_APPS_APPLIED_MAX || !is_removed(entry) {
                return true;
            }
            count -= 1;
            false
        });
    }
}

/// Returns the number of objects. It never saturates, because a configuration has far fewer than `u32::MAX` objects.
fn object_count(objects: &Objects) -> u32 {
    u32::try_from(objects.len()).unwrap_or(u32::MAX)
}

impl State {
    /// Adds a history entry for the configuration that was just applied. `before` is the state with the previous
    /// configuration.
    pub(crate) fn record_applied(
        &mut self,
        before: &Self,
        put: &PutConfig,
        owner: Option<&AppId>,
        reverse: &ReverseDelta,
        actor: &str,
    ) {
        if !self.has(OldFeature::Undo) {
            return;
        }

        let moves_objects = put.ownership.as_ref().is_some_and(|ownership| ownership.moves_objects);
        let applied = AppliedConfig {
            revision: self.revision(),
            at_ms: self.time_ms,
            actor: actor.to_owned(),
            reason: put.reason.clone(),
            past: put.past,
            added: object_count(&reverse.changes.added),
            changed: object_count(&reverse.changes.changed),
            removed: object_count(&reverse.changes.removed),
            back: reverse.pack(before, self),
            app: owner.cloned(),
            is_adoption: owner != put.app() || moves_objects,
            exported: None,
            matched_by: VecDeque::new(),
        };
        self.note_replaced(&before.config, &reverse.changes);

        let unconfirmed = self.pending_rollback_of(owner).map(|pending| pending.revision);
        let history = Arc::make_mut(&mut self.applied);
        if history.entries.is_empty() {
            history.since = Revision { history: self.history, index: before.config_index };
        }
        history.push(applied, unconfirmed);

        if owner.is_some_and(|app| !self.apps.owners.has(app)) {
            history.forget_removed_apps(&self.apps.owners, |app| {
                self.apps.rollbacks.contains_key(app)
            });
        }
    }

    /// Records the export from which the file that was just applied came. An apply that changed nothing has no entry,
    /// so the entry that its file matched records it.
    pub(crate) fn record_export(&mut self, owner: Option<&AppId>, actor: &str, exported: Revision) {
        let revision = self.revision();
        let entries = &mut Arc::make_mut(&mut self.applied).entries;
        let Some(newest) = entries.iter_mut().rfind(|entry| entry.app.as_ref() == owner) else {
            return;
        };
        if newest.revision == revision {
            Arc::make_mut(newest).exported = Some(exported);
            return;
        }

        let export = AppliedExport { actor: actor.to_owned(), exported };
        if !newest.matched_by.contains(&export) {
            let matched_by = &mut Arc::make_mut(newest).matched_by;
            if matched_by.len() == MATCHED_MAX {
                matched_by.pop_front();
            }
            matched_by.push_back(export);
        }
    }

    /// Reconstructs the configuration that was in effect at `revision`. Returns the reason if that is impossible.
    pub fn config_at(&self, revision: Revision) -> Result<Config, String> {
        let since = self.applied.since;
        let now = self.revision();
        if self.applied.entries.is_empty() {
            return Err("no applied configuration is kept yet".to_owned());
        }
        if revision > now {
            return Err(format!("there is no revision {revision} yet: this is {now}"));
        }

        // A revision of another history is valid only if it is listed.
        let is_known = revision.history == self.history
            || revision == since
            || self.applied.at(revision).is_some();
        if revision < since || !is_known {
            return Err(format!(
                "the configuration of revision {revision} is not kept; the oldest is that of {since}: \
                 gslbctl history lists them"
            ));
        }
        self.walked_back_to(revision)
    }

    /// Calls `visit` for each configuration that was replaced since `at_ms`, newest first. Passes the configuration and
    /// the time of its replacement.
    pub(crate) fn replaced_since(&self, at_ms: u64, mut visit: impl FnMut(u64, &Config)) {
        let mut config = (*self.config).clone();
        for applied in self.applied.iter().rev().take_while(|entry| entry.at_ms >= at_ms) {
            if applied.undo_record().and_then(|back| back.revert(&mut config)).is_err() {
                return;
            }
            visit(applied.at_ms, &config);
        }
    }

    /// Returns whether any monitor of an earlier configuration in the history satisfies `predicate`. The search goes
    /// back to the oldest entry that changed or removed a monitor, so the result is `false` without such an entry.
    /// Returns `true` if an entry is unreadable, because it could contain a matching monitor.
    pub fn had_monitor(&self, predicate: impl Fn(&Monitor) -> bool) -> bool {
        let records: Result<Vec<UndoRecord>, String> =
            self.applied.iter().rev().map(AppliedConfig::undo_record).collect();
        let Ok(records) = records else { return true };
        let Some(oldest) = records.iter().rposition(|record| record.changes.has_old_monitors())
        else {
            return false;
        };

        let mut config = (*self.config).clone();
        for record in records.iter().take(oldest + 1) {
            if record.revert(&mut config).is_err()
                || config.monitors.values().any(|monitor| predicate(monitor))
            {
                return true;
            }
        }
        false
    }

    /// Reconstructs the configuration at `revision` by reverting all later entries.
    pub(super) fn walked_back_to(&self, revision: Revision) -> Result<Config, String> {
        let mut config = (*self.config).clone();
        for applied in self.applied.after(revision) {
            applied.undo_record()?.revert(&mut config)?;
        }
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds an entry of `bytes` bytes. Returns the retained log indexes and the oldest index that can be reconstructed.
    fn push(history: &mut AppliedConfigs, index: u64, bytes: usize) -> (Vec<u64>, u64) {
        let applied = AppliedConfig {
            revision: Revision { history: 0, index },
            at_ms: 0,
            actor: String::new(),
            reason: String::new(),
            past: None,
            added: 0,
            changed: 0,
            removed: 0,
            back: vec![0; bytes].as_slice().into(),
            app: None,
            is_adoption: false,
            exported: None,
            matched_by: VecDeque::new(),
        };
        history.push(applied, None);
        (history.iter().map(|entry| entry.revision.index).collect(), history.since.index)
    }

    #[test]
    fn entry_keeps_the_newest_exports_that_matched_it() {
        let mut state = State { index: 99, ..State::default() };
        push(Arc::make_mut(&mut state.applied), 1, 0);
        for index in [0].into_iter().chain(0..=MATCHED_MAX as u64) {
            state.record_export(None, "ci", Revision { history: 0, index });
            let matched = &state.applied.entries[0].matched_by;
            assert_eq!(matched.len(), MATCHED_MAX.min(index as usize + 1));
            assert_eq!(matched.back().unwrap().exported.index, index);
        }
    }

    #[test]
    fn history_size_is_bounded_but_keeps_newest() {
        let mut history = AppliedConfigs::default();
        let half = APPLIED_BYTES_MAX / 2;
        assert_eq!(push(&mut history, 1, half), (vec![1], 0));
        assert_eq!(push(&mut history, 2, half), (vec![1, 2], 0));
        assert_eq!(push(&mut history, 3, 1), (vec![2, 3], 1));
        assert_eq!(push(&mut history, 4, APPLIED_BYTES_MAX + 1), (vec![4], 3));
        assert_eq!(push(&mut history, 5, 0), (vec![5], 4));
    }
}
