//! Pools: the sets of endpoints that provide one service.

use super::endpoint::{Endpoint, EndpointMonitor, Target};
use super::share::Share;
use crate::id::{MonitorId, PoolId, RegionId};
use serde::{Deserialize, Deserializer, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

/// The endpoints that provide one service, across any number of regions, with their monitor and health thresholds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pool {
    pub id: PoolId,
    /// The monitor for endpoints without their own setting. If `None`, all endpoints count as up.
    pub monitor: Option<MonitorId>,
    /// Minimum number of a region's endpoints that must be up for the region to be up in this pool.
    pub min_healthy: u16,
    /// Minimum share of a region's endpoints that must be up, in addition to `min_healthy`.
    #[serde(default, skip_serializing_if = "Share::is_none")]
    pub min_share: Share,
    /// The weight of each region in this pool. If empty, the weights declared on the regions apply.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub weights: BTreeMap<RegionId, u16>,
    /// Whether a partially healthy region has its traffic reduced in proportion.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partial_weight: bool,
    /// Threshold of the mass-failure brake. Health verdicts freeze if more than this share of the endpoints in every
    /// region fails at once. 100% disables the brake.
    #[serde(default = "Pool::brake", skip_serializing_if = "Pool::is_usual")]
    pub brake: Share,
    /// Time over which a recovered region ramps up to its full share of answers, in ms. 0 disables slow start.
    #[serde(default, skip_serializing_if = "Pool::is_none")]
    pub slow_start_ms: u64,
    /// Whether answers contain the addresses behind the aliases even where a CNAME is possible.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub flatten: bool,
    #[serde(default, skip_serializing_if = "Expect::is_any")]
    pub expect: Expect,
    #[serde(deserialize_with = "compact_endpoints")]
    pub endpoints: Vec<Endpoint>,
    /// The endpoints with `enabled = false`. They are apart from `endpoints`, so that no rule can count or serve them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disabled: Vec<Endpoint>,
}

/// The number of endpoints that pass their check while all is well.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Expect {
    #[default]
    Any,
    /// The servers elect a leader, and only that one passes.
    One,
}

impl Expect {
    fn is_any(&self) -> bool {
        *self == Self::Any
    }
}

/// Deserializes endpoints without spare capacity, because they are the largest part of most configurations.
fn compact_endpoints<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<Endpoint>, D::Error> {
    let mut grown = Vec::deserialize(deserializer)?;
    // Move the endpoints, because `shrink_to_fit` would leave a small hole in the heap after each pool.
    let mut exact = Vec::with_capacity(grown.len());
    exact.append(&mut grown);
    Ok(exact)
}

/// The kinds of targets in a pool, which determine the record types of its steered names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Families {
    pub v4: bool,
    pub v6: bool,
    pub alias: bool,
}

impl std::iter::Sum for Families {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        let union =
            |a: Self, b: Self| Self { v4: a.v4 | b.v4, v6: a.v6 | b.v6, alias: a.alias | b.alias };
        all.fold(Self::default(), union)
    }
}

impl fmt::Display for Families {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let types = [(self.v4, "A"), (self.v6, "AAAA"), (self.alias, "CNAME")];
        let names = types.into_iter().filter(|(has, _)| *has).map(|(_, name)| name);
        f.write_str(&names.collect::<Vec<_>>().join(" and "))
    }
}

impl Pool {
    /// Creates a pool with default settings.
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
            flatten: false,
            expect: Expect::Any,
            endpoints,
            disabled: Vec::new(),
        }
    }

    /// Returns the default threshold of the mass-failure brake.
    pub fn brake() -> Share {
        Share::HALF
    }

    pub fn expects_one(&self) -> bool {
        self.expect == Expect::One
    }

    fn is_none(ms: &u64) -> bool {
        *ms == 0
    }

    fn is_usual(brake: &Share) -> bool {
        *brake == Self::brake()
    }

    /// Returns the monitor that checks one of the pool's endpoints, or `None` if the endpoint always counts as up.
    pub fn monitor_of<'p>(&'p self, endpoint: &'p Endpoint) -> Option<&'p MonitorId> {
        match &endpoint.monitor {
            EndpointMonitor::Inherited => self.monitor.as_ref(),
            EndpointMonitor::Own(monitor) => Some(monitor),
            EndpointMonitor::Off => None,
        }
    }

    /// Returns whether a monitor checks one of the pool's endpoints.
    pub fn is_monitored(&self, endpoint: &Endpoint) -> bool {
        self.monitor_of(endpoint).is_some()
    }

    /// Returns the monitors that check the pool's endpoints.
    pub fn monitors(&self) -> BTreeSet<&MonitorId> {
        self.endpoints.iter().filter_map(|endpoint| self.monitor_of(endpoint)).collect()
    }

    /// Returns whether any endpoint has its own `monitor` setting.
    pub fn has_endpoint_monitors(&self) -> bool {
        self.endpoints.iter().any(|endpoint| !endpoint.monitor.is_inherited())
    }

    /// Returns how many of a region's `count` endpoints must be up for the region to be up.
    pub fn required_endpoints(&self, count: usize) -> usize {
        usize::from(self.min_healthy).max(self.min_share.ceil_of(count))
    }

    /// Returns all endpoints of the traffic file, including the disabled ones.
    pub fn declared(&self) -> impl Iterator<Item = &Endpoint> {
        self.endpoints.iter().chain(&self.disabled)
    }

    /// Returns whether `region` has a disabled endpoint.
    pub fn has_disabled_in(&self, region: &RegionId) -> bool {
        self.disabled.iter().any(|it| it.region == *region)
    }

    pub fn regions(&self) -> BTreeSet<&RegionId> {
        self.endpoints.iter().map(|e| &e.region).collect()
    }

    /// Returns the sites that the pool's endpoints declare.
    pub fn sites(&self) -> BTreeSet<&RegionId> {
        self.endpoints.iter().filter_map(|endpoint| endpoint.site.as_ref()).collect()
    }

    /// Returns whether `region` is the region or the site of any endpoint.
    pub fn reaches(&self, region: &RegionId) -> bool {
        self.endpoints.iter().any(|endpoint| endpoint.is_in(region))
    }

    /// Returns the endpoints of each region, in the pool's order.
    pub fn endpoints_by_region(&self) -> BTreeMap<&RegionId, Vec<&Endpoint>> {
        let mut regions: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for endpoint in &self.endpoints {
            regions.entry(&endpoint.region).or_default().push(endpoint);
        }
        regions
    }

    /// Returns the kinds of targets among the pool's endpoints in `region`, or in all regions if `region` is `None`.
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
