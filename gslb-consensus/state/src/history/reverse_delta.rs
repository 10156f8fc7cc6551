//! The reverse delta, which turns a configuration back into its predecessor.

use super::dropped::DroppedSettings;
use super::summary::summarize;
use crate::config::changes::Changes;
use crate::config::delta;
use crate::formats::released::codec::{append, write};
use crate::formats::{Encoding, oldest};
use crate::traffic::WeightExpiries;
use crate::{ChunkBytes, OldFeature, State};
use gslb_model::Config;

/// The data needed to undo one applied configuration. Its encoding is part of the replicated state and may change only
/// with a new format generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct UndoRecord {
    pub(super) changes: Changes,
    pub(super) ended: DroppedSettings,
    /// A delta that restores the old versions of the changed and removed objects. It must be applied to the new
    /// versions of the changed objects.
    delta: ChunkBytes,
}

/// The data of an [`UndoRecord`] that depends only on the old and the new configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReverseDelta {
    pub(super) changes: Changes,
    packed_changes: Vec<u8>,
    delta: ChunkBytes,
    summary: String,
}

impl ReverseDelta {
    pub(crate) fn new(old: &Config, new: &Config) -> Self {
        let changes = Changes::new(old, new);
        let delta = delta::delta(&changes.changed.extract_from(new), &changes.old_objects(old));
        let packed_changes = append(&changes, Vec::new());
        let summary = summarize(&changes, Some((old, new)));
        Self { changes, packed_changes, delta: delta.as_slice().into(), summary }
    }

    /// Returns the encoded [`UndoRecord`] that reverts `after` to `before`. From format generation 15 on, the summary of
    /// the change and the expiries of the dropped weights follow the record. Older versions ignore these trailing bytes.
    pub(super) fn pack(&self, before: &State, after: &State) -> ChunkBytes {
        self.pack_with(DroppedSettings::new(before, after), after.has(OldFeature::ChangeSummaries))
    }

    /// Encodes the record in the oldest encoding that can hold it. In the released encoding, the summary and the
    /// expiries follow the record only with `has_summary`.
    fn pack_with(&self, ended: DroppedSettings, has_summary: bool) -> ChunkBytes {
        let record = ((&self.changes, &ended, &self.delta), &self.summary);
        let bytes = oldest(&record, |_, bytes| {
            // The released layout of `DroppedSettings` has no expiries, so they come last.
            let mut ended = ended.clone();
            let expiries = std::mem::take(&mut ended.weight_expiries);
            bytes.extend(&self.packed_changes);
            write(&(&ended, &self.delta), bytes)?;

            if has_summary {
                write(&self.summary, bytes)?;
                if !expiries.is_empty() {
                    write(&expiries, bytes)?;
                }
            }
            Ok(())
        });
        bytes.as_slice().into()
    }
}

/// Reads the summary from the result of [`ReverseDelta::pack`], without copying the delta. For a record without a
/// summary, lists the changed objects.
pub(super) fn unpack_summary(bytes: &ChunkBytes) -> Option<String> {
    let (encoding, mut rest) = Encoding::detect(bytes.as_slice());
    let (changes, _, _): (Changes, DroppedSettings, &[u8]) = encoding.take(&mut rest).ok()?;
    Some(encoding.take(&mut rest).unwrap_or_else(|_| summarize(&changes, None)))
}

impl UndoRecord {
    /// Reads the result of [`ReverseDelta::pack`].
    pub(super) fn unpack(bytes: &ChunkBytes) -> Result<Self, String> {
        let (encoding, mut rest) = Encoding::detect(bytes.as_slice());
        let (changes, ended, delta) = encoding.take(&mut rest).map_err(|error| error.message)?;
        let mut record = Self { changes, ended, delta };

        // In the released encoding, the expiries follow the summary.
        if let Ok((_summary, expiries)) = postcard::from_bytes::<(&str, WeightExpiries)>(rest) {
            record.ended.weight_expiries = expiries;
        }
        Ok(record)
    }

    /// Reverts `config` to its predecessor. `config` must be exactly the configuration that was applied.
    pub(super) fn revert(&self, config: &mut Config) -> Result<(), String> {
        let changed = self.changes.changed.extract_from(config);
        let delta = std::iter::once(self.delta.as_slice());
        let previous = delta::apply_delta(&changed, delta).map_err(|error| error.to_string())?;
        for objects in self.changes.all() {
            objects.copy(&previous, config);
        }
        Ok(())
    }
}
