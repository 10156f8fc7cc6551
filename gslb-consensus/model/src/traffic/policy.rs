//! How one region is chosen for a client.

use super::all_down::AllDown;
use crate::filter::{Client, Failover, Filter, Latency};
use crate::id::PolicyId;
use crate::latency::Measured;
use geo::Place;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// An ordered list of filters from weighted candidates to weighted candidates, then a choice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    pub id: PolicyId,
    /// The filters, first to last. Each splits what the ones before it left tied.
    pub filters: Vec<Filter>,
    /// Most addresses of the chosen region in one answer, 1 to 8.
    pub max_answers: u8,
    #[serde(default, skip_serializing_if = "AllDown::is_usual")]
    pub all_down: AllDown,
}

impl Policy {
    /// What its filters know of a client that has this address in that place.
    pub fn client<'c>(
        &self,
        place: &'c Place,
        address: IpAddr,
        measured: &'c Measured,
    ) -> Client<'c> {
        let measured = self.latency().map(|_| measured);
        let networks = self.filters.iter().flat_map(Filter::networks);
        let networks = networks.chain(measured.into_iter().flat_map(Measured::networks));
        let around = networks.filter(|network| network.contains(address));
        Client { place, network: around.max_by_key(|network| network.length()), measured }
    }

    /// Its filter of round trips, if it has one.
    pub fn latency(&self) -> Option<&Latency> {
        self.filters.iter().find_map(|filter| match filter {
            Filter::Latency(latency) => Some(latency),
            _ => None,
        })
    }

    /// Whether some clients may not get every region.
    pub fn has_fence(&self) -> bool {
        self.filters.iter().any(|filter| matches!(filter, Filter::Fence(_)))
    }

    /// Whether an answer holds endpoints of every region that is up.
    pub fn answers_all(&self) -> bool {
        self.filters.contains(&Filter::All)
    }

    /// Whether each client keeps its region and endpoint.
    pub fn is_sticky(&self) -> bool {
        self.filters.contains(&Filter::Sticky)
    }

    /// Its filter of tiers, if it has one.
    pub fn failover(&self) -> Option<&Failover> {
        self.filters.iter().find_map(|filter| match filter {
            Filter::Failover(failover) => Some(failover),
            _ => None,
        })
    }
}
