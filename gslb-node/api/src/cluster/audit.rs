//! The audit trail, which records every accepted change.

use crate::{Consistency, ReadLabel, RevisionText, TrailVerification};
use gslb_model::AppId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The parameters of `GET /v1/audit`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct AuditParams {
    /// Returns only changes within this period before now, such as `2h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// The maximum number of records to return, at most 10000. The newest records are returned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    /// Returns only the changes to this app's objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// Returns only the changes of this user, token, identity, email address or repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actor: Option<String>,
    /// The consistency level of the read.
    #[serde(default)]
    pub consistency: Consistency,
}

/// The response to `GET /v1/audit`: audit records, oldest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AuditReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The current time on the queried node, in ms since 1970. It is never earlier than the time of the last committed
    /// change.
    pub now_ms: u64,
    /// The accepted changes.
    pub entries: Vec<AuditLine>,
    /// Whether the limit omits older records that match. Absent if it omits none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_cut: bool,
    /// A description of the records that the queried node lacks, and that the list may therefore omit. Absent if it
    /// lacks none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
}

/// The audit record of an accepted change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AuditLine {
    /// The record's position in the hash chain; 0 if the record predates the chain.
    pub number: u64,
    /// The revision of the change.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    /// The time of the change, in ms since 1970.
    pub at_ms: u64,
    /// The caller that requested the change.
    pub actor: String,
    /// The role that permitted the change. Empty if the cluster made the change itself.
    pub role: String,
    /// The caller's authentication method: `certificate` followed by the first digits of its SHA-256, `token`,
    /// `provider` or `node`.
    pub proof: String,
    /// The caller's address. Empty if the caller was a node.
    pub from: String,
    /// A description of the change.
    pub change: String,
    /// The reason given for the change.
    pub reason: String,
    /// The changed object before the change. Long values are truncated.
    pub before: String,
    /// The changed object after the change. Long values are truncated.
    pub after: String,
    /// The SHA-256 over this record and all earlier records.
    pub hash: String,
    /// The origin of the change, if it was an emergency change. `at_ms` is then the time of its commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub emergency: Option<EmergencyOrigin>,
    /// The app to which the change was confined. Absent for all other changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
}

/// The origin of an audited emergency change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct EmergencyOrigin {
    /// The ID of the emergency change.
    pub id: String,
    /// The time at which the author made the change, in ms since 1970.
    pub at_ms: u64,
}

/// The response to `GET /v1/audit/verify`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AuditVerdict {
    /// The node whose audit files were checked.
    pub node: String,
    /// The revision of the replicated state that the files were compared with.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub verdict: TrailVerification,
    /// A description of the records that are missing from the files, and why they have not been fetched yet. Absent if
    /// no records are known to be missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
    /// The members that have committed a different log, and so hold different records. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub differs_from: Vec<String>,
}

/// The response to `GET /v1/audit/retention`. Without limits, all records are kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AuditRetentionReply {
    /// The revision that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The maximum number of records to keep; null if there is no such limit.
    pub max_records: Option<u64>,
    /// The maximum age of a record, in ms; null if there is no such limit.
    pub max_age_ms: Option<u64>,
}

/// The parameters of `GET /v1/audit/records`, with which nodes fetch audit records from each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RecordsParams {
    pub first: u64,
    pub last: u64,
    /// The hash of the last requested record, in hexadecimal.
    pub hash: String,
}
