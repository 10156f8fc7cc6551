//! Safety rules.

use crate::{ReadLabel, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The answer to `GET /v1/rules`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RulesReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// Every rule, by name.
    pub rules: Vec<RuleLine>,
}

/// One safety rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleLine {
    /// Its name.
    pub name: String,
    /// What it says.
    pub rule: String,
    /// The same with moments in UTC, as `gslbctl` shows it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// Who made it.
    pub owner: String,
    /// Why.
    pub reason: String,
    /// Where it was made.
    #[serde(with = "revision")]
    pub changed: Revision,
}
