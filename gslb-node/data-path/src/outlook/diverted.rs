//! Finds the names with manual failback that a setting splits between sites, or sends to a site that awaits failback.

use super::Outlook;
use crate::compile::names_with_groups;
use gslb_model::{DnsName, PoolId, RegionId};
use gslb_state::{Dial, State};
use std::collections::{BTreeMap, BTreeSet, HashMap};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Diversion {
    ToWaiting(RegionId),
    Split(BTreeSet<RegionId>),
}

pub fn diverted(state: &State) -> BTreeMap<Diversion, BTreeSet<&DnsName>> {
    let is_reduced = |id: &PoolId, region| {
        state.config.pools.get(id).is_some_and(|pool| {
            let status = state.region_in(pool, region);
            (!status.has_full_traffic() || status.dial < Dial::WHOLE)
                && !state.site(pool, region).has_failed()
        })
    };
    let sites = state.active_sites.iter().filter(|(id, _)| state.can_drain_active_site(id));
    let reduced = sites.filter(|(id, site)| site.regions.iter().any(|it| is_reduced(id, it)));
    let reduced = BTreeSet::from_iter(reduced.map(|(id, _)| id));
    let (mut used, mut by_name) = (HashMap::new(), BTreeMap::<_, (_, BTreeSet<RegionId>)>::new());
    let groups = (!reduced.is_empty()).then(|| names_with_groups(&state.config));
    for (name, _, group) in groups.into_iter().flatten().filter(|(it, ..)| {
        it.pool_ids().any(|id| reduced.contains(id)) && state.config.manual_order(it).is_some()
    }) {
        let regions = used.entry(group).or_insert_with(|| {
            let outlook = Outlook::for_group(state, group)?;
            let regions = outlook.source.view.regions.iter().filter(|it| outlook.uses(it));
            Some(Vec::from_iter(regions.map(|it| it.id.clone())))
        });
        by_name
            .entry(&name.name)
            .or_insert((name, BTreeSet::new()))
            .1
            .extend(regions.iter().flatten().cloned());
    }
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    for (name, regions) in by_name.into_values() {
        let active = state.active_regions_of(name).unwrap_or_default();
        let diversion = match regions.iter().find(|it| state.awaits_failback(&name.pool, it)) {
            Some(region) => Diversion::ToWaiting(region.clone()),
            None if regions.len() > 1 && regions.iter().any(|it| !active.contains(&it)) => {
                Diversion::Split(regions)
            }
            None => continue,
        };
        found.entry(diversion).or_default().insert(&name.name);
    }
    found
}
