//! Sets the share of one of a name's pools.

use crate::changes::{RequestContext, RequestError, Result, optional_duration, parse_expect};
use gslb_model::{DnsName, PoolId};
use gslb_state::command::{ShiftPool, ShiftTo};
use gslb_state::{Command, Proposal};
use serde::{Deserialize, Serialize};

/// A request to set or clear the share of a pool among the pools of a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ShiftRequest {
    /// The steered name.
    pub name: DnsName,
    /// The ID of one of the name's pools.
    pub pool: PoolId,
    /// The pool's share of its group's answers, from 0 to 1000. If null, the weights in the traffic file apply again.
    pub per_mille: Option<u16>,
    /// The time after which the previous share returns, such as `2h`, at most 72h. By default, the share does not expire.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub lasts: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// If set, the request is refused unless the pool was last shifted at this revision. The value `none` requires that
    /// the pool has no shift.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Admins only: apply the change even if a safety rule forbids it. Requires a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

impl ShiftRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Proposal> {
        let Self { name, pool, per_mille, lasts, reason, expect, override_safety } = self;
        let to = match (per_mille, optional_duration("for", lasts.as_ref())?) {
            (Some(per_mille), for_ms) => ShiftTo::Share { per_mille, for_ms },
            (None, None) => ShiftTo::Declared,
            (None, Some(_)) => return Err(RequestError::bad_request("`for` needs `per_mille`")),
        };
        let expect = parse_expect(expect.as_ref())?;
        let override_safety = override_safety.then(|| reason.clone());
        let command = Command::ShiftPool(ShiftPool { name, pool, to, reason });
        Ok(Proposal { expect, override_safety, ..Proposal::from(command) })
    }
}
