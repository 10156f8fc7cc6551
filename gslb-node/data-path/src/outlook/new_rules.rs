//! Finds the names whose answers change with the steering rules of a newer format generation.

use super::{ClientClass, Outlook, SampleClient};
use crate::compile::names_by_group;
use crate::compile::pool_view::Kind;
use gslb_model::{DnsName, Target};
use gslb_state::{ServedState, State};
use std::collections::{BTreeMap, BTreeSet};

/// Smallest change in an address's share of a client's answers that counts as a move.
const SHARE_CHANGE_MIN: f64 = 0.01;

/// Returns the names for which some client gets IPv6 addresses in `old`, but none in `new`. Both states must have the
/// same configuration.
pub fn names_losing_aaaa<'s>(old: &'s ServedState, new: &ServedState) -> BTreeSet<&'s DnsName> {
    changed_names(old, new, loses_aaaa)
}

/// Returns the names for which the share of some address differs by at least a percentage point between two states with
/// the same configuration.
pub fn names_moving<'s>(old: &'s ServedState, new: &ServedState) -> BTreeSet<&'s DnsName> {
    changed_names(old, new, |before, after| {
        before.sample_ranks().iter().any(|class| class_moves(before, after, class))
    })
}

/// Returns the names of the groups for whose old and new outlook `has_changed` returns `true`.
fn changed_names<'s>(
    old: &'s State,
    new: &State,
    has_changed: fn(&Outlook, &Outlook) -> bool,
) -> BTreeSet<&'s DnsName> {
    let mut changed = BTreeSet::new();
    for (group, names) in names_by_group(&old.config) {
        let Some(before) = Outlook::for_group(old, group) else { continue };
        let Some(after) = Outlook::for_group(new, group) else { continue };
        if has_changed(&before, &after) {
            changed.extend(names.into_iter().map(|name| &name.name));
        }
    }
    changed
}

/// Returns whether some client gets IPv6 addresses from `before`, but none from `after`. Examines only the pools whose
/// choice of regions is restricted for IPv6.
fn loses_aaaa(before: &Outlook, after: &Outlook) -> bool {
    for source in before.sources() {
        if source.view.serving(Kind::V6).is_none() {
            continue;
        }
        for region in &source.view.regions {
            let mut clients = SampleClient::of_region(before, region).into_iter().flatten();
            if clients.any(|client| gets_aaaa(before, &client) && !gets_aaaa(after, &client)) {
                return true;
            }
        }
    }
    false
}

fn gets_aaaa(outlook: &Outlook, client: &SampleClient<'_>) -> bool {
    outlook.answer(&outlook.ranks(client), Kind::V6).targets().next().is_some()
}

/// Returns whether the share of some target in the answers to a class changes by at least [`SHARE_CHANGE_MIN`].
fn class_moves(before: &Outlook, after: &Outlook, class: &ClientClass) -> bool {
    let mut changes: BTreeMap<&Target, f64> = BTreeMap::new();
    for (endpoint, share) in before.endpoint_shares(class) {
        *changes.entry(&endpoint.target).or_default() -= share;
    }
    for (endpoint, share) in after.endpoint_shares(class) {
        *changes.entry(&endpoint.target).or_default() += share;
    }
    changes.values().any(|change| change.abs() >= SHARE_CHANGE_MIN)
}
