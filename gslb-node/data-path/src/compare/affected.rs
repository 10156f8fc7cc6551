//! Finds the names whose own records, steering or position in their zone differ between two states.

use super::pointers::REDIRECTED_MAX;
use super::view::{Found, View, ancestry, rebase};
use crate::compile::changed_pools;
use gslb_model::record::rtype;
use gslb_model::zone::Records;
use gslb_model::{DnsName, Endpoint, PoolId, RecordRef, SteeredName, Target, differing};
use gslb_state::State;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

#[derive(Default)]
pub(super) struct Affected {
    pub(super) names: BTreeSet<DnsName>,
    /// The zones, zone cuts and DNAME owners that have changed, each with the wildcard that stands for the names below.
    pub(super) subtrees: BTreeSet<DnsName>,
}

struct Search<'v, 's> {
    views: [&'v View<'s>; 2],
    /// The names whose records or declaration differ.
    owners: BTreeSet<DnsName>,
    /// The names that may have taken over, or given up, the names below them.
    roots: BTreeSet<DnsName>,
    /// The owners and targets of the DNAME records that differ.
    redirects: Vec<(DnsName, DnsName)>,
}

impl Affected {
    pub(super) fn find<'s>(old: &View<'s>, new: &View<'s>) -> Self {
        let (owners, roots) = (BTreeSet::new(), BTreeSet::new());
        let mut search = Search { views: [old, new], owners, roots, redirects: Vec::new() };
        search.zones();
        search.dynamic_records();
        let (before, after) = (&old.state.config, &new.state.config);
        if !Arc::ptr_eq(before, after) {
            search.owners.extend(differing(&before.names, &after.names).into_iter().cloned());
        }
        let mut affected = search.finish();
        affected.names.extend(steered_differently(old.state, new.state));
        affected
    }
}

impl Search<'_, '_> {
    fn zones(&mut self) {
        let [old, new] = self.views.map(|view| view.state);
        let transferred = old.secondary_zones.differing(&new.secondary_zones);
        let mut apexes: BTreeSet<&DnsName> = transferred.map(|zone| zone.key).collect();
        if !Arc::ptr_eq(&old.config, &new.config) {
            apexes.extend(differing(&old.config.zones, &new.config.zones));
        }
        for apex in apexes {
            let is_served = |state: &State| state.has_zone(apex) && !state.is_catalog(apex);
            let is_secondary = |state: &State| state.secondary_zones.contains_key(apex);
            match (old.zone(apex), new.zone(apex)) {
                // Dynamic records are not served in a secondary zone.
                (Some(before), Some(after)) if is_secondary(old) == is_secondary(new) => {
                    if before != after {
                        self.records(apex, &before.records, &after.records);
                    }
                }
                (None, None) if is_served(old) == is_served(new) => {}
                _ => _ = self.roots.insert(apex.clone()),
            }
        }
    }

    fn dynamic_records(&mut self) {
        let [old, new] = self.views.map(|view| &view.state.dynamic_records);
        let none = Records::default();
        for entry in old.differing(new) {
            let (apex, _) = entry.key;
            let [before, after] = [entry.old, entry.new].map(|own| own.map_or(&none, Arc::as_ref));
            self.records(apex, before, after);
        }
    }

    fn records(&mut self, apex: &DnsName, old: &Records, new: &Records) {
        for record in old.missing_in(new).chain(new.missing_in(old)) {
            self.record(apex, record);
        }
    }

    fn record(&mut self, apex: &DnsName, record: RecordRef<'_>) {
        let owner = record.owner_name();
        if record.rtype == rtype::DNAME {
            self.redirects.extend(DnsName::from_wire(record.rdata).map(|to| (owner.clone(), to)));
        }
        if record.rtype == rtype::DNAME || (record.rtype == rtype::NS && owner != *apex) {
            self.roots.insert(owner.clone());
        }
        self.owners.insert(owner);
    }

    fn finish(mut self) -> Affected {
        let [old, new] = self.views;
        let mut affected = Affected::default();
        for root in &self.roots {
            // A zone that did not answer before cannot lose answers, so its apex stands for all its names.
            let is_first = matches!(old.lookup(root).found, Found::Outside | Found::Failing);
            if !is_first {
                self.owners.extend(old.names_at_and_below(root));
                self.owners.extend(new.names_at_and_below(root));
            }
            self.owners.insert(root.clone());
            affected.names.extend(root.wildcard_below());
            affected.subtrees.extend(root.wildcard_below().into_iter().chain([root.clone()]));
        }
        let redirected = self.redirects.iter().flat_map(|(owner, target)| {
            let below =
                [old, new].into_iter().flat_map(move |view| view.names_at_and_below(target));
            below.filter_map(move |name| rebase(&name, target, owner))
        });
        affected.names.extend(redirected.take(REDIRECTED_MAX));
        // A steered wildcard decides which dynamic records below its parent are served.
        let is_steered = |name: &DnsName| {
            [old, new].iter().any(|view| view.state.config.names.contains_key(name))
        };
        let wildcards = self.owners.iter().filter(|owner| owner.is_wildcard() && is_steered(owner));
        let dynamic: Vec<DnsName> = wildcards.flat_map(|name| dynamic_beside(new, name)).collect();
        self.owners.extend(dynamic);
        // If nothing answers for the absent names below a parent, its children cannot hide or uncover anything.
        let mut parents: HashMap<DnsName, bool> = HashMap::new();
        for owner in &self.owners {
            let Some(sibling) = owner.parent().and_then(|parent| parent.wildcard_below()) else {
                continue;
            };
            let is_matched =
                |name: &DnsName| [old, new].iter().any(|view| view.lookup(name).is_answered());
            if *parents.entry(sibling).or_insert_with_key(is_matched) {
                affected.names.extend(self.rematched(owner));
            }
        }
        affected.names.append(&mut self.owners);
        affected
    }

    /// Returns the names that a wildcard or DNAME record matches in only one state, because `owner` exists in only one.
    fn rematched(&self, owner: &DnsName) -> Vec<DnsName> {
        let [old, new] = self.views.map(|view| view.lookup(owner));
        let (shallow, deep) = match old.encloser.depth() < new.encloser.depth() {
            true => (old, new),
            false => (new, old),
        };
        if shallow.encloser == deep.encloser || !shallow.is_answered() {
            return Vec::new();
        }
        let between = ancestry(owner).take_while(|name| name.depth() > shallow.encloser.depth());
        between.flat_map(|name| [name.wildcard_below(), Some(name)]).flatten().collect()
    }
}

/// Returns the names with dynamic records below the parent of a wildcard.
fn dynamic_beside(view: &View<'_>, wildcard: &DnsName) -> Vec<DnsName> {
    let (Some(apex), Some(parent)) = (view.apex_of(wildcard), wildcard.parent()) else {
        return Vec::new();
    };
    view.state.dynamic_records.at_and_below(&apex, &parent).map(|(name, _)| name.clone()).collect()
}

/// Returns the steered names whose pool, policy or fallback pool may answer differently.
fn steered_differently(old: &State, new: &State) -> Vec<DnsName> {
    let (before, after) = (&old.config, &new.config);
    let runtime = changed_pools(&State { config: Arc::clone(after), ..old.clone() }, new);
    let mut pools: BTreeSet<PoolId> =
        runtime.unwrap_or_else(|| after.pools.keys().cloned().collect());
    let mut policies = BTreeSet::new();
    if !Arc::ptr_eq(before, after) {
        pools.extend(differing(&before.pools, &after.pools).into_iter().cloned());
        policies.extend(differing(&before.policies, &after.policies));
        let regions: BTreeSet<_> = differing(&before.regions, &after.regions).into_iter().collect();
        let has_other_hosts = before.zones != after.zones || before.names != after.names;
        let is_changed = |endpoint: &Endpoint| match &endpoint.target {
            _ if regions.contains(&endpoint.region) => true,
            Target::Alias(host) => {
                has_other_hosts && old.addresses_of(host) != new.addresses_of(host)
            }
            Target::Address(_) => false,
        };
        let changed = after.pools.values().filter(|pool| pool.endpoints.iter().any(is_changed));
        pools.extend(changed.map(|pool| pool.id.clone()));
        new.add_outer_pools(&mut pools);
    }
    if pools.is_empty() && policies.is_empty() {
        return Vec::new();
    }
    let with_fallback = after
        .policies
        .values()
        .filter(|policy| policy.all_down.pool().is_some_and(|fallback| pools.contains(fallback)));
    policies.extend(with_fallback.map(|policy| &policy.id));
    let is_affected = |name: &&Arc<SteeredName>| {
        name.pool_ids().any(|id| pools.contains(id))
            || name.policy.as_ref().is_some_and(|id| policies.contains(id))
    };
    after.names.values().filter(is_affected).map(|name| name.name.clone()).collect()
}
