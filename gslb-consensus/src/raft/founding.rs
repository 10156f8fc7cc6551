//! Ensures that a cluster is initialised only once. A copy of the founder's directories from before the first start
//! must not initialise a second cluster and draw the other nodes into it.
//!
//! ```text
//! first node, no data --- hello, with data UUID ---> other initial members
//!                     <-- 409: node joined with another data UUID; 403: node was removed
//! ```

use std::time::Duration;

use futures::future::join_all;
use reqwest::{Method, StatusCode};

use crate::raft::core::{Core, Metrics};
use crate::raft::transport::client::Lane;

const HELLO_TIMEOUT: Duration = Duration::from_secs(2);

/// Path of the hello request. The request body is the sender's data directory UUID.
pub(in crate::raft) const PATH: &str = "/cluster/v1/hello";

impl Core {
    /// Returns whether the cluster was already founded with another copy of this node. That is the case if another
    /// initial member has recorded a different data directory for this node, or has recorded that this node was
    /// removed.
    pub(in crate::raft) async fn has_begun_elsewhere(&self) -> bool {
        let others =
            self.identity.founders.iter().filter(|member| member.id != self.identity.node_id);
        let answers = join_all(others.map(|member| self.send_hello(member.id, &member.raft))).await;
        let refuses =
            |status: &StatusCode| matches!(*status, StatusCode::CONFLICT | StatusCode::FORBIDDEN);
        answers.iter().flatten().any(|(status, _)| refuses(status))
    }

    /// Requests another node's data directory UUID. The other node refuses if it has recorded a different data
    /// directory for this node.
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
        if status == StatusCode::CONFLICT {
            self.set_wrong_data_folder(true);
        }
        Ok((status, String::from_utf8_lossy(&body).into_owned()))
    }
}

/// Returns whether the membership lists a node with a data UUID other than `data_uuid`. Older versions send an empty
/// UUID, which never conflicts.
pub(in crate::raft) fn has_other_data_uuid(metrics: &Metrics, id: u64, data_uuid: &str) -> bool {
    let mut nodes = metrics.membership_config.nodes();
    !data_uuid.is_empty() && nodes.any(|(known, dial)| *known == id && dial.data_uuid != data_uuid)
}
