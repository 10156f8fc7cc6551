//! Local and linearizable reads of the replicated state, and whether this node has a quorum.

use super::Context;
use super::error::{ApiError, Result};
use gslb_api::{Consistency, ErrorCode, Miss, ReadLabel};
use gslb_clock as clock;
use gslb_consensus::raft::RaftStatus;
use gslb_state::{Revision, State, State as Agreed};
use std::sync::Arc;
use tokio::time::Instant;

/// The agreed time: this node's clock, but not before what the state tells of.
pub(crate) fn now_ms(state: &State) -> u64 {
    clock::unix_ms().max(state.time_ms)
}

impl Context {
    /// The agreed state, and how current it is. Without a quorum there is no linearizable read.
    pub(crate) async fn read(&self, consistency: Consistency) -> Result<(Arc<State>, ReadLabel)> {
        let cluster = &self.cluster;
        match consistency {
            Consistency::Local => {
                // The age first: what comes between the two makes the state newer than it says.
                let age_ms = cluster.status().quorum_age_ms;
                Ok((cluster.state(), ReadLabel { consistency, age_ms }))
            }
            Consistency::Linearizable => {
                let asked = Instant::now();
                let state = cluster.linearizable().await.map_err(|error| {
                    let what = format!(
                        "cannot reach the leader ({error}); `consistency=local` returns what this node has"
                    );
                    ApiError::unavailable(ErrorCode::NoQuorum, what)
                })?;
                let age_ms = u64::try_from(asked.elapsed().as_millis()).ok();
                Ok((state, ReadLabel { consistency, age_ms }))
            }
        }
    }
}

/// A leader hears of its quorum several times within this, whatever the timers, ms.
pub(crate) const QUORUM_AGE_MS_MAX: u64 = 8_000;

pub(crate) fn is_lost(raft: &RaftStatus) -> bool {
    raft.leader.is_none() || raft.quorum_age_ms.is_some_and(|ms| ms > QUORUM_AGE_MS_MAX)
}

/// Whether this node heard lately that there is a quorum; not before it has heard anything at all.
pub(crate) fn hears_a_quorum(raft: &RaftStatus) -> bool {
    !is_lost(raft) && raft.quorum_age_ms.is_some()
}

impl Context {
    /// Whether this node was removed from the cluster: by its own log, or as the others say while it hears of no quorum.
    pub(crate) fn was_removed(&self) -> bool {
        let (state, raft) = (self.cluster.state(), self.cluster.status());
        let is_refused = || {
            let ways = self.heartbeats.ways(state.nodes.keys().copied());
            ways.values().any(|way| way.missed == Some(Miss::Removed))
        };
        state.has_removed(self.node_id()) || (!hears_a_quorum(&raft) && is_refused())
    }
}

pub(crate) fn config_revision(state: &Agreed) -> Revision {
    Revision { history: state.history, index: state.config_index }
}
