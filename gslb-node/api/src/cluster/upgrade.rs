//! The end of an upgrade, and the parameters of a backup.

use crate::{AnswerChanges, Consistency, MemberKind, RevisionText, SafetyFinding};
use gslb_state::{Generation, Revision};
use serde::{Deserialize, Serialize};

/// The body of `POST /v1/upgrade/finish`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct FinishUpgradeRequest {
    /// Whether to preview the change instead of making it.
    #[serde(default)]
    pub plan: bool,
    /// Whether to finish although observers, lost nodes or added nodes are older or unreachable.
    #[serde(default)]
    pub leave_behind: bool,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

/// The response to `POST /v1/upgrade/finish`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FinishUpgradeReply {
    /// Whether the upgrade is finished now.
    pub done: bool,
    /// The revision of the change, or the current revision if nothing was changed.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The release whose formats and steering rules apply afterwards, such as `0.5`.
    pub release: String,
    /// The format generation before the request.
    pub from: Generation,
    /// The format generation of a finished upgrade. It equals `from` if there was nothing to finish.
    pub to: Generation,
    /// The behaviour that changes.
    pub changes: Vec<String>,
    /// The answers that change at once; null if there are none.
    pub answers: Option<AnswerChanges>,
    /// The nodes that are not known to run the new version.
    pub left_behind: Vec<LeftBehind>,
    /// The reason for which a previewed change would be refused; null if it would be accepted.
    pub refused: Option<String>,
    /// The findings of the safety checks for which a previewed change would be refused.
    pub findings: Vec<SafetyFinding>,
    /// The findings that do not refuse the change.
    pub notes: Vec<String>,
    /// Always empty. The `gslbctl` of version 0.9 requires the field.
    pub degraded: Vec<String>,
}

/// A node that may be too old for the cluster once the upgrade is finished.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LeftBehind {
    /// The name of the node.
    pub name: String,
    /// The node's part in the cluster.
    pub member: MemberKind,
    /// The older version that the node last reported; null if the node is only unreachable.
    pub version: Option<String>,
}

impl LeftBehind {
    pub fn describe(&self) -> String {
        let kind = if self.member == MemberKind::Observer { "observer" } else { "node" };
        match &self.version {
            Some(version) => format!("{kind} {} runs {version}", self.name),
            None => format!("{kind} {} is unreachable", self.name),
        }
    }
}

/// The query parameters of `GET /v1/snapshot`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct SnapshotParams {
    /// The consistency level of the read.
    #[serde(default)]
    pub consistency: Consistency,
    /// The format of the backup.
    #[serde(default)]
    pub format: BackupFormat,
}

/// The format in which a client requests a backup. Both values return the format that the cluster writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum BackupFormat {
    Compatible,
    #[default]
    Current,
}
