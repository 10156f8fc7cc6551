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
    /// Number of endpoints that the region has in the pool.
    pub declared: usize,
    /// Number of endpoints that must be up for the region to be up.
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

    /// Returns why no client is steered to the region, or `None` if it is up and awaits no failback.
    pub fn out_reason(&self) -> Option<OutReason> {
        if self.is_up() && !self.awaits_failback {
            None
        } else if !self.is_healthy() {
            Some(OutReason::Down)
        } else if self.awaits_failback {
            Some(OutReason::AwaitsFailback)
        } else {
            Some(OutReason::TakenOut)
        }
    }

    /// Returns whether the region is in service with its full traffic.
    pub fn has_full_traffic(&self) -> bool {
        self.out_reason().is_none() && self.kept >= FULL_SHARE
    }

    fn count_endpoint(&mut self, is_up: bool, is_healthy: bool) {
        self.up += usize::from(is_up);
        self.healthy += usize::from(is_healthy);
        self.declared += 1;
    }
}

impl State {
    /// Returns the status of each region that has endpoints in a pool.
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
            let status = regions.entry(region).or_insert_with(|| self.empty_region(pool, region));
            status.count_endpoint(is_up(endpoint), self.is_healthy(pool, endpoint));
        }

        // The minimum can be a share of the region's endpoints, so it needs their final number.
        for status in regions.values_mut() {
            status.needs = pool.required_endpoints(status.declared);
        }
        regions
    }

    /// Returns the status of one region of a pool. A region without endpoints in the pool is not up.
    pub fn region_in(&self, pool: &Pool, region: &RegionId) -> RegionInPool {
        let mut status = self.empty_region(pool, region);
        for endpoint in pool.endpoints.iter().filter(|endpoint| endpoint.region == *region) {
            let is_up = self.is_endpoint_served(pool, endpoint);
            status.count_endpoint(is_up, self.is_healthy(pool, endpoint));
        }
        status.needs = pool.required_endpoints(status.declared);
        status
    }

    /// Returns the status of the endpoints of a pool that declare `site`. One of them is enough for the site to be up.
    pub fn site_in(&self, pool: &Pool, site: &RegionId) -> RegionInPool {
        let mut status = RegionInPool { needs: 1, ..self.empty_region(pool, site) };
        for endpoint in pool.endpoints.iter().filter(|endpoint| endpoint.has_site(site)) {
            let is_up = self.is_endpoint_served(pool, endpoint);
            status.count_endpoint(is_up, self.is_healthy(pool, endpoint));
        }
        status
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
