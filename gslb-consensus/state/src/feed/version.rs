//! Negotiation of the feed version between two nodes.
//!
//! A node feeds a follower only while the follower's version can represent the whole state. Version 4 is needed for
//! anycast routes, signed zones and traffic dials (runtime weights that scale a region's traffic). Version 5 is needed
//! for secondary zones, dynamic records, measured RTTs, resolved host addresses and the percentages of healthy servers
//! behind load balancers. Version 6 is needed for settings and answers that depend on format generation 15.
//!
//! The sender's local probe results also need version 5, but they are simply not sent to an older follower. No release
//! used versions 2 and 3.

use crate::State;
use std::fmt;
use std::str::FromStr;

/// The feed versions that this software supports.
pub const VERSIONS: Versions = Versions { min: 1, max: 6 };

/// The first released feed version with anycast routes, signed zones and traffic dials (runtime weights that scale a
/// region's traffic). Followers of this version fetch the DNSSEC signatures.
const SIGNED: u16 = 4;

/// The first feed version with secondary zones, dynamic records, measured RTTs, resolved host addresses and the
/// percentages of healthy servers behind load balancers.
const MEASURED: u16 = 5;

/// The first feed version with the data of format generation 15.
const GENERATION_15: u16 = 6;

/// The first feed version that carries the sender's local probe results. The sender uses those results while it has no
/// quorum.
pub const PROBES: u16 = 5;

/// The first feed version that carries the sender's local probe results for the addresses behind host names.
pub const ADDRESS_PROBES: u16 = GENERATION_15;

/// An inclusive range of feed versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    pub min: u16,
    pub max: u16,
}

impl Versions {
    /// Returns the versions that can represent `state`.
    pub fn for_state(state: &State) -> Self {
        let is_old = state.dnssec.is_empty()
            && state.anycast.announcers.is_empty()
            && state.weights.dials.is_empty();
        let min = match is_old {
            _ if needs_version_6(state) => GENERATION_15,
            _ if needs_version_5(state) => MEASURED,
            true => VERSIONS.min,
            false => SIGNED,
        };
        Self { min, ..VERSIONS }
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

/// Returns whether the state contains data that version 5 cannot carry.
fn needs_version_6(state: &State) -> bool {
    let mut filters = state.config.policies.values().flat_map(|policy| &policy.filters);
    filters.any(|filter| filter.required_generation() >= 15)
        || state.config.pools.values().any(|pool| pool.has_endpoint_monitors())
        || state.config.endpoints().any(|(_, endpoint)| endpoint.site.is_some())
        || state.feeds_generation_15()
        || state.secondary_zones.values().any(|known| known.dnames.hide_names)
        || !state.sticky.is_empty()
        || !state.takeovers.is_empty()
        || !state.emergencies.settled.is_empty()
        || !state.excluded_addresses.is_empty()
}

/// Returns whether the state contains data that version 4 cannot carry.
fn needs_version_5(state: &State) -> bool {
    !(state.latency.measured.is_empty()
        && state.hosts.is_empty()
        && state.server_shares.is_empty()
        && state.secondary_zones.is_empty()
        && state.dynamic_records.is_empty())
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
