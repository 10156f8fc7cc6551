//! The request with which two members compare their data directories. It keeps a founder without data from starting a
//! second cluster and drawing the other nodes into it.
//!
//! ```text
//! node --- hello, with its directory ---> another member
//!      <-- 200: accepted; 409: another directory is expected; 410: retired directory; 403: removed node
//! ```

use std::time::Duration;

use futures::future::join_all;
use reqwest::{Method, StatusCode};

use crate::raft::core::Core;
use crate::raft::transport::client::Lane;

pub(super) const HELLO_TIMEOUT: Duration = Duration::from_secs(2);

/// Path of the hello request. The request body is the sender's data directory UUID.
pub(in crate::raft) const PATH: &str = "/cluster/v1/hello";

impl Core {
    /// Sends a hello to all other members. Returns whether one of them refuses this node or its directory.
    pub(in crate::raft) async fn is_refused_by_peers(&self) -> bool {
        let others = self.others();
        let responses = join_all(others.iter().map(|(id, at)| self.send_hello(*id, at))).await;
        let refusals = [StatusCode::CONFLICT, StatusCode::GONE, StatusCode::FORBIDDEN];
        responses.iter().flatten().any(|(status, _)| refusals.contains(status))
    }

    /// Requests another node's data directory UUID, and records an objection against this node's directory.
    pub(in crate::raft) async fn send_hello(
        &self,
        id: u64,
        address: &str,
    ) -> Result<(StatusCode, String), String> {
        self.addresses.set(id, address);
        let own = self.data_uuid.clone();
        let answer =
            self.messenger.call(Lane::Request, Method::GET, PATH, id, own, HELLO_TIMEOUT).await;
        let (status, body) = answer.map_err(|error| error.to_string())?;
        // A readmitted node can get a conflict from a member that has not added it yet.
        let was_readmitted =
            self.view.state().retired_directories.contains_key(&self.identity.node_id);
        match status {
            StatusCode::CONFLICT if !was_readmitted => self.set_unexpected_directory(true),
            StatusCode::GONE => self.set_retired(),
            _ => {}
        }
        Ok((status, String::from_utf8_lossy(&body).into_owned()))
    }

    /// Responds to the hello of node `from` with this node's directory.
    pub(in crate::raft) fn respond_to_hello(
        &self,
        from: u64,
        directory: &str,
    ) -> (StatusCode, String) {
        let state = self.view.state();
        let is_expected = match self.recorded_directory(from) {
            Some(recorded) => recorded == directory,
            // During its readmission, a founder is not in the membership, but must not found a cluster.
            None => !state.retired_directories.contains_key(&from),
        };
        if state.has_retired(from, directory) {
            (StatusCode::GONE, format!("an admin has replaced this data directory of node {from}"))
        } else if is_expected {
            (StatusCode::OK, self.data_uuid.clone())
        } else {
            (
                StatusCode::CONFLICT,
                format!("node {from} joined this cluster with another data directory"),
            )
        }
    }
}
