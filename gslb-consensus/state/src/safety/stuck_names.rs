//! Finds names whose clients stay on a region that was taken out, because no other region can serve them.

use super::remaining::{Family, Remaining, has_single_region};
use crate::traffic::OutReason;
use crate::{EndpointState, RegionInPool, State};
use gslb_model::{AllDown, DnsName, Pool, PoolId, RegionId, SteeredName};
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
}

/// The regions of a pool whose clients cannot move, and whether any region of the pool is up.
struct StuckRegions<'s> {
    regions: Vec<(&'s RegionId, StillGet)>,
    is_up: bool,
}

impl State {
    /// Returns the names that cannot move away from a region that an operator or a drill has taken out.
    pub fn stuck_names(&self) -> Vec<StuckNames<'_>> {
        if !self.takes_something_out() {
            return Vec::new();
        }
        let mut stuck: BTreeMap<&PoolId, StuckRegions<'_>> = BTreeMap::new();
        for (id, pool) in self.config.pools.iter() {
            let mut is_out: BTreeMap<&RegionId, bool> = BTreeMap::new();
            for endpoint in &pool.endpoints {
                *is_out.entry(&endpoint.region).or_insert(true) &=
                    self.endpoint_state(pool, endpoint).0 > EndpointState::Sick;
            }
            let here = is_out.into_iter().filter_map(|(region, is_out)| {
                Some((region, self.still_gets(pool, region, is_out)?))
            });
            let regions: Vec<_> = here.collect();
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
        let stuck = found.into_iter();
        stuck.map(|((region, pool, get), names)| StuckNames { region, pool, get, names }).collect()
    }

    /// Returns whether a pool's only region is healthy but was taken out by an operator, and therefore still serves the
    /// clients.
    pub fn is_served_while_out(&self, pool: &Pool) -> bool {
        let Some(only) = pool.endpoints.first().filter(|_| has_single_region(pool)) else {
            return false;
        };
        self.region_in(pool, &only.region).out_reason() == Some(OutReason::TakenOut)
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
        let has = pool.families(Some(region));
        match (stays(None), has.v4 && stays(Some(Family::V4)), has.v6 && stays(Some(Family::V6))) {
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
        let own = self.weights.pools.get(&(pool.id.clone(), region.clone()));
        let runtime = own.or_else(|| self.weights.regions.get(region));
        runtime.is_some_and(|runtime| runtime.weight == 0) && self.region_in(pool, region).is_up()
    }
}
