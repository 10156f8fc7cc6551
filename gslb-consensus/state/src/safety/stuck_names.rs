//! Finds names whose clients stay on a region that was taken out, because no other region can serve them.

use super::remaining::{Family, Remaining, has_single_region};
use crate::traffic::OutReason;
use crate::{EndpointState, RegionInPool, State};
use geo::Selector;
use gslb_model::{AllDown, DnsName, Filter, Pool, PoolId, RegionId, SteeredName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The answer that clients receive when no other region can serve them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StillGet {
    /// The addresses of the region that was taken out.
    Region,
    /// The IPv4 addresses of the region that was taken out. IPv6 clients move to another region.
    RegionV4,
    /// The IPv6 addresses of the region that was taken out. IPv4 clients move to another region.
    RegionV6,
    /// No records (NODATA), as configured in the policy.
    Nodata,
    /// SERVFAIL, as configured in the policy.
    Servfail,
}

/// Names of one pool that cannot move away from a region that was taken out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StuckNames<'s> {
    pub region: &'s RegionId,
    pub pool: &'s PoolId,
    pub get: StillGet,
    /// The affected names. The list is never empty.
    pub names: Vec<&'s DnsName>,
    /// The locations whose clients cannot move because of a `fence` filter. Empty if no client can move.
    pub fenced: Vec<&'s Selector>,
}

/// The regions of a pool whose clients cannot move, and whether any region of the pool is up.
struct StuckRegions<'s> {
    regions: Vec<(&'s RegionId, StillGet)>,
    is_up: bool,
}

/// The locations of the `fence` rules whose clients cannot move, by the region and the answer that these clients get.
type FencedPlaces<'s> = BTreeMap<(&'s RegionId, StillGet), Vec<&'s Selector>>;

impl State {
    /// Returns the names that cannot move away from a region that an operator or a drill has taken out.
    pub fn stuck_names(&self) -> Vec<StuckNames<'_>> {
        if !self.takes_something_out() {
            return Vec::new();
        }
        let mut stuck = self.stuck_for_all_clients();
        stuck.extend(self.stuck_behind_fences());
        stuck
    }

    fn stuck_for_all_clients(&self) -> Vec<StuckNames<'_>> {
        let mut stuck: BTreeMap<&PoolId, StuckRegions<'_>> = BTreeMap::new();
        for (id, pool) in self.config.pools.iter() {
            let regions = self.stuck_regions(pool);
            if !regions.is_empty() {
                let is_up = self.regions_in(pool).values().any(RegionInPool::is_up);
                stuck.insert(id, StuckRegions { regions, is_up });
            }
        }
        if stuck.is_empty() {
            return Vec::new();
        }
        let mut found: BTreeMap<(&RegionId, &PoolId, StillGet), Vec<&DnsName>> = BTreeMap::new();
        for name in self.config.names.values() {
            let Some((pool, entry)) = stuck.get_key_value(&name.pool) else { continue };
            for (region, get) in &entry.regions {
                if let Some(get) = if entry.is_up { Some(*get) } else { self.by_policy(name, *get) }
                {
                    found.entry((region, pool, get)).or_default().push(&name.name);
                }
            }
        }
        let entry =
            |((region, pool, get), names)| StuckNames { region, pool, get, names, fenced: vec![] };
        found.into_iter().map(entry).collect()
    }

    /// Returns the names of which only the clients behind a fence cannot move.
    fn stuck_behind_fences(&self) -> Vec<StuckNames<'_>> {
        let mut by_policy = BTreeMap::new();
        let mut found: BTreeMap<_, Vec<&DnsName>> = BTreeMap::new();
        for name in self.config.names.values() {
            let key = (&name.pool, &name.policy);
            let places = by_policy.entry(key).or_insert_with(|| self.fenced_places(name));
            for ((region, get), fenced) in places.iter() {
                let key = (*region, &name.pool, *get, fenced.clone());
                found.entry(key).or_default().push(&name.name);
            }
        }
        let entry =
            |((region, pool, get, fenced), names)| StuckNames { region, pool, get, names, fenced };
        found.into_iter().map(entry).collect()
    }

    /// Returns the fenced clients of a name that cannot move, although its other clients can.
    fn fenced_places(&self, name: &SteeredName) -> FencedPlaces<'_> {
        let mut found = FencedPlaces::new();
        let policy = name.policy.as_ref().and_then(|id| self.config.policies.get(id));
        let policy = policy.filter(|policy| policy.has_fence());
        let (Some(policy), Some(pool)) = (policy, self.config.pools.get(&name.pool)) else {
            return found;
        };
        let mut by_regions: BTreeMap<&[RegionId], Vec<&Selector>> = BTreeMap::new();
        for filter in &policy.filters {
            let Filter::Fence(fence) = filter else { continue };
            for rule in &fence.rules {
                by_regions.entry(rule.regions.as_slice()).or_default().push(&rule.places);
            }
        }
        let for_all = self.stuck_regions(pool);
        for (regions, places) in by_regions {
            let mut allowed = Pool::clone(pool);
            allowed.endpoints.retain(|endpoint| regions.contains(&endpoint.region));
            let is_up = self.regions_in(&allowed).values().any(RegionInPool::is_up);
            for (region, get) in self.stuck_regions(&allowed) {
                let is_reported = for_all.contains(&(region, get));
                let get = if is_up { Some(get) } else { self.by_policy(name, get) };
                let region = self.config.regions.get(region).map(|known| &known.id);
                if let (Some(region), Some(get), false) = (region, get, is_reported) {
                    found.entry((region, get)).or_default().extend(places.iter().copied());
                }
            }
        }
        found
    }

    /// Returns the regions and sites of a pool whose clients cannot move.
    fn stuck_regions<'p>(&self, pool: &'p Pool) -> Vec<(&'p RegionId, StillGet)> {
        let mut is_out: BTreeMap<&RegionId, bool> = BTreeMap::new();
        for endpoint in &pool.endpoints {
            let is_endpoint_out = self.endpoint_state(pool, endpoint).0 > EndpointState::Sick;
            for region in endpoint.regions() {
                *is_out.entry(region).or_insert(true) &= is_endpoint_out;
            }
        }
        let stuck = is_out
            .into_iter()
            .filter_map(|(region, is_out)| Some((region, self.still_gets(pool, region, is_out)?)));
        let stuck: BTreeMap<&RegionId, StillGet> = stuck.collect();
        // Omit a region if the sites of all its endpoints are reported.
        let is_needed = |region: &RegionId| {
            let mut here = pool.endpoints.iter().filter(|endpoint| endpoint.is_in(region));
            here.any(|endpoint| {
                let site = endpoint.physical_region();
                site == region || !stuck.contains_key(site)
            })
        };
        stuck.iter().map(|(region, get)| (*region, *get)).filter(|(id, _)| is_needed(id)).collect()
    }

    /// Returns whether a pool's only region is healthy but was taken out by an operator, and therefore still serves the
    /// clients.
    pub fn is_served_while_out(&self, pool: &Pool) -> bool {
        let is_taken_out = |region: &RegionInPool| region.out_reason() == Some(OutReason::TakenOut);
        !pool.endpoints.is_empty()
            && has_single_region(pool)
            && self.regions_in(pool).values().all(is_taken_out)
    }

    /// Returns the answer that clients still receive after their region was taken out. Returns `None` if the clients
    /// move to another region, or if the region is in service. `is_out` is true if operators have taken out all
    /// endpoints of the region.
    fn still_gets(&self, pool: &Pool, region: &RegionId, is_out: bool) -> Option<StillGet> {
        let is_drilled =
            || self.drills.running.values().any(|drill| drill.applies_to(&pool.id, region));
        // Clients move only if the status of the best remaining region is better than `threshold`.
        let threshold = if self.is_set_to_zero(pool, region) {
            Remaining::WithoutWeight
        } else if is_out || is_drilled() {
            Remaining::Nothing
        } else {
            return None;
        };
        let stays = |family| self.remaining(pool, Some(region), family) <= threshold;
        let keeps = |family: Family| {
            pool.endpoints.iter().any(|own| own.is_in(region) && family.matches(&own.target))
                && stays(Some(family))
        };
        match (stays(None), keeps(Family::V4), keeps(Family::V6)) {
            (true, ..) | (_, true, true) => Some(StillGet::Region),
            (_, true, _) => Some(StillGet::RegionV4),
            (_, _, true) => Some(StillGet::RegionV6),
            _ => None,
        }
    }

    /// Returns the answer that a name's policy gives while no region of its pool is up, or `None` if a fallback is
    /// configured.
    fn by_policy(&self, name: &SteeredName, get: StillGet) -> Option<StillGet> {
        match self.all_down(name) {
            AllDown::All | AllDown::LastGood => Some(get),
            AllDown::Fallback(_) => None,
            AllDown::Nodata => Some(StillGet::Nodata),
            AllDown::Servfail => Some(StillGet::Servfail),
        }
    }

    pub fn takes_something_out(&self) -> bool {
        let mut weights = self.weights.regions.values().chain(self.weights.pools.values());
        !self.overrides.is_empty()
            || !self.drills.running.is_empty()
            || weights.any(|runtime| runtime.weight == 0)
    }

    /// Returns whether a region that is up has a runtime weight of 0 in a pool.
    fn is_set_to_zero(&self, pool: &Pool, region: &RegionId) -> bool {
        self.has_runtime_weight_0(&pool.id, region)
            && (self.region_in(pool, region).is_up() || self.site_in(pool, region).is_up())
    }
}
