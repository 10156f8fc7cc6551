//! How a region or an endpoint is, in one word.

use serde::{Deserialize, Serialize};
use std::fmt;

/// How a region or an endpoint is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum HealthState {
    /// It passes its health checks, or has none, and clients get it. A region: in every pool.
    Up,
    /// A region that is up in some pools only, or gives out single endpoints that fail.
    Partial,
    /// It fails its health checks, and clients are sent there all the same.
    Failing,
    /// It fails its health checks, and clients go elsewhere.
    Down,
    /// An operator drains it.
    Drained,
    /// An operator says that it is down.
    #[serde(rename = "forced down")]
    ForcedDown,
    /// A drill has taken the region out.
    Drill,
    /// A region without endpoints.
    Unused,
    /// There is no health check result yet: clients get it.
    #[default]
    #[serde(other)]
    Unknown,
}

impl HealthState {
    /// All that can be asked for.
    pub const OF_ENDPOINTS: [Self; 6] =
        [Self::Up, Self::Failing, Self::Down, Self::Unknown, Self::Drained, Self::ForcedDown];

    /// As it is written in answers.
    pub fn word(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Partial => "partial",
            Self::Failing => "failing",
            Self::Down => "down",
            Self::Drained => "drained",
            Self::ForcedDown => "forced down",
            Self::Drill => "drill",
            Self::Unused => "unused",
            Self::Unknown => "unknown",
        }
    }

    /// What is wrong most comes first in lists.
    pub fn rank(self) -> u8 {
        match self {
            Self::Failing => 0,
            Self::Down => 1,
            Self::Unknown => 2,
            Self::Partial => 3,
            Self::ForcedDown => 4,
            Self::Drained | Self::Drill => 5,
            Self::Up => 6,
            Self::Unused => 7,
        }
    }
}

impl fmt::Display for HealthState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.word())
    }
}
