//! Error responses, with a machine-readable code and a human-readable message.

use crate::SafetyFinding;
use gslb_model::Fault;
use gslb_state::RefusalCode;
use serde::{Deserialize, Serialize};

/// The body of every error response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ErrorBody {
    /// A stable, machine-readable error code.
    pub code: ErrorCode,
    /// A human-readable description of the problem and its remedy.
    pub message: String,
    /// The individual errors found in the request, if there are several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<Fault>,
    /// All findings for which a change was refused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<SafetyFinding>,
    /// The current leader. Present only if contacting the leader would help.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<Box<LeaderHint>>,
}

impl ErrorBody {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
            faults: Vec::new(),
            findings: Vec::new(),
            leader: None,
        }
    }
}

/// The identity and address of the cluster's leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LeaderHint {
    /// The node ID of the leader.
    pub id: u64,
    /// The name of the leader; null if the leader is not in this node's replicated state.
    pub name: Option<String>,
    /// The API address of the leader, as `host:port`; null if unknown.
    pub api: Option<String>,
}

string_enum! {
    /// The stable code of an error. `Usage` and the codes listed after it come from `gslbctl`, not from a node.
    pub enum ErrorCode {
        BadRequest = "bad_request",
        Unauthorized = "unauthorized",
        Forbidden = "forbidden",
        NotFound = "not_found",
        MethodNotAllowed = "method_not_allowed",
        Conflict = "conflict",
        TooLarge = "too_large",
        Invalid = "invalid",
        Limit = "limit",
        TooManyRequests = "too_many_requests",
        Busy = "busy",
        NotStaged = "not_staged",
        UpgradeUnfinished = "upgrade_unfinished",
        Drill = "drill",
        SafetyRule = "safety_rule",
        Overload = "overload",
        NoSpace = "no_space",
        Internal = "internal",
        Storage = "storage",
        Starting = "starting",
        Observer = "observer",
        Witness = "witness",
        Removed = "removed",
        Behind = "behind",
        CannotSign = "cannot_sign",
        QuorumReachable = "quorum_reachable",
        NodeUnreachable = "node_unreachable",
        NoQuorum = "no_quorum",
        NoLeader = "no_leader",
        Stopped = "stopped",
        Unsupported = "unsupported",
        UnknownOutcome = "unknown_outcome",
        Usage = "usage",
        Context = "context",
        File = "file",
        Unreachable = "unreachable",
        Answer = "answer",
        Identity = "identity",
        Declined = "declined",
        Failed = "failed",
        ProviderUnavailable = "provider_unavailable",
    }
}

impl From<RefusalCode> for ErrorCode {
    fn from(code: RefusalCode) -> Self {
        match code {
            RefusalCode::Conflict => Self::Conflict,
            RefusalCode::NotFound => Self::NotFound,
            RefusalCode::Invalid => Self::Invalid,
            RefusalCode::Limit => Self::Limit,
            RefusalCode::NoSpace => Self::NoSpace,
            RefusalCode::Forbidden => Self::Forbidden,
            RefusalCode::UpgradeUnfinished => Self::UpgradeUnfinished,
            RefusalCode::NotStaged => Self::NotStaged,
            RefusalCode::Drill => Self::Drill,
            RefusalCode::SafetyRule => Self::SafetyRule,
            RefusalCode::Overload => Self::Overload,
        }
    }
}
