//! Finds the names with manual failback that a setting splits between sites, or sends to a site that awaits failback.

use super::Outlook;
use crate::compile::{Group, names_with_groups};
use gslb_model::{DnsName, Pool, PoolId, RegionId, SteeredName};
use gslb_state::{Dial, ServedState, State};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The way in which the clients of a name leave its active site.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Diversion {
    /// Some clients get this region, although it awaits failback.
    ToWaiting(RegionId),
    /// The clients are split between these regions, of which at least one is not active.
    Split(BTreeSet<RegionId>),
}

/// Returns the names with manual failback whose clients a setting diverts from the active site.
pub fn diverted(state: &ServedState) -> BTreeMap<Diversion, BTreeSet<&DnsName>> {
    let reduced = pools_with_reduced_site(state);
    if reduced.is_empty() {
        return BTreeMap::new();
    }

    // Collect the regions of each name over all its groups. Many names share a group, which is predicted only once.
    let mut by_group: HashMap<Group<'_>, Vec<RegionId>> = HashMap::new();
    let mut by_name: BTreeMap<&DnsName, (&SteeredName, BTreeSet<RegionId>)> = BTreeMap::new();
    for (name, _, group) in names_with_groups(&state.config) {
        let has_reduced_pool = name.pool_ids().any(|id| reduced.contains(id));
        if !has_reduced_pool || state.config.manual_order(name).is_none() {
            continue;
        }
        let used = by_group.entry(group).or_insert_with(|| used_regions(state, group));
        let (_, regions) = by_name.entry(&name.name).or_insert((name, BTreeSet::new()));
        regions.extend(used.iter().cloned());
    }

    let mut found: BTreeMap<Diversion, BTreeSet<&DnsName>> = BTreeMap::new();
    for (name, regions) in by_name.into_values() {
        if let Some(diversion) = diversion_of(state, name, regions) {
            found.entry(diversion).or_default().insert(&name.name);
        }
    }
    found
}

/// Returns the pools in which a setting moves clients away from a region of the active site. Skips the pools with
/// `single_site`, whose clients no setting moves.
fn pools_with_reduced_site(state: &State) -> BTreeSet<&PoolId> {
    let mut reduced = BTreeSet::new();
    for (id, site) in state.active_sites.iter() {
        if state.can_drain_active_site(id)
            && let Some(pool) = state.config.pools.get(id)
            && site.regions.iter().any(|region| is_reduced(state, pool, region))
        {
            reduced.insert(id);
        }
    }
    reduced
}

/// Returns whether a region gets less than its full traffic although it has not failed.
fn is_reduced(state: &State, pool: &Pool, region: &RegionId) -> bool {
    let status = state.region_in(pool, region);
    let loses_traffic = !status.has_full_traffic() || status.dial < Dial::WHOLE;
    loses_traffic && !state.site(pool, region).has_failed()
}

/// Returns the regions of a group's main pool to which some client is steered.
fn used_regions(state: &State, group: Group<'_>) -> Vec<RegionId> {
    let Some(outlook) = Outlook::for_group(state, group) else { return Vec::new() };
    let regions = outlook.source.view.regions.iter();
    regions.filter(|region| outlook.uses(region)).map(|region| region.id.clone()).collect()
}

/// Returns the diversion of a name whose clients get the `used` regions, or `None` if the name is not diverted.
fn diversion_of(state: &State, name: &SteeredName, used: BTreeSet<RegionId>) -> Option<Diversion> {
    if let Some(waiting) = used.iter().find(|region| state.awaits_failback(&name.pool, region)) {
        return Some(Diversion::ToWaiting(waiting.clone()));
    }

    let active = state.active_regions_of(name).unwrap_or_default();
    let is_split = used.len() > 1 && used.iter().any(|region| !active.contains(&region));
    is_split.then_some(Diversion::Split(used))
}
