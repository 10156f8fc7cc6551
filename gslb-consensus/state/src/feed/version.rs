//! The feed version that two nodes use.
//!
//! Version 1 has no traffic dials, anycast routes or signed zones: who speaks only that is fed while there are none.
//! Version 4 has no measured round trips, no addresses behind host names and no shares of servers: the same holds. Nor
//! has it what the probes of the node that feeds say: who speaks only it is not told. No released version had those
//! between.

use crate::State;
use std::fmt;
use std::str::FromStr;

/// The versions of the feed that this software speaks.
pub const VERSIONS: Versions = Versions { min: 1, max: 5 };

/// The first version that has traffic dials, anycast routes and signed zones; its followers fetch the signatures.
const SIGNED: u16 = 4;

/// The first version that has measured round trips, addresses behind host names and shares of servers.
const MEASURED: u16 = 5;

/// The first version that tells what the probes of the node that feeds say while it has no quorum.
pub const PROBES: u16 = 5;

/// A range of versions of the feed, both ends included.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    pub min: u16,
    pub max: u16,
}

impl Versions {
    /// Those in which a state can be told.
    pub fn of(state: &State) -> Self {
        let is_old = state.dnssec.is_empty()
            && state.anycast.announcers.is_empty()
            && state.weights.dials.is_empty();
        let min = match is_old {
            _ if has_newest(state) => MEASURED,
            true => VERSIONS.min,
            false => SIGNED,
        };
        Self { min, ..VERSIONS }
    }

    pub fn hold(self, version: u16) -> bool {
        (self.min..=self.max).contains(&version)
    }

    /// The newest version that both speak.
    pub fn agree(self, theirs: Self) -> Result<u16, String> {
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

/// Whether it has what only the newest version tells.
fn has_newest(state: &State) -> bool {
    !(state.latency.measured.is_empty()
        && state.hosts.is_empty()
        && state.server_shares.is_empty()
        && state.secondary_zones.is_empty()
        && state.single_records.is_empty())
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
