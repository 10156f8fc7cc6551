//! Compares the answers to the resolvers that the `sources` of a name list.

use super::data::Values;
use super::judge::Finding;
use super::view::View;
use crate::demand::{SourceRange, source_range};
use geo::Prefix;
use gslb_api::AnswerEffect;
use gslb_model::DnsName;
use gslb_model::record::rtype;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv6Addr;

/// The records that each source of queries gets.
#[derive(Debug, Default)]
pub(super) struct BySource {
    /// The position in `groups` for each prefix. `None` stands for all other sources.
    pub(super) prefixes: BTreeMap<Option<Prefix>, usize>,
    /// The records of each group by type. A type without endpoints has no entry.
    pub(super) groups: Vec<BTreeMap<u16, Values>>,
}

impl BySource {
    /// Returns the longest prefix that contains a source, and its group.
    fn find(&self, source: u128) -> Option<(Option<Prefix>, usize)> {
        let address = Ipv6Addr::from_bits(source).to_canonical();
        let enclosing = (0..=128).rev().filter_map(|length| Prefix::containing(address, length));
        enclosing
            .map(Some)
            .chain([None])
            .find_map(|prefix| Some((prefix, *self.prefixes.get(&prefix)?)))
    }
}

/// Returns a finding for each listed prefix whose resolvers lose their records, or get only other records.
pub(super) fn findings(views: [&View<'_>; 2], name: &DnsName) -> Vec<Finding> {
    let answers =
        |view: &View<'_>| view.steered.get(view.state, view.state.config.names.get(name)?);
    let [Some(old), Some(new)] = views.map(answers) else { return Vec::new() };
    // The types behind an alias or an unresolved host name are unknown.
    let is_pending = !new.hosts.pending.is_empty();
    let (old, new) = (&old.by_source, &new.by_source);
    // All sources between two bounds get the same answers.
    let ranges = old
        .prefixes
        .keys()
        .chain(new.prefixes.keys())
        .flatten()
        .map(|it| source_range(it.address(), it.length()));
    let bounds =
        BTreeSet::from_iter(ranges.flat_map(|it| [*it.start(), it.end().saturating_add(1)]));
    let mut moves = BTreeMap::<_, Vec<SourceRange>>::new();
    for (first, next) in bounds.iter().zip(bounds.iter().skip(1)) {
        if let Some((Some(prefix), from)) = old.find(*first) {
            moves
                .entry((prefix, from, new.find(*first).map(|(_, to)| to)))
                .or_default()
                .push(*first..=next - 1);
        }
    }
    let finding = |((prefix, from, to), sources): ((Prefix, usize, Option<usize>), _)| {
        let (before, after) = (old.groups.get(from)?, to.and_then(|at| new.groups.get(at)));
        let is_kept = |kind: &u16| {
            after.is_some_and(|all| {
                is_pending
                    || all.keys().any(|it| it == kind || [*it, *kind].contains(&rtype::CNAME))
            })
        };
        let mut types = Vec::from_iter(before.keys().copied().filter(|kind| !is_kept(kind)));
        let is_replaced = before.iter().any(|(kind, values)| {
            after.and_then(|it| it.get(kind)).is_none_or(|it| it.is_disjoint(values))
        });
        let effect = if types.is_empty() {
            is_replaced.then_some(AnswerEffect::Replaced)?
        } else {
            AnswerEffect::Empty
        };
        types.retain(|kind| *kind != rtype::CNAME);
        Some(Finding { effect, types, sources: Some((prefix, sources)), ..Finding::default() })
    };
    moves.into_iter().filter_map(finding).collect()
}
