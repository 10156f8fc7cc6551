//! Finds the names of a zone that a change affects. A name is affected if its records, its existence, its delegation,
//! or the next name in its NSEC or NSEC3 record changes.

use crate::compile::names::DenialOrder;
use crate::wire::code::rtype;
use gslb_model::{DnsName, RecordRef};
use gslb_state::records::ServedZone;
use std::collections::BTreeSet;
use std::iter::successors;

/// The contents of a zone at one name, excluding the SOA record.
#[derive(PartialEq)]
struct Content<'n> {
    records: Vec<RecordRef<'n>>,
    copy_of: Option<&'n DnsName>,
    exists: bool,
}

impl<'n> Content<'n> {
    fn new(zone: ServedZone<'n>, name: &'n DnsName) -> Self {
        let mut records = zone.records_of(name);
        records.retain(|record| record.rtype != rtype::SOA);
        let copy_of = zone.answered_as(name).map(|wildcard| &wildcard.name);
        let exists = !records.is_empty() || zone.one_at_or_below(name).is_some();
        Self { records, copy_of, exists }
    }

    /// Returns the properties that determine whether the name has an NSEC or NSEC3 record.
    fn presence(&self) -> [bool; 3] {
        [self.exists, self.records.is_empty(), self.copy_of.is_some()]
    }

    /// Returns two flags: whether the name has NS records, and whether it has a DNAME record. These records determine
    /// how the names below it are answered.
    fn redirections(&self) -> [bool; 2] {
        [rtype::NS, rtype::DNAME]
            .map(|rtype| self.records.iter().any(|record| record.rtype == rtype))
    }
}

/// Returns the names that a change affects, or `None` if a subtree with more than `limit` names is affected.
///
/// `changed` holds the owner names whose records may differ. `denials` holds the NSEC or NSEC3 records of the old zone,
/// in chain order.
pub(super) fn touched(
    old: ServedZone<'_>,
    new: ServedZone<'_>,
    changed: BTreeSet<DnsName>,
    denials: &DenialOrder,
    limit: usize,
) -> Option<BTreeSet<DnsName>> {
    let apex = &new.zone.name;
    let below = |name: &DnsName| {
        let all = old.all_at_and_below(name).chain(new.all_at_and_below(name));
        let all: Vec<DnsName> = all.take(limit + 1).collect();
        (all.len() <= limit).then(|| {
            all.iter()
                .flat_map(|descendant| ancestors_with_wildcards(descendant, name))
                .collect::<Vec<_>>()
        })
    };
    let mut candidates = BTreeSet::new();
    for name in &changed {
        candidates.extend(ancestors_with_wildcards(name, apex));
        // If a steered wildcard changed, also check all names below its parent. Some of them may be served as copies of
        // the wildcard, which share its records.
        if name.is_wildcard() && new.config.names.contains_key(name) {
            candidates.extend(below(&name.parent()?)?);
        }
    }
    let (mut touched, mut added_or_removed) = (BTreeSet::new(), BTreeSet::new());
    for name in &candidates {
        let (before, after) = (Content::new(old, name), Content::new(new, name));
        if before.redirections() != after.redirections() {
            added_or_removed.extend(below(name)?);
        } else if before.presence() != after.presence() {
            added_or_removed.insert(name.clone());
        } else if before != after {
            touched.insert(name.clone());
        }
    }
    let predecessors = added_or_removed.iter().filter_map(|name| denials.previous(name.wire()));
    touched.extend(predecessors.filter_map(|name| DnsName::from_wire(name).ok()));
    touched.extend(added_or_removed);
    Some(touched)
}

/// Returns `name`, its ancestors up to `top`, and the wildcard directly below each of them. These names can appear or
/// disappear when `name` does.
fn ancestors_with_wildcards<'n>(
    name: &DnsName,
    top: &'n DnsName,
) -> impl Iterator<Item = DnsName> + use<'n> {
    let ancestors =
        successors(Some(name.clone()), DnsName::parent).take_while(|ancestor| ancestor.is_in(top));
    ancestors.flat_map(|name| [name.wildcard_below(), Some(name)]).flatten()
}
