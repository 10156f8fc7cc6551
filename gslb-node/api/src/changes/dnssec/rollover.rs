//! Starts, continues or abandons a KSK rollover.

use crate::changes::{RequestContext, RequestError, Result, duration, parse_optional, zone_name};
use gslb_state::Command;
use gslb_state::dnssec::{
    AbandonRollover, ChangeAlgorithm, ConfirmDs, PlanRollovers, SignedZone, StartRollover, Zsk,
};
use serde::{Deserialize, Serialize};

/// A request to perform one step of a zone's KSK rollover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RolloverRequest {
    /// The name of the zone.
    pub zone: String,
    /// The step to perform.
    pub step: RolloverStep,
    /// For the step `parent_has_ds`: the TTL of the DS record in the parent zone, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ds_ttl_s: Option<u32>,
    /// For the step `start`: the algorithm of the new key. If omitted, the current algorithm is kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub algorithm: Option<String>,
    /// For the step `plan`: the interval between automatic rollovers, such as `365d`. `0` disables them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<String>,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
    /// Admins only: accept the change even if it exceeds the memory and CPU budget for large changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

/// A step of a KSK rollover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum RolloverStep {
    Start,
    /// Confirms that the parent has replaced the old key's DS record with that of the new key.
    ParentHasDs,
    /// Cancels the rollover and keeps the old key.
    Abandon,
    /// Schedules automatic rollovers.
    Plan,
}

impl RolloverRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let (zone, reason) = (zone_name(&self.zone)?, self.reason);
        Ok(match self.step {
            RolloverStep::Start => {
                let algorithm = parse_optional("algorithm", self.algorithm.as_ref())?;
                let Zsk { public, sealed } = context.keys.next_key(&zone, algorithm)?;
                let uses_other_algorithm = |signed: &SignedZone| {
                    algorithm.is_some_and(|requested| requested != signed.algorithm)
                };
                let changes_algorithm =
                    context.state.dnssec.get(&zone).is_some_and(uses_other_algorithm);
                let start = StartRollover { zone, public, sealed, reason };
                if changes_algorithm {
                    Command::ChangeAlgorithm(ChangeAlgorithm(start))
                } else {
                    Command::StartRollover(start)
                }
            }
            RolloverStep::ParentHasDs => {
                let missing_field = || {
                    RequestError::bad_request("`ds_ttl_s`: the TTL of the DS record is required")
                };
                let ds_ttl_ms = u64::from(self.ds_ttl_s.ok_or_else(missing_field)?) * 1_000;
                Command::ConfirmDs(ConfirmDs { zone, ds_ttl_ms, reason })
            }
            RolloverStep::Abandon => Command::AbandonRollover(AbandonRollover { zone, reason }),
            RolloverStep::Plan => {
                let missing_field =
                    || RequestError::bad_request("`every`: the rollover interval is required");
                let every_ms = duration("every", self.every.as_deref().ok_or_else(missing_field)?)?;
                let every_ms = Some(every_ms).filter(|every| *every > 0);
                Command::PlanRollovers(PlanRollovers { zone, every_ms, reason })
            }
        })
    }
}
