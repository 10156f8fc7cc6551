//! Leadership transfer.

use std::time::Duration;

use bytes::Bytes;
use openraft::ServerState;
use reqwest::{Method, StatusCode};
use tokio::time::timeout;

use super::transfer_target::TransferReason;
use crate::raft::core::{Core, Metrics};
use crate::raft::errors::TransferError;
use crate::raft::transport::client::Lane;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

impl Core {
    /// Sends an urgent GET request to another member, for information that the leader needs for a decision. Returns
    /// `None` if no response arrives in time.
    pub(super) async fn query_member(&self, id: u64, path: &str) -> Option<(StatusCode, Bytes)> {
        let within = self.timers.heartbeat() * 2;
        self.messenger.call(Lane::Urgent, Method::GET, path, id, "", within).await.ok()
    }

    /// Transfers leadership to the best eligible voter, if this node is the leader. Returns whether a transfer was
    /// attempted.
    pub(in crate::raft) async fn step_down(&self, reason: TransferReason) -> bool {
        let leads = |metrics: &Metrics| metrics.state == ServerState::Leader;
        let Some(metrics) = self.metrics().filter(leads) else { return false };
        let Some(next_leader) = self.best_transfer_target(&metrics, reason).await else {
            return false;
        };
        if let Err(error) = self.transfer(next_leader).await {
            tracing::warn!(%error, "cannot transfer leadership");
        }
        true
    }

    /// Transfers leadership to `to`, and waits until that node is the leader.
    pub(in crate::raft) async fn transfer(&self, to: u64) -> Result<(), TransferError> {
        let failed = |reason: &dyn std::fmt::Display| TransferError::Failed(reason.to_string());
        let metrics = self.metrics().ok_or(TransferError::NoLeader)?;
        if !metrics.membership_config.voter_ids().any(|voter| voter == to) {
            return Err(TransferError::NoVoter(to));
        }
        let leader = metrics.current_leader.ok_or(TransferError::NoLeader)?;
        if leader == self.identity.node_id {
            let raft = self.raft().ok_or(TransferError::NoLeader)?;
            raft.trigger().transfer_leader(to).await.map_err(|error| failed(&error))?;
        } else {
            let path = format!("/cluster/v1/lead/{to}");
            let answer = self
                .messenger
                .call(Lane::Urgent, Method::POST, &path, leader, "", REQUEST_TIMEOUT)
                .await;
            let (status, body) = answer.map_err(|error| failed(&error))?;
            if status != StatusCode::OK {
                let text = String::from_utf8_lossy(&body);
                return Err(failed(&format_args!("node {leader} answered {status}: {text}")));
            }
        }
        let mut status = self.status.subscribe();
        let leads = status.wait_for(|status| status.leader == Some(to));
        match timeout(self.timers.quorum_timeout(), leads).await {
            Ok(_) => Ok(()),
            Err(_) => Err(failed(&"the other node did not become leader in time")),
        }
    }
}
