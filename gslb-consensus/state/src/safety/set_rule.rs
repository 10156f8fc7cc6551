//! Creates, replaces or removes a safety rule.

use super::{Rule, SafetyRule};
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::{Command, Generation, Reply, Revision, State};
use gslb_model::limits::{ID_LEN_MAX, REASON_LEN_MAX, RULES_MAX};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetRule {
    pub name: String,
    /// The new rule. `None` removes the rule.
    pub rule: Option<Rule>,
    pub reason: String,
}

impl Change for SetRule {
    fn summary(&self, _: Generation) -> String {
        match &self.rule {
            Some(rule) => format!("rule add {}: {rule}", self.name),
            None => format!("rule remove {}", self.name),
        }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let describe = |state: &State| {
            let rule = state.rules.get(&self.name);
            or_none(
                rule.map(|entry| format!("{}, by {}: {}", entry.rule, entry.owner, entry.reason)),
            )
        };
        describe_both(before, after, describe)
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        // A rule that is already violated is accepted. It blocks only changes that make the violation worse.
        if self.reason.trim().is_empty() || self.reason.len() > REASON_LEN_MAX {
            refuse!(Invalid, "a rule needs a reason of 1 to {REASON_LEN_MAX} bytes");
        }
        if self.name.is_empty() || self.name.len() > ID_LEN_MAX {
            refuse!(Invalid, "a name is 1 to {ID_LEN_MAX} bytes");
        }
        let Some(rule) = &self.rule else {
            return match Arc::make_mut(&mut state.rules).remove(&self.name) {
                Some(_) => Ok(None),
                None => refuse!(NotFound, "there is no rule {}", self.name),
            };
        };
        if let Some(id) = rule.regions().find(|id| !state.config.regions.contains_key(*id)) {
            refuse!(NotFound, "there is no region {id}");
        }
        if let Some(site) = rule.sites().find(|site| !state.anycast.sites.contains_key(*site)) {
            refuse!(NotFound, "there is no anycast site {site}: see gslbctl anycast status");
        }
        if state.rules.len() >= RULES_MAX && !state.rules.contains_key(&self.name) {
            refuse!(Limit, "there are {RULES_MAX} rules already");
        }
        let (owner, reason) = (by.name.to_owned(), self.reason.clone());
        let new = SafetyRule { rule: rule.clone(), owner, reason, changed: state.revision() };
        Arc::make_mut(&mut state.rules).insert(self.name.clone(), new);
        Ok(None)
    }
}

impl SetRule {
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        Some(Command::SetRule(self.reversed(before)))
    }

    /// Returns the command that restores the rule as it is in `before`.
    pub(super) fn reversed(&self, before: &State) -> Self {
        let previous = before.rules.get(&self.name);
        let (rule, reason) = (
            previous.map(|previous| previous.rule.clone()),
            previous.map_or("undo", |previous| &previous.reason),
        );
        Self { name: self.name.clone(), rule, reason: reason.to_owned() }
    }
}

impl SetRule {
    /// Returns a description of the rule and the revision of its last change.
    pub(crate) fn last_change(&self, state: &State) -> (String, Option<Revision>) {
        let changed = state.rules.get(&self.name).map(|entry| entry.changed);
        (format!("safety rule {}", self.name), changed)
    }
}
