//! The history of recent changes, which can be undone.

use crate::Consistency;
use crate::{ObjectChange, ReadLabel, RevisionText};
use gslb_model::AppId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The parameters of `GET /v1/history`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HistoryParams {
    /// The consistency level of the read.
    #[serde(default)]
    pub consistency: Consistency,
    /// Returns the changes of this app. If omitted, `applied` has the changes of the main file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
}

/// The response to `GET /v1/history`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct HistoryReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The current time on the queried node, in ms since 1970. It is never earlier than the time of the last committed
    /// change.
    pub now_ms: u64,
    /// The oldest revision whose configuration is known. This is the configuration before the oldest entry of
    /// `applied`.
    #[serde(with = "RevisionText")]
    pub since: Revision,
    /// The retained configuration changes, newest first.
    pub applied: Vec<AppliedLine>,
    /// The other changes that can be undone, newest first.
    pub changes: Vec<ChangeLine>,
}

impl HistoryReply {
    /// Returns the change that `POST /v1/history/newest/undo` reverts: the newest apply that is still in effect.
    pub fn newest_in_effect(&self) -> Option<&AppliedLine> {
        self.applied.iter().find(|line| line.undone.is_none() && !line.command.starts_with("undo "))
    }
}

/// A change to a weight, override, rule, schedule or user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ChangeLine {
    /// The revision of the change.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The time of the change, in ms since 1970.
    pub at_ms: u64,
    /// The user who made the change.
    pub actor: String,
    /// A description of the change.
    pub change: String,
    /// The reason given for the change. Absent if none was given.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// Whether the weight or override has expired or been changed since, so that an undo would be refused.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_ended: bool,
}

/// A configuration change in the history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AppliedLine {
    /// The revision of the change.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The time of the change, in ms since 1970.
    pub at_ms: u64,
    /// The user who applied the configuration.
    pub actor: String,
    /// The reason given for the change.
    pub reason: String,
    /// The command that made the change: `apply`, `undo REVISION` or `apply --from-revision REVISION`.
    pub command: String,
    /// What changed, in one line.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub summary: String,
    /// The number of added objects.
    pub added: u32,
    /// The number of changed objects.
    pub changed: u32,
    /// The number of removed objects.
    pub removed: u32,
    /// The revision at which the change was undone. Absent if it has not been undone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undone: Option<String>,
}

/// The parameters of `GET /v1/history/diff`: two revisions, such as `1.42` or `42`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HistoryDiffParams {
    /// The revision whose configuration is the base of the comparison.
    pub from: String,
    /// The revision whose configuration is compared with the base.
    pub to: String,
    /// Compares the files of this app instead of the main file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
}

/// The response to `GET /v1/history/diff`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct HistoryDiff {
    /// The base revision of the comparison.
    #[serde(with = "RevisionText")]
    pub from: Revision,
    /// The revision that was compared with the base.
    #[serde(with = "RevisionText")]
    pub to: Revision,
    /// All objects that differ between the two configurations.
    pub changes: Vec<ObjectChange>,
}
