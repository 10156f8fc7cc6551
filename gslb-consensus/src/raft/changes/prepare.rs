//! Lets all members prepare a large configuration before its command enters the log. To prepare a configuration is to
//! decode and check it in the background.
//!
//! The state machine then applies the command quickly, so health reports and drains do not wait behind it. This is only
//! an optimisation. A member that misses the request does all the work in `apply`.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use reqwest::Method;
use tokio::time::{Instant, timeout};

use crate::background::{Priority, compute};
use crate::raft::core::Core;
use crate::raft::transport::client::Lane;
use gslb_state::{Command, Envelope, Proposal};

/// The leader waits for the other members to precompute a configuration only if its own precomputation took longer than
/// this. For less work, the network round trip would cost more time than it saves.
const WAIT_THRESHOLD: Duration = Duration::from_millis(25);

/// How long a member waits for the chunks of a staged configuration.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

impl Core {
    /// Precomputes the new configuration on the leader and on the other members, if the command applies a staged
    /// configuration or rolls the configuration back.
    pub(super) async fn prepare_everywhere(self: &Arc<Self>, envelope: &Envelope) {
        let state = self.view.state();
        let is_config = match &envelope.proposal.command {
            Command::PutStaged(_) => true,
            Command::Revert(revert) => state.is_config_rollback(revert),
            _ => false,
        };
        if !is_config {
            return;
        }
        let (core, body, began) = (Arc::clone(self), envelope.encode(), Instant::now());
        let others = tokio::spawn(async move {
            let path = format!("/cluster/v1/prepare/{}", state.index);
            let members = state.nodes.keys().filter(|id| **id != core.identity.node_id);
            let requests = members.map(|id| {
                core.messenger.call(
                    Lane::Request,
                    Method::POST,
                    &path,
                    *id,
                    body.clone(),
                    REQUEST_TIMEOUT,
                )
            });
            tokio::select! {
                _ = join_all(requests) => {}
                () = core.closed() => {}
            }
        });
        self.prepare(envelope.proposal.clone()).await;
        let took = began.elapsed();
        if took > WAIT_THRESHOLD {
            // Limit the wait, so that a slow or frozen member cannot hold up the change.
            let _ = timeout(2 * took, others).await;
        }
    }

    /// Precomputes a command's configuration at the leader's request. First waits until this node has applied the log
    /// up to `index`, and gives up if that takes too long.
    pub(in crate::raft) async fn prepare_at(&self, index: u64, proposal: Proposal) {
        let mut applied = self.view.watch_applied();
        let reached = applied.wait_for(|applied| *applied >= Some(index));
        if timeout(CATCH_UP_TIMEOUT, reached).await.is_ok() {
            self.prepare(proposal).await;
        }
    }

    async fn prepare(&self, proposal: Proposal) {
        let (view, priority) = (Arc::clone(&self.view), Priority::of(&proposal.command));
        let work = move || {
            let state = view.state();
            let prepared = state.stored().prepare(&proposal);
            // Store the precomputed configuration only if no configuration was applied in the meantime. Otherwise it
            // would stay in memory unused.
            if view.state().config_index == state.config_index {
                view.set_prepared(prepared);
            }
        };
        if let Err(error) = compute(priority, work).await {
            tracing::warn!(%error, "cannot prepare a configuration in the background");
        }
    }
}
