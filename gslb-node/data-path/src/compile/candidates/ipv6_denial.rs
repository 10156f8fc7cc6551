//! Decides whether a name answers all AAAA queries with NODATA.
//!
//! Dual-stack clients prefer IPv6. If only some regions with a share have it, those regions get the clients of the
//! others too. After a NODATA, clients use the A answers, in which every region has its share.

use super::lineup::Contender;
use crate::compile::pool_view::{Kind, PoolView};
use crate::compile::{AnswerSource, Decider};
use crate::steer::{Basis, Preference, Ranks, pool_parts, shares};
use gslb_model::{Endpoint, EndpointId, Policy, PoolId, RegionId};
use std::collections::BTreeSet;

/// An IPv6 address whose weight is this many times lower than an IPv4 address's belongs to a standby or a small share.
const SMALL_SHARE_DIVISOR: u32 = 10;

/// One region of one pool.
#[derive(Clone, Copy)]
struct Deployment<'p> {
    view: &'p PoolView,
    region: usize,
}

impl Deployment<'_> {
    fn preference(self, kind: Kind) -> Preference {
        self.view.offer(self.region, kind).preference
    }

    fn has_only_ipv6(self) -> bool {
        self.preference(Kind::V4) == Preference::Absent && self.preference(Kind::V6).is_up()
    }

    /// Returns whether IPv4 works, while IPv6 is missing, has failed, is partial or, with `counts_degraded`, is degraded
    /// alone.
    fn lacks_ipv6(self, counts_degraded: bool) -> bool {
        let (ipv4, ipv6) = (self.preference(Kind::V4), self.preference(Kind::V6));
        let is_degraded_alone = ipv4 == Preference::Healthy && ipv6 == Preference::Degraded;
        (ipv4.is_up() && (!ipv6.is_up() || self.has_partial_ipv6()))
            || (counts_degraded && is_degraded_alone)
    }

    /// Returns whether the IPv6 addresses belong to only some of the servers. A traffic file does not pair addresses,
    /// so this shows only in host names that lack IPv6 beside others that have it, and in much lower weights.
    fn has_partial_ipv6(self) -> bool {
        let [ipv4, ipv6] = [Kind::V4, Kind::V6]
            .map(|kind| self.view.served_endpoints(self.region, Basis::Up, kind));
        if ipv6.is_empty() {
            return false;
        }

        let (ipv4_ids, ipv6_ids) = (ids_of(&ipv4), ids_of(&ipv6));
        let lacks_some_hosts = ipv6_ids.is_subset(&ipv4_ids) && ipv6_ids != ipv4_ids;
        lacks_some_hosts || largest_weight(&ipv6) * SMALL_SHARE_DIVISOR < largest_weight(&ipv4)
    }

    fn ids(self) -> Option<(PoolId, RegionId)> {
        Some((self.view.pool.id.clone(), self.view.regions.get(self.region)?.id.clone()))
    }
}

fn ids_of<'e>(entries: &[&'e Endpoint]) -> BTreeSet<&'e EndpointId> {
    entries.iter().map(|entry| &entry.id).collect()
}

fn largest_weight(entries: &[&Endpoint]) -> u32 {
    entries.iter().map(|entry| u32::from(entry.weight)).max().unwrap_or(0)
}

/// Returns whether the policy of a name keeps its shares by denying all AAAA queries.
pub(super) fn may_deny_ipv6(source: &AnswerSource) -> bool {
    source.view.keeps_families_together()
        && !source.policy.as_deref().is_some_and(Policy::is_steered_by_location)
}

/// Returns the regions that get A queries and lack IPv6, if the group of `pools` must therefore deny AAAA queries.
pub(super) fn regions_without_ipv6(pools: &[Contender]) -> Vec<(PoolId, RegionId)> {
    let Some(first) = pools.first().map(|pool| &pool.source) else { return Vec::new() };
    if !may_deny_ipv6(first) {
        return Vec::new();
    }

    // Only a failure changes the answers of a name with manual failback.
    let counts_degraded = !first.policy.as_deref().is_some_and(Policy::has_manual_failback);

    // Most names have IPv6 everywhere or nowhere, and need no shares.
    if !all_deployments(pools).any(|deployment| deployment.preference(Kind::V6).is_up())
        || !all_deployments(pools).any(|deployment| deployment.lacks_ipv6(counts_degraded))
    {
        return Vec::new();
    }

    // A region without IPv4 can get its share only through AAAA answers.
    if with_share(pools, Kind::V6).into_iter().any(Deployment::has_only_ipv6) {
        return Vec::new();
    }

    let mut lacking = with_share(pools, Kind::V4);
    lacking.retain(|deployment| deployment.lacks_ipv6(counts_degraded));
    lacking.into_iter().filter_map(Deployment::ids).collect()
}

fn all_deployments(pools: &[Contender]) -> impl Iterator<Item = Deployment<'_>> {
    pools.iter().flat_map(|pool| {
        let view = &*pool.source.view;
        (0..view.regions.len()).map(move |region| Deployment { view, region })
    })
}

/// Returns the regions that get a share of the queries for one family, from a client that no rule lists.
fn with_share(pools: &[Contender], family: Kind) -> Vec<Deployment<'_>> {
    let ranks = Ranks::new();
    let mut offers = Vec::with_capacity(pools.len());
    for pool in pools {
        let [ipv4, ipv6] = pool.offers(&ranks);
        offers.push((if family == Kind::V4 { ipv4 } else { ipv6 }, pool.share));
    }

    let mut found = Vec::new();
    for (pool, part) in pools.iter().zip(pool_parts(&offers)) {
        let view = &*pool.source.view;
        let parts = Decider::new(view, pool.source.policy.as_deref()).parts(&ranks, family);
        for (region, share) in shares(&parts) {
            if part * share > 0.0 {
                found.push(Deployment { view, region });
            }
        }
    }
    found
}
