//! Sets or removes a weekly drill.

use crate::changes::app_without_pool;
use crate::changes::{
    RequestContext, Result, duration, optional_duration, parse_field, parse_optional,
};
use gslb_model::AppId;
use gslb_model::{PoolId, RegionId};
use gslb_state::Command;
use gslb_state::drill::{Plan, SetSchedule};
use serde::{Deserialize, Serialize};

/// A request to schedule a weekly drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ScheduleRequest {
    /// The name of the schedule.
    pub name: String,
    /// The weekday and time at which the drill starts, such as `tue 10:00`.
    pub at: String,
    /// The UTC offset of the schedule's times, such as `+01:00`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<String>,
    /// Weekly time windows, such as `mon 08:00-fri 17:00`. If any are given, the whole drill must fit into one of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub windows: Vec<String>,
    /// The region to take out of service.
    pub region: RegionId,
    /// Limits the drill to this pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// Limits the drill to the pools of this app, instead of `pool`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The duration of the drill, including both ramps.
    #[serde(rename = "for")]
    pub lasts: String,
    /// The duration of the ramp-down and of the ramp-up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ramp: Option<String>,
    /// The condition that aborts the drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abort_if: Option<String>,
    /// The reason for the change, recorded in the audit trail. Required.
    pub reason: String,
}

impl ScheduleRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let windows = self.windows.iter().map(|text| parse_field("windows", text));
        let plan = Plan {
            at: parse_field("at", &self.at)?,
            offset: parse_optional("offset", self.offset.as_ref())?.unwrap_or_default(),
            windows: windows.collect::<Result<_, _>>()?,
            region: self.region,
            app: app_without_pool(self.app, self.pool.as_ref())?,
            pool: self.pool,
            for_ms: duration("for", &self.lasts)?,
            ramp_ms: optional_duration("ramp", self.ramp.as_ref())?.unwrap_or(0),
            abort_if: parse_optional("abort_if", self.abort_if.as_ref())?,
            reason: self.reason.clone(),
        };
        let plan = SetSchedule { name: self.name, plan: Some(plan), reason: self.reason };
        Ok(Command::SetSchedule(plan))
    }
}

/// A request to remove a weekly drill schedule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveScheduleRequest {
    /// The name of the schedule.
    pub name: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl RemoveScheduleRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        let Self { name, reason } = self;
        Ok(Command::SetSchedule(SetSchedule { name, plan: None, reason }))
    }
}
