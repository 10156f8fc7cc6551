//! Sets or removes a weekly drill.

use crate::changes::{Asked, Result, duration, optional, optional_duration, parsed};
use gslb_model::{PoolId, RegionId};
use gslb_state::Command;
use gslb_state::drill::{Plan, SetSchedule};
use serde::{Deserialize, Serialize};

/// A weekly drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScheduleRequest {
    /// Its name.
    pub name: String,
    /// When it is due, as `tue 10:00`.
    pub at: String,
    /// How far that is from UTC, as `+01:00`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<String>,
    /// Where the whole drill must lie, each as `mon 08:00-fri 17:00`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub windows: Vec<String>,
    /// The region.
    pub region: RegionId,
    /// Of this pool only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// How long it lasts with both ramps.
    #[serde(rename = "for")]
    pub lasts: String,
    /// How long each ramp takes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ramp: Option<String>,
    /// When to give up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abort_if: Option<String>,
    /// Why; required.
    pub reason: String,
}

impl ScheduleRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let windows = self.windows.iter().map(|text| parsed("windows", text));
        let plan = Plan {
            at: parsed("at", &self.at)?,
            offset: optional("offset", self.offset.as_ref())?.unwrap_or_default(),
            windows: windows.collect::<Result<_, _>>()?,
            region: self.region,
            pool: self.pool,
            for_ms: duration("for", &self.lasts)?,
            ramp_ms: optional_duration("ramp", self.ramp.as_ref())?.unwrap_or(0),
            abort_if: optional("abort_if", self.abort_if.as_ref())?,
            reason: self.reason.clone(),
        };
        let plan = SetSchedule { name: self.name, plan: Some(plan), reason: self.reason };
        Ok(Command::SetSchedule(plan))
    }
}

/// The weekly drill that is to go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveScheduleRequest {
    /// Its name.
    pub name: String,
    /// Why.
    #[serde(default)]
    pub reason: String,
}

impl RemoveScheduleRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Command> {
        let Self { name, reason } = self;
        Ok(Command::SetSchedule(SetSchedule { name, plan: None, reason }))
    }
}
