//! The endpoints to which each name sends clients.
//!
//! The conditions of the names cannot show that: they take one client from each country, and so miss a region that
//! gets only some cities or networks.

use super::conditions::pools_of;
use gslb_data_path::compile::Group;
use gslb_data_path::outlook::Outlook;
use gslb_model::{DnsName, EndpointId, PoolId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// The endpoints in the answers of one group of names.
#[derive(Default)]
struct Reached {
    endpoints: Vec<EndpointId>,
    /// The steered names behind the aliases among them.
    nested: Vec<DnsName>,
}

impl Reached {
    fn predict(state: &State, group: Group<'_>) -> Self {
        let mut reached = Self::default();
        let Some(outlook) = Outlook::for_group(state, group) else { return reached };
        for id in outlook.reached_endpoints(&state.continents_with_detours()) {
            let Some((_, endpoint)) = state.config.endpoint(id) else { continue };
            reached.endpoints.push(id.clone());
            reached.nested.extend(state.steered_target(endpoint).cloned());
        }
        reached
    }
}

/// The predictions for the names that can reach a load balancer. A name with `sources` has several groups.
#[derive(Default)]
pub(crate) struct Destinations(BTreeMap<DnsName, Vec<Arc<Reached>>>);

impl Destinations {
    /// Drops the predictions that a change of `pools` and `names` has outdated.
    pub(crate) fn forget(
        &mut self,
        state: &State,
        pools: &BTreeSet<PoolId>,
        names: &BTreeSet<DnsName>,
    ) {
        self.0.retain(|name, _| {
            let Some(steered) = state.config.names.get(name) else { return false };
            !names.contains(name) && !pools_of(&state.config, steered).any(|id| pools.contains(id))
        });
    }

    /// Adds the missing predictions for the names that use one of `pools`, and returns all such names.
    pub(super) fn complete<'s>(
        &mut self,
        state: &'s State,
        mut pools: BTreeSet<PoolId>,
    ) -> Vec<&'s DnsName> {
        let mut names = Vec::new();
        if pools.is_empty() {
            return names;
        }
        state.add_outer_pools(&mut pools);

        let mut by_group: HashMap<Group<'_>, Arc<Reached>> = HashMap::new();
        for steered in state.config.names.values() {
            if !pools_of(&state.config, steered).any(|id| pools.contains(id)) {
                continue;
            }
            let name = &steered.name;
            names.push(name);
            if self.0.contains_key(name) {
                continue;
            }

            let mut groups = Vec::new();
            for group in Group::all_of(steered, state.config.resolves_aliases(steered)) {
                let known = by_group.entry(group);
                let reached = known.or_insert_with(|| Arc::new(Reached::predict(state, group)));
                groups.push(Arc::clone(reached));
            }
            self.0.insert(name.clone(), groups);
        }
        names
    }

    /// Returns the endpoints that some client of a name gets, also behind aliases at any depth.
    pub(super) fn of<'d>(&'d self, name: &'d DnsName) -> Vec<&'d EndpointId> {
        let mut endpoints = Vec::new();
        let mut seen = BTreeSet::from([name]);
        let mut pending = vec![name];
        while let Some(name) = pending.pop() {
            for reached in self.0.get(name).into_iter().flatten() {
                endpoints.extend(&reached.endpoints);
                pending.extend(reached.nested.iter().filter(|inner| seen.insert(*inner)));
            }
        }
        endpoints
    }
}
