//! Proposes commands to the cluster, on behalf of an API caller or a leader task.

use super::{ApiError, Context, Result};
use gslb_consensus::raft::Origin;
use gslb_state::{Command, Proposal, Reply, Revision};

impl Context {
    /// Proposes a change without checking a role. Returns its revision, and the ID that it assigned, if any.
    pub(crate) async fn commit(
        &self,
        proposal: impl Into<Proposal>,
        origin: Origin,
    ) -> Result<(Revision, Option<u64>)> {
        match self.cluster.propose(proposal, origin).await {
            Ok(Reply::Done { revision, id }) => Ok((revision, id)),
            Ok(refused) => Err(refused.into()),
            Err(error) => Err(ApiError::from_propose_error(self, error)),
        }
    }

    /// Proposes a command that no operator requested, and returns whether it was applied. A refusal is not an error,
    /// because another node may have made the same change.
    pub(crate) async fn propose_automatic(&self, command: Command) -> bool {
        let change = command.summary();
        match self.cluster.propose(command, Origin::new("leader")).await {
            Ok(Reply::Done { .. }) => return true,
            Ok(Reply::Refused { message, .. }) => {
                tracing::debug!(change, message, "an automatic change was refused as unnecessary")
            }
            Err(error) => tracing::warn!(change, %error, "an automatic change failed"),
        }
        false
    }
}
