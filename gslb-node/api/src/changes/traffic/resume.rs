//! Fails back to a recovered region.

use crate::changes::{Asked, Result};
use gslb_model::{PoolId, RegionId};
use gslb_state::{Command, Proposal, Resume};
use serde::{Deserialize, Serialize};

/// The region that clients are to be led to again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ResumeRequest {
    /// The region.
    pub region: RegionId,
    /// For this pool only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// Why.
    #[serde(default)]
    pub reason: String,
    /// Whatever safety rules and capacities say; for admins, and with a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl ResumeRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Proposal> {
        let Self { region, pool, reason, override_safety } = self;
        let override_safety = override_safety.then(|| reason.clone());
        let resume = Command::Resume(Resume { region, pool, reason });
        Ok(Proposal { override_safety, ..resume.into() })
    }
}
