//! Linearizable reads of the replicated state.

use std::sync::Arc;
use std::time::Duration;

use openraft::ReadPolicy;
use reqwest::{Method, StatusCode};
use tokio::time::{Instant, timeout, timeout_at};

use crate::raft::core::Core;
use crate::raft::errors::ReadError;
use crate::raft::transport::client::{Callee, Lane};
use crate::raft::types::Raft;
use gslb_state::State;

const READ_TIMEOUT: Duration = Duration::from_secs(5);

impl Core {
    /// Returns the latest state. A quorum confirms the commit index, and this node waits until it has applied that
    /// index.
    pub(in crate::raft) async fn read_newest(&self) -> Result<Arc<State>, ReadError> {
        if self.observer.is_some() {
            let reason = "this node is an observer: use a member".to_owned();
            return Err(ReadError::NoLeader { reason });
        }
        let deadline = Instant::now() + READ_TIMEOUT;
        let mut status = self.status.subscribe();
        loop {
            status.mark_unchanged();
            let reason = match timeout_at(deadline, self.read_index()).await {
                Ok(Ok(index)) => {
                    let mut applied = self.view.watch_applied();
                    let reached = applied.wait_for(|index_applied| *index_applied >= Some(index));
                    if timeout_at(deadline, reached).await.is_ok() {
                        return Ok(self.view.state());
                    }
                    "this node is behind".to_owned()
                }
                Ok(Err(reason)) => reason,
                Err(_) => "timed out".to_owned(),
            };
            if Instant::now() >= deadline || self.has_lost_quorum() {
                return Err(ReadError::NoLeader { reason });
            }
            let _ = timeout(Duration::from_millis(100), status.changed()).await;
        }
    }

    /// Returns the leader's commit index at the time of the call, as confirmed by a quorum (ReadIndex).
    async fn read_index(&self) -> Result<u64, String> {
        let leader = self.leader().ok_or("no leader is known")?;
        if self.stall().is_some() {
            return Err("the quorum commits nothing".to_owned());
        } else if leader == self.identity.node_id {
            let raft = self.raft().ok_or("Raft is not running")?;
            return confirmed_index(&raft).await.map_err(str::to_owned);
        }
        let path = "/cluster/v1/read-index";
        let directory = self.recorded_directory(leader).unwrap_or_default();
        let to = Callee { data_uuid: &directory, ..leader.into() };
        let answer = tokio::select! {
            answer = self.messenger.call(Lane::Request, Method::GET, path, to, "", READ_TIMEOUT) => answer,
            () = self.wait_for_new_leader(leader) => return Err("another node has become leader".to_owned()),
        };
        let (status, body) = answer.map_err(|error| error.to_string())?;
        let text = String::from_utf8_lossy(&body);
        if status != StatusCode::OK {
            return Err(format!("node {leader} answered {status}: {text}"));
        }
        text.parse().map_err(|_| format!("node {leader} answered {text:?}"))
    }
}

/// Returns the log index that a linearizable read must wait for, once a majority has confirmed this node as leader.
pub(crate) async fn confirmed_index(raft: &Raft) -> Result<u64, &'static str> {
    let read = raft.get_read_log_id(ReadPolicy::ReadIndex).await;
    read.map(|(id, _)| id.index()).map_err(|_| "no majority of the voters confirms the leader")
}
