//! The gate: the leader's last check before it appends a command to the log. The trial builds of configurations and
//! zone transfers run here.

use gslb_consensus::raft::Gate;
use gslb_state::{Command, Proposal, RefusalCode, Reply, State};
use std::sync::Arc;

use super::Trials;
use super::runner::{LargeChange, Purpose};

impl Trials {
    pub(crate) fn gate(self: &Arc<Self>) -> Gate {
        let trials = Arc::clone(self);
        Arc::new(move |state, proposal| trials.check_proposal(state, proposal))
    }

    /// Refuses commands that must not be committed in `state`. The state machine performs all other checks.
    fn check_proposal(&self, state: &State, proposal: &Proposal) -> Result<(), Reply> {
        match &proposal.command {
            Command::PutConfig(_) | Command::PutStaged(_) | Command::Revert(_) => {
                state.check_something_moves(proposal)?;
                let change = LargeChange::from_config_change(
                    state,
                    state.dry_run(proposal)?,
                    proposal,
                    Purpose::Commit,
                );
                change.map_or(Ok(()), |change| self.check(&change))
            }
            Command::PutTransfer(put) => {
                self.check_transfer(state, state.dry_run(proposal)?, &put.zone)
            }
            Command::AcceptTransfer(accept) => {
                self.check_transfer(state, state.dry_run(proposal)?, &accept.zone)
            }
            Command::Retransfer(again) if proposal.overrides_safety() => {
                state.dry_run(proposal)?;
                self.transfers.force_next(&again.zone);
                Ok(())
            }
            Command::ForceLatency(_) => {
                state.dry_run(proposal)?;
                self.latency_override.grant();
                Ok(())
            }
            // Node ID 1 is reserved for the founding node, which records itself once it becomes leader.
            Command::AddNode(_) | Command::AddWitness(_) | Command::AddObserver(_)
                if state.nodes.is_empty() =>
            {
                let message = "the first node is still starting: try again in a moment";
                Err(Reply::refused(RefusalCode::Conflict, message))
            }
            _ => state.check_something_moves(proposal),
        }
    }
}
