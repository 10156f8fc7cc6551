//! Compares the possible answers of two states, by name and type.
//!
//! ```text
//! two states --[affected: changed names]--> names --[answers, steered: resolve in each state]--> old and new answers
//!                    ^                                                                                |
//!                    '--[pointers: aliases and targets that lead to them]-- findings <--[judge, data]-'
//!                                                                              |
//!                                                        query rates --[report]--> AnswerChanges
//! ```
//!
//! The comparison reads the states directly and compiles nothing. `view` applies the same lookup rules as the compiler,
//! and a property test checks the results against the answer engine. Unlike the engine, the comparison follows aliases
//! from one of the cluster's zones into another, as a resolver does. Names outside these zones are assumed to work.
//!
//! `destinations` adds health and steering, and finds the clients that a change sends to an address that fails.
//! `known_failures` finds those of these moves for which an apply is refused.

mod affected;
mod answers;
mod broken;
mod data;
mod destinations;
mod fences;
mod judge;
mod known_failures;
mod losses;
mod name_servers;
mod pointers;
mod report;
mod sources;
mod steered;
mod targets;
mod view;

#[cfg(test)]
mod tests;

pub use broken::broken_targets;
pub use data::is_private;
pub use destinations::{Destination, FinalShares, final_shares, has_dangling_alias, new_dead_ends};
pub use known_failures::moves_to_known_failures;
pub use losses::{has_records, still_lost};
pub use name_servers::Host;
pub use report::ZoneUsage;

use crate::outlook::RESOLVER_CNAMES_MAX;
use affected::Affected;
use answers::{Answers, Rrset};
use gslb_model::DnsName;
use gslb_state::{ServedState, State};
use judge::{Finding, Judge};
use pointers::Pointers;
use std::collections::{BTreeMap, BTreeSet};
use view::{Found, View};

/// The differences between the answers of two states, without query rates.
#[derive(Clone, Debug, Default)]
pub struct Comparison {
    findings: BTreeMap<DnsName, Vec<Finding>>,
    /// The names whose shares of addresses may differ even without a finding. `None` if only losses were searched.
    compared: Option<BTreeSet<DnsName>>,
    removed_names: Vec<(DnsName, DnsName)>,
    unnamed_nodes: BTreeMap<DnsName, Vec<Host>>,
}

/// The changes for which the comparison looks for aliases. The search reads every static record, because no index
/// leads from a target to its static aliases.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Follow {
    Losses,
    AllChanges,
}

/// Compares the answers of two states, and finds every loss.
///
/// The result omits new names, and names that only inherit a harmless change from the target of their alias. A harmless
/// change therefore reads no zones other than the changed ones.
pub fn compare_answers(old: &ServedState, new: &ServedState) -> Comparison {
    compare(old, new, Follow::Losses)
}

/// Like [`compare_answers`], but also finds new names, and names that inherit a harmless change through an alias.
pub fn compare_all_answers(old: &ServedState, new: &ServedState) -> Comparison {
    compare(old, new, Follow::AllChanges)
}

/// Finds only the names that a revert removes, which is faster than comparing the answers. A name that a wildcard keeps
/// answering is not removed, because returning to the wildcard's records is the purpose of the revert.
pub fn compare_names(old: &ServedState, new: &ServedState) -> Comparison {
    let (old, new) = (View::new(old), View::new(new));
    removed_among(&Affected::find(&old, &new).names, &old, &new, |_, _| true)
}

/// Returns a comparison that lists the removed names and has no findings yet. A name stays if a wildcard answers for it
/// and `is_enough` accepts the wildcard's answers.
fn removed_among(
    names: &BTreeSet<DnsName>,
    old: &View<'_>,
    new: &View<'_>,
    is_enough: impl Fn(&DnsName, &Answers) -> bool,
) -> Comparison {
    let stays = |name: &DnsName| {
        matches!(new.lookup(name).found, Found::Owner(_, owner) if owner != *name) && {
            let answers = Answers::of(new, name);
            answers.works() && is_enough(name, &answers)
        }
    };
    let is_removed = |name: &&DnsName| !new.declares(name) && old.declares(name) && !stays(name);
    let with_apex = |name: &DnsName| Some((old.apex_of(name)?, name.clone()));
    let removed_names = names.iter().filter(is_removed).filter_map(with_apex).collect();
    Comparison { removed_names, ..Comparison::default() }
}

/// Returns whether every type of `old` has the same records in `new`.
fn keeps_records(old: &Answers, new: &Answers) -> bool {
    let is_kept = |(record_type, before): (&u16, &Rrset)| {
        new.rrsets.get(record_type).is_some_and(|after| {
            before.data.all == after.data.all
                && before.data.served_values() == after.data.served_values()
                && before.data.outage == after.data.outage
        })
    };
    old.rrsets.iter().all(is_kept)
        && old.hosts.pending == new.hosts.pending
        && new.failures.is_subset(&old.failures)
}

fn compare(old: &State, new: &State, follow: Follow) -> Comparison {
    let (old, new) = (View::new(old), View::new(new));
    let Affected { names, subtrees } = Affected::find(&old, &new);
    let mut comparison =
        removed_among(&names, &old, &new, |name, now| keeps_records(&Answers::of(&old, name), now));
    let (mut judge, mut pointers) = (Judge::new(&old, &new), None);
    let (mut next, mut changed, mut judged) = (names, subtrees, BTreeSet::new());
    // Each round goes one alias further away from the changed names.
    for _ in 0..=RESOLVER_CNAMES_MAX {
        for name in &next {
            // A name without answers cannot lose any.
            if follow == Follow::Losses && !old.lookup(name).is_answered() {
                continue;
            }
            let findings = judge.name(name);
            if follow == Follow::AllChanges || findings.iter().any(|one| one.effect.is_loss()) {
                changed.insert(name.clone());
            }
            if !findings.is_empty() {
                comparison.findings.insert(name.clone(), findings);
            }
        }
        if changed.is_empty() {
            break;
        }
        judged.append(&mut next);
        next = pointers.get_or_insert_with(|| Pointers::new(new.state)).leading_to(&changed);
        next.retain(|name| !judged.contains(name));
        changed.clear();
    }
    Comparison { compared: (follow == Follow::AllChanges).then_some(judged), ..comparison }
}

impl Comparison {
    /// Returns whether all answers stay the same.
    pub fn is_empty(&self) -> bool {
        self.findings.is_empty() && self.removed_names.is_empty()
    }

    /// Returns whether any name or answer is lost, whether or not it is in use.
    pub fn has_losses(&self) -> bool {
        !self.removed_names.is_empty()
            || self.findings.values().flatten().any(|finding| finding.effect.is_loss())
    }

    /// Returns the names that had records or were steered and now have neither, as pairs of zone apex and name. A name
    /// that a wildcard now answers with the same records is not listed. Dynamic records do not count.
    pub fn removed_names(&self) -> &[(DnsName, DnsName)] {
        &self.removed_names
    }
}
