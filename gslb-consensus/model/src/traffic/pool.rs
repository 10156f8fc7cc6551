//! The endpoints that serve one thing.

use super::endpoint::{Endpoint, Target};
use super::share::Share;
use crate::id::{MonitorId, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

/// The endpoints that serve one thing, over any regions, with their monitor and threshold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pool {
    pub id: PoolId,
    /// How its endpoints are probed; none: they count as up.
    pub monitor: Option<MonitorId>,
    /// How many endpoints of a region must be up for the region to count as up in this pool.
    pub min_healthy: u16,
    /// Which share of them must be, beside.
    #[serde(default, skip_serializing_if = "Share::is_none")]
    pub min_share: Share,
    /// The weight of each region in this pool; empty: its own counts.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub weights: BTreeMap<RegionId, u16>,
    /// Whether a region that is up in part has its weight in proportion.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial_weight: bool,
    /// If more than this share of every region falls at once, verdicts freeze; 100 %: never.
    #[serde(default = "Pool::brake", skip_serializing_if = "Pool::is_usual")]
    pub brake: Share,
    /// How long a region that comes back takes until it has all its answers again, ms; 0: none.
    #[serde(default, skip_serializing_if = "Pool::is_none")]
    pub slow_start_ms: u64,
    pub endpoints: Vec<Endpoint>,
}

/// What the endpoints of a pool are answered with: it decides the types that a name has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Families {
    pub v4: bool,
    pub v6: bool,
    pub alias: bool,
}

impl fmt::Display for Families {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words = [(self.v4, "A"), (self.v6, "AAAA"), (self.alias, "CNAME")];
        let words = words.into_iter().filter(|(has, _)| *has).map(|(_, word)| word);
        f.write_str(&words.collect::<Vec<_>>().join(" and "))
    }
}

impl Pool {
    /// A pool with what is not declared at its default.
    pub fn new(id: PoolId, monitor: Option<MonitorId>, endpoints: Vec<Endpoint>) -> Self {
        let (min_share, brake) = (Share::default(), Self::brake());
        Self {
            id,
            monitor,
            min_healthy: 1,
            min_share,
            weights: BTreeMap::new(),
            partial_weight: false,
            brake,
            slow_start_ms: 0,
            endpoints,
        }
    }

    /// The brake of a pool that declares none.
    pub fn brake() -> Share {
        Share::HALF
    }

    fn is_none(ms: &u64) -> bool {
        *ms == 0
    }

    fn is_usual(brake: &Share) -> bool {
        *brake == Self::brake()
    }

    /// How many of `count` endpoints of a region must be up for the region to count as up.
    pub fn needs(&self, count: usize) -> usize {
        usize::from(self.min_healthy).max(self.min_share.of(count))
    }

    pub fn regions(&self) -> BTreeSet<&RegionId> {
        self.endpoints.iter().map(|e| &e.region).collect()
    }

    /// Returns the endpoints of each region, in the pool's order.
    pub fn endpoints_by_region(&self) -> BTreeMap<&RegionId, Vec<&Endpoint>> {
        let mut regions: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for endpoint in &self.endpoints {
            regions.entry(&endpoint.region).or_default().push(endpoint);
        }
        regions
    }

    /// What its endpoints in `region` are answered with, or in every region if `None`.
    pub fn families(&self, region: Option<&RegionId>) -> Families {
        let mut families = Families { v4: false, v6: false, alias: false };
        for endpoint in self.endpoints.iter().filter(|e| region.is_none_or(|r| *r == e.region)) {
            match endpoint.target {
                Target::Address(IpAddr::V4(_)) => families.v4 = true,
                Target::Address(IpAddr::V6(_)) => families.v6 = true,
                Target::Alias(_) => families.alias = true,
            }
        }
        families
    }
}
