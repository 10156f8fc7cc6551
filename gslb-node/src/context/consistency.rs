//! Local and linearizable reads of the replicated state, and whether this node has a quorum.

use super::Context;
use super::error::{ApiError, Result};
use gslb_api::SettingsParams;
use gslb_api::{Consistency, ErrorCode, Miss, ReadLabel};
use gslb_clock as clock;
use gslb_consensus::raft::RaftStatus;
use gslb_state::{ServedState, State};
use std::fmt::Display;
use std::sync::Arc;
use tokio::time::Instant;

/// Returns the cluster time in ms: this node's clock plus the lead of cluster time, but no earlier than the time of
/// the replicated state.
pub(crate) fn now_ms(state: &State) -> u64 {
    clock::unix_ms().saturating_add(state.clock_lead_ms).max(state.time_ms)
}

impl Context {
    /// Returns the replicated state and a label with its age. A linearizable read fails without a quorum.
    pub(crate) async fn read(&self, consistency: Consistency) -> Result<(Arc<State>, ReadLabel)> {
        let cluster = &self.cluster;
        match consistency {
            Consistency::Local => {
                // Read the age before the state. An update between the two reads then makes the state newer than the
                // reported age, never older.
                let age_ms = cluster.status().quorum_age_ms;
                Ok((cluster.state(), ReadLabel::new(consistency, age_ms)))
            }
            Consistency::Linearizable => {
                let start = Instant::now();
                let state = cluster.linearizable().await.map_err(leader_unreachable)?;
                let age_ms = u64::try_from(start.elapsed().as_millis()).ok();
                Ok((state, ReadLabel::new(consistency, age_ms)))
            }
        }
    }

    /// Reads the effective state for a list of settings, which the parameters can limit to one app.
    pub(crate) async fn read_settings(
        &self,
        params: &SettingsParams,
    ) -> Result<(Arc<State>, ReadLabel)> {
        let (state, read) = self.read_served(params.consistency).await?;
        let Some(app) = &params.app else { return Ok((state.into(), read)) };
        state.check_app(app)?;
        Ok((Arc::new(state.with_settings_of(app)), read))
    }

    /// Like [`Self::read`], but returns the state from which this node answers.
    pub(crate) async fn read_served(
        &self,
        consistency: Consistency,
    ) -> Result<(ServedState, ReadLabel)> {
        let (_, label) = self.read(consistency).await?;
        Ok((self.cluster.served_state(), label))
    }
}

fn leader_unreachable(error: impl Display) -> ApiError {
    let message = format!(
        "cannot reach the leader ({error}); `consistency=local` returns what this node has"
    );
    ApiError::unavailable(ErrorCode::NoQuorum, message)
}

/// Time without contact with a quorum after which the quorum counts as lost, in ms. With any Raft timer settings, a
/// leader contacts its quorum several times in this period.
pub(crate) const QUORUM_AGE_MS_MAX: u64 = 8_000;

/// Returns whether this node lacks a recent confirmation of a quorum. Returns true before the first confirmation,
/// because a restarted node reports the stored leader even if that leader is gone.
pub(crate) fn has_lost_quorum(raft: &RaftStatus) -> bool {
    raft.leader.is_none() || raft.quorum_age_ms.is_none_or(|ms| ms > QUORUM_AGE_MS_MAX)
}

impl Context {
    /// Returns whether this node was removed from the cluster. The node normally finds the removal in its own Raft log.
    /// Without a quorum, it also trusts a peer's reply that it was removed.
    pub(crate) fn was_removed(&self) -> bool {
        let (state, raft) = (self.cluster.state(), self.cluster.status());
        let is_refused = || {
            let links = self.heartbeats.link_states(state.nodes.keys().copied());
            links.values().any(|link| link.missed == Some(Miss::Removed))
        };
        state.has_removed(self.node_id())
            || self.cluster.takeover_status().is_removed
            || (has_lost_quorum(&raft) && is_refused())
    }
}
