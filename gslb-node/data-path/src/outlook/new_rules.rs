//! Finds the names whose answers change with the steering rules of a newer format generation.

use super::{Outlook, SampleClient};
use crate::compile::names_by_group;
use crate::compile::pool_view::Kind;
use gslb_model::DnsName;
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};

/// Returns the names for which some client gets IPv6 addresses in `old`, but none in `new`. Both states must have the
/// same configuration.
pub fn names_losing_aaaa<'s>(old: &'s State, new: &State) -> BTreeSet<&'s DnsName> {
    let mut losing = BTreeSet::new();
    for (group, names) in names_by_group(&old.config) {
        let [Some(before), Some(after)] = [old, new].map(|it| Outlook::for_group(it, group)) else {
            continue;
        };
        let views = before.sources().map(|source| &source.view);
        let regions =
            views.filter(|view| view.serving(Kind::V6).is_some()).flat_map(|it| &it.regions);
        let mut clients =
            regions.flat_map(|region| SampleClient::of_region(&before, region)).flatten();
        let has_aaaa = |outlook: &Outlook, client: &SampleClient<'_>| {
            outlook.answer(&outlook.ranks(client), Kind::V6).targets().next().is_some()
        };
        if clients.any(|client| has_aaaa(&before, &client) && !has_aaaa(&after, &client)) {
            losing.extend(names.into_iter().map(|name| &name.name));
        }
    }
    losing
}

/// Returns the names for which the share of some address differs by at least a percentage point between two states with
/// the same configuration.
pub fn names_moving<'s>(old: &'s State, new: &State) -> BTreeSet<&'s DnsName> {
    let moving = names_by_group(&old.config).into_iter().filter(|(group, _)| {
        let [Some(before), Some(after)] = [old, new].map(|it| Outlook::for_group(it, *group))
        else {
            return false;
        };
        before.sample_ranks().iter().any(|ranks| {
            let mut changes = BTreeMap::<_, f64>::new();
            for (outlook, sign) in [(&before, -1.0), (&after, 1.0)] {
                for (endpoint, share) in
                    outlook.answers(ranks).into_iter().flat_map(|it| it.endpoints)
                {
                    *changes.entry(&endpoint.target).or_default() += sign * share;
                }
            }
            changes.values().any(|change| change.abs() >= 0.01)
        })
    });
    moving.flat_map(|(_, names)| names).map(|name| &name.name).collect()
}
