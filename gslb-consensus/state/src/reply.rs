//! The result of a command.

use super::revision::Revision;
use gslb_model::Fault;
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// It applied; nodes that serve this revision or a later one follow it.
    Done {
        revision: Revision,
        /// What it was given: the id of a node that was added.
        id: Option<u64>,
    },
    Refused {
        code: RefusalCode,
        /// For people: what is wrong and what to do.
        message: String,
        /// Each fault, if there are several.
        faults: Vec<Fault>,
    },
}

/// Why a command was refused; the names are stable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefusalCode {
    /// The object changed since the caller saw it.
    Conflict,
    NotFound,
    /// It breaks a rule of the model.
    Invalid,
    Limit,
    /// The leader's disk runs full; no command is refused for it once it is in the log.
    NoSpace,
    Forbidden,
    /// Not every member reads it yet; no command is refused for it once it is in the log.
    UpgradeUnfinished,
    /// What it puts is not staged, or was made from what is no more; the same may be tried again.
    NotStaged,
    /// A drill stands against it, or something stands against a drill.
    Drill,
    SafetyRule,
    /// A region would be asked for more than it can take; the nodes refuse for it, no state does.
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
    /// A refusal without a list of faults.
    pub fn refused(code: RefusalCode, message: impl Into<String>) -> Self {
        Self::Refused { code, message: message.into(), faults: Vec::new() }
    }
}
