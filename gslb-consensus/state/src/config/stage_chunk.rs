//! Stages a chunk of a large configuration.

use crate::command::change::{Change, Sender};
use crate::{ChunkBytes, Generation, Reply, State};
use serde::{Deserialize, Serialize};

/// Stages a chunk for a later command that refers to it. The reply is not cached for retries, because staging a chunk
/// again only extends its lifetime.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageChunk {
    pub bytes: ChunkBytes,
}

impl Change for StageChunk {
    fn summary(&self, _: Generation) -> String {
        format!("stage {:?}", self.bytes)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.stage(&self.bytes)?;
        Ok(None)
    }
}
