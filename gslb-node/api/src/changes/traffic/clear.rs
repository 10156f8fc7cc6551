//! Ends a drain or a forced state.

use super::override_request::find_target;
use crate::changes::{Asked, Result, last_change};
use gslb_model::PoolId;
use gslb_state::command::ClearOverride;
use gslb_state::{Command, Proposal};
use serde::{Deserialize, Serialize};

/// The override that is to end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClearRequest {
    /// A region's or an endpoint's id.
    pub target: String,
    /// The override of this pool in the region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// Why.
    #[serde(default)]
    pub reason: String,
    /// Refused unless the override was set at this revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Whatever drills and safety rules say; for admins, and with a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl ClearRequest {
    pub(in crate::changes) fn command(self, on: &Asked<'_>) -> Result<Proposal> {
        let target = find_target(on.state, &self.target, self.pool)?;
        let expect = last_change(self.expect.as_ref())?;
        let override_safety = self.override_safety.then(|| self.reason.clone());
        let command = Command::ClearOverride(ClearOverride { target, reason: self.reason });
        Ok(Proposal { command, expect, override_safety })
    }
}
