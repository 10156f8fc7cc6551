//! The result of a command.

use super::revision::Revision;
use gslb_model::Fault;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The command was applied. Nodes that serve this or a later revision reflect it.
    Done {
        revision: Revision,
        /// The ID of the node or drill that the command created, if any.
        id: Option<u64>,
    },
    Refused {
        code: RefusalCode,
        /// A human-readable description of the problem and its remedy.
        message: String,
        /// The individual errors, if there are several.
        faults: Vec<Fault>,
    },
}

/// The category of a refusal. The serialized names are stable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefusalCode {
    /// The object changed since the caller read it.
    Conflict,
    NotFound,
    /// The command violates a rule of the configuration model.
    Invalid,
    Limit,
    /// The leader is low on disk space. This is checked only before a command is logged.
    NoSpace,
    Forbidden,
    /// Some members do not support the command yet. This is checked only before a command is logged.
    UpgradeUnfinished,
    /// Chunks are missing, or the base configuration has changed. The command is safe to retry.
    NotStaged,
    /// The command conflicts with a running drill, or a drill cannot start.
    Drill,
    SafetyRule,
    /// A region would receive more demand than its capacity. The node that handles the request checks this, not
    /// `apply`.
    Overload,
}

impl RefusalCode {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Drill => "drill",
            Self::SafetyRule => "safety_rule",
            Self::Overload => "overload",
            Self::Conflict => "conflict",
            Self::NotFound => "not_found",
            Self::Invalid => "invalid",
            Self::Limit => "limit",
            Self::NoSpace => "no_space",
            Self::Forbidden => "forbidden",
            Self::UpgradeUnfinished => "upgrade_unfinished",
            Self::NotStaged => "not_staged",
        }
    }
}

impl fmt::Display for RefusalCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl Reply {
    /// Builds a refusal without a list of individual errors.
    pub fn refused(code: RefusalCode, message: impl Into<String>) -> Self {
        Self::Refused { code, message: message.into(), faults: Vec::new() }
    }
}
