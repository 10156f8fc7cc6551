//! Carries the roles of the sites of the names with `single_site` from one configuration to the next.
//!
//! A file can disable a site, rename or copy a name with its pool, or lack the name for a while. The data stays on the
//! servers, so a new name gets the sites of the earlier name that had one of its servers.

use crate::{ActiveSite, Feature, State, SwitchCause, encode_message};
use gslb_model::{Config, DnsName, Endpoint, PoolId, RegionId, SteeredName, Target};
use serde::{Deserialize, Serialize};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of names whose sites are remembered while the file lacks them. The oldest are forgotten first.
const ABSENT_NAMES_MAX: usize = 10_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SiteRole {
    Standby,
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

/// Several databases can share their servers, so a new name needs one of these links to an earlier name too.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Link<'c> {
    Pool(&'c PoolId),
    /// The encoded check of the first endpoint.
    Check(Vec<u8>),
    /// The apply that adds the new name also removes the earlier name.
    Removed,
    /// A previous apply has removed the earlier name.
    Absent,
}

impl Link<'_> {
    fn check(config: &Config, name: &SteeredName) -> Self {
        let pool = config.pools.get(&name.pool);
        let monitor = pool.and_then(|it| config.monitor_of(it, it.declared().next()?));
        Self::Check(encode_message(&monitor.map(|it| &it.check)))
    }
}

/// Returns the sites under the IDs of the regions that have their servers now.
fn renamed(sites: &KnownSites, config: &Config, name: &SteeredName) -> KnownSites {
    let rename = |(id, site): (&RegionId, &KnownSite)| {
        let same = endpoints(config, name).filter(|it| site.servers.contains(&it.target));
        let region = same.map(|it| &it.region).max_by_key(|it| *it == id).unwrap_or(id);
        (region.clone(), site.clone())
    };
    // If sites are merged, the stale one decides.
    let mut all = Vec::from_iter(sites.iter().map(rename));
    all.sort_by_key(|(_, site)| site.role);
    all.into_iter().collect()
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
                    _ => (SiteRole::Standby, 0),
                };
                let new = || KnownSite { role, since_ms, servers: BTreeSet::new() };
                sites.entry(region.clone()).or_insert_with(new).servers.insert(target.clone());
            }
        }
        all
    }

    /// Returns the sites that each name with `single_site` inherits if `next` replaces the configuration.
    pub fn inheritances(&self, next: &Config) -> BTreeMap<DnsName, Inheritance> {
        if !self.has(Feature::StaleSites) || next.names.index().single_site.is_empty() {
            return BTreeMap::new();
        }
        let (known, old_names) = (self.known_sites(), &self.config.names);
        let is_gone = |name: &DnsName| !next.names.contains_key(name);
        let mut by_server = BTreeMap::new();
        // A name that is being renamed is inserted last, so that it is preferred to the names that stay.
        let (gone, staying) = known.iter().partition::<Vec<_>, _>(|(name, _)| is_gone(name));
        for (name, sites) in staying.into_iter().chain(gone) {
            let links = match old_names.get(name) {
                Some(old) => [Link::Pool(&old.pool), Link::check(&self.config, old)]
                    .into_iter()
                    .chain(is_gone(name).then_some(Link::Removed))
                    .collect(),
                None => vec![Link::Absent],
            };
            for server in sites.values().flat_map(|it| &it.servers) {
                by_server.extend(links.iter().map(|link| ((server, link.clone()), name)));
            }
        }
        let origin = |name: &SteeredName| {
            let own = known.get_key_value(&name.name);
            // A name that joins the pool of another database adopts the sites of that pool.
            let joins =
                |old: &SteeredName| old.pool != name.pool && self.is_single_site(&name.pool);
            if old_names.get(&name.name).is_some_and(|it| it.single_site && !joins(it)) {
                return own.map(|(name, _)| name);
            }
            let servers = BTreeSet::from_iter(endpoints(next, name).map(|it| &it.target));
            let is_here = |site: &KnownSite| site.servers.iter().any(|it| servers.contains(it));
            let own = own.filter(|(_, sites)| sites.values().any(is_here)).map(|(name, _)| name);
            let find = |link: Link<'_>| {
                servers.iter().find_map(|it| by_server.get(&(*it, link.clone())).copied())
            };
            find(Link::Pool(&name.pool))
                .or_else(|| find(Link::check(next, name)))
                .or_else(|| find(Link::Removed))
                .or(own)
                .or_else(|| find(Link::Absent))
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
        // A removed name needs no record while another name has its database. That record would become outdated.
        let twins = LazyCell::new(|| self.inheritances(&before.config));
        absent.retain(|name, sites| {
            let Some(old) = before.config.names.get(name) else {
                return !config.names.contains_key(name);
            };
            let first = before.config.manual_order(old).and_then(|it| it.regions().next());
            let has_switched =
                sites.iter().any(|(id, it)| it.role != SiteRole::Standby && Some(id) != first);
            let is_continued =
                || twins.get(name).is_some_and(|it| config.names.contains_key(&it.origin));
            has_switched && !config.names.contains_key(name) && !is_continued()
        });
        drop(twins);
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
                    self.active_sites_mut().insert(steered.pool.clone(), site);
                }
            }
            sites.retain(|region, site| {
                site.role == SiteRole::Stale && !self.bar_again(steered, region, site.since_ms)
            });
            absent.extend((!sites.is_empty()).then_some((name, sites)));
        }
        let last_ms = |sites: &KnownSites| sites.values().map(|it| it.since_ms).max();
        let mut times = Vec::from_iter(absent.values().map(last_ms));
        times.sort_unstable();
        let oldest_kept_ms = times.iter().rev().nth(ABSENT_NAMES_MAX - 1).copied().flatten();
        absent.retain(|_, sites| last_ms(sites) >= oldest_kept_ms);
        self.absent_sites = Arc::new(super::AbsentSites(absent));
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
                self.awaiting_failback_mut().entry(key).or_insert(at_ms);
            }
        }
        is_present
    }
}
