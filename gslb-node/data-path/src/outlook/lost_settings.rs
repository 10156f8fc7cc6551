//! Finds the drains and failovers that a new configuration would end.
//!
//! Runtime settings refer to IDs, so a rename drops them. Clients see only targets, so this module compares those.

use super::{Outlook, SampleClient};
use crate::compile::{Group, names_with_groups};
use gslb_model::{DnsName, Endpoint, Failover, PoolId, RegionId, SteeredName, Target};
use gslb_state::traffic::SiteRole;
use gslb_state::{Dial, EndpointState, Feature, State};
use std::collections::{BTreeMap, BTreeSet, HashMap};

#[derive(Debug, Default)]
pub struct LostSettings {
    /// The targets that would return to service, each with one of its names.
    pub returning: BTreeMap<Target, DnsName>,
    /// The names with manual failback that would switch, each with its new region.
    pub switching: BTreeMap<DnsName, RegionId>,
    /// The names in `switching` whose new site may have stale data.
    pub stale: BTreeSet<DnsName>,
    /// The names that would lose `single_site`.
    pub unpinned: Vec<DnsName>,
}

pub fn lost_settings(old: &State, new: &State) -> LostSettings {
    let mut found = LostSettings::default();
    let is_steered = !(old.overrides.is_empty() && old.drills.running.is_empty())
        || old.weights.iter().next().is_some();
    let is_relevant = |group: &Group<'_>| is_steered || old.has_manual_failback(group.pool);
    let groups = names_with_groups(&old.config).filter(|(.., group)| is_relevant(group));
    let groups: HashMap<_, _> = groups.map(|(name, at, group)| ((&name.name, at), group)).collect();
    let mut pairs = BTreeMap::new();
    for (name, at, group) in names_with_groups(&new.config) {
        pairs.extend(groups.get(&(&name.name, at)).map(|before| ((*before, group), &name.name)));
    }
    for ((before, after), name) in pairs {
        let outlooks = Outlook::for_group(old, before).zip(Outlook::for_group(new, after));
        let Some((before, after)) = outlooks.filter(|(a, b)| a.sources().ne(b.sources())) else {
            continue;
        };
        let known = by_target(old, &before);
        for (target, now) in by_target(new, &after) {
            let Some(was) = known.get(target) else { continue };
            // A new declared weight ends a runtime weight by design, so only a rename counts.
            if (now.is_in && !was.is_in) || (now.is_in && now.dial > was.dial && now.ids != was.ids)
            {
                found.returning.insert(target.clone(), name.clone());
            }
            if now.is_active && !was.is_active && is_manual(&before) && is_manual(&after) {
                found.switching.insert(name.clone(), now.ids.1.clone());
            }
        }
        found.switching.extend(switch(&before, &after).map(|region| (name.clone(), region)));
    }
    found.switching.extend(
        new.config
            .names
            .values()
            .filter_map(|name| Some((name.name.clone(), new_site(old, new, name)?))),
    );
    for (name, inherited) in old.inheritances(&new.config) {
        let pool = new.config.names.get(&name).and_then(|it| new.config.pools.get(&it.pool));
        let site = pool.and_then(|it| inherited.sites.get_key_value(new.single_site(it)?));
        if let Some((region, _)) = site.filter(|(_, it)| it.role == SiteRole::Stale) {
            found.switching.insert(name.clone(), region.clone());
            found.stale.insert(name);
        }
    }
    let single = old
        .config
        .names
        .values()
        .filter(|it| it.single_site)
        .filter_map(|it| new.config.names.get(&it.name));
    found.unpinned.extend(single.filter(|it| !it.single_site).map(|it| it.name.clone()));
    found
}

/// Returns the new active region of a name. Unlike the answers, it also shows a switch during a drain.
fn new_site(old: &State, new: &State, name: &SteeredName) -> Option<RegionId> {
    let [before, after] = [old, new].map(|state| {
        let name = state.config.names.get(&name.name)?;
        let (regions, pool) = (state.active_regions_of(name)?, state.config.pools.get(&name.pool)?);
        Some(Vec::from_iter(pool.endpoints.iter().filter(|it| regions.contains(&&it.region))))
    });
    let (before, after) = before.zip(after).filter(|_| old.has(Feature::ActiveSites))?;
    let stays = |new: &&Endpoint| {
        before.iter().any(|old| old.region == new.region || old.target == new.target)
    };
    after.first().filter(|_| !after.iter().any(stays)).map(|it| it.region.clone())
}

/// The runtime settings of an endpoint. A greater value gets more clients.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Settings<'o> {
    is_in: bool,
    /// Whether the region awaits no failback.
    is_active: bool,
    dial: Dial,
    ids: (&'o PoolId, &'o RegionId),
}

fn by_target<'o>(state: &State, outlook: &'o Outlook) -> BTreeMap<&'o Target, Settings<'o>> {
    let mut all = BTreeMap::new();
    // The settings in the name's own pool replace those in its fallback pool.
    for pool in outlook
        .source
        .fallback
        .iter()
        .chain(outlook.sources().map(|it| &it.view))
        .map(|view| &view.pool)
    {
        let mut own = Vec::from_iter(pool.endpoints.iter().map(|endpoint| {
            let ids @ (id, region) = (&pool.id, &endpoint.region);
            let is_in = state.endpoint_state(pool, endpoint).0 <= EndpointState::Sick;
            let (is_active, dial) = (!state.awaits_failback(id, region), state.dial(id, region));
            (&endpoint.target, Settings { is_in, is_active, dial, ids })
        }));
        own.sort();
        all.extend(own);
    }
    all
}

fn is_manual(outlook: &Outlook) -> bool {
    outlook.source.policy.as_ref().and_then(|it| it.failover()).is_some_and(Failover::is_manual)
}

/// Returns the region to which clients of a name with manual failback would switch. A new ID for their region is no
/// switch, and neither is a new address in that region.
fn switch(before: &Outlook, after: &Outlook) -> Option<RegionId> {
    let regions = before.source.view.regions.iter().filter(|_| is_manual(before));
    regions.flat_map(|region| SampleClient::of_region(before, region)).flatten().find_map(
        |client| {
            let mut working = before
                .answers(&before.ranks(&client))
                .into_iter()
                .filter(|it| it.all_down.is_none());
            working.find_map(|old| {
                let new = after.answer(&after.ranks(&client), old.kind).endpoints;
                let stays = |(new, _): &(&Endpoint, f64)| {
                    old.endpoints
                        .iter()
                        .any(|(old, _)| old.region == new.region || old.target == new.target)
                };
                new.first()
                    .filter(|_| !new.iter().any(stays))
                    .map(|(first, _)| first.region.clone())
            })
        },
    )
}
