//! Sets the split of a pool.

use crate::changes::{RequestContext, RequestError, Result, optional_duration, parse_expect};
use gslb_model::{PoolId, RegionId};
use gslb_state::command::{SplitPool, SplitTo};
use gslb_state::{Command, Proposal};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A request to replace the `weights` of a pool at run time, or to return to them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SplitRequest {
    /// The ID of the pool.
    pub pool: PoolId,
    /// The weight of each region of the pool, from 0 to 1000. If null, the traffic file applies again.
    pub weights: Option<BTreeMap<RegionId, u16>>,
    /// The time after which the previous weights return, such as `2h`, at most 72h. By default, the split does not
    /// expire.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// If set, the request is refused unless the split was last set at this revision. The value `none` requires that the
    /// pool has no split.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Admins only: apply the change even if a safety rule forbids it. Requires a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl SplitRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Proposal> {
        let Self { pool, weights, lasts, reason, expect, override_safety } = self;
        let to = match (weights, optional_duration("for", lasts.as_ref())?) {
            (Some(weights), for_ms) => SplitTo::Weights { weights, for_ms },
            (None, None) => SplitTo::Declared,
            (None, Some(_)) => return Err(RequestError::bad_request("`for` needs `weights`")),
        };
        let expect = parse_expect(expect.as_ref())?;
        let override_safety = override_safety.then(|| reason.clone());
        let command = Command::SplitPool(SplitPool { pool, to, reason });
        Ok(Proposal { expect, override_safety, ..Proposal::from(command) })
    }
}
