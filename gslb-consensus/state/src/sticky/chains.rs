//! Finds the steered names that a resolver reaches through the CNAME answers of other steered names.

use crate::State;
use gslb_model::{DnsName, PoolId, SteeredName, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

/// The type number of a CNAME record (RFC 1035 3.2.2).
const CNAME: u16 = 5;

/// Maximum number of CNAME records that are followed between two steered names. The limit ends loops.
const CNAMES_MAX: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Node<'s> {
    Name(&'s DnsName),
    Pool(&'s PoolId),
}

/// The neighbours of each node in one direction.
pub(super) type Edges<'s> = BTreeMap<Node<'s>, Vec<Node<'s>>>;

/// A graph in which each name points to its pool, and each pool to the names that its aliases reach. Pools are nodes of
/// their own, so that the size stays linear when many names share a pool with many aliases.
#[derive(Default)]
pub(super) struct Chains<'s> {
    pub(super) below: Edges<'s>,
    pub(super) above: Edges<'s>,
}

impl<'s> Chains<'s> {
    pub(super) fn new(state: &'s State) -> Self {
        let (config, mut chains) = (&*state.config, Self::default());
        for (pool, endpoint) in config.endpoints_with_host_names() {
            if let Target::Alias(target) = &endpoint.target
                && let Some(inner) = steered_name_at(state, target)
            {
                chains.link(Node::Pool(&pool.id), Node::Name(&inner.name));
            }
        }
        if chains.below.is_empty() {
            return chains;
        }
        // These names answer with addresses, so a resolver never follows their aliases.
        let resolved: BTreeSet<&DnsName> =
            config.resolved_names().into_iter().map(|name| &name.name).collect();
        for name in config.names.values().filter(|name| !resolved.contains(&name.name)) {
            for pool in name.pool_ids() {
                if chains.below.contains_key(&Node::Pool(pool)) {
                    chains.link(Node::Name(&name.name), Node::Pool(pool));
                }
            }
        }
        chains
    }

    /// Returns all nodes, each after its predecessors. Nodes in or below a loop come last.
    pub(super) fn outer_first(&self) -> Vec<Node<'s>> {
        let mut waiting: BTreeMap<Node<'s>, usize> =
            self.above.iter().map(|(node, above)| (*node, above.len())).collect();
        let mut ready: Vec<Node<'s>> =
            self.below.keys().copied().filter(|node| !waiting.contains_key(node)).collect();
        let mut order = Vec::new();
        while let Some(node) = ready.pop() {
            order.push(node);
            for successor in self.below.get(&node).into_iter().flatten() {
                let Some(count) = waiting.get_mut(successor) else { continue };
                *count -= 1;
                if *count == 0 {
                    waiting.remove(successor);
                    ready.push(*successor);
                }
            }
        }
        order.extend(waiting.into_keys());
        order
    }

    fn link(&mut self, from: Node<'s>, to: Node<'s>) {
        self.below.entry(from).or_default().push(to);
        self.above.entry(to).or_default().push(from);
    }
}

/// The content of a name in a served zone.
enum Content<'s> {
    Steered(&'s SteeredName),
    Cname(DnsName),
    OtherRecords,
}

/// Returns the steered name that answers `target`, following CNAME records and wildcards in all served zones.
fn steered_name_at<'s>(state: &'s State, target: &DnsName) -> Option<&'s SteeredName> {
    let mut name = target.clone();
    for _ in 0..=CNAMES_MAX {
        match look_up(state, &name)? {
            Content::Steered(steered) => return Some(steered),
            Content::Cname(next) => name = next,
            Content::OtherRecords => return None,
        }
    }
    None
}

/// Returns the content of a name, or else the content of the nearest wildcard above the name.
fn look_up<'s>(state: &'s State, name: &DnsName) -> Option<Content<'s>> {
    let ancestors = || successors(Some(name.clone()), DnsName::parent);
    let apex = ancestors().find(|apex| state.has_zone(apex))?;
    content(state, &apex, name).or_else(|| {
        ancestors().skip(1).take_while(|encloser| encloser.is_in(&apex)).find_map(|encloser| {
            let wildcard = DnsName::from_wire(&[&b"\x01*"[..], encloser.wire()].concat()).ok()?;
            content(state, &apex, &wildcard)
        })
    })
}

fn content<'s>(state: &'s State, apex: &DnsName, owner: &DnsName) -> Option<Content<'s>> {
    if let Some(steered) = state.config.names.get(owner) {
        return Some(Content::Steered(steered));
    }
    let declared = state.zone(apex).into_iter().flat_map(|zone| zone.records_of(owner));
    let dynamic = state.dynamic_records.get(&(apex.clone(), owner.clone()));
    let dynamic = dynamic.into_iter().flat_map(|records| records.from_owner(owner));
    let record = declared.chain(dynamic).min_by_key(|record| record.rtype != CNAME)?;
    Some(match record.rtype {
        CNAME => Content::Cname(DnsName::from_wire(record.rdata).ok()?),
        _ => Content::OtherRecords,
    })
}
