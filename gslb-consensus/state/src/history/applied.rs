//! The applied configurations that are kept, and what each of them was.

use super::back::{Back, ReverseDelta};
use super::revert::Past;
use crate::command::PutConfig;
use crate::config::changes::Objects;
use crate::{ChunkBytes, Generation, Revision, State};
use gslb_model::limits::{APPLIED_BYTES_MAX, APPLIED_MAX};
use gslb_model::{Config, Monitor};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedConfig {
    pub revision: Revision,
    pub at_ms: u64,
    pub actor: String,
    pub reason: String,
    /// What it was made from, if not from a file.
    pub past: Option<Past>,
    pub added: u32,
    pub changed: u32,
    pub removed: u32,
    back: ChunkBytes,
}

impl AppliedConfig {
    /// What ended by it, in words.
    pub fn ended(&self) -> Vec<String> {
        self.back().map(|back| back.ended.told()).unwrap_or_default()
    }

    pub(super) fn back(&self) -> Result<Back, String> {
        Back::unpack(&self.back).map_err(|why| format!("what {} changed: {why}", self.revision))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedConfigs {
    /// Where the configuration before the oldest of them was applied.
    since: Revision,
    entries: VecDeque<Arc<AppliedConfig>>,
}

impl AppliedConfigs {
    /// All of them, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &AppliedConfig> {
        self.entries.iter().map(AsRef::as_ref)
    }

    pub fn at(&self, revision: Revision) -> Option<&AppliedConfig> {
        self.iter().find(|applied| applied.revision == revision)
    }

    /// The oldest revision of which the configuration is known.
    pub fn since(&self) -> Revision {
        self.since
    }

    /// Where the configuration was applied that one replaced.
    pub(super) fn before(&self, revision: Revision) -> Revision {
        let before = self.iter().rev().find(|applied| applied.revision < revision);
        before.map_or(self.since, |applied| applied.revision)
    }

    /// The newest that was neither taken back nor takes another one back.
    pub fn newest_standing(&self) -> Option<&AppliedConfig> {
        let mut taken_back = Vec::new();
        self.iter().rev().find(|applied| {
            let stands = !taken_back.contains(&applied.revision);
            match applied.past {
                Some(Past::Undo(other)) => {
                    taken_back.extend(stands.then_some(other));
                    false
                }
                Some(Past::At(_)) | None => stands,
            }
        })
    }

    /// Who took one back, if that was not taken back in turn.
    pub fn undone_by(&self, revision: Revision) -> Option<&AppliedConfig> {
        let undo = self.iter().rev().find(|by| by.past == Some(Past::Undo(revision)))?;
        self.undone_by(undo.revision).is_none().then_some(undo)
    }

    /// Those behind a revision, the newest first.
    pub(super) fn after(&self, revision: Revision) -> impl Iterator<Item = &AppliedConfig> {
        self.iter().rev().take_while(move |applied| applied.revision > revision)
    }

    /// Adds one; beyond the bounds the oldest go, and never this one: the last apply can be taken back.
    fn push(&mut self, applied: AppliedConfig) {
        self.entries.push_back(Arc::new(applied));
        let mut bytes: usize = self.iter().map(|of| of.back.as_slice().len()).sum();
        while self.entries.len() > APPLIED_MAX
            || (bytes > APPLIED_BYTES_MAX && self.entries.len() > 1)
        {
            let Some(oldest) = self.entries.pop_front() else { return };
            bytes -= oldest.back.as_slice().len();
            self.since = oldest.revision;
        }
    }
}

impl State {
    /// Whether applied configurations are kept: members of the version before would not have them.
    pub fn keeps_applied(&self) -> bool {
        self.generation >= Generation::THIRTEENTH
    }

    /// Takes down that a configuration was put over that of the state `before`.
    pub(crate) fn keep_applied(
        &mut self,
        before: &Self,
        put: &PutConfig,
        reverse: &ReverseDelta,
        actor: &str,
    ) {
        if !self.keeps_applied() {
            return;
        }
        // A configuration has far fewer objects.
        let count = |objects: &Objects| u32::try_from(objects.len()).unwrap_or(u32::MAX);
        let applied = AppliedConfig {
            revision: self.revision(),
            at_ms: self.time_ms,
            actor: actor.to_owned(),
            reason: put.reason.clone(),
            past: put.past,
            added: count(&reverse.changes.added),
            changed: count(&reverse.changes.changed),
            removed: count(&reverse.changes.removed),
            back: reverse.pack(before, self),
        };
        self.note_replaced(&before.config, &reverse.changes);
        let applies = Arc::make_mut(&mut self.applied);
        if applies.entries.is_empty() {
            applies.since = Revision { history: self.history, index: before.config_index };
        }
        applies.push(applied);
    }

    pub fn config_at(&self, revision: Revision) -> Result<Config, String> {
        let (since, now) = (self.applied.since, self.revision());
        if self.applied.entries.is_empty() {
            return Err("no applied configuration is kept yet".to_owned());
        }
        if revision > now {
            return Err(format!("there is no revision {revision} yet: this is {now}"));
        }
        let is_listed = || revision == since || self.applied.at(revision).is_some();
        if revision < since || (revision.history != self.history && !is_listed()) {
            return Err(format!(
                "the configuration of revision {revision} is not kept; the oldest is that of {since}: \
                 gslbctl history lists them"
            ));
        }
        self.walked_back_to(revision)
    }

    /// Shows the configurations that were replaced since a time, newest first, each with when it was.
    pub(crate) fn replaced_since(&self, at_ms: u64, mut show: impl FnMut(u64, &Config)) {
        let mut config = (*self.config).clone();
        for applied in self.applied.iter().rev().take_while(|of| of.at_ms >= at_ms) {
            if applied.back().and_then(|back| back.step(&mut config)).is_err() {
                return;
            }
            show(applied.at_ms, &config);
        }
    }

    /// Whether a monitor as it was before one of the kept configurations is as asked.
    pub fn had_monitor(&self, is_one: impl Fn(&Monitor) -> bool) -> bool {
        let backs: Result<Vec<Back>, String> =
            self.applied.iter().rev().map(AppliedConfig::back).collect();
        // What cannot be read may hold anything.
        let Ok(backs) = backs else { return true };
        let Some(last) = backs.iter().rposition(|back| back.changes.has_old_monitors()) else {
            return false;
        };
        let mut config = (*self.config).clone();
        backs.iter().take(last + 1).any(|back| {
            back.step(&mut config).is_err()
                || config.monitors.values().any(|monitor| is_one(monitor))
        })
    }

    /// The configuration behind all that applied up to a revision.
    pub(super) fn walked_back_to(&self, revision: Revision) -> Result<Config, String> {
        let mut config = (*self.config).clone();
        for applied in self.applied.after(revision) {
            applied.back()?.step(&mut config)?;
        }
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds one that takes so many bytes; gives the revisions that are kept, and since when all is known.
    fn push(applies: &mut AppliedConfigs, index: u64, bytes: usize) -> (Vec<u64>, u64) {
        applies.push(AppliedConfig {
            revision: Revision { history: 0, index },
            at_ms: 0,
            actor: String::new(),
            reason: String::new(),
            past: None,
            added: 0,
            changed: 0,
            removed: 0,
            back: vec![0; bytes].as_slice().into(),
        });
        (applies.iter().map(|of| of.revision.index).collect(), applies.since.index)
    }

    #[test]
    fn the_bytes_are_bounded_and_the_newest_is_kept_whatever_it_takes() {
        let mut applies = AppliedConfigs::default();
        let half = APPLIED_BYTES_MAX / 2;
        assert_eq!(push(&mut applies, 1, half), (vec![1], 0));
        assert_eq!(push(&mut applies, 2, half), (vec![1, 2], 0));
        assert_eq!(push(&mut applies, 3, 1), (vec![2, 3], 1));
        assert_eq!(push(&mut applies, 4, APPLIED_BYTES_MAX + 1), (vec![4], 3));
        assert_eq!(push(&mut applies, 5, 0), (vec![5], 4));
    }
}
