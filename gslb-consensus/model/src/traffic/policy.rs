//! Policies, which define how a region is chosen for a client.

use super::all_down::AllDown;
use crate::filter::{Client, Failover, Fence, Filter, Latency};
use crate::id::{PolicyId, RegionId};
use crate::latency::{Clients, Measured};
use geo::Place;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// A policy: an ordered list of filters that narrow down the candidate regions. A final choice is then made among the
/// remaining regions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    pub id: PolicyId,
    /// The filters, in the order in which they apply. Each filter breaks the ties that the previous filters left.
    pub filters: Vec<Filter>,
    /// Maximum number of addresses from the chosen region in one answer, 1 to 8.
    pub max_answers: u8,
    #[serde(default, skip_serializing_if = "AllDown::is_usual")]
    pub all_down: AllDown,
    #[serde(default, skip_serializing_if = "FamilyTiers::is_separate")]
    pub families: FamilyTiers,
}

/// How A and AAAA queries choose their regions. `Separate` is the value of a stored policy without the field.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FamilyTiers {
    /// Each family gets the best tier in which it has a healthy endpoint.
    #[default]
    Separate,
    /// AAAA queries stay in the tier that IPv4 health selects, and get NODATA if IPv6 cannot serve its shares.
    Together,
    /// Like `Together`, but the traffic file omits the setting.
    TogetherByDefault,
}

impl FamilyTiers {
    fn is_separate(&self) -> bool {
        *self == Self::Separate
    }
}

impl Policy {
    /// Builds the filter input for a client with the given location and address.
    pub fn client<'c>(
        &self,
        location: &'c Place,
        address: IpAddr,
        measured: &'c Measured,
    ) -> Client<'c> {
        let measured = self.latency().map(|_| measured);
        let networks = self.filters.iter().flat_map(Filter::networks);
        let networks = networks.chain(measured.into_iter().flat_map(Measured::networks));
        let containing = networks.filter(|network| network.contains(address));
        Client {
            place: location,
            network: containing.max_by_key(|network| network.length()),
            measured,
        }
    }

    /// Returns the policy's `latency` filter, if any.
    pub fn latency(&self) -> Option<&Latency> {
        self.filters.iter().find_map(|filter| match filter {
            Filter::Latency(latency) => Some(latency),
            _ => None,
        })
    }

    /// Returns whether the policy has a `fence` filter, which restricts some clients to certain regions.
    pub fn has_fence(&self) -> bool {
        self.filters.iter().any(|filter| matches!(filter, Filter::Fence(_)))
    }

    /// Returns the policy's `fence` filter, if any. A policy has at most one.
    pub fn fence(&self) -> Option<&Fence> {
        self.filters.iter().find_map(|filter| match filter {
            Filter::Fence(fence) => Some(fence),
            _ => None,
        })
    }

    /// Returns a copy in which `fence` replaces the policy's `fence` filter.
    #[must_use]
    pub fn with_fence(&self, fence: &Fence) -> Self {
        let mut policy = self.clone();
        for filter in &mut policy.filters {
            if let Filter::Fence(own) = filter {
                own.clone_from(fence);
            }
        }
        policy
    }

    /// Returns the regions that each fence rule permits, and `None` for the clients without a fence.
    pub fn audiences(&self) -> BTreeSet<Option<&[RegionId]>> {
        let rules = self.filters.iter().flat_map(|filter| match filter {
            Filter::Fence(fence) => fence.rules.as_slice(),
            _ => &[],
        });
        rules.map(|rule| Some(&*rule.regions)).chain([None]).collect()
    }

    /// Returns whether answers contain endpoints from every region that is up.
    pub fn answers_all(&self) -> bool {
        self.filters.contains(&Filter::All)
    }

    /// Returns whether each client always gets the same region and endpoint.
    pub fn is_sticky(&self) -> bool {
        self.filters.contains(&Filter::Sticky)
    }

    /// Returns whether AAAA queries stay in the tier of A queries, by the setting or because failback is manual.
    pub fn keeps_families_together(&self) -> bool {
        self.families != FamilyTiers::Separate || self.has_manual_failback()
    }

    /// Returns the value of `families` if a traffic file omits it. Resolvers share a NODATA among their clients, so one
    /// region without IPv6 must not deny it to the clients of all other locations. Manual failback ignores the value.
    pub fn default_families(&self) -> FamilyTiers {
        if self.is_steered_by_location() || self.has_manual_failback() {
            FamilyTiers::Separate
        } else {
            FamilyTiers::TogetherByDefault
        }
    }

    /// Returns whether the regions depend on where the client is. An exception for some prefixes, such as testers, does
    /// not count.
    pub fn is_steered_by_location(&self) -> bool {
        self.filters.iter().any(|filter| match filter {
            Filter::Weights(rules) => {
                let mut rows = rules.rows().iter();
                rows.any(|row| !matches!(row.clients, Clients::Prefix(_) | Clients::Anywhere))
            }
            Filter::Subnet(filter) => filter.has_several_rules(),
            Filter::SubnetOrder(filter) => filter.has_several_rules(),
            other => other.depends_on_location(),
        })
    }

    pub fn has_manual_failback(&self) -> bool {
        self.failover().is_some_and(Failover::is_manual)
    }

    /// Returns the policy's first `failover` filter, if any.
    pub fn failover(&self) -> Option<&Failover> {
        self.filters.iter().find_map(|filter| match filter {
            Filter::Failover(failover) => Some(failover),
            _ => None,
        })
    }
}
