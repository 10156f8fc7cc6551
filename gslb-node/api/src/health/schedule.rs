//! Drills that are due each week.

use crate::{ReadLabel, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The answer to `GET /v1/drill-schedules`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SchedulesReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The asked node's clock, but never before agreed time.
    pub now_ms: u64,
    /// Every schedule, by name.
    pub schedules: Vec<ScheduleLine>,
}

/// One weekly drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleLine {
    /// Its name.
    pub name: String,
    /// When it is due.
    pub at: String,
    /// How far that is from UTC.
    pub offset: String,
    /// Where the whole drill must lie.
    pub windows: Vec<String>,
    /// The region.
    pub region: String,
    /// Of this pool only.
    pub pool: Option<String>,
    /// How long it lasts with both ramps.
    pub for_ms: u64,
    /// How long each ramp takes.
    pub ramp_ms: u64,
    /// When to give up.
    pub abort_if: Option<String>,
    /// Who made it.
    pub owner: String,
    /// Why.
    pub reason: String,
    /// When the next one is due.
    pub next_ms: u64,
    /// When the last one was due, if one was.
    pub last_ms: Option<u64>,
    /// Under which number the last one was started.
    pub last_drill: Option<u64>,
    /// Why the last one was not started.
    pub skipped: Option<String>,
}
