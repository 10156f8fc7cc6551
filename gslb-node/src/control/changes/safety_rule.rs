//! Lists the safety rules, and warns about active change freezes.

use crate::context::{Context, Params, Result};
use axum::Json;
use gslb_api::{ReadParams, RuleLine, RulesReply};
use gslb_model::moment::dated;
use gslb_state::State as Agreed;
use gslb_state::safety::Rule;
use std::sync::Arc;

/// `GET /v1/rules`: lists the safety rules.
pub(crate) async fn list(
    context: Arc<Context>,
    Params(ask): Params<ReadParams>,
) -> Result<Json<RulesReply>> {
    let (state, read) = context.read(ask.consistency).await?;
    let rules = state.rules.iter().map(|(name, of)| RuleLine {
        text: String::new(),
        name: name.clone(),
        rule: of.rule.to_string(),
        owner: of.owner.clone(),
        reason: of.reason.clone(),
        changed: of.changed,
    });
    Ok(Json(RulesReply { revision: state.revision(), read, rules: rules.collect() }))
}

/// Returns a warning for each active change freeze, during which changes are refused.
pub(crate) fn freeze_warnings(state: &Agreed, now_ms: u64) -> Vec<String> {
    let holds = |rule: &Rule| matches!(rule, Rule::Freeze(freeze) if freeze.holds(now_ms));
    let held = state.rules.iter().filter(|(_, of)| holds(&of.rule));
    let told = held.map(|(name, of)| {
        dated(&format!(
            "change freeze: {}, rule {name} (by {}: {}). Health checks still take effect; admins can \
             use --override-safety",
            of.rule, of.owner, of.reason
        ))
    });
    told.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::{Revision, SafetyRule};
    use std::sync::Arc;

    #[test]
    fn a_freeze_is_told_while_it_holds() {
        let rule = |rule: &str| SafetyRule {
            rule: rule.parse().unwrap(),
            owner: "ann".to_owned(),
            reason: "year's end".to_owned(),
            changed: Revision::default(),
        };
        let rules = [("end", rule("freeze 5000/9000")), ("two", rule("at-least 2 of fra,iad,sin"))];
        let rules = rules.into_iter().map(|(name, rule)| (name.to_owned(), rule)).collect();
        let state = Agreed { rules: Arc::new(rules), ..Agreed::default() };
        assert!(
            freeze_warnings(&state, 4_999).is_empty() && freeze_warnings(&state, 9_000).is_empty()
        );
        let told = freeze_warnings(&state, 5_000);
        assert!(told.len() == 1 && told[0].contains("rule end (by ann: year's end)"), "{told:?}");
    }
}
