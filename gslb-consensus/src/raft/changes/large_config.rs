//! Commits a large configuration in chunks. The node checks the configuration in a dry run (`trial` below), splits it
//! into chunks (`cut`) and stages each chunk in the replicated state. One final command then applies all chunks
//! atomically.
//!
//! ```text
//!  newest state -> trial -> cut -> StageChunk for each chunk not yet staged, a few at a time
//!       ^                               |
//!       +--- the base config changed ---+-> prepare -> PutStaged -> Reply
//! ```
//!
//! The configuration has no effect until the final `PutStaged` command. If an attempt is interrupted, the next attempt
//! from any node can reuse its staged chunks. Unused chunks expire automatically.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};

use super::propose::Origin;
use crate::background::{Priority, compute};
use crate::raft::core::Core;
use crate::raft::errors::{ProposeError, ReadError};
use gslb_model::Config;
use gslb_model::limits::CHUNK_BYTES_MAX;
use gslb_state::command::{PutConfig, StageChunk};
use gslb_state::{
    ApplyDetails, ChunkBytes, ChunkedConfig, Command, Proposal, RefusalCode, Reply, State,
};

/// Maximum number of chunks that are being committed at once. Together they fill a connection's HTTP/2 window.
const MAX_CHUNKS_IN_FLIGHT: usize = 4;

/// Maximum number of attempts to commit a configuration. If another configuration was applied during an attempt, the
/// next attempt computes new chunks.
const MAX_ATTEMPTS: usize = 5;

/// Minimum timeout for the final `PutStaged` command. It is long because the leader repeats the configuration's dry run
/// if another node did the first dry run.
const FINAL_COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

impl Core {
    /// Commits a configuration in chunks. The timeout `within` applies separately to each command.
    pub(crate) async fn propose_in_chunks(
        self: &Arc<Self>,
        put: PutConfig,
        details: ApplyDetails,
        origin: Origin,
        within: Duration,
    ) -> Result<Reply, ProposeError> {
        // Stage one configuration at a time, because each configuration is encoded as a difference from the previous
        // configuration.
        let turn =
            tokio::time::timeout(within.max(FINAL_COMMAND_TIMEOUT), self.staging.acquire()).await;
        let Ok(Ok(_turn)) = turn else { return Err(ProposeError::Busy) };
        let mut last = Err(ProposeError::NoLeader);
        for attempt in 0..MAX_ATTEMPTS {
            let state = self
                .read_newest()
                .await
                .map_err(|error| self.read_error_to_propose_error(&error))?;
            if let Some(reply) = state.sessions.cached_reply(origin.client, origin.seq) {
                return Ok(reply.clone());
            }
            let cut = match self.try_and_cut(&state, &put, &details).await? {
                Ok(cut) => cut,
                Err(refused) => return Ok(refused),
            };
            // Skip already staged chunks only in the first attempt. Cluster time in the state may lag, so a chunk that
            // looks staged may have expired.
            let is_staged = |chunk: &ChunkBytes| {
                attempt == 0 && state.staged.is_fresh(&chunk.name(), self.now_ms())
            };
            let (mut chunks, mut seen) = (cut.chunks, BTreeSet::new());
            chunks.retain(|chunk| seen.insert(chunk.name()) && !is_staged(chunk));
            if let Some(refused) = self.stage(chunks, within).await? {
                return Ok(refused);
            }
            let proposal =
                Proposal { details: details.clone(), ..Command::PutStaged(cut.put).into() };
            last = self.propose(proposal, origin.clone(), within.max(FINAL_COMMAND_TIMEOUT)).await;
            if !is_not_staged(&last) {
                break;
            }
        }
        last
    }

    /// Checks a configuration in a dry run and splits it into chunks. Uses a background thread, so that Raft's timers
    /// are not delayed.
    async fn try_and_cut(
        &self,
        state: &Arc<State>,
        put: &PutConfig,
        details: &ApplyDetails,
    ) -> Result<Result<ChunkedConfig, Reply>, ProposeError> {
        let (state, put, gate) = (Arc::clone(state), put.clone(), self.gate.clone());
        let details = details.clone();
        let work = move || {
            if let Some(gate) = gate {
                gate(&state, &Proposal { details, ..Command::PutConfig(put.clone()).into() })?;
            }
            Ok(state.chunk_config(&put))
        };
        let done = compute(Priority::Low, work).await;
        let done = done.map_err(|error| ProposeError::Stopped { reason: error.to_string() })?;
        if let Ok(cut) = &done {
            *self.last_tried.lock() = Some(cut.put.clone());
        }
        Ok(done)
    }

    /// Stages the chunks. Returns the first refusal, if any.
    async fn stage(
        self: &Arc<Self>,
        chunks: Vec<ChunkBytes>,
        within: Duration,
    ) -> Result<Option<Reply>, ProposeError> {
        let actor = self.actor();
        let staged = stream::iter(chunks).map(|bytes| {
            let command = Command::StageChunk(StageChunk { bytes });
            self.propose(command, Origin::new(&actor), within)
        });
        let mut staged = staged.buffer_unordered(MAX_CHUNKS_IN_FLIGHT);
        while let Some(reply) = staged.next().await {
            match reply {
                Ok(Reply::Done { .. }) => {}
                Ok(refused) => return Ok(Some(refused)),
                // Report an unknown outcome as `NoLeader`, which means that nothing changed. That is safe, because
                // staged chunks have no visible effect.
                Err(ProposeError::Unknown { .. }) => return Err(ProposeError::NoLeader),
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Returns whether a configuration can be sent in chunks. This node must be a member, and all members must support
    /// the configuration. Otherwise the configuration is sent as one command.
    pub(crate) fn may_stage(&self, put: &Proposal) -> bool {
        self.observer.is_none() && put.is_known_in(self.view.state().generation)
    }

    fn read_error_to_propose_error(&self, error: &ReadError) -> ProposeError {
        match error {
            ReadError::Stopped => {
                ProposeError::Stopped { reason: "it is starting or stopping".to_owned() }
            }
            ReadError::NoLeader { .. } if self.has_lost_quorum() => ProposeError::NoQuorum {
                leader: self.metrics().and_then(|metrics| metrics.current_leader),
            },
            ReadError::NoLeader { .. } => ProposeError::NoLeader,
        }
    }

    /// Returns whether `command` applies the staged configuration that this node last checked in a dry run. If so, the
    /// dry run need not be repeated.
    pub(crate) fn has_tried(&self, command: &Command) -> bool {
        let tried = self.last_tried.lock();
        matches!((command, &*tried), (Command::PutStaged(put), Some(tried)) if put == tried)
    }
}

/// Lower bound on the encoded size of a steered name or an endpoint, in bytes. It covers the object's name, the name of
/// one object that it refers to, and the other fields.
const OBJECT_BYTES_MIN: usize = 50;

/// Returns whether a configuration exceeds the chunk size, so that it should not be sent as one command.
pub(crate) fn is_large(config: &Config) -> bool {
    let zones = config.zones.values().map(|zone| zone.stored_records().packed().len());
    // Check a cheap lower bound on the size first, to avoid encoding a configuration that has many objects.
    let objects = (config.names.len() + config.endpoints().count()) * OBJECT_BYTES_MIN;
    zones.sum::<usize>() + objects > CHUNK_BYTES_MAX
        || postcard::to_slice(config, &mut vec![0; CHUNK_BYTES_MAX]).is_err()
}

fn is_not_staged(answer: &Result<Reply, ProposeError>) -> bool {
    matches!(answer, Ok(Reply::Refused { code: RefusalCode::NotStaged, .. }))
}
