//! Sets the weight of a region.

use crate::changes::{Asked, Result, last_change};
use gslb_model::{PoolId, RegionId};
use gslb_state::command::SetWeight;
use gslb_state::{Command, Generation, Proposal};
use serde::{Deserialize, Serialize};

/// The weight that a region is to have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WeightRequest {
    /// The region.
    pub region: RegionId,
    /// For this pool only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// The weight, 0 to 1000; none clears it, so that what the file declares counts again.
    pub weight: Option<u16>,
    /// Why.
    #[serde(default)]
    pub reason: String,
    /// Refused unless the runtime weight was set at this revision; `none`: unless none is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Whatever drills and safety rules say; for admins, and with a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl WeightRequest {
    pub(in crate::changes) fn command(self, on: &Asked<'_>) -> Result<Proposal> {
        let Self { region, pool, weight, reason, expect, override_safety } = self;
        let expect = last_change(expect.as_ref())?;
        let override_safety = override_safety.then(|| reason.clone());
        // It is one once every member and observer knows dials.
        let dial = on.state.generation >= Generation::THIRTEENTH;
        let command = Command::SetWeight(SetWeight { region, pool, weight, reason, dial });
        Ok(Proposal { command, expect, override_safety })
    }
}
