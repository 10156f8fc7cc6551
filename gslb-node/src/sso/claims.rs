//! Reads the claims of a person or workload, and applies the rules of a provider to them.

use gslb_model::text::abbreviated_list;
use gslb_state::sso::{Provider, ProviderUse, SignIn, actor_name};
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// The claims that name a person, and those that name a workload, in order of preference.
const LABELS_OF_PEOPLE: &[&str] = &["email", "preferred_username", "name"];
const LABELS_OF_WORKLOADS: &[&str] = &["repository", "project_path"];

#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct Claims(pub(super) Map<String, Value>);

/// Finds a claim by its path. The name of a claim may itself contain dots, as in `kubernetes.io`.
fn find<'c>(claims: &'c Map<String, Value>, path: &str) -> Option<&'c Value> {
    let nested = |(at, _)| find(claims.get(path.get(..at)?)?.as_object()?, path.get(at + 1..)?);
    claims.get(path).or_else(|| path.match_indices('.').find_map(nested))
}

fn as_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        _ => None,
    }
}

impl Claims {
    pub(super) fn text(&self, path: &str) -> Option<String> {
        find(&self.0, path).and_then(as_text)
    }

    /// Returns the value of a claim, or its elements if it is a list.
    pub(super) fn values(&self, path: &str) -> Vec<String> {
        match find(&self.0, path) {
            Some(Value::Array(all)) => all.iter().filter_map(as_text).collect(),
            other => Vec::from_iter(other.and_then(as_text)),
        }
    }

    /// Returns the actor and the sign-in for these claims, or the reason why they give no access.
    pub(super) fn sign_in(
        &self,
        name: &str,
        provider: &Provider,
        now_ms: u64,
    ) -> Result<(String, SignIn), String> {
        let is_person = matches!(provider.usage, ProviderUse::People { .. });
        let labels = if is_person { LABELS_OF_PEOPLE } else { LABELS_OF_WORKLOADS };
        let label = labels.iter().find_map(|claim| self.text(claim)).unwrap_or_default();
        let actor = self.text(&provider.id_claim).and_then(|id| actor_name(name, &id, &label));
        let actor =
            actor.ok_or_else(|| format!("the token has no usable claim {}", provider.id_claim))?;
        match provider
            .sign_in(now_ms, |claim, value| self.values(claim).iter().any(|own| own == value))
        {
            Some(sign_in) => Ok((actor, sign_in)),
            None => Err(format!(
                "no rule of provider {name} matches {actor}{}",
                self.explain_mismatch(provider)
            )),
        }
    }

    /// Describes the caller's own values of the claims that rules use. It reveals no value of a rule.
    fn explain_mismatch(&self, provider: &Provider) -> String {
        if self.0.contains_key("_claim_names") || self.0.contains_key("hasgroups") {
            return ". The provider has omitted the groups, because there are too many: use app roles".to_owned();
        }
        let used = BTreeSet::from_iter(provider.rules.values().flat_map(|rule| rule.claims.keys()));
        let describe = |claim: &String| match self.values(claim) {
            values if values.is_empty() => format!("; it has no claim {claim}"),
            values => format!("; its claim {claim} is {}", abbreviated_list(values, 10)),
        };
        used.into_iter().map(describe).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn claims_are_nested_lists_or_scalars() {
        let claims = json!({ "kubernetes.io": { "serviceaccount": { "uid": "u" } }, "realm_access": { "roles": ["a", "b"] },
            "https://corp.example/groups": ["g"], "ref_protected": true, "project_id": 7 });
        let claims: Claims = serde_json::from_value(claims).unwrap();
        for (path, expected) in [
            ("kubernetes.io.serviceaccount.uid", "u"),
            ("realm_access.roles", "a b"),
            ("https://corp.example/groups", "g"),
            ("ref_protected", "true"),
            ("project_id", "7"),
            ("kubernetes.io", ""),
        ] {
            assert_eq!(claims.values(path).join(" "), expected, "{path}");
        }
    }
}
