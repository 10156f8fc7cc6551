//! The names of a zone that are not what they were: by their records, by whether they exist or are delegated, or by the
//! name that their NSEC or NSEC3 record leads to.

use crate::compile::names::DenialOrder;
use crate::wire::code::rtype;
use gslb_model::{DnsName, RecordRef};
use gslb_state::records::ServedZone;
use std::collections::BTreeSet;
use std::iter::successors;

/// What a zone has at a name, but for the SOA record.
#[derive(PartialEq)]
struct Content<'n> {
    records: Vec<RecordRef<'n>>,
    copy_of: Option<&'n DnsName>,
    exists: bool,
}

impl<'n> Content<'n> {
    fn of(zone: ServedZone<'n>, name: &'n DnsName) -> Self {
        let mut records = zone.records_of(name);
        records.retain(|record| record.rtype != rtype::SOA);
        let copy_of = zone.answered_as(name).map(|wildcard| &wildcard.name);
        let exists = !records.is_empty() || zone.one_at_or_below(name).is_some();
        Self { records, copy_of, exists }
    }

    /// What decides whether the name has a denial.
    fn presence(&self) -> [bool; 3] {
        [self.exists, self.records.is_empty(), self.copy_of.is_some()]
    }

    /// What decides how the names below it are answered.
    fn redirections(&self) -> [bool; 2] {
        [rtype::NS, rtype::DNAME].map(|rtype| self.records.iter().any(|of| of.rtype == rtype))
    }
}

/// `changed` are the owners whose records may differ, and `denials` those of the old zone; none: it is more than `most`.
pub(super) fn touched(
    old: ServedZone<'_>,
    new: ServedZone<'_>,
    changed: BTreeSet<DnsName>,
    denials: &DenialOrder,
    most: usize,
) -> Option<BTreeSet<DnsName>> {
    let apex = &new.zone.name;
    let below = |name: &DnsName| {
        let all = old.all_at_and_below(name).chain(new.all_at_and_below(name));
        let all: Vec<DnsName> = all.take(most + 1).collect();
        (all.len() <= most).then(|| all.iter().flat_map(|of| around(of, name)).collect::<Vec<_>>())
    };
    let mut candidates = BTreeSet::new();
    for name in &changed {
        candidates.extend(around(name, apex));
        // Its copies have its records.
        if name.is_wildcard() && new.config.names.contains_key(name) {
            candidates.extend(below(&name.parent()?)?);
        }
    }
    let (mut touched, mut come_or_go) = (BTreeSet::new(), BTreeSet::new());
    for name in &candidates {
        let (was, is) = (Content::of(old, name), Content::of(new, name));
        if was.redirections() != is.redirections() {
            come_or_go.extend(below(name)?);
        } else if was.presence() != is.presence() {
            come_or_go.insert(name.clone());
        } else if was != is {
            touched.insert(name.clone());
        }
    }
    let before = come_or_go.iter().filter_map(|name| denials.previous(name.wire()));
    touched.extend(before.filter_map(|name| DnsName::from_wire(name).ok()));
    touched.extend(come_or_go);
    Some(touched)
}

/// A name and those above it up to `top`, each with its wildcard: what may come or go with it.
fn around<'n>(name: &DnsName, top: &'n DnsName) -> impl Iterator<Item = DnsName> + use<'n> {
    let line = successors(Some(name.clone()), DnsName::parent).take_while(|of| of.is_in(top));
    line.flat_map(|name| [name.wildcard_below(), Some(name)]).flatten()
}
