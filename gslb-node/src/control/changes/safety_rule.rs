//! Lists the safety rules, and warns about active change freezes.

use crate::context::Read;
use crate::context::finding::Finding;
use axum::Json;
use gslb_api::{RuleLine, RulesReply, WarningCode};
use gslb_model::moment::format_timestamps;
use gslb_state::State;
use gslb_state::safety::Rule;

/// Handles the operation `ListRules`.
pub(crate) async fn list(Read { state, read }: Read) -> Json<RulesReply> {
    let rules = state.rules.iter().map(|(name, entry)| RuleLine {
        text: String::new(),
        name: name.clone(),
        rule: entry.rule.to_string(),
        owner: entry.owner.clone(),
        reason: entry.reason.clone(),
        changed: entry.changed,
    });
    Json(RulesReply { revision: state.revision(), read, rules: rules.collect() })
}

/// Returns a warning for each active change freeze, during which changes are refused.
pub(crate) fn findings(state: &State, now_ms: u64) -> Vec<Finding> {
    let is_active = |rule: &Rule| match rule {
        Rule::Freeze(freeze) => freeze.is_active_at(state.calendar_ms(now_ms)),
        _ => false,
    };

    let mut warnings = Vec::new();
    for (name, entry) in state.rules.iter().filter(|(_, entry)| is_active(&entry.rule)) {
        let (rule, owner, reason) = (&entry.rule, &entry.owner, &entry.reason);
        let problem = format!("change freeze: {rule}, rule {name} (by {owner}: {reason})");
        let advice = "Health checks still take effect; admins can use --accept freeze";
        let warning = Finding::warning(WarningCode::Freeze, "active", format_timestamps(&problem));
        warnings.push(warning.object(name).advice(advice));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::{Revision, SafetyRule};
    use std::sync::Arc;

    #[test]
    fn freeze_warning_only_while_active() {
        let rule = |rule: &str| SafetyRule {
            rule: rule.parse().unwrap(),
            owner: "ann".to_owned(),
            reason: "year's end".to_owned(),
            changed: Revision::default(),
        };
        let rules = [("end", rule("freeze 5000/9000")), ("two", rule("at-least 2 of fra,iad,sin"))];
        let rules = rules.into_iter().map(|(name, rule)| (name.to_owned(), rule)).collect();
        let state = State { rules: Arc::new(rules), ..State::default() };
        assert!(findings(&state, 4_999).is_empty() && findings(&state, 9_000).is_empty());
        let warnings = findings(&state, 5_000);
        assert!(
            warnings.len() == 1 && warnings[0].problem.contains("rule end (by ann: year's end)"),
            "{warnings:?}"
        );
    }
}
