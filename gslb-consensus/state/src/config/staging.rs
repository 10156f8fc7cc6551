//! Large configurations, which are staged in chunks and then applied by one small command.
//!
//! ```text
//!  StageChunk --> staged, for 10 minutes of cluster time --> expires if unused
//!                    |
//!  PutStaged (names of chunks) --> delta + the current configuration = PutConfig, applied as usual
//! ```
//!
//! Staged chunks have no visible effect. Authorization and auditing happen when `PutStaged` is applied.

use super::{PutConfig, PutStaged};
use crate::config::chunker::Chunker;
use crate::config::delta;
use crate::{ChunkBytes, ChunkName, Reply, State};
use gslb_model::Config;
use gslb_model::limits::{CHUNK_BYTES_MAX, STAGED_BYTES_MAX, STAGED_CHUNKS_MAX, STAGED_MS};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Chunk sizes for staging a delta. A retry recognizes already staged chunks by their hashes.
const CHUNKS: Chunker =
    Chunker { min_len: CHUNK_BYTES_MAX / 2, average_gap: 128 << 10, max_len: CHUNK_BYTES_MAX };

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Staged(BTreeMap<ChunkName, StagedChunk>);

/// A chunk and the time at which it was last staged, in ms of cluster time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct StagedChunk {
    at_ms: u64,
    bytes: ChunkBytes,
}

impl Staged {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn bytes(&self) -> usize {
        self.0.values().map(|chunk| chunk.bytes.as_slice().len()).sum()
    }

    pub(crate) fn contains(&self, name: &ChunkName) -> bool {
        self.0.contains_key(name)
    }

    /// Returns whether a chunk is staged and has more than half of its lifetime left.
    pub fn is_fresh(&self, name: &ChunkName, now_ms: u64) -> bool {
        self.0.get(name).is_some_and(|chunk| now_ms.saturating_sub(chunk.at_ms) < STAGED_MS / 2)
    }

    /// Concatenates the given chunks, or returns `None` if any of them is not staged.
    pub(crate) fn joined(&self, names: &[ChunkName]) -> Option<Vec<u8>> {
        let bytes = |name| self.0.get(name).map(|chunk| chunk.bytes.as_slice());
        names.iter().map(bytes).collect::<Option<Vec<&[u8]>>>().map(|pieces| pieces.concat())
    }

    pub(crate) fn next_expiry(&self) -> Option<u64> {
        self.0.values().map(|chunk| chunk.at_ms.saturating_add(STAGED_MS)).min()
    }
}

/// A configuration split into the chunks to stage and the command that applies them.
#[derive(Clone, Debug)]
pub struct ChunkedConfig {
    /// The chunks, in order. The same chunk may occur more than once.
    pub chunks: Vec<ChunkBytes>,
    pub put: PutStaged,
}

impl State {
    /// Computes the delta from the current main file to that of `put` and splits it into chunks.
    pub fn chunk_config(&self, put: &PutConfig) -> ChunkedConfig {
        let main = self.declared_by(None);
        let bytes = delta::delta_by_object(&main, &put.config);
        let chunks: Vec<ChunkBytes> = CHUNKS.pieces(&bytes).map(ChunkBytes::from).collect();
        let names = chunks.iter().map(ChunkBytes::name).collect();
        let PutConfig { expect, reason, overrules, .. } = put.clone();
        let put =
            PutStaged { base: self.last_change_by(None), chunks: names, expect, reason, overrules };
        ChunkedConfig { chunks, put }
    }

    /// Stages a chunk. Staging it again extends its lifetime.
    pub(super) fn stage(&mut self, bytes: &ChunkBytes) -> Result<(), Reply> {
        let length = bytes.as_slice().len();
        if !(1..=CHUNK_BYTES_MAX).contains(&length) {
            refuse!(Invalid, "a chunk has 1 to {CHUNK_BYTES_MAX} bytes, this has {length}");
        }
        let (name, at_ms) = (bytes.name(), self.time_ms);
        let is_new = !self.staged.0.contains_key(&name);
        let is_full = self.staged.len() >= STAGED_CHUNKS_MAX
            || self.staged.bytes() + length > STAGED_BYTES_MAX;
        if is_new && is_full {
            refuse!(
                Limit,
                "{} chunks of {} MiB in all are staged, which is the most; those that nobody puts \
                 end within {} minutes",
                self.staged.len(),
                self.staged.bytes() >> 20,
                STAGED_MS / 60_000
            );
        }
        let bytes = bytes.clone();
        Arc::make_mut(&mut self.staged).0.insert(name, StagedChunk { at_ms, bytes });
        Ok(())
    }

    pub(crate) fn resolve_staged(&self, put: &PutStaged) -> Result<PutConfig, Reply> {
        let config = Arc::new(self.config_from_chunks(put)?);
        let (expect, reason, overrules) = (put.expect, put.reason.clone(), put.overrules);
        Ok(PutConfig { expect, reason, overrules, ..PutConfig::new(config) })
    }

    /// Applies the delta in the staged chunks to the current main file and returns the result.
    fn config_from_chunks(&self, put: &PutStaged) -> Result<Config, Reply> {
        if put.base != self.last_change_by(None) {
            refuse!(
                NotStaged,
                "another configuration was applied meanwhile; nothing was changed: try again"
            );
        }
        let chunk = |name| self.staged.0.get(name).map(|chunk| chunk.bytes.as_slice());
        let Some(pieces) = put.chunks.iter().map(chunk).collect::<Option<Vec<&[u8]>>>() else {
            let missing = put.chunks.iter().filter(|name| chunk(name).is_none()).count();
            refuse!(
                NotStaged,
                "{missing} of {} chunks of this configuration are not staged; nothing was changed: \
                 try again",
                put.chunks.len()
            );
        };
        match delta::apply_delta(&self.declared_by(None), pieces.into_iter()) {
            Ok(config) => Ok(config),
            Err(reason) => refuse!(Invalid, "the staged configuration cannot be read: {reason}"),
        }
    }

    /// Releases the chunks of a command that was applied or permanently refused.
    pub(crate) fn release_chunks(&mut self, chunks: &[ChunkName]) {
        let staged = Arc::make_mut(&mut self.staged);
        chunks.iter().for_each(|name| drop(staged.0.remove(name)));
    }

    /// Removes the staged chunks that have expired in cluster time.
    pub(crate) fn expire_chunks(&mut self) {
        let now = self.time_ms;
        if self.staged.next_expiry().is_some_and(|at| at <= now) {
            let stays = |chunk: &StagedChunk| chunk.at_ms.saturating_add(STAGED_MS) > now;
            Arc::make_mut(&mut self.staged).0.retain(|_, chunk| stays(chunk));
        }
    }
}
