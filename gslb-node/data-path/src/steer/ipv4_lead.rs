//! Steers AAAA queries by IPv4 health, so that they get neither a failed address nor an unwanted standby.
//!
//! A region with healthy IPv4 endpoints but no healthy IPv6 endpoint answers AAAA queries with NODATA. An AAAA query is
//! therefore denied by steering it to such a region.

use super::avoided::Avoided;
use super::region_set::RegionSet;
use gslb_model::{Filter, Policy, Region};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Ipv4Lead {
    /// The regions that are up and have a healthy IPv4 endpoint.
    pub healthy: RegionSet,
    /// The regions that have an IPv4 endpoint.
    pub present: RegionSet,
    pub avoided: Avoided,
    /// The regions that take all traffic that is steered to them.
    pub full: RegionSet,
    /// The regions of each failover tier. `None` unless the name keeps the families together.
    pub tiers: Option<Vec<RegionSet>>,
}

impl Ipv4Lead {
    /// Returns the regions for the AAAA queries of a client that may get the `allowed` regions. Returns `None` if IPv6
    /// health alone decides. `ipv6` has the regions with a healthy IPv6 endpoint.
    pub(super) fn regions(&self, ipv6: RegionSet, allowed: RegionSet) -> Option<RegionSet> {
        let (ipv4, ipv6) = (self.healthy.intersection(allowed), ipv6.intersection(allowed));
        if ipv4.is_empty() {
            return None;
        }
        let Some(tiers) = &self.tiers else { return ipv6.is_empty().then_some(ipv4) };
        let of_tier = |tier: &RegionSet| {
            let (ipv4, ipv6) = (ipv4.intersection(*tier), ipv6.intersection(*tier));
            if ipv4.is_empty() && !self.present.intersection(*tier).is_empty() {
                RegionSet::default()
            } else if ipv6.intersection(self.full).is_empty() {
                // Keep the traffic that the IPv6 regions pass on inside the tier.
                ipv4.union(ipv6)
            } else {
                ipv6
            }
        };
        Some(tiers.iter().map(of_tier).fold(RegionSet::default(), RegionSet::union))
    }
}

/// Returns the failover tiers of a policy. Every other region is a tier of its own, and so is every region if an earlier
/// filter can prefer a later tier.
pub fn family_tiers(policy: Option<&Policy>, regions: &[Arc<Region>]) -> Vec<RegionSet> {
    let mut filters = policy.into_iter().flat_map(|policy| &policy.filters);
    let mut tiers = match filters.find(|it| !matches!(it, Filter::Fence(_))) {
        Some(Filter::Failover(failover)) => (failover.tiers.iter())
            .map(|tier| RegionSet::filter(regions, |region| tier.regions.contains(&region.id)))
            .collect(),
        _ => Vec::new(),
    };
    let listed = tiers.iter().copied().fold(RegionSet::default(), RegionSet::union);
    let others = (0..regions.len()).filter(|at| !listed.contains(*at));
    tiers.extend(others.map(|at| RegionSet::from_iter([at])));
    tiers
}
