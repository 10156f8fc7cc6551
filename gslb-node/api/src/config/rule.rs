//! Safety rules.

use crate::{ReadLabel, RevisionText};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The response to `GET /v1/rules`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RulesReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// All safety rules, sorted by name.
    pub rules: Vec<RuleLine>,
}

/// A safety rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RuleLine {
    /// The name of the rule.
    pub name: String,
    /// The rule expression.
    pub rule: String,
    /// The rule expression with times in UTC, as `gslbctl` shows it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// The user who set the rule.
    pub owner: String,
    /// The reason given for the rule.
    pub reason: String,
    /// The revision at which the rule was set.
    #[serde(with = "RevisionText")]
    pub changed: Revision,
}
