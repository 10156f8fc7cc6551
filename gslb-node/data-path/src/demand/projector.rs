//! Predicts the regions that a query is steered to in one state.

use super::QueryMix;
use super::tally::Queries;
use crate::compile::{Group, Steered, names_with_groups};
use crate::outlook::ClientClass;
use crate::outlook::{Outlook, Outlooks, Shares, nested_groups};
use gslb_model::PoolId;
use gslb_model::{Client, DnsName, SteeredName};
use gslb_state::State;
use std::collections::{HashMap, HashSet};

/// Predicts, for one state, the regions that the queries for a name are steered to.
pub struct Projector<'s> {
    state: &'s State,
    names: HashMap<u64, (&'s SteeredName, Group<'s>)>,
    outlooks: HashMap<Group<'s>, Outlook>,
    source: Outlooks<'s>,
}

impl<'s> Projector<'s> {
    /// Creates a projector that follows CNAMEs to the regions in which the clients end up.
    pub fn new(state: &'s State) -> Self {
        let names = names_with_groups(&state.config);
        let names = names
            .map(|(name, at, group)| {
                (Steered::key_of_group(Steered::key_of(name.name.wire()), at), (name, group))
            })
            .collect();
        Self { state, names, outlooks: HashMap::new(), source: Outlooks::for_load(state) }
    }

    /// Like `new`, but for the regions in each name's own answers.
    pub(super) fn by_name(state: &'s State) -> Self {
        Self { source: Outlooks::new(state), ..Self::new(state) }
    }

    /// Returns the keys of the names whose CNAMEs can lead to steered names.
    pub(super) fn outer_names(&self) -> HashSet<u64> {
        let mut known = HashMap::new();
        let outer = self.names.iter().filter(|(_, (_, group))| {
            *known.entry(*group).or_insert_with(|| !nested_groups(self.state, *group).is_empty())
        });
        outer.map(|(key, _)| *key).collect()
    }

    pub(super) fn name(&self, key: u64) -> Option<&'s DnsName> {
        self.names.get(&key).map(|&(steered, _)| &steered.name)
    }

    /// Returns the region shares in the answers to a client, or `None` if the name is not steered.
    pub fn shares<'c>(
        &mut self,
        name: u64,
        client: impl Into<Client<'c>>,
        mix: QueryMix,
    ) -> Option<Shares> {
        let (_, outlook) = self.outlook(name)?;
        Some(outlook.shares(&ClientClass { mix, ..outlook.ranks(client) }))
    }

    /// Returns the pool, policy and region ranks that determine the answers to a client, or `None` if the
    /// name is not steered.
    pub(super) fn ranks(
        &mut self,
        name: u64,
        client: Client<'_>,
    ) -> Option<(Group<'s>, ClientClass)> {
        let (group, outlook) = self.outlook(name)?;
        Some((group, outlook.ranks(client)))
    }

    /// Returns the pools of a name, or `None` if the name is not steered.
    pub(super) fn pools(&self, name: u64) -> Option<Vec<&'s PoolId>> {
        Some(self.names.get(&name)?.1.pools_in(&self.state.config))
    }

    /// Returns the pool of each endpoint in the answers to a client, with the endpoint's share.
    pub(super) fn pool_shares(&mut self, line: Queries<'_>) -> Vec<(PoolId, f64)> {
        let Some((_, outlook)) = self.outlook(line.name) else { return Vec::new() };
        let class = ClientClass { mix: line.mix, ..outlook.ranks(line.client) };
        outlook.pool_shares(&class).map(|(pool, share)| (pool.clone(), share)).collect()
    }

    pub(super) fn outlook(&mut self, name: u64) -> Option<(Group<'s>, &Outlook)> {
        let (_, key) = *self.names.get(&name)?;
        if !self.outlooks.contains_key(&key) {
            self.outlooks.insert(key, self.source.create(key)?);
        }
        self.outlooks.get(&key).map(|outlook| (key, outlook))
    }
}
