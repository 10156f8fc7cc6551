//! Types for uploading and reading the declared configuration.

use crate::{
    AnswerChanges, PlanReply, ProbeSummary, Removal, RevisionText, RollbackLine, SafetyFinding,
    StayingNames,
};
use gslb_model::AppId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The parameters of `PUT /v1/config`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ConfigParams {
    /// If set, the request is refused unless the configuration last changed at this log index or revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
    /// Validate the file and compare it with the current configuration, but change nothing.
    #[serde(default)]
    pub dry_run: bool,
    /// Like `dry_run`, but also forecast how traffic would move.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plan: bool,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// Admins only: apply the change even if it violates a safety rule or exceeds a region's capacity. Requires a
    /// reason.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub override_safety: bool,
    /// The revision of the configuration from which the file was exported. If the file reverts later changes by other
    /// users or from other exports, it is refused unless `expect` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exported: Option<String>,
    /// Confirms that the caller has reviewed the names that the file removes, and accepts their removal.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirmed: bool,
    /// Confirms that the caller accepts the losses of answers in use at names that are not removed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub confirm_losses: bool,
    /// Rolls the change back unless it is confirmed within this time, such as `10m`. Not available for an undo.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback_after: Option<String>,
    /// Dry runs only: probe the new and changed endpoints. Requires the right to apply the file. Stored secret headers
    /// are not sent to new addresses.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub probe: bool,
    /// Commit the file without probing its new and changed endpoints first. Recorded in the audit trail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_probe: bool,
    /// Indicates that the document is the current configuration with only one zone added or replaced. Such a request
    /// cannot approve endpoints for a monitor's secret headers, and is refused if it would do so.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub one_zone: bool,
    /// The only zone that the document contains. The node merges this zone and its names into the configuration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The parts of a large configuration that the document contains, separated by commas. The document also contains
    /// all regions, monitors, policies and places. Use `GET /v1/config/sums` to find the parts that differ.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub parts: String,
    /// Required with `parts`: the `config` revision returned by `GET /v1/config/sums`. Parts that are not sent are kept
    /// from this revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parts_of: Option<String>,
    /// Only for an undo or a restore: the app whose history is meant, instead of that of the main file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// Moves the objects in the document that belong to the main file or to another app to this owner. They must be
    /// unchanged, and the caller needs the rights to both owners.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub adopt: bool,
}

/// The response to `GET /v1/config/sums`. Callers use the hashes to find the parts of a large document that differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ConfigSums {
    /// The revision of the last configuration change.
    pub config: String,
    /// The SHA-256 of the canonical text of each part. A part is one large zone, or a group of names, pools and small
    /// zones.
    pub sums: BTreeMap<String, String>,
}

/// The response to `PUT /v1/config`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ConfigApplied {
    /// True if this was a dry run, so nothing was changed.
    pub dry_run: bool,
    /// The revision from which the configuration is in effect. For a dry run, the revision that the file was compared
    /// with.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// All objects that differ from the previous configuration.
    pub changes: Vec<ObjectChange>,
    /// Human-readable notes, for example about runtime weights that override the weights in the file.
    pub notes: Vec<String>,
    /// The names whose clients stay on a region that is taken out of service, because no other region can serve them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stays: Vec<StayingNames>,
    /// A warning that the change sends clients to an address that is known to fail, or to a name that is known not to
    /// exist. `notes` starts with this text too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<String>,
    /// Commits only: one sentence on the traffic that moves between regions. Absent if nothing changed, if the steered
    /// names had no recent queries, or if the estimate was not ready within half a second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub movement: Option<String>,
    /// The forecast of how traffic would move. Present only if `plan` was requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<PlanReply>,
    /// Dry runs only: the names that would no longer be answered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removal: Option<Removal>,
    /// Dry runs only: the answers that would change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answers: Option<AnswerChanges>,
    /// The results of probing the new and changed endpoints. Absent if there are none, or if the probes were skipped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probes: Option<ProbeSummary>,
    /// Dry runs only: the reason why the change would be refused. A change freeze is reported only in `notes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// Dry runs only: the reason why the caller may not make the change. `notes` has this text too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forbidden: Option<String>,
    /// Dry runs only: all findings for which the change would be refused now, including a change freeze.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<SafetyFinding>,
    /// The automatic rollback of this change. Absent unless `rollback_after` was set and the configuration changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<RollbackLine>,
    /// The changes that were made after the file was exported, and that the file reverts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub takes_back: Vec<TakenBack>,
    /// The revision of the configuration that the file was compared with. Pass this value as `expect`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compared: Option<String>,
}

/// A change by another user that an outdated traffic file reverts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TakenBack {
    /// The path of the object, such as `pools[web]`.
    pub path: String,
    /// The user who last changed the object.
    pub actor: String,
    /// The revision of the reverted change.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The time of the reverted change, in ms since 1970.
    pub at_ms: u64,
    /// The reason given for the reverted change.
    pub reason: String,
}

/// An object that differs between two configurations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ObjectChange {
    /// Whether the object was added, changed or removed.
    pub change: ChangeKind,
    /// The path of the object, such as `pools[web]`.
    pub path: String,
    /// The differing lines of the object's canonical form, each prefixed with `-` or `+`. Long differences are
    /// truncated.
    pub lines: Vec<String>,
}

/// The way in which a configuration object changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum ChangeKind {
    Added,
    Changed,
    Removed,
}
