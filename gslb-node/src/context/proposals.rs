//! Proposes commands to the cluster, for a caller or as a task of the leader.

use super::{ApiError, Context, Result};
use gslb_consensus::raft::Origin;
use gslb_state::{Command, Proposal, Reply, Revision};

impl Context {
    /// Proposes a change without checking a role. Returns its revision, and the ID that it assigned, if any.
    pub(crate) async fn agree(
        &self,
        proposal: impl Into<Proposal>,
        origin: Origin,
    ) -> Result<(Revision, Option<u64>)> {
        match self.cluster.propose(proposal, origin).await {
            Ok(Reply::Done { revision, id }) => Ok((revision, id)),
            Ok(refused) => Err(refused.into()),
            Err(error) => Err(ApiError::propose(self, error)),
        }
    }

    /// Proposes a change of the leader's own; tells whether it was made. A refusal is no fault: the last leader may have
    /// been faster.
    pub(crate) async fn propose_as_leader(&self, command: Command) -> bool {
        let what = command.summary();
        match self.cluster.propose(command, Origin::new("leader")).await {
            Ok(Reply::Done { .. }) => return true,
            Ok(Reply::Refused { message, .. }) => tracing::debug!(what, message, "not needed"),
            Err(error) => tracing::warn!(what, %error, "the leader's change failed"),
        }
        false
    }
}
