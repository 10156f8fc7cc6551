//! The status and reports of drills.

use crate::{ReadLabel, StayingNames, revision};
use gslb_state::Revision;
use gslb_state::drill::End;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The answer to `POST /v1/drills`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillStarted {
    /// Its number.
    pub id: u64,
    /// Nodes that serve this revision or a later one follow it.
    #[serde(with = "revision")]
    pub revision: Revision,
    /// What was done, in words.
    pub change: String,
    /// The share of each region in the answers of all names while the region is out, per mille. Empty if it was not ready in
    /// time.
    pub projected: BTreeMap<String, u16>,
    /// Whether that rests on what was asked lately; else every place counts alike.
    pub measured: bool,
    /// Names that no other region can take over, so that they stay.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stays: Vec<StayingNames>,
}

/// The answer to `GET /v1/drills`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillsReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The asked node's clock, but never before agreed time.
    pub now_ms: u64,
    /// The drills that run.
    pub running: Vec<DrillReport>,
    /// The last that ended, oldest first.
    pub ended: Vec<DrillReport>,
}

/// One drill, running or ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillReport {
    /// Its number.
    pub id: u64,
    /// The region; empty: the drill is about an anycast site.
    pub region: String,
    /// The anycast site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    /// Of this pool only.
    pub pool: Option<String>,
    /// Who started it.
    pub owner: String,
    /// Why.
    pub reason: String,
    /// The schedule that it was for.
    pub schedule: Option<String>,
    /// `ramping down`, `holding`, `returning` or `ended`.
    pub phase: String,
    /// What the region keeps of its answers, per mille.
    pub kept_per_mille: u16,
    /// How long it was to last.
    pub for_ms: u64,
    /// How long each ramp was to take.
    pub ramp_ms: u64,
    /// When to give up.
    pub abort_if: Option<String>,
    /// When it started.
    pub started_ms: u64,
    /// Where it started.
    #[serde(with = "revision")]
    pub started: Revision,
    /// When its next step is due.
    pub next_ms: Option<u64>,
    /// When it is over by its plan.
    pub ends_ms: Option<u64>,
    /// The steps that were taken.
    pub steps: Vec<DrillStep>,
    /// What was refused while it ran on its account or by a safety rule, the first of them.
    pub refused: Vec<DrillRefusal>,
    /// How many more were.
    pub refused_more: u32,
    /// How it ended.
    pub ended: Option<DrillEnd>,
    /// The record of the audit trail that holds this report's hash; 0: it still runs.
    pub record: u64,
    /// What that record must say.
    pub seal: Option<String>,
}

/// A step that was taken.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillStep {
    /// What the region keeps of its answers, per mille.
    pub kept_per_mille: u16,
    /// When it was taken, by agreed time.
    pub at_ms: u64,
    /// Where it was committed.
    #[serde(with = "revision")]
    pub revision: Revision,
    /// How long after that each node served it, ms; a node that is not here was not heard then.
    pub served_ms: BTreeMap<String, u32>,
    /// The share of each region in the answers of all names from then on, per mille.
    pub shares: BTreeMap<String, u16>,
}

/// A change that was refused while a drill ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillRefusal {
    /// When.
    pub at_ms: u64,
    /// Who asked.
    pub actor: String,
    /// What for.
    pub change: String,
    /// Why it was refused.
    pub why: String,
}

/// How a drill ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillEnd {
    /// In which way.
    pub how: End,
    /// Why.
    pub why: String,
    /// When.
    pub at_ms: u64,
    /// Where: who serves this or a later revision answers as without the drill.
    #[serde(with = "revision")]
    pub revision: Revision,
}
