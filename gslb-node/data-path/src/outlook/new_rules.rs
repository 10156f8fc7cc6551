//! Finds the names whose answers change with the steering rules of a newer format generation.

use super::{ClientClass, Outlook};
use crate::compile::names_by_group;
use gslb_model::{DnsName, Target};
use gslb_state::ServedState;
use std::collections::{BTreeMap, BTreeSet};

/// Smallest change in an address's share of a client's answers that counts as a move.
const SHARE_CHANGE_MIN: f64 = 0.01;

/// Returns the names for which the share of some address differs by at least a percentage point between two states with
/// the same configuration.
pub fn names_moving<'s>(old: &'s ServedState, new: &ServedState) -> BTreeSet<&'s DnsName> {
    let mut moving = BTreeSet::new();
    for (group, names) in names_by_group(&old.config) {
        let Some(before) = Outlook::for_group(old, group) else { continue };
        let Some(after) = Outlook::for_group(new, group) else { continue };
        if before.sample_ranks().iter().any(|class| class_moves(&before, &after, class)) {
            moving.extend(names.into_iter().map(|name| &name.name));
        }
    }
    moving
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
