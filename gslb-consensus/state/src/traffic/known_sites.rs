//! Carries the active and the stale sites of the names with `single_site` from one configuration to the next.
//!
//! A file can disable a site, rename or copy a name with its pool, or lack the name for a while. The data stays on the
//! servers, so a new name gets the sites of the earlier name that had one of its servers.

use crate::{ActiveSite, Feature, State, SwitchCause};
use gslb_model::{Check, Config, DnsName, Endpoint, RegionId, SteeredName, Target};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of names whose sites are remembered while the file lacks them. The oldest are forgotten first.
const ABSENT_NAMES_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteRole {
    Active,
    /// The site awaits failback.
    Stale,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownSite {
    pub role: SiteRole,
    since_ms: u64,
    servers: BTreeSet<Target>,
}

pub type KnownSites = BTreeMap<RegionId, KnownSite>;

/// The sites that a name brings into a new configuration, under their new IDs.
pub struct Inheritance {
    /// The name that had these sites, which may be the name itself.
    pub origin: DnsName,
    pub sites: KnownSites,
}

fn endpoints<'c>(config: &'c Config, name: &'c SteeredName) -> impl Iterator<Item = &'c Endpoint> {
    config.pools_of(name).flat_map(|pool| pool.declared())
}

fn check_of<'c>(config: &'c Config, name: &SteeredName) -> Option<&'c Check> {
    let pool = config.pools.get(&name.pool)?;
    Some(&config.monitor_of(pool, pool.declared().next()?)?.check)
}

/// Returns the sites under the IDs of the regions that have their servers now.
fn renamed(sites: &KnownSites, config: &Config, name: &SteeredName) -> KnownSites {
    let rename = |(id, site): (&RegionId, &KnownSite)| {
        let same = endpoints(config, name).filter(|it| site.servers.contains(&it.target));
        let region = same.map(|it| &it.region).max_by_key(|it| *it == id).unwrap_or(id);
        (region.clone(), site.clone())
    };
    sites.iter().map(rename).collect()
}

impl State {
    /// Returns the sites of the present names, together with those that the file lacks.
    fn known_sites(&self) -> BTreeMap<DnsName, KnownSites> {
        let mut all = BTreeMap::clone(&self.absent_sites);
        for name in self.config.names.values().filter(|it| it.single_site) {
            let (sites, active) =
                (all.entry(name.name.clone()).or_default(), self.active_sites.get(&name.pool));
            for Endpoint { region, target, .. } in endpoints(&self.config, name) {
                let stale_ms = self.awaiting_failback.get(&(name.pool.clone(), region.clone()));
                let (role, since_ms) = match (stale_ms, active) {
                    (Some(at_ms), _) => (SiteRole::Stale, *at_ms),
                    (_, Some(it)) if it.regions.contains(region) => (SiteRole::Active, it.since_ms),
                    _ => continue,
                };
                let new = || KnownSite { role, since_ms, servers: BTreeSet::new() };
                sites.entry(region.clone()).or_insert_with(new).servers.insert(target.clone());
            }
        }
        all
    }

    /// Returns what each name with `single_site` inherits if `next` replaces the configuration.
    pub fn inheritances(&self, next: &Config) -> BTreeMap<DnsName, Inheritance> {
        if !self.has(Feature::StaleSites) || next.names.index().single_site.is_empty() {
            return BTreeMap::new();
        }
        let (known, old_names) = (self.known_sites(), &self.config.names);
        let is_gone = |name: &DnsName| !next.names.contains_key(name);
        // The names of one pool have the same sites, so one of them stands for the others.
        let mut by_server = BTreeMap::<_, BTreeMap<_, _>>::new();
        for (name, sites) in &known {
            let key = (old_names.get(name).map(|it| &it.pool), is_gone(name));
            for server in sites.values().flat_map(|it| &it.servers) {
                by_server.entry(server).or_default().insert(key, name);
            }
        }
        let origin = |name: &SteeredName| {
            let own = known.get_key_value(&name.name);
            if old_names.contains_key(&name.name) {
                return own.map(|(name, _)| name);
            }
            let servers = BTreeSet::from_iter(endpoints(next, name).map(|it| &it.target));
            let is_here = |site: &KnownSite| site.servers.iter().any(|it| servers.contains(it));
            let own = own.filter(|(_, sites)| sites.values().any(is_here)).map(|(name, _)| name);
            let others =
                servers.iter().filter_map(|it| by_server.get(it)).flat_map(|it| it.values());
            // Several databases can share their servers, so one of these must hold too. The first counts most.
            let likeness = |other: &&DnsName| {
                let old = old_names.get(*other);
                [
                    old.is_some_and(|it| it.pool == name.pool),
                    **other == name.name,
                    old.is_some_and(|it| check_of(&self.config, it) == check_of(next, name)),
                    is_gone(other),
                ]
            };
            others
                .copied()
                .chain(own)
                .max_by_key(likeness)
                .filter(|it| likeness(it).contains(&true))
        };
        let inherit = |name: &Arc<SteeredName>| {
            let origin = origin(name)?.clone();
            let sites = renamed(known.get(&origin)?, next, name);
            Some((name.name.clone(), Inheritance { origin, sites }))
        };
        next.names.values().filter(|it| it.single_site).filter_map(inherit).collect()
    }

    /// Gives the names of a new configuration their inherited sites, and remembers the sites that it lacks.
    pub(crate) fn keep_known_sites(&mut self, before: &Self) {
        if !self.has(Feature::StaleSites) {
            return;
        }
        let (config, mut absent) = (Arc::clone(&self.config), before.known_sites());
        absent.retain(|name, sites| {
            let Some(old) = before.config.names.get(name) else {
                return !config.names.contains_key(name);
            };
            let first = before.config.manual_order(old).and_then(|it| it.regions().next());
            let has_switched = sites.keys().any(|id| Some(id) != first);
            has_switched && !config.names.contains_key(name) && !self.is_single_site(&old.pool)
        });
        for (name, Inheritance { origin, mut sites }) in before.inheritances(&config) {
            let Some(steered) = config.names.get(&name) else { continue };
            if !config.names.contains_key(&origin) {
                absent.remove(&origin);
            }
            let is_new = !before.config.names.contains_key(&name)
                && !before.active_sites.contains_key(&steered.pool);
            for (region, site) in sites.extract_if(.., |_, it| it.role == SiteRole::Active) {
                if is_new && self.can_be_active(steered, &region) {
                    let (regions, cause) = ([region.clone()].into(), SwitchCause::Configuration);
                    let (since_ms, chosen) = (site.since_ms, Some(region));
                    let site = ActiveSite { regions, since_ms, cause, outage: None, chosen };
                    Arc::make_mut(&mut self.active_sites).insert(steered.pool.clone(), site);
                }
            }
            sites.retain(|region, site| !self.bar_again(steered, region, site.since_ms));
            absent.extend((!sites.is_empty()).then_some((name, sites)));
        }
        let last_ms = |sites: &KnownSites| sites.values().map(|it| it.since_ms).max();
        let mut times = Vec::from_iter(absent.values().map(last_ms));
        times.sort_unstable();
        let oldest_kept_ms = times.iter().rev().nth(ABSENT_NAMES_MAX - 1).copied().flatten();
        absent.retain(|_, sites| last_ms(sites) >= oldest_kept_ms);
        self.absent_sites = Arc::new(absent);
    }

    fn can_be_active(&self, name: &SteeredName, region: &RegionId) -> bool {
        self.config.pools.get(&name.pool).is_some_and(|it| it.regions().contains(region))
    }

    /// Lets a site await failback. Returns false if the file lacks the site, so that it must be remembered.
    fn bar_again(&mut self, name: &SteeredName, region: &RegionId, at_ms: u64) -> bool {
        let is_present = self.can_await_failback(&name.pool, region);
        if is_present && self.chosen_site(&name.pool) != Some(region) {
            for pool in name.pool_ids() {
                let key = (pool.clone(), region.clone());
                Arc::make_mut(&mut self.awaiting_failback).entry(key).or_insert(at_ms);
            }
        }
        is_present
    }
}
