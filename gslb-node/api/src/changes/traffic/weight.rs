//! Sets the weight of a region.

use crate::changes::{RequestContext, Result, parse_expect};
use gslb_model::{PoolId, RegionId};
use gslb_state::command::SetWeight;
use gslb_state::{Command, Generation, Proposal};
use serde::{Deserialize, Serialize};

/// A request to set or clear the runtime weight of a region.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WeightRequest {
    /// The ID of the region.
    pub region: RegionId,
    /// Limits the weight to this pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// The weight, from 0 to 1000. null clears the runtime weight, so the weight in the traffic file applies again.
    pub weight: Option<u16>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// If set, the request is refused unless the runtime weight was set at this revision. The value `none` requires
    /// that no runtime weight is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Admins only: apply the change even if a drill or safety rule forbids it. Requires a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl WeightRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Proposal> {
        let Self { region, pool, weight, reason, expect, override_safety } = self;
        let expect = parse_expect(expect.as_ref())?;
        let override_safety = override_safety.then(|| reason.clone());
        // From format generation 13 on, make the weight a traffic dial, which scales all traffic steered to the region.
        // Older members and observers do not support traffic dials.
        let dial = context.state.generation >= Generation::THIRTEENTH;
        let command = Command::SetWeight(SetWeight { region, pool, weight, reason, dial });
        Ok(Proposal { expect, override_safety, ..Proposal::from(command) })
    }
}
