//! Local and linearizable reads of the agreed state.

use super::error::{ApiError, Result};
use crate::control::api::Shared;
use gslb_api::{Consistency, ErrorCode, ReadLabel};
use gslb_clock as clock;
use gslb_state::State;
use std::sync::Arc;
use tokio::time::Instant;

/// The agreed time: this node's clock, but not before what the state tells of.
pub(crate) fn now_ms(state: &State) -> u64 {
    clock::unix_ms().max(state.time_ms)
}

impl Shared {
    /// The agreed state, and how current it is. Without a quorum there is no linearizable read.
    pub(crate) async fn read(&self, consistency: Consistency) -> Result<(Arc<State>, ReadLabel)> {
        let cluster = &self.parts.cluster;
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
