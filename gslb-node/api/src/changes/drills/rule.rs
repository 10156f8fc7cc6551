//! Sets or removes a safety rule.

use crate::changes::{Asked, Result, last_change, parsed};
use gslb_state::safety::SetRule;
use gslb_state::{Command, Proposal};
use serde::{Deserialize, Serialize};

/// A safety rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RuleRequest {
    /// Its name.
    pub name: String,
    /// What it says, as `at-least 2 of fra,iad,sin`.
    pub rule: String,
    /// Why; required.
    pub reason: String,
    /// Refused unless the rule was set at this revision; `none`: unless there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
}

impl RuleRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Proposal> {
        let rule = parsed("rule", &self.rule)?;
        let Self { name, reason, expect, .. } = self;
        let set = Command::SetRule(SetRule { name, rule: Some(rule), reason });
        Ok(Proposal { expect: last_change(expect.as_ref())?, ..set.into() })
    }
}

/// The safety rule that is to go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveRuleRequest {
    /// Its name.
    pub name: String,
    /// Why; required.
    #[serde(default)]
    pub reason: String,
    /// Refused unless the rule was set at this revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
}

impl RemoveRuleRequest {
    pub(in crate::changes) fn command(self, _: &Asked<'_>) -> Result<Proposal> {
        let Self { name, reason, expect } = self;
        let set = Command::SetRule(SetRule { name, rule: None, reason });
        Ok(Proposal { expect: last_change(expect.as_ref())?, ..set.into() })
    }
}
