//! Replaces the configuration, or previews the replacement. Every apply, undo and restore passes through here.
//!
//! ```text
//! Replacement -> resolve --+-> a configuration --+-> commit: checks, proposal --+-> reply
//!                          |                     +-> preview: checks -----------+
//!                          +-> the inverse of another change -> inverse --------+
//! ```

mod commit;
mod inverse;
mod preview;
mod probes;
mod reply;
mod rollback;

use crate::context::{Operator, Result};
use crate::control::changes::{Changes, Turn};
use crate::health::secret_headers::withheld_notes;
use axum::Json;
use gslb_api::{ConfigApplied, ConfigParams};
use gslb_state::command::PutConfig;
use gslb_state::{Command, Proposal, State};
use inverse::{Undo, undo_change};
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// A proposal to replace the configuration, or to undo a change.
pub(super) struct Replacement {
    /// The state that the proposal is based on.
    pub(super) before: Arc<State>,
    pub(super) proposal: Proposal,
    /// Notes for the caller that have been collected so far.
    pub(super) notes: Vec<String>,
}

/// A configuration that is about to be committed or previewed.
pub(crate) struct Candidate {
    /// The state that the proposal is based on.
    pub(crate) before: Arc<State>,
    /// The proposal for the Raft log. The checks before the commit fill in its `details`.
    pub(crate) proposal: Proposal,
    /// The proposal, resolved to the configuration that it produces.
    pub(crate) put: PutConfig,
    /// Notes for the caller.
    pub(crate) notes: Vec<String>,
}

impl Candidate {
    /// Returns whether the change is an undo, or a restore of an earlier revision.
    pub(crate) fn is_revert(&self) -> bool {
        matches!(self.proposal.command, Command::Revert(_))
    }
}

/// Replaces the configuration, or previews the replacement. The notes in the `Replacement` come first in the reply.
pub(super) async fn replace(
    changes: &Changes,
    operator: Operator,
    Replacement { before, mut proposal, mut notes }: Replacement,
    params: &ConfigParams,
    turn: Option<Turn>,
) -> Result<Json<ConfigApplied>> {
    proposal.details.rollback = rollback::requested(&before, &proposal, params)?;
    // The names that a rollback removes need no confirmation.
    let confirmed = params.confirmed || proposal.is_rollback();
    let params = &ConfigParams { confirmed, ..params.clone() };
    let (state, unresolved) = (Arc::clone(&before), proposal.clone());
    // Rolling back to an old revision is slow, so use the blocking pool.
    let resolved = spawn_blocking(move || state.resolved(&unresolved)).await;
    let resolved = resolved.ok().transpose()?.flatten().unwrap_or_else(|| proposal.clone());
    let Command::PutConfig(put) = resolved.command else {
        let undo = Undo { before, proposal, inverse: resolved };
        return undo_change(changes, operator, undo, params).await;
    };
    notes.extend(withheld_notes(&before, &put, &operator.principal.grant));
    let mut candidate = Candidate { before, proposal, put, notes };
    rollback::keep_weights(&mut candidate);
    if params.dry_run || params.plan {
        preview::preview(changes, &operator, candidate, params, turn).await.map(Json)
    } else {
        commit::check_and_commit(changes, operator, candidate, params, turn).await
    }
}
