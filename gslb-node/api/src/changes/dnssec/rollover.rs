//! Starts, continues or abandons the replacement of a zone's key.

use crate::changes::{Asked, RequestError, Result, duration, optional, zone_name};
use gslb_state::Command;
use gslb_state::dnssec::{
    AbandonRollover, ChangeAlgorithm, ConfirmDs, PlanRollovers, RecordKey, SignedZone,
    StartRollover,
};
use serde::{Deserialize, Serialize};

/// A step in the replacement of a zone's key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RolloverRequest {
    /// The zone.
    pub zone: String,
    /// What is to be done.
    pub step: RolloverStep,
    /// With `parent_has_ds`: the TTL of the DS record there, s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ds_ttl_s: Option<u32>,
    /// With `start`: the algorithm of the new key, if it is to be another one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub algorithm: Option<String>,
    /// With `plan`: how often the cluster replaces the key by itself, as `365d`; `0`: never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every: Option<String>,
    /// Why.
    #[serde(default)]
    pub reason: String,
    /// Admins only: accept the change even if it exceeds the budget for large changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
}

/// A step of a rollover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RolloverStep {
    Start,
    /// The parent has the DS record of the new key, and no longer that of the old one.
    ParentHasDs,
    /// Keep the old key.
    Abandon,
    /// Have the cluster start rollovers by itself.
    Plan,
}

impl RolloverRequest {
    pub(in crate::changes) fn command(self, on: &Asked<'_>) -> Result<Command> {
        let (zone, reason) = (zone_name(&self.zone)?, self.reason);
        Ok(match self.step {
            RolloverStep::Start => {
                let algorithm = optional("algorithm", self.algorithm.as_ref())?;
                let RecordKey { public, sealed } = on.keys.next(&zone, algorithm)?;
                let is_other =
                    |signed: &SignedZone| algorithm.is_some_and(|of| of != signed.algorithm);
                let changes = on.state.dnssec.get(&zone).is_some_and(is_other);
                let start = StartRollover { zone, public, sealed, reason };
                if changes {
                    Command::ChangeAlgorithm(ChangeAlgorithm(start))
                } else {
                    Command::StartRollover(start)
                }
            }
            RolloverStep::ParentHasDs => {
                let needed = || RequestError::bad("`ds_ttl_s`: the TTL of the DS record is needed");
                let ds_ttl_ms = u64::from(self.ds_ttl_s.ok_or_else(needed)?) * 1_000;
                Command::ConfirmDs(ConfirmDs { zone, ds_ttl_ms, reason })
            }
            RolloverStep::Abandon => Command::AbandonRollover(AbandonRollover { zone, reason }),
            RolloverStep::Plan => {
                let needed =
                    || RequestError::bad("`every`: how often the key is replaced is needed");
                let every_ms = duration("every", self.every.as_deref().ok_or_else(needed)?)?;
                let every_ms = Some(every_ms).filter(|every| *every > 0);
                Command::PlanRollovers(PlanRollovers { zone, every_ms, reason })
            }
        })
    }
}
