//! Follows the CNAMEs of a group into the steered names behind them, as a resolver does.

use super::{Answer, ClientClass, Outlook, Shares};
use crate::compile::pool_view::Kind;
use crate::compile::{Group, Steered};
use gslb_model::{DnsName, Endpoint, RegionId, Target};
use gslb_state::State;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Maximum number of CNAMEs in a chain. Resolvers give up on a longer chain, as they do on a loop.
pub(crate) const RESOLVER_CNAMES_MAX: usize = 16;

/// A steered name that an alias leads to.
pub(super) struct Nested {
    pub(super) alias: DnsName,
    /// The statistics key of the steered name.
    pub(super) key: u64,
    pub(super) outlook: Rc<Outlook>,
}

/// The arrival of some clients at a name in a chain of CNAMEs.
pub(crate) struct Step<'o> {
    /// The statistics key of a nested name, or `None` at the start of the chain.
    pub(crate) key: Option<u64>,
    pub(crate) outlook: &'o Outlook,
    pub(crate) class: ClientClass,
    /// The fraction of the clients that arrive.
    pub(crate) part: f64,
}

/// Returns the aliases through which CNAMEs can lead from a group to steered names, at any depth. Each alias has the
/// statistics key of its name, and the group for the clients that no `sources` lists.
pub(crate) fn nested_groups<'s>(
    state: &'s State,
    group: Group<'s>,
) -> BTreeMap<&'s DnsName, (u64, Group<'s>)> {
    let (config, mut found, mut next) = (&*state.config, BTreeMap::new(), vec![group]);
    while let Some(group) = next.pop() {
        let fallback = group.policy.and_then(|id| config.policies.get(id)?.all_down.pool());
        let pools = group.pools(state).chain(fallback).filter_map(|id| config.pools.get(id));
        for endpoint in pools.flat_map(|pool| &pool.endpoints).filter(|_| !group.is_resolved) {
            if let Some(name) = state.steered_target(endpoint).and_then(|it| config.names.get(it))
                && let Some(alias) = state.alias_of(endpoint).filter(|it| !found.contains_key(it))
                && name.public_pools().next().is_some()
                && let Some(inner) = Group::all_of(name, config.resolves_aliases(name)).next()
            {
                found.insert(alias, (Steered::key_of(name.name.wire()), inner));
                next.push(inner);
            }
        }
    }
    found
}

impl Outlook {
    /// Returns the statistics key and the outlook of each name that this outlook follows.
    pub(crate) fn nested(&self) -> impl Iterator<Item = (u64, &Self)> {
        self.nested.iter().map(|it| (it.key, &*it.outlook))
    }

    /// Returns this outlook, and the outlooks of the names that it follows.
    pub(crate) fn with_nested(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.nested().map(|(_, outlook)| outlook))
    }

    /// Returns the position of the nested name behind an endpoint, if this outlook follows the endpoint.
    pub(crate) fn position_of(&self, endpoint: &Endpoint) -> Option<usize> {
        let Target::Alias(host) = &endpoint.target else { return None };
        self.nested.binary_search_by_key(&host, |it| &it.alias).ok()
    }

    /// Returns the names that the clients of a class pass, and the fraction of the clients whose chain has no end.
    pub(crate) fn steps(&self, class: &ClientClass) -> (Vec<Step<'_>>, f64) {
        let mut all = Vec::new();
        let mut level = vec![Step { key: None, outlook: self, class: class.clone(), part: 1.0 }];
        for _ in 0..=RESOLVER_CNAMES_MAX {
            let mut arriving = BTreeMap::<usize, f64>::new();
            for (at, _, part) in level.iter().flat_map(|step| self.departures(step)) {
                *arriving.entry(at).or_default() += part;
            }
            all.append(&mut level);
            level.extend(arriving.into_iter().filter_map(|(at, part)| {
                let Nested { key, outlook, .. } = self.nested.get(at)?;
                let ranks = class.nested.get(at).cloned().unwrap_or_default();
                let class = ClientClass { ranks, continent: class.continent, nested: Vec::new() };
                Some(Step { key: Some(*key), outlook, class, part })
            }));
        }
        (all, level.iter().map(|step| step.part).sum())
    }

    /// Returns the followed CNAMEs of a step: the position of each target, the region of its alias, and its fraction of
    /// the clients.
    fn departures<'o>(&self, step: &Step<'o>) -> Vec<(usize, &'o RegionId, f64)> {
        if self.nested.is_empty() {
            return Vec::new();
        }
        let answers = step.outlook.answers_by_pool(&step.class, Kind::V4).into_iter();
        let followed = answers.flat_map(|(Answer { endpoints, .. }, part)| {
            endpoints.into_iter().filter_map(move |(endpoint, share)| {
                Some((self.position_of(endpoint)?, &endpoint.region, step.part * part * share))
            })
        });
        followed.collect()
    }

    /// Returns the shares of the regions in which the chains of a class end.
    pub(super) fn final_shares(&self, class: &ClientClass) -> Shares {
        let mut all = BTreeMap::<RegionId, f64>::new();
        for step in self.steps(class).0 {
            for (region, share) in step.outlook.own_shares(&step.class).iter() {
                *all.entry(region.clone()).or_default() += share * step.part;
            }
            for (_, region, part) in self.departures(&step) {
                *all.entry(region.clone()).or_default() -= part;
            }
        }
        all.into_iter().filter(|(_, share)| *share > 1e-9).collect()
    }
}
