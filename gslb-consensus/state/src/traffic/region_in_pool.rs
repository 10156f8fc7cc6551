//! The status of a region in a pool, shared by status reports, explanations, safety rules, drills and answers.

use super::weights::Dial;
use crate::drill::plan::FULL_SHARE;
use crate::{EndpointState, State};
use gslb_model::{Endpoint, Pool, RegionId};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RegionInPool {
    /// Number of endpoints that count as up, considering both probes and overrides.
    pub up: usize,
    /// Number of endpoints that pass their probes, ignoring overrides.
    pub healthy: usize,
    pub declared: usize,
    pub needs: usize,
    /// The effective weight, either configured or set at run time.
    pub weight: u16,
    /// The traffic dial: the fraction of its steered traffic that the region keeps under its runtime weight.
    pub dial: Dial,
    /// Share of its traffic that the region keeps after drills, load shedding and slow start, per mille.
    pub kept: u16,
    /// Whether the region has failed over and waits for a manual failback.
    pub awaits_failback: bool,
}

/// The reason why no client is steered to a region of a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutReason {
    /// Too few of the region's endpoints pass their probes.
    Down,
    /// An operator or a drill has taken the region out.
    TakenOut,
    AwaitsFailback,
}

impl RegionInPool {
    /// Returns whether enough of the region's endpoints count as up, considering both probes and overrides.
    pub fn is_up(&self) -> bool {
        self.up >= self.needs
    }

    /// Returns whether enough of the region's endpoints pass their probes, ignoring overrides.
    pub fn is_healthy(&self) -> bool {
        self.healthy >= self.needs
    }

    pub fn out_reason(&self) -> Option<OutReason> {
        match (self.is_up(), self.is_healthy(), self.awaits_failback) {
            (true, _, false) => None,
            (_, false, _) => Some(OutReason::Down),
            (_, true, true) => Some(OutReason::AwaitsFailback),
            (false, true, false) => Some(OutReason::TakenOut),
        }
    }

    /// Returns whether the region is in service with its full traffic.
    pub fn has_full_traffic(&self) -> bool {
        self.out_reason().is_none() && self.kept >= FULL_SHARE
    }
}

impl State {
    pub fn regions_in<'p>(&self, pool: &'p Pool) -> BTreeMap<&'p RegionId, RegionInPool> {
        self.regions_if(pool, |endpoint| self.is_endpoint_served(pool, endpoint))
    }

    /// Returns the status of each region of a pool. `is_up` decides which endpoints count as up.
    pub fn regions_if<'p>(
        &self,
        pool: &'p Pool,
        mut is_up: impl FnMut(&'p Endpoint) -> bool,
    ) -> BTreeMap<&'p RegionId, RegionInPool> {
        let mut regions: BTreeMap<&RegionId, RegionInPool> = BTreeMap::new();
        for endpoint in &pool.endpoints {
            let region = &endpoint.region;
            let found = regions.entry(region).or_insert_with(|| self.empty_region(pool, region));
            found.up += usize::from(is_up(endpoint));
            found.healthy += usize::from(self.is_healthy(pool, endpoint));
            found.declared += 1;
        }
        regions
            .values_mut()
            .for_each(|region| region.needs = pool.required_endpoints(region.declared));
        regions
    }

    /// Returns the status of one region of a pool. A region without endpoints in the pool is not up.
    pub fn region_in(&self, pool: &Pool, region: &RegionId) -> RegionInPool {
        let mut found = self.empty_region(pool, region);
        for endpoint in pool.endpoints.iter().filter(|endpoint| endpoint.region == *region) {
            found.up += usize::from(self.is_endpoint_served(pool, endpoint));
            found.healthy += usize::from(self.is_healthy(pool, endpoint));
            found.declared += 1;
        }
        found.needs = pool.required_endpoints(found.declared);
        found
    }

    /// Returns the status of the endpoints of a pool that declare `site`. One of them is enough for the site to be up.
    pub fn site_in(&self, pool: &Pool, site: &RegionId) -> RegionInPool {
        let mut found = RegionInPool { needs: 1, ..self.empty_region(pool, site) };
        for endpoint in pool.endpoints.iter().filter(|endpoint| endpoint.has_site(site)) {
            found.up += usize::from(self.is_endpoint_served(pool, endpoint));
            found.healthy += usize::from(self.is_healthy(pool, endpoint));
            found.declared += 1;
        }
        found
    }

    /// Returns a region's status with all endpoint counts at zero.
    fn empty_region(&self, pool: &Pool, region: &RegionId) -> RegionInPool {
        RegionInPool {
            up: 0,
            healthy: 0,
            declared: 0,
            needs: 0,
            weight: self.share(pool, region),
            dial: self.dial(&pool.id, region),
            kept: self.kept_share(&pool.id, region),
            awaits_failback: self.awaits_failback(&pool.id, region),
        }
    }

    fn is_endpoint_served(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        self.endpoint_state(pool, endpoint).0 == EndpointState::Up
    }
}
