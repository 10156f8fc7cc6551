//! Follows the CNAMEs of a group into the steered names behind them, as a resolver does, and the addresses of its
//! flattened aliases to their regions.

use super::{ClientClass, Outlook, Shares};
use crate::compile::pool::rulings::Rulings;
use crate::compile::{Group, Steered};
use gslb_model::{DnsName, Endpoint, Pool, RegionId, Target};
use gslb_state::State;
use std::collections::BTreeMap;
use std::rc::Rc;

/// Maximum number of CNAMEs that a resolver follows. It gives up on a longer chain, as it does on a loop.
pub(crate) const RESOLVER_CNAMES_MAX: usize = 16;

/// The largest share of a region that counts as a rounding error.
const ROUNDING_ERROR_MAX: f64 = 1e-9;

/// A steered name that an alias points to.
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

/// The clients that leave a [`Step`] through one CNAME.
struct Departure<'o> {
    /// The position of the CNAME's target among the nested names.
    position: usize,
    /// The region of the alias endpoint.
    region: &'o RegionId,
    /// The fraction of all clients of the class that follow the CNAME.
    part: f64,
}

/// Returns the aliases through which CNAMEs can send clients from a group to steered names, at any depth. Each alias
/// has the statistics key of its name, and the group for the clients that no `sources` lists.
///
/// Unlike [`State::with_inner_pools`], this walk enters fallback pools, and stops at names that resolve their aliases.
pub(crate) fn nested_groups<'s>(
    state: &'s State,
    group: Group<'s>,
) -> BTreeMap<&'s DnsName, (u64, Group<'s>)> {
    let config = &*state.config;
    let mut found = BTreeMap::new();
    let mut pending = vec![group];
    while let Some(group) = pending.pop() {
        // Such a group answers with addresses, so a resolver never sees its aliases.
        if group.is_resolved {
            continue;
        }

        for endpoint in pools_and_fallback(state, group).flat_map(|pool| &pool.endpoints) {
            let Some(target) = state.steered_target(endpoint) else { continue };
            let Some(name) = config.names.get(target) else { continue };
            let Some(alias) = state.alias_of(endpoint) else { continue };
            if found.contains_key(alias) || name.public_pools().next().is_none() {
                continue;
            }

            if let Some(inner) = Group::all_of(name, config.resolves_aliases(name)).next() {
                found.insert(alias, (Steered::key_of(name.name.wire()), inner));
                pending.push(inner);
            }
        }
    }
    found
}

/// Returns the pools of a group, and then the fallback pool of its policy.
fn pools_and_fallback<'s>(state: &'s State, group: Group<'s>) -> impl Iterator<Item = &'s Pool> {
    let policy = group.policy.and_then(|id| state.config.policies.get(id));
    let fallback = policy.and_then(|policy| policy.all_down.pool());
    let ids = group.pools(state).chain(fallback);
    ids.filter_map(|id| state.config.pools.get(id)).map(AsRef::as_ref)
}

impl Outlook {
    /// Returns the statistics key and the outlook of each name that this outlook follows.
    pub(crate) fn nested(&self) -> impl Iterator<Item = (u64, &Self)> {
        self.nested.iter().map(|name| (name.key, &*name.outlook))
    }

    /// Returns this outlook, and the outlooks of the names that it follows.
    pub(crate) fn with_nested(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.nested().map(|(_, outlook)| outlook))
    }

    /// Returns the position of the nested name behind an endpoint, if this outlook follows the endpoint.
    pub(crate) fn position_of(&self, endpoint: &Endpoint) -> Option<usize> {
        let Target::Alias(host) = &endpoint.target else { return None };
        self.nested.binary_search_by_key(&host, |name| &name.alias).ok()
    }

    /// Returns the names that the clients of a class pass, and the fraction of the clients whose chain has no end.
    pub(crate) fn steps(&self, class: &ClientClass) -> (Vec<Step<'_>>, f64) {
        let mut steps = Vec::new();

        // A level has the steps that clients reach after the same number of CNAMEs.
        let mut level = vec![Step { key: None, outlook: self, class: class.clone(), part: 1.0 }];
        for _ in 0..=RESOLVER_CNAMES_MAX {
            let next_level = self.next_level(&level, class);
            steps.extend(level);
            level = next_level;
        }

        let endless = level.iter().map(|step| step.part).sum();
        (steps, endless)
    }

    /// Returns the steps that follow `level` after one more CNAME. `class` is the class at the start of the chain.
    fn next_level(&self, level: &[Step<'_>], class: &ClientClass) -> Vec<Step<'_>> {
        // Clients that follow the same alias continue together, so that a level has at most one step for each alias.
        let mut arriving: BTreeMap<usize, f64> = BTreeMap::new();
        for departure in level.iter().flat_map(|step| self.departures(step)) {
            *arriving.entry(departure.position).or_default() += departure.part;
        }

        let mut steps = Vec::new();
        for (position, part) in arriving {
            let Some(name) = self.nested.get(position) else { continue };
            let inner_class = ClientClass {
                ranks: class.nested.get(position).cloned().unwrap_or_default(),
                continent: class.continent,
                nested: Vec::new(),
                mix: class.mix,
            };
            steps.push(Step {
                key: Some(name.key),
                outlook: &name.outlook,
                class: inner_class,
                part,
            });
        }
        steps
    }

    /// Returns the CNAMEs in the answers of a step that this outlook follows.
    fn departures<'o>(&self, step: &Step<'o>) -> Vec<Departure<'o>> {
        if self.nested.is_empty() {
            return Vec::new();
        }

        let mut departures = Vec::new();
        for (answer, answer_part) in step.outlook.used_answers(&step.class) {
            for (endpoint, share) in answer.endpoints {
                let Some(position) = self.position_of(endpoint) else { continue };
                let part = step.part * answer_part * share;
                if part > 0.0 {
                    departures.push(Departure { position, region: &endpoint.region, part });
                }
            }
        }
        departures
    }

    /// Returns the rulings for the pools and their fallback pools.
    pub(super) fn rulings(&self) -> impl Iterator<Item = &Rulings> {
        let views = self.sources().flat_map(|source| source.fallback.iter().chain([&source.view]));
        views.map(|view| -> &Rulings { &view.rulings })
    }

    /// Returns the shares of the regions in the group's own answers, with each address in its final region.
    pub(super) fn flattened_shares(&self, class: &ClientClass) -> Shares {
        let outlook = self.detour(class).unwrap_or(self);
        let mut by_region: BTreeMap<&RegionId, f64> = BTreeMap::new();
        let mut total = 0.0;
        for (answer, part) in self.used_answers(class) {
            for (endpoint, share) in answer.endpoints {
                let moved = outlook.rulings().find_map(|rulings| rulings.moved(endpoint));
                if let Some(region) = moved.map_or(Some(&endpoint.region), Option::as_ref) {
                    *by_region.entry(region).or_default() += share * part;
                }
                total += share * part;
            }
        }

        by_region.retain(|_, share| *share > ROUNDING_ERROR_MAX);
        by_region.into_iter().map(|(region, share)| (region.clone(), share / total)).collect()
    }

    /// Returns the shares of the regions in which the chains of a class end.
    pub(super) fn final_shares(&self, class: &ClientClass) -> Shares {
        let (steps, _) = self.steps(class);
        let mut by_region: BTreeMap<RegionId, f64> = BTreeMap::new();
        for step in steps {
            for (region, share) in step.outlook.own_shares(&step.class).iter() {
                *by_region.entry(region.clone()).or_default() += share * step.part;
            }
            // Clients that follow a CNAME count in a later step, and not in the region of the alias.
            for departure in self.departures(&step) {
                *by_region.entry(departure.region.clone()).or_default() -= departure.part;
            }
        }
        by_region.into_iter().filter(|(_, share)| *share > ROUNDING_ERROR_MAX).collect()
    }
}
