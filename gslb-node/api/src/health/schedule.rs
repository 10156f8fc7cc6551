//! Weekly drill schedules.

use crate::{ReadLabel, RevisionText};
use gslb_model::AppId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The response to `GET /v1/drill-schedules`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SchedulesReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The current time on the queried node, in ms since 1970. It is never earlier than the time of the last committed
    /// change.
    pub now_ms: u64,
    /// All schedules, sorted by name.
    pub schedules: Vec<ScheduleLine>,
}

/// The schedule of a weekly drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ScheduleLine {
    /// The name of the schedule.
    pub name: String,
    /// The weekday and time at which the drill starts.
    pub at: String,
    /// The UTC offset of the schedule's times.
    pub offset: String,
    /// Weekly time windows. If there are any, the whole drill must fit into one of them.
    pub windows: Vec<String>,
    /// The region that the drill takes out of service.
    pub region: String,
    /// The pool that the drill is limited to; null if it applies to all pools.
    pub pool: Option<String>,
    /// The app that the drill is limited to, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The duration of the drill including both ramps, in ms.
    pub for_ms: u64,
    /// The duration of each ramp, in ms.
    pub ramp_ms: u64,
    /// The condition that aborts the drill; null if there is none.
    pub abort_if: Option<String>,
    /// The user who created the schedule.
    pub owner: String,
    /// The reason given for the schedule.
    pub reason: String,
    /// The time at which the next drill is due, in ms since 1970.
    pub next_ms: u64,
    /// The time at which the last drill was due, in ms since 1970; null if none has been due yet.
    pub last_ms: Option<u64>,
    /// The ID of the last scheduled drill; null if it was not started.
    pub last_drill: Option<u64>,
    /// The reason why the last scheduled drill was skipped; null if it was not skipped.
    pub skipped: Option<String>,
}
