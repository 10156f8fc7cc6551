//! Negotiation of the feed version between two nodes.
//!
//! A node feeds a follower only while the follower's version can represent the whole state. From generation 16 on,
//! this is the feed version of the cluster's generation. Before that, it depends on the features in use.
//!
//! The sender's local probe results are simply not sent to an older follower. No release used versions 2 and 3.

use crate::{Feature, Generation, State};
use gslb_model::Filter;
use std::fmt;
use std::str::FromStr;

/// The feed versions that this software supports.
pub const VERSIONS: Versions = Versions { min: 1, max: Generation::NEWEST.formats().feed };

/// The first feed version that carries the sender's local probe results. The sender uses those results while it has no
/// quorum.
pub const PROBES: u16 = Feature::FeedProbes.generation().formats().feed;

/// The first feed version that carries the sender's local probe results for the addresses behind host names.
pub const ADDRESS_PROBES: u16 = Feature::AddressHealth.generation().formats().feed;

/// The first version with `Frame::Local`.
pub const LOCAL_CHANGES: u16 = Feature::LocalChanges.generation().formats().feed;

/// An inclusive range of feed versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    pub min: u16,
    pub max: u16,
}

impl Versions {
    /// Returns the versions that can represent `state`.
    pub fn for_state(state: &State) -> Self {
        Self { min: needed_generation(state).formats().feed, ..VERSIONS }
    }

    pub fn contains(self, version: u16) -> bool {
        (self.min..=self.max).contains(&version)
    }

    /// Returns the newest version that both sides support.
    pub fn negotiate(self, theirs: Self) -> Result<u16, String> {
        let newest = self.max.min(theirs.max);
        if newest >= self.min.max(theirs.min) {
            return Ok(newest);
        }
        let older = if theirs.max < self.min { "the follower" } else { "the node that it follows" };
        Err(format!(
            "no common feed version: this node supports {self}, the follower {theirs}; upgrade {older}"
        ))
    }
}

/// Returns the oldest generation whose feed can carry the state.
fn needed_generation(state: &State) -> Generation {
    if state.has(Feature::GenerationInFeed) {
        return state.generation;
    }
    let config = &state.config;
    let mut filters = config.policies.values().flat_map(|policy| &policy.filters);
    let uses = [
        (Feature::Dnssec, !state.dnssec.is_empty()),
        (Feature::Anycast, !state.anycast.announcers.is_empty()),
        (Feature::Dials, !state.weights.dials().is_empty()),
        (Feature::Latency, !state.latency.measured.is_empty()),
        (Feature::HostNames, !state.hosts.is_empty()),
        (Feature::BalancerChecks, !state.server_shares.is_empty()),
        (Feature::SecondaryZones, !state.secondary_zones.is_empty()),
        (Feature::DynamicRecords, !state.dynamic_records.is_empty()),
        (Feature::SubnetOrder, filters.any(|filter| matches!(filter, Filter::SubnetOrder(_)))),
        (Feature::EndpointMonitors, config.pools.values().any(|pool| pool.has_endpoint_monitors())),
        (Feature::EndpointSites, config.endpoints().any(|(_, endpoint)| endpoint.site.is_some())),
        (Feature::NewMeanings, state.feeds_generation_15()),
        (Feature::Dnames, state.secondary_zones.values().any(|known| known.dnames.hide_names)),
        (Feature::StickySeeds, !state.sticky.is_empty()),
        (Feature::Takeover, !state.takeovers.is_empty()),
        (Feature::EmergencyChanges, !state.emergencies.settled.is_empty()),
        (Feature::AddressHealth, !state.excluded_addresses.is_empty()),
    ];
    let used = uses.into_iter().filter(|(_, is_used)| *is_used);
    used.map(|(feature, _)| feature.generation()).max().unwrap_or_default()
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.min, self.max)
    }
}

impl FromStr for Versions {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let expected = "expected versions, such as 1-3";
        let (min, max) = text.split_once('-').ok_or(expected)?;
        let (min, max) = (min.parse().map_err(|_| expected)?, max.parse().map_err(|_| expected)?);
        if min <= max { Ok(Self { min, max }) } else { Err(expected) }
    }
}
