//! Sending and reading the declared configuration.

use crate::{PlanReply, Removal, StayingNames, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The parameters of `PUT /v1/config`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConfigParams {
    /// Refused unless the configuration last changed at this log index or revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Read, check and compare, but change nothing.
    #[serde(default)]
    pub dry_run: bool,
    /// The same, and tell what would move. Not sent unless asked: an older node knows no such word.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plan: bool,
    /// Why, for the audit trail. Not sent unless said, as the next.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// Whatever safety rules and capacities say; for admins, and with a reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
    /// The configuration from which the file was exported: the answer tells what others changed since and it takes back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exported: Option<String>,
    /// Whether somebody was told what is removed, and wants it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirmed: bool,
    /// The document is the agreed configuration, with another zone in it: it says nothing of the rest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub one_zone: bool,
    /// The document has only these parts, with commas between them, beside regions, monitors, policies and places:
    /// those that differ by `GET /v1/config/sums`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub parts: String,
    /// With `parts`: the configuration of which the others are kept, as the sums told it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parts_of: Option<String>,
}

/// The answer to `GET /v1/config/sums`: by what a caller finds out which parts of a large document differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigSums {
    /// Where the configuration last changed.
    pub config: String,
    /// SHA-256 of the canonical text of each part.
    pub sums: BTreeMap<String, String>,
}

/// The answer to `PUT /v1/config`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ConfigApplied {
    /// Whether nothing was sent to the cluster.
    pub dry_run: bool,
    /// Nodes that serve this revision or a later one follow it; of a dry run: what it was compared with.
    #[serde(with = "revision")]
    pub revision: Revision,
    /// Every object that differs from before.
    pub changes: Vec<ObjectChange>,
    /// What the caller should know, such as runtime weights that stand over the file's.
    pub notes: Vec<String>,
    /// Names that no other region can take over, so that they stay.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stays: Vec<StayingNames>,
    /// What would move, if that was asked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<PlanReply>,
    /// What would be answered no more, of a dry run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removal: Option<Removal>,
    /// Why it would be refused, of a dry run; a change freeze is only noted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// What others have changed since the file was exported, and it takes back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub takes_back: Vec<TakenBack>,
    /// Where the configuration last changed that it was compared with: what `expect` takes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compared: Option<String>,
}

/// A change of somebody else that a file does not know, and takes back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakenBack {
    /// The path of the object, as `pools[web]`.
    pub path: String,
    /// Who changed it last.
    pub actor: String,
    /// Where.
    #[serde(with = "revision")]
    pub revision: Revision,
    /// When.
    pub at_ms: u64,
    /// Why.
    pub reason: String,
}

/// One object that differs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectChange {
    /// Added, changed or removed.
    pub change: ChangeKind,
    /// Its path, as `pools[web]`.
    pub path: String,
    /// What differs, by line of the canonical form, each with `-` or `+` before it; long ones are cut.
    pub lines: Vec<String>,
}

/// What became of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChangeKind {
    Added,
    Changed,
    Removed,
}
