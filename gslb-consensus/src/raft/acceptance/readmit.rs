//! Returns a member that has lost its data directory to Raft, with its old ID.
//!
//! ```text
//!  leader: is the node running, and empty? --> commit ReadmitNode --> remove the member from Raft
//!      --> offer --> node: download the committed state, which has no trace of its membership
//!      --> offer --> node: return its directory --> leader: add the node as a learner
//! ```
//!
//! The node must not replay the log from before its removal. Old entries list its ID as a voter, and those of a founder
//! as the only voter, so it could elect itself.

use std::collections::BTreeSet;
use std::sync::Arc;

use reqwest::{Method, StatusCode};

use super::Acceptance;
use super::hello::HELLO_TIMEOUT;
use crate::raft::cluster::Cluster;
use crate::raft::core::Core;
use crate::raft::transport::client::Lane;
use gslb_state::Command;

/// Path of the request for the UUID of a node's data directory. Unlike a hello, it is never refused.
pub(in crate::raft) const DIRECTORY_PATH: &str = "/cluster/v1/directory";

/// Path of the leader's offer, which replaces the hello. The request body lists the node's retired directories.
pub(in crate::raft) const OFFER_PATH: &str = "/cluster/v1/readmit";

impl Cluster {
    /// Returns the reason why the leader would refuse a readmission. Returns `None` for other commands.
    pub async fn readmission_refusal(&self, command: &Command) -> Option<String> {
        let Command::ReadmitNode(readmit) = command else { return None };
        let (core, id) = (Arc::clone(&self.core), readmit.id);
        self.core.runtime.spawn(async move { core.lost_directory(id).await }).await.ok()?.err()
    }
}

impl Core {
    /// Returns the directory that a member has lost. Fails unless the member runs with a new, empty directory, because
    /// a member that is only unreachable may still have its data.
    pub(in crate::raft) async fn lost_directory(&self, id: u64) -> Result<String, String> {
        let state = self.view.state();
        let name = state.nodes.get(&id).map_or_else(|| id.to_string(), |it| it.name.clone());
        let Some(lost) = self.recorded_directory(id).filter(|it| !state.has_retired(id, it)) else {
            return Err(format!(
                "{name} needs no readmission: it joins by itself once it runs with an empty data directory"
            ));
        };
        let response = match id == self.identity.node_id {
            true => Ok((StatusCode::OK, self.data_uuid.clone().into())),
            false => {
                self.messenger
                    .call(Lane::Request, Method::GET, DIRECTORY_PATH, id, "", HELLO_TIMEOUT)
                    .await
            }
        };
        match response {
            Ok((_, own))
                if own == lost.as_bytes() && self.acceptance() == Acceptance::Unconfirmed =>
            {
                Err(format!(
                    "{name} reaches no other member. Start the others, and repeat the command once they have a quorum"
                ))
            }
            Ok((_, own)) if own == lost.as_bytes() => Err(format!(
                "{name} needs no readmission: it has the data directory that the cluster expects"
            )),
            Ok((StatusCode::OK, _)) => Ok(lost),
            Ok(_) => Err(format!(
                "the data directory of {name} is not empty, and not the one that the cluster expects. Stop the node, move \
                 the directory away, and start the node. Changes that only this directory has must be repeated"
            )),
            Err(error) => Err(format!(
                "{name} does not respond ({error}). Start it with an empty data directory, and repeat the command"
            )),
        }
    }

    /// Returns this node's directory, with a conflict if it holds a configuration.
    pub(in crate::raft) fn describe_directory(&self) -> (StatusCode, String) {
        let is_empty = self.view.state().config_index == 0;
        (if is_empty { StatusCode::OK } else { StatusCode::CONFLICT }, self.data_uuid.clone())
    }

    /// Requests the directory of a node that this leader is about to add.
    pub(in crate::raft) async fn directory_to_add(
        &self,
        id: u64,
        address: &str,
    ) -> Result<String, String> {
        let (status, body) = match self.view.state().retired_directories.get(&id) {
            None => self.send_hello(id, address).await?,
            Some(retired) => {
                let retired = postcard::to_vec(retired).map_err(|error| error.to_string())?;
                let offer = self.messenger.call(
                    Lane::Request,
                    Method::POST,
                    OFFER_PATH,
                    id,
                    retired,
                    HELLO_TIMEOUT,
                );
                let (status, body) = offer.await.map_err(|error| error.to_string())?;
                (status, String::from_utf8_lossy(&body).into_owned())
            }
        };
        if status == StatusCode::OK {
            Ok(body)
        } else {
            Err(format!("node {id} answered {status}: {body}"))
        }
    }

    /// Responds to an offer. Returns this node's directory once its state is newer than the last readmission.
    pub(in crate::raft) fn respond_to_offer(
        self: &Arc<Self>,
        leader: u64,
        retired: &BTreeSet<String>,
    ) -> Result<String, StatusCode> {
        let state = self.view.state();
        if retired.contains(&self.data_uuid) {
            self.set_retired();
            return Err(StatusCode::GONE);
        }
        if retired.iter().all(|lost| state.has_retired(self.identity.node_id, lost)) {
            self.set_unexpected_directory(false);
            return Ok(self.data_uuid.clone());
        }
        if state.config_index > 0 {
            self.set_unexpected_directory(true);
            return Err(StatusCode::CONFLICT);
        }
        let core = Arc::clone(self);
        // The download may take longer than the leader waits. Further offers fail while Raft is paused.
        self.runtime.spawn(async move {
            tokio::select! {
                result = core.replace_empty_log(leader) => if let Err(error) = result {
                    tracing::warn!(leader, %error, "cannot download the state for this node's readmission");
                },
                () = core.closed() => {}
            }
        });
        Err(StatusCode::SERVICE_UNAVAILABLE)
    }
}
