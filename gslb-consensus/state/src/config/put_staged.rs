//! Replaces the whole configuration from staged chunks.

use crate::command::change::{Change, Sender};
use crate::{ChunkName, Generation, Reply, State};
use serde::{Deserialize, Serialize};

/// Replaces the configuration by applying the delta in the staged chunks to the current configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutStaged {
    /// Log index at which the base configuration of the delta last changed.
    pub base: u64,
    pub chunks: Vec<ChunkName>,
    /// If set, the command is refused unless the configuration last changed at this log index.
    pub expect: Option<u64>,
    /// The reason for the audit trail. Empty if none was given.
    pub reason: String,
    /// Whether to bypass safety rules.
    pub overrules: bool,
}

impl Change for PutStaged {
    fn summary(&self, _: Generation) -> String {
        format!("apply what {} chunks hold", self.chunks.len())
    }

    fn apply(&self, _: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        refuse!(Invalid, "a configuration that is staged or from the history is put by itself")
    }
}
