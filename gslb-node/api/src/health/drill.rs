//! The status and reports of drills.

use crate::{ReadLabel, RevisionText, StayingNames};
use gslb_model::AppId;
use gslb_state::Revision;
use gslb_state::drill::End;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The response to `POST /v1/drills`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DrillStarted {
    /// The ID of the drill.
    pub id: u64,
    /// The revision at which the drill started. The drill is in effect on nodes that serve this revision or a later
    /// one.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// A human-readable description of the change.
    pub change: String,
    /// Each region's projected share of all answers while the drilled region is out of service, per mille. Empty if the
    /// projection was not ready in time.
    pub projected: BTreeMap<String, u16>,
    /// True if the projection is based on recent queries. If false, all locations have the same weight.
    pub measured: bool,
    /// The names whose clients stay on a region that is taken out of service, because no other region can serve them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stays: Vec<StayingNames>,
    /// A warning that the change sends clients to an address that is known to fail, or to a name that is known not to
    /// exist. `notes` starts with this text too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<String>,
    /// Remarks on the effect of the drill.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

/// The response to `GET /v1/drills`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DrillsReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The current time on the queried node, in ms since 1970. It is never earlier than the time of the last committed
    /// change.
    pub now_ms: u64,
    /// The running drills.
    pub running: Vec<DrillReport>,
    /// The most recently ended drills, oldest first.
    pub ended: Vec<DrillReport>,
}

/// The report of a running or ended drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DrillReport {
    /// The ID of the drill.
    pub id: u64,
    /// The region that the drill takes out of service. Empty for a drill of an anycast site.
    pub region: String,
    /// The anycast site that the drill takes out of service. Absent for a drill of a region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    /// The pool that the drill is limited to; null if it applies to all pools.
    pub pool: Option<String>,
    /// The app that the drill is limited to, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The user who started the drill.
    pub owner: String,
    /// The reason given for the drill.
    pub reason: String,
    /// The name of the schedule that started the drill; null if it was started manually.
    pub schedule: Option<String>,
    /// The phase of the drill: `ramping down`, `holding`, `returning` or `ended`.
    pub phase: String,
    /// The share of its answers that the region currently keeps, per mille.
    pub kept_per_mille: u16,
    /// The planned duration of the drill, in ms.
    pub for_ms: u64,
    /// The planned duration of each ramp, in ms.
    pub ramp_ms: u64,
    /// The condition that aborts the drill; null if there is none.
    pub abort_if: Option<String>,
    /// The start time of the drill, in ms since 1970.
    pub started_ms: u64,
    /// The revision at which the drill started.
    #[serde(with = "RevisionText")]
    pub started: Revision,
    /// The time of the drill's next step, in ms since 1970; null if the drill has ended.
    pub next_ms: Option<u64>,
    /// The planned end time of the drill, in ms since 1970; null if the drill has ended.
    pub ends_ms: Option<u64>,
    /// The steps that the drill has taken.
    pub steps: Vec<DrillStep>,
    /// The first changes that were refused during the drill, because of the drill or a safety rule.
    pub refused: Vec<DrillRefusal>,
    /// The number of further refused changes that are not listed in `refused`.
    pub refused_more: u32,
    /// The outcome of the drill; null if it is still running.
    pub ended: Option<DrillEnd>,
    /// The number of the audit record that contains the hash of this report; 0 if the drill is still running.
    pub record: u64,
    /// The text that the audit record must contain for this report to be authentic; null if the drill is still running.
    pub seal: Option<String>,
}

/// A completed step of a drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DrillStep {
    /// The share of its answers that the region keeps after this step, per mille.
    pub kept_per_mille: u16,
    /// The time of the step, in ms since 1970.
    pub at_ms: u64,
    /// The revision at which the step was committed.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The delay until each node served the step, in ms, by node name. Nodes that were unreachable are omitted.
    pub served_ms: BTreeMap<String, u32>,
    /// Each region's share of all answers after this step, per mille.
    pub shares: BTreeMap<String, u16>,
}

/// A change that was refused while a drill ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DrillRefusal {
    /// The time of the refusal, in ms since 1970.
    pub at_ms: u64,
    /// The user who requested the change.
    pub actor: String,
    /// A description of the requested change.
    pub change: String,
    /// The reason why the change was refused.
    pub why: String,
}

/// The outcome of a drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DrillEnd {
    /// The way in which the drill ended.
    pub how: End,
    /// The reason why the drill ended.
    pub why: String,
    /// The end time of the drill, in ms since 1970.
    pub at_ms: u64,
    /// The revision at which the drill ended. The drill no longer affects nodes that serve this revision or a later
    /// one.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
}
