//! The status and reports of drills.

use crate::{ReadLabel, RevisionText, StayingNames, TrafficShares};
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
    #[serde(rename = "measured", with = "crate::traffic::basis::as_measured")]
    #[cfg_attr(feature = "schema", schemars(with = "bool"))]
    pub basis: crate::Basis,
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
    /// How much traffic the drill has moved. Absent for a drill of an anycast site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub result: Option<DrillResult>,
    /// The answers in the minute before the drill. Absent unless they were counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<DrillTraffic>,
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
    /// The answers until the next step.
    #[serde(flatten)]
    pub traffic: DrillTraffic,
}

/// The answers in one period of a drill. Until they are counted, the shares are a forecast for all names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DrillTraffic {
    #[serde(flatten)]
    pub shares: TrafficShares,
    /// The counts from which the shares were computed. Absent unless the shares are measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counted: Option<CountedAnswers>,
}

/// The answers that members and observers counted in one period of a drill.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct CountedAnswers {
    /// The number of answers that pointed to each region.
    pub answers: BTreeMap<String, u64>,
    /// For a drill of a pool or app, the number of sampled answers for its names, from which `answers` is scaled up.
    /// Absent if every answer for every name was counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub samples: Option<u64>,
    /// The names of the nodes that did not report the whole period.
    pub missing: Vec<String>,
}

/// How much traffic a drill has moved, according to the counted answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DrillResult {
    /// The kind of result.
    pub verdict: DrillVerdict,
    /// The share of its traffic that the region lost, per mille; null if it is unknown.
    pub left_per_mille: Option<u16>,
    /// The result in one sentence.
    pub summary: String,
    /// The reasons why traffic stayed, and any gaps in the counts.
    pub notes: Vec<String>,
}

/// The kind of result of a drill. Only `moved` is a success.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum DrillVerdict {
    /// All traffic left the region.
    Moved,
    /// Some or all of the traffic stayed.
    Stayed,
    /// The region had no traffic that could leave.
    NoTraffic,
    /// There were too few queries to tell.
    TooFewQueries,
    /// The answers are still being counted.
    Pending,
    /// The drill started before the cluster counted answers.
    NotMeasured,
}

/// The answers that one node counted in one period of a drill.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DrillCount {
    /// The ID of the drill.
    pub drill: u64,
    /// The log index at which the node first saw the step; null for the minute before the drill.
    pub step_index: Option<u64>,
    /// How long the node counted, in ms.
    pub counted_ms: u64,
    /// The number of answers that pointed to each region.
    pub answers: BTreeMap<String, u64>,
    /// The number of sampled answers from which `answers` is scaled up; null if every answer was counted.
    pub samples: Option<u64>,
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
