//! Finds geo rules that give several regions equal rank, in policies where no later filter breaks the tie.

use crate::config::Config;
use crate::error::Fault;
use crate::filter::{Filter, Geo};

/// Warns about geo rules that give several regions equal rank, unless another filter follows. Other products treat such
/// a list of regions as an order of preference, so the operator may expect that behaviour.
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
