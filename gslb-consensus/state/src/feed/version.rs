//! Negotiation of the feed version between two nodes.
//!
//! A node feeds followers of its own release and of the previous one, as long as the follower's version supports the
//! cluster's format generation.

use crate::{Generation, State};
use std::fmt;
use std::str::FromStr;

/// The feed versions that this software supports: that of the previous release, and its own.
pub const VERSIONS: Versions =
    Versions { min: Generation::FLOOR.formats().feed, max: Generation::NEWEST.formats().feed };

/// An inclusive range of feed versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    pub min: u16,
    pub max: u16,
}

impl Versions {
    /// Returns the supported versions that can represent `state`.
    pub fn for_state(state: &State) -> Self {
        Self { min: VERSIONS.min.max(state.generation.formats().feed), ..VERSIONS }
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
