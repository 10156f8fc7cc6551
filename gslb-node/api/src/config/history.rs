//! The recently applied configurations, and undoing them.

use crate::{ObjectChange, ReadLabel, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The answer to `GET /v1/history`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The asked node's clock, but never before agreed time.
    pub now_ms: u64,
    /// The oldest revision whose configuration is known: that before the last of `applied`.
    #[serde(with = "revision")]
    pub since: Revision,
    /// The applied configurations that are kept, the newest first.
    pub applied: Vec<AppliedLine>,
    /// The other changes that can be undone, the newest first.
    #[serde(default)]
    pub changes: Vec<ChangeLine>,
}

/// A change of a weight, an override, a rule, a schedule or a user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeLine {
    /// Where it applied.
    #[serde(with = "revision")]
    pub revision: Revision,
    /// When.
    pub at_ms: u64,
    /// Who made it.
    pub actor: String,
    /// What it was.
    pub change: String,
    /// Why; empty if nobody said.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

/// One applied configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppliedLine {
    /// Where it applied.
    #[serde(with = "revision")]
    pub revision: Revision,
    /// When.
    pub at_ms: u64,
    /// Who applied it.
    pub actor: String,
    /// Why.
    pub reason: String,
    /// What it was: `apply`, or `undo` and `apply --from-revision` with the revision that was named.
    pub command: String,
    /// Objects that it added.
    pub added: u32,
    /// Objects that it changed.
    pub changed: u32,
    /// Objects that it removed.
    pub removed: u32,
    /// Where it was taken back, if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undone: Option<String>,
}

/// The parameters of `GET /v1/history/diff`: two revisions, as `1.42` or `42`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HistoryDiffParams {
    /// From the configuration of this one.
    pub from: String,
    /// To that of this one.
    pub to: String,
}

/// The answer to `GET /v1/history/diff`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryDiff {
    /// The first revision.
    #[serde(with = "revision")]
    pub from: Revision,
    /// The second.
    #[serde(with = "revision")]
    pub to: Revision,
    /// Every object that differs.
    pub changes: Vec<ObjectChange>,
}
