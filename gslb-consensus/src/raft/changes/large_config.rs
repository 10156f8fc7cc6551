//! Logs a large configuration: dry run, split, stage chunk by chunk, then apply at once.
//!
//! ```text
//!  newest state -> trial -> cut -> StageChunk, those that are not staged yet, a few at a time
//!       ^                               |
//!       +--- another one was applied ---+-> prepare -> PutStaged -> Reply
//! ```
//!
//! Until the last command nothing of it shows. What was staged when an attempt breaks off is there for
//! the next one, from any node, and ends by itself.

use gslb_sync::IgnorePoison;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};

use super::propose::Origin;
use crate::background::in_low_priority;
use crate::raft::core::Core;
use crate::raft::errors::{ProposeError, ReadError};
use gslb_model::Config;
use gslb_model::limits::CHUNK_BYTES_MAX;
use gslb_state::command::{PutConfig, StageChunk};
use gslb_state::{ChunkBytes, Command, CutConfig, Proposal, RefusalCode, Reply, State};

/// How many chunks are on their way at once: a follower that lags by them is no later than by one message.
const AT_ONCE: usize = 4;

/// How often a configuration is cut anew because another one came between.
const TRIES: usize = 5;

/// How long the last command may take at least: the leader tries what it has not tried itself.
const PUT: Duration = Duration::from_secs(60);

impl Core {
    /// Brings a configuration into the log in chunks; each command of it has the whole time of the caller.
    pub(crate) async fn propose_in_chunks(
        self: &Arc<Self>,
        put: PutConfig,
        origin: Origin,
        within: Duration,
    ) -> Result<Reply, ProposeError> {
        // One after the other: each is cut by what the one before made.
        let turn = tokio::time::timeout(within.max(PUT), self.staging.acquire()).await;
        let Ok(Ok(_turn)) = turn else { return Err(ProposeError::Busy) };
        let mut last = Err(ProposeError::NoLeader);
        for attempt in 0..TRIES {
            let state = self.read_newest().await.map_err(|error| self.not_read(&error))?;
            if let Some(reply) = state.sessions.seen(origin.client, origin.seq) {
                return Ok(reply.clone());
            }
            let cut = match self.try_and_cut(&state, &put).await? {
                Ok(cut) => cut,
                Err(refused) => return Ok(refused),
            };
            // The clock of this state may be behind: what an earlier attempt missed is sent again.
            let known = |chunk: &ChunkBytes| {
                attempt == 0 && state.staged.holds(&chunk.name(), self.now_ms())
            };
            let (mut chunks, mut once) = (cut.chunks, BTreeSet::new());
            chunks.retain(|chunk| once.insert(chunk.name()) && !known(chunk));
            if let Some(refused) = self.stage(chunks, within).await? {
                return Ok(refused);
            }
            let command = Command::PutStaged(cut.put);
            last = self.propose(command, origin.clone(), within.max(PUT)).await;
            if !is_not_staged(&last) {
                break;
            }
        }
        last
    }

    /// Tries a configuration and cuts it, away from the threads that keep Raft's time.
    async fn try_and_cut(
        &self,
        state: &Arc<State>,
        put: &PutConfig,
    ) -> Result<Result<CutConfig, Reply>, ProposeError> {
        let (state, put, gate) = (Arc::clone(state), put.clone(), self.gate.clone());
        let work = move || {
            if let Some(gate) = gate {
                gate(&state, &Command::PutConfig(put.clone()).into())?;
            }
            Ok(state.cut(&put))
        };
        let done = in_low_priority(work).await;
        let done = done.map_err(|error| ProposeError::Stopped { why: error.to_string() })?;
        if let Ok(cut) = &done {
            *self.tried.lock().ignore_poison() = Some(cut.put.clone());
        }
        Ok(done)
    }

    /// Stages chunks; gives the first refusal.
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
        let mut staged = staged.buffer_unordered(AT_ONCE);
        while let Some(reply) = staged.next().await {
            match reply {
                Ok(Reply::Done { .. }) => {}
                Ok(refused) => return Ok(Some(refused)),
                // What is not known of a chunk does not matter: nothing shows.
                Err(ProposeError::Unknown { .. }) => return Err(ProposeError::NoLeader),
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Whether this is a member and all of them read a configuration and the chunks that it comes in; until then it
    /// comes in one command.
    pub(crate) fn may_stage(&self, put: &Proposal) -> bool {
        let stage = Command::StageChunk(StageChunk { bytes: ChunkBytes::default() });
        let generation = self.view.state().generation;
        let is_read = generation >= stage.generation() && put.is_known_in(generation);
        self.observer.is_none() && is_read
    }

    fn not_read(&self, error: &ReadError) -> ProposeError {
        match error {
            ReadError::Stopped => {
                ProposeError::Stopped { why: "it is starting or stopping".to_owned() }
            }
            ReadError::NoLeader { .. } if self.has_lost_quorum() => ProposeError::NoQuorum {
                leader: self.metrics().and_then(|metrics| metrics.current_leader),
            },
            ReadError::NoLeader { .. } => ProposeError::NoLeader,
        }
    }

    /// Whether this node has just tried what a command puts, so that it need not again.
    pub(crate) fn has_tried(&self, command: &Command) -> bool {
        let tried = self.tried.lock().ignore_poison();
        matches!((command, &*tried), (Command::PutStaged(put), Some(tried)) if put == tried)
    }
}

/// What a name or an endpoint takes at least in a command: its own name, another one and the words around them.
const OBJECT_BYTES_MIN: usize = 50;

/// Whether a configuration is larger than what comes in one command: a chunk would be no smaller.
pub(crate) fn is_large(config: &Config) -> bool {
    let zones = config.zones.values().map(|zone| zone.records.packed().len());
    // None takes less. Where there are many, what they take need not be found out.
    let objects = (config.names.len() + config.endpoints().count()) * OBJECT_BYTES_MIN;
    zones.sum::<usize>() + objects > CHUNK_BYTES_MAX
        || postcard::to_slice(config, &mut vec![0; CHUNK_BYTES_MAX]).is_err()
}

fn is_not_staged(answer: &Result<Reply, ProposeError>) -> bool {
    matches!(answer, Ok(Reply::Refused { code: RefusalCode::NotStaged, .. }))
}
