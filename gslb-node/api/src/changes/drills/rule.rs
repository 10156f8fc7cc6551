//! Sets or removes a safety rule, or adds the default rules.

use crate::changes::{RequestContext, Result, parse_expect, parse_field};
use gslb_state::safety::{SetRule, SetRules};
use gslb_state::{Command, Proposal};
use serde::{Deserialize, Serialize};

/// A request to set a safety rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RuleRequest {
    /// The name of the rule.
    pub name: String,
    /// The rule expression, such as `at-least 2 of fra,iad,sin`.
    pub rule: String,
    /// The reason for the change, recorded in the audit trail. Required.
    pub reason: String,
    /// If set, the request is refused unless the rule was last set at this revision. The value `none` requires that the
    /// rule does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
}

impl RuleRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Proposal> {
        let rule = parse_field("rule", &self.rule)?;
        let Self { name, reason, expect, .. } = self;
        let set = Command::SetRule(SetRule { name, rule: Some(rule), reason });
        Ok(Proposal { expect: parse_expect(expect.as_ref())?, ..set.into() })
    }
}

/// A request to remove a safety rule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveRuleRequest {
    /// The name of the rule.
    pub name: String,
    /// The reason for the change, recorded in the audit trail. Required.
    #[serde(default)]
    pub reason: String,
    /// If set, the request is refused unless the rule was last set at this revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect: Option<String>,
}

impl RemoveRuleRequest {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Proposal> {
        let Self { name, reason, expect } = self;
        let set = Command::SetRule(SetRule { name, rule: None, reason });
        Ok(Proposal { expect: parse_expect(expect.as_ref())?, ..set.into() })
    }
}

/// A request to add the safety rules that every new cluster has. Existing rules stay unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct DefaultRulesRequest {
    /// The reason for the change, recorded in the audit trail and shown to users whose changes a rule refuses.
    #[serde(default)]
    pub reason: String,
}

impl DefaultRulesRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let reason = if self.reason.trim().is_empty() { "default rule" } else { &self.reason };
        Ok(Command::SetRules(SetRules::missing_defaults(context.state, reason)))
    }
}
