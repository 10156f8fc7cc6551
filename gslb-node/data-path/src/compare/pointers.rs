//! Finds the names whose aliases, or whose MX, NS or SRV records, point to changed names.

use super::view::rebase;
use crate::wire::name::ancestry;
use gslb_model::record::rtype;
use gslb_model::{DnsName, PoolId, RecordRef, SteeredName, Target};
use gslb_state::State;
use gslb_state::records::target_of;
use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

/// Maximum number of names below DNAME records that are compared one by one. DNAME records that point to their own
/// ancestors create an unlimited number of names. The wildcard below a DNAME record stands for the other names.
pub(super) const REDIRECTED_MAX: usize = 10_000;

/// All records of a state that point to another name.
pub(super) struct Pointers<'s> {
    state: &'s State,
    /// The target and the owner of each static CNAME, MX, NS and SRV record, in wire format.
    records: Vec<(&'s [u8], &'s [u8])>,
    /// The target and the owner of each DNAME record.
    redirects: Vec<(DnsName, DnsName)>,
    /// The targets of per-region records, each with its steered name.
    by_region: Vec<(Vec<u8>, &'s DnsName)>,
    redirected_left: usize,
}

impl<'s> Pointers<'s> {
    /// Collects the pointers. This reads every static record once; the dynamic records have an index.
    pub(super) fn new(state: &'s State) -> Self {
        let zones = state.apexes().filter_map(|apex| state.zone(apex)).map(|zone| &zone.records);
        let (mut records, mut redirects, mut by_region) = (Vec::new(), Vec::new(), Vec::new());
        for record in zones.flat_map(|all| all.iter()) {
            let RecordRef { owner, rtype, rdata, .. } = record;
            records.extend(target_of(rtype, rdata).map(|target| (target, owner)));
            if rtype == rtype::DNAME {
                redirects.extend(DnsName::from_wire(rdata).map(|to| (to, record.owner_name())));
            }
        }
        for (steered, record_type, data) in state.config.region_records() {
            for record in data.for_all_regions(record_type) {
                let target = target_of(record_type, &record.rdata);
                by_region.extend(target.map(|target| (target.to_vec(), &steered.name)));
            }
        }
        Self { state, records, redirects, by_region, redirected_left: REDIRECTED_MAX }
    }

    /// Returns the names that point to one of `changed`. A wildcard in `changed` stands for all names below its parent.
    pub(super) fn leading_to(&mut self, changed: &BTreeSet<DnsName>) -> BTreeSet<DnsName> {
        let targets = Targets::new(changed);
        let records = self.records.iter().filter(|(target, _)| targets.contains(target));
        let mut names: BTreeSet<DnsName> =
            records.filter_map(|(_, owner)| DnsName::from_wire(owner).ok()).collect();
        let dynamic = self.state.dynamic_records.pointers();
        names.extend(changed.iter().flat_map(|name| dynamic.leading_to(name)));
        let by_region = self.by_region.iter().filter(|(target, _)| targets.contains(target));
        names.extend(by_region.map(|(_, name)| (*name).clone()));
        names.extend(self.steered_to(&targets));
        for (target, owner) in &self.redirects {
            let below = changed.range(target..).take_while(|name| name.is_in(target));
            let redirected = below.filter_map(|name| rebase(name, target, owner));
            for name in redirected.take(self.redirected_left) {
                self.redirected_left -= 1;
                names.insert(name);
            }
            let has_changed_names = changed.range(target..).next().is_some_and(|n| n.is_in(target));
            if has_changed_names || targets.contains(target.wire()) {
                names.extend(owner.wildcard_below());
            }
        }
        names
    }

    /// Returns the steered names whose pool or fallback pool has one of `targets` as an alias endpoint.
    fn steered_to(&self, targets: &Targets<'_>) -> Vec<DnsName> {
        let config = &self.state.config;
        let is_changed = |target: &Target| matches!(target, Target::Alias(host) if targets.contains(host.wire()));
        let endpoints = config.endpoints().filter(|(_, endpoint)| is_changed(&endpoint.target));
        let pools: HashSet<&PoolId> = endpoints.map(|(pool, _)| &pool.id).collect();
        if pools.is_empty() {
            return Vec::new();
        }
        let uses_pool = |name: &&Arc<SteeredName>| {
            let policy = name.policy.as_ref().and_then(|id| config.policies.get(id));
            let fallback = policy.and_then(|policy| policy.all_down.pool());
            name.pool_ids().chain(fallback).any(|pool| pools.contains(pool))
        };
        config.names.values().filter(uses_pool).map(|name| name.name.clone()).collect()
    }
}

/// A set of names and wildcards that is searched with names in wire format.
struct Targets<'n> {
    names: HashSet<&'n [u8]>,
    /// The parents of the wildcards.
    parents: HashSet<&'n [u8]>,
}

impl<'n> Targets<'n> {
    fn new(changed: &'n BTreeSet<DnsName>) -> Self {
        let names: HashSet<&[u8]> = changed.iter().map(DnsName::wire).collect();
        let parents =
            changed.iter().filter_map(|name| name.wire().strip_prefix(b"\x01*")).collect();
        Self { names, parents }
    }

    fn contains(&self, target: &[u8]) -> bool {
        if target.iter().any(u8::is_ascii_uppercase) {
            return self.contains(&target.to_ascii_lowercase());
        }
        self.names.contains(target)
            || (!self.parents.is_empty()
                && ancestry(target).skip(1).any(|parent| self.parents.contains(parent)))
    }
}
