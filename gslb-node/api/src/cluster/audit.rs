//! Who changed what.

use crate::{Consistency, ReadLabel, Verdict, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The parameters of `GET /v1/audit`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditParams {
    /// Only changes of the time since, as `2h`: back from now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<String>,
    /// At most so many of the newest; at most 10000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<usize>,
    /// Which state to read.
    #[serde(default)]
    pub consistency: Consistency,
}

/// Who changed what, newest last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The asked node's clock, but never before agreed time.
    pub now_ms: u64,
    /// The accepted changes.
    pub entries: Vec<AuditLine>,
}

/// One accepted change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditLine {
    /// Its number in the chain; 0: from before there was one.
    pub number: u64,
    /// Where it applied.
    #[serde(with = "revision")]
    pub revision: Revision,
    /// When.
    pub at_ms: u64,
    /// Who asked.
    pub actor: String,
    /// The role by which it was allowed; empty: the cluster's own act.
    pub role: String,
    /// How the caller proved who it is: `certificate` with the first digits of its SHA-256, `token`, `node`.
    pub proof: String,
    /// The address that asked; empty for nodes.
    pub from: String,
    /// What.
    pub change: String,
    /// Why.
    pub reason: String,
    /// What was changed, as it was before; cut if it is long.
    pub before: String,
    /// The same, as it was afterwards.
    pub after: String,
    /// SHA-256 over this record and all before it.
    pub hash: String,
}

/// The answer to `GET /v1/audit/verify`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditVerdict {
    /// The node whose files were checked.
    pub node: String,
    /// The agreed state that they were compared with.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub verdict: Verdict,
    /// Which records the files lack, and why they are not here yet; none: nothing that is known of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<String>,
}

/// The response to `GET /v1/audit/retention`. Without limits, all records are kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRetentionReply {
    /// The revision that was read.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// Records beyond this number of the newest ones expire.
    pub max_records: Option<u64>,
    /// Records older than this expire.
    pub max_age_ms: Option<u64>,
}

/// The parameters of `GET /v1/audit/records`, which nodes ask each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordsParams {
    pub first: u64,
    pub last: u64,
    /// The hash of the last, in hexadecimal.
    pub hash: String,
}
