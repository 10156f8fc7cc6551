//! Assigns the salts of sticky names.
//!
//! A client's score for a region depends on the client, the region's ID and the name's salt. If two names of a chain
//! have a region in common and the same salt, the second name sees only clients with a high or only clients with a low
//! score for that region, and its shares are wrong. The same holds if both names choose between pools. One of the two
//! names then needs another salt.
//!
//! A new salt reassigns the clients of a name. A name therefore keeps its salt for as long as possible, even after the
//! chain is gone.

use super::chains::{Chains, Edges, Node};
use crate::{Feature, State};
use gslb_model::{Config, DnsName, Filter, Policy, PoolId, RegionId, SteeredName};
use std::collections::{BTreeMap, BTreeSet};

/// Number of different salts, and so the most sticky names in one chain that choose independently.
pub(super) const SALTS: u8 = 16;

/// A hash of the client that a name uses.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Draw<'c> {
    Pool,
    Region(&'c RegionId),
}

/// Returns the nonzero salts for the current configuration. `before` is the previous configuration.
pub(super) fn assign(state: &State, before: &Config) -> BTreeMap<DnsName, u8> {
    let config = &*state.config;
    let mut salts = state.sticky.salts.clone();
    salts.retain(|name, _| sticky_name(config, name).is_some());
    let chains = Chains::new(state);
    let mut used = [Used::new(&chains.below), Used::new(&chains.above)];
    let mut by_pool: BTreeMap<Vec<&PoolId>, BTreeSet<Draw<'_>>> = BTreeMap::new();
    for name in by_precedence(config, before, &chains) {
        let node = Node::Name(&name.name);
        let pools = name.pool_ids().collect();
        let draws = &*by_pool.entry(pools).or_insert_with(|| draws_of(state, name));
        if draws.is_empty() {
            continue;
        }
        let taken = used.iter().fold(0, |taken, used| taken | used.at(node, draws));
        let current = salts.get(&name.name).copied().unwrap_or(0);
        let mut candidates = [current].into_iter().chain(0..SALTS);
        let salt = candidates.find(|salt| taken & (1_u16 << *salt) == 0).unwrap_or(current);
        salts.insert(name.name.clone(), salt);
        used.iter_mut().for_each(|used| used.spread(node, draws, salt));
    }
    salts.retain(|_, salt| *salt != 0);
    salts
}

/// Returns the draws that decide something in a name.
fn draws_of<'s>(state: &'s State, name: &'s SteeredName) -> BTreeSet<Draw<'s>> {
    let endpoints = state.config.pools_of(name).flat_map(|pool| &pool.endpoints);
    let mut draws: BTreeSet<_> = endpoints.map(|endpoint| Draw::Region(&endpoint.region)).collect();
    if draws.len() < 2 {
        draws.clear();
    }
    if name.pool_ids().count() > 1 && state.has(Feature::IndependentPoolDraws) {
        draws.insert(Draw::Pool);
    }
    draws
}

/// Returns a steered name and its policy, or `None` if the name is not sticky.
fn sticky_name<'c>(config: &'c Config, name: &DnsName) -> Option<(&'c SteeredName, &'c Policy)> {
    let name: &SteeredName = config.names.get(name)?;
    let policy: &Policy = config.policies.get(name.policy.as_ref()?)?;
    policy.is_sticky().then_some((name, policy))
}

/// Returns the sticky names in chains, in the order in which they may keep their salts.
///
/// Names that already have clients come first. Next are names that share all clients by weight: a name whose policy
/// first orders the regions may leave no tie, and a new salt then moves none of its clients. Otherwise the outer name
/// comes first, because its shares are already right.
fn by_precedence<'c>(
    config: &'c Config,
    before: &Config,
    chains: &Chains<'_>,
) -> Vec<&'c SteeredName> {
    let mut names = Vec::new();
    for node in chains.outer_first() {
        let Node::Name(name) = node else { continue };
        let Some((name, policy)) = sticky_name(config, name) else { continue };
        let is_new =
            sticky_name(before, &name.name).is_none_or(|(old, _)| !name.uses_pool(&old.pool));
        let first = policy.filters.iter().find(|filter| !matches!(filter, Filter::Fence(_)));
        let orders_regions = !matches!(first, Some(Filter::Sticky));
        names.push(((is_new, orders_regions), name));
    }
    names.sort_by_key(|(precedence, _)| *precedence);
    names.into_iter().map(|(_, name)| name).collect()
}

/// The salts that the names on one side of each node use for each draw.
struct Used<'a> {
    /// The edges along which a salt spreads.
    edges: &'a Edges<'a>,
    /// A bit for each salt, by node and draw.
    salts: BTreeMap<(Node<'a>, Draw<'a>), u16>,
}

impl<'a> Used<'a> {
    fn new(edges: &'a Edges<'a>) -> Self {
        Self { edges, salts: BTreeMap::new() }
    }

    /// Returns a bit for each salt that has reached `node` for any of `draws`.
    fn at(&self, node: Node<'a>, draws: &BTreeSet<Draw<'a>>) -> u16 {
        let bits = draws.iter().filter_map(|draw| self.salts.get(&(node, *draw)));
        bits.fold(0, |all, bits| all | bits)
    }

    /// Marks a salt as used at all nodes that can be reached from `start`. Over all calls, each edge is followed at
    /// most once for each draw and salt.
    fn spread(&mut self, start: Node<'a>, draws: &BTreeSet<Draw<'a>>, salt: u8) {
        let bit = 1_u16 << salt;
        for &draw in draws {
            let mut pending = vec![start];
            while let Some(node) = pending.pop() {
                let bits = self.salts.entry((node, draw)).or_default();
                if *bits & bit == 0 {
                    *bits |= bit;
                    pending.extend(self.edges.get(&node).into_iter().flatten().copied());
                }
            }
        }
    }
}
