//! The automatic rollback of a configuration that is not confirmed.

use crate::RevisionText;
use gslb_model::AppId;
use gslb_model::moment::utc;
use gslb_state::{Revision, State};
use serde::{Deserialize, Serialize};

/// A configuration change that is rolled back unless it is confirmed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RollbackLine {
    /// The revision of the change. Pass this value to `confirm` or `undo`.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The user who applied the change.
    pub actor: String,
    /// The time of the change, in ms since 1970.
    pub since_ms: u64,
    /// The time of the rollback, in ms since 1970.
    pub deadline_ms: u64,
    /// The app that the change was for. Absent for the main file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
}

impl RollbackLine {
    /// Returns the pending rollback of an app, or of the main file for `None`.
    pub fn from_state(state: &State, owner: Option<&AppId>) -> Option<Self> {
        state.pending_rollback_of(owner).map(|pending| Self {
            revision: pending.revision,
            actor: pending.actor.clone(),
            since_ms: pending.since_ms,
            deadline_ms: pending.deadline_ms,
            app: owner.cloned(),
        })
    }

    /// Returns a sentence with the revision and the deadline.
    pub fn describe(&self) -> String {
        let (revision, deadline) = (self.revision, utc(self.deadline_ms));
        format!("Automatic rollback of {revision} at {deadline} unless it is confirmed.")
    }
}
