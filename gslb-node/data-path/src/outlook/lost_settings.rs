//! Finds the drains and failovers that a new configuration would end.
//!
//! Runtime settings refer to IDs, so a rename drops them. Clients see only targets, so this module compares those.

use super::Outlooks;
use super::{Outlook, SampleClient};
use crate::compile::{Group, names_with_groups};
use gslb_model::{DnsName, Endpoint, Failover, Policy, Pool, PoolId, RegionId, Target};
use gslb_state::traffic::{Inheritance, SiteRole};
use gslb_state::{Dial, EndpointState, ServedState, State};
use std::collections::{BTreeMap, BTreeSet, HashMap};

type Inheritances = BTreeMap<DnsName, Inheritance>;

/// The runtime settings that end with a new configuration.
#[derive(Debug, Default)]
pub struct LostSettings {
    /// The targets that would return to service, or lose a lowered weight through a rename, each with one of its names.
    pub returning: BTreeMap<Target, DnsName>,
    /// The names with manual failback that would switch, each with its new region.
    pub switching: BTreeMap<DnsName, RegionId>,
    /// The names in `switching` whose new site may have stale data.
    pub stale: BTreeSet<DnsName>,
    /// The names that would lose `single_site`.
    pub unpinned: Vec<DnsName>,
}

/// Returns the settings of `old` that no longer apply in `new`, which is the same state with a new configuration.
pub fn lost_settings(old: &ServedState, new: &ServedState) -> LostSettings {
    // If several steps find a switch of the same name, the last step names its region.
    let mut lost = LostSettings::default();
    lost.add_changed_answers(old, new);
    lost.add_changed_active_sites(old, new);
    let inheritances = old.inheritances(&new.config);
    lost.add_inherited_sites(old, new, &inheritances);
    lost.add_unpinned_names(old, new);
    lost
}

impl LostSettings {
    /// Adds the returning targets and the switches that a comparison of the outlooks shows. A name with manual failback
    /// switches if a target no longer awaits failback, or if a sample client gets another site.
    fn add_changed_answers(&mut self, old: &State, new: &State) {
        let mut old_outlooks = Outlooks::new(old);
        let mut new_outlooks = Outlooks::new(new);
        for ((old_group, new_group), name) in group_pairs(old, new) {
            let Some(before) = old_outlooks.create(old_group) else { continue };
            let Some(after) = new_outlooks.create(new_group) else { continue };
            if before.sources().eq(after.sources()) {
                continue;
            }

            let stays_manual = is_manual(&before) && is_manual(&after);
            let old_settings = settings_by_target(old, &before);
            for (target, settings) in settings_by_target(new, &after) {
                let Some(previous) = old_settings.get(target) else { continue };
                if settings.returns_from(previous) {
                    self.returning.insert(target.clone(), name.clone());
                }
                if stays_manual && settings.is_active && !previous.is_active {
                    self.switching.insert(name.clone(), settings.region.clone());
                }
            }

            if let Some(region) = switch_in_answers(&before, &after) {
                self.switching.insert(name.clone(), region);
            }
        }
    }

    /// Adds the names whose active site changes. Unlike the answers, the site also shows a switch during a drain.
    fn add_changed_active_sites(&mut self, old: &State, new: &State) {
        for name in new.config.names.values() {
            if let Some(before) = active_endpoints(old, &name.name)
                && let Some(after) = active_endpoints(new, &name.name)
                && let Some(region) = switched_region(&before, &after)
            {
                self.switching.insert(name.name.clone(), region.clone());
            }
        }
    }

    /// Adds the names with `single_site` that would answer from a site which they inherit as stale. Also adds the
    /// new names that fail over at once, as a copy does if only an override keeps the original at its site.
    fn add_inherited_sites(&mut self, old: &State, new: &State, inheritances: &Inheritances) {
        for (name, inherited) in inheritances {
            let Some(steered) = new.config.names.get(name) else { continue };
            let Some(pool) = new.config.pools.get(&steered.pool) else { continue };
            let Some(region) = new.single_site(pool) else { continue };

            let is_stale =
                inherited.sites.get(region).is_some_and(|site| site.role == SiteRole::Stale);
            let has_left_active_site = inherited.sites.iter().any(|(id, site)| {
                site.role == SiteRole::Active && new.awaits_failback(&pool.id, id)
            });
            if is_stale || (has_left_active_site && !old.config.names.contains_key(name)) {
                self.switching.insert(name.clone(), region.clone());
            }
            if is_stale {
                self.stale.insert(name.clone());
            }
        }
    }

    /// Adds the names that still exist, but no longer have `single_site`.
    fn add_unpinned_names(&mut self, old: &State, new: &State) {
        for before in old.config.names.values() {
            if before.single_site
                && let Some(after) = new.config.names.get(&before.name)
                && !after.single_site
            {
                self.unpinned.push(after.name.clone());
            }
        }
    }
}

/// Pairs each old group that may have a runtime setting with the new group at the same position of the same name.
/// Returns each distinct pair with the last of its names.
fn group_pairs<'s>(
    old: &'s State,
    new: &'s State,
) -> BTreeMap<(Group<'s>, Group<'s>), &'s DnsName> {
    let has_settings = !old.overrides.is_empty()
        || !old.drills.running.is_empty()
        || old.weights.iter().next().is_some();
    let mut old_groups = HashMap::new();
    for (name, position, group) in names_with_groups(&old.config) {
        if has_settings || old.has_manual_failback(group.pool) {
            old_groups.insert((&name.name, position), group);
        }
    }

    let mut pairs = BTreeMap::new();
    for (name, position, new_group) in names_with_groups(&new.config) {
        if let Some(&old_group) = old_groups.get(&(&name.name, position)) {
            pairs.insert((old_group, new_group), &name.name);
        }
    }
    pairs
}

/// The runtime settings of an endpoint. A greater value gets more clients.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Settings<'o> {
    /// Whether nothing has taken the endpoint out: no drain, `force down`, drill at its full effect, or runtime weight
    /// 0 of its site. An endpoint that only fails its probes is in service.
    is_in_service: bool,
    /// Whether the region awaits no failback.
    is_active: bool,
    dial: Dial,
    pool: &'o PoolId,
    region: &'o RegionId,
}

impl<'o> Settings<'o> {
    fn new(state: &State, pool: &'o Pool, endpoint: &'o Endpoint) -> Self {
        let (endpoint_state, _) = state.endpoint_state(pool, endpoint);
        Self {
            is_in_service: endpoint_state <= EndpointState::Sick,
            is_active: !state.awaits_failback(&pool.id, &endpoint.region),
            dial: state.dial(&pool.id, &endpoint.region),
            pool: &pool.id,
            region: &endpoint.region,
        }
    }

    /// Returns whether these settings give a target clients that the `previous` settings kept away.
    fn returns_from(&self, previous: &Self) -> bool {
        if !self.is_in_service {
            return false;
        }
        // A new declared weight ends a runtime weight by design, so a higher dial counts only after a rename.
        let is_renamed = self.pool != previous.pool || self.region != previous.region;
        !previous.is_in_service || (is_renamed && self.dial > previous.dial)
    }
}

/// Returns the settings of each target in the pools of an outlook and in its fallback pool.
fn settings_by_target<'o>(
    state: &State,
    outlook: &'o Outlook,
) -> BTreeMap<&'o Target, Settings<'o>> {
    // The settings in the name's own pool replace those in its fallback pool.
    let own_views = outlook.sources().map(|source| &source.view);
    let views = outlook.source.fallback.iter().chain(own_views);

    let mut by_target = BTreeMap::new();
    for view in views {
        let mut in_pool = Vec::new();
        for endpoint in &view.pool.endpoints {
            in_pool.push((&endpoint.target, Settings::new(state, &view.pool, endpoint)));
        }
        // If endpoints of one pool share a target, the greatest settings come last and replace the others.
        in_pool.sort();
        by_target.extend(in_pool);
    }
    by_target
}

/// Returns whether the policy of an outlook has manual failback.
fn is_manual(outlook: &Outlook) -> bool {
    outlook.source.policy.as_deref().and_then(Policy::failover).is_some_and(Failover::is_manual)
}

/// Returns the region to which clients of a name with manual failback would switch, or `None` if all clients stay.
fn switch_in_answers(before: &Outlook, after: &Outlook) -> Option<RegionId> {
    if !is_manual(before) {
        return None;
    }
    let regions = before.source.view.regions.iter();
    let mut clients = regions.flat_map(|region| SampleClient::of_region(before, region)).flatten();
    clients.find_map(|client| switch_of_client(before, after, &client))
}

/// Returns the region to which one client would switch. A client that has no working region cannot switch.
fn switch_of_client(
    before: &Outlook,
    after: &Outlook,
    client: &SampleClient<'_>,
) -> Option<RegionId> {
    for old in before.answers(&before.ranks(client)) {
        if old.all_down.is_some() {
            continue;
        }
        let new = after.answer(&after.ranks(client), old.kind);
        let old_endpoints: Vec<_> = old.endpoints.iter().map(|(endpoint, _)| *endpoint).collect();
        let new_endpoints: Vec<_> = new.endpoints.iter().map(|(endpoint, _)| *endpoint).collect();
        if let Some(region) = switched_region(&old_endpoints, &new_endpoints) {
            return Some(region.clone());
        }
    }
    None
}

/// Returns the endpoints in the active regions of a name, or `None` if there is no such name with manual failback.
fn active_endpoints<'s>(state: &'s State, name: &DnsName) -> Option<Vec<&'s Endpoint>> {
    let name = state.config.names.get(name)?;
    let active = state.active_regions_of(name)?;
    let pool = state.config.pools.get(&name.pool)?;
    Some(pool.endpoints.iter().filter(|endpoint| active.contains(&&endpoint.region)).collect())
}

/// Returns the region of the first endpoint in `after`, unless some endpoint keeps a region or a target of `before`.
/// A new ID for a region is therefore no switch, and neither is a new address in that region.
fn switched_region<'e>(before: &[&Endpoint], after: &[&'e Endpoint]) -> Option<&'e RegionId> {
    for new in after {
        if before.iter().any(|old| old.region == new.region || old.target == new.target) {
            return None;
        }
    }
    after.first().map(|endpoint| &endpoint.region)
}
