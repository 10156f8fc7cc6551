//! Finds geo rules that list several regions for a location when no later filter orders them.

use crate::config::Config;
use crate::error::Fault;
use crate::filter::{Filter, Geo};

/// Warns about geo rules that list several regions as equal. Other products treat such a list as an order of
/// preference, so the operator may expect one.
pub(super) fn warnings(config: &Config) -> Vec<Fault> {
    let has_unordered_rule = |filter: &Filter| match filter {
        Filter::Geo(Geo { rules }) => {
            rules.iter().any(|rule| rule.regions.len() > 1 && !rule.is_order)
        }
        _ => false,
    };
    let lacking = config.policies.values().filter(|policy| {
        let at = policy.filters.iter().position(has_unordered_rule);
        at.is_some_and(|at| policy.filters.len() == at + 1)
    });
    let message = "the `regions` of a rule are equal: clients are spread over those that are up. To prefer the first, write \
                `order` instead; if this is intended, add { kind = \"weighted\" } behind the filter";
    lacking.map(|policy| Fault::new(format!("policies[{}]", policy.id), message)).collect()
}
