//! The overall health state of a region or endpoint.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The health state of a region or endpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum HealthState {
    /// The target passes its health checks, or has none, and receives clients. A region must be up in every pool.
    Up,
    /// The endpoint is up but degraded. Responses carry `up` instead, and the key `degraded`.
    Degraded,
    /// The region is up in only some pools, or answers contain some of its failing endpoints.
    Partial,
    /// The target fails its health checks but still receives clients.
    Failing,
    /// The target fails its health checks, and clients are routed elsewhere.
    Down,
    /// An operator has drained the target.
    Drained,
    /// An operator has forced the target down.
    #[serde(rename = "forced down")]
    ForcedDown,
    /// A drill has taken the region out of service.
    Drill,
    /// The region has no endpoints.
    Unused,
    /// The target has no health check result yet, and receives clients.
    #[default]
    #[serde(other)]
    Unknown,
}

impl HealthState {
    /// The states by which a list of endpoints can be filtered.
    pub const ENDPOINT_STATES: [Self; 7] = [
        Self::Up,
        Self::Degraded,
        Self::Failing,
        Self::Down,
        Self::Unknown,
        Self::Drained,
        Self::ForcedDown,
    ];

    /// Returns `Degraded` in place of `Up` if `is_degraded` is set.
    pub fn or_degraded(self, is_degraded: bool) -> Self {
        if self == Self::Up && is_degraded { Self::Degraded } else { self }
    }

    /// Returns the string that represents this state in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Degraded => "degraded",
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

    /// Returns a sort key that puts the most severe states first.
    pub fn rank(self) -> u8 {
        match self {
            Self::Failing => 0,
            Self::Down => 1,
            Self::Unknown => 2,
            Self::Partial | Self::Degraded => 3,
            Self::ForcedDown => 4,
            Self::Drained | Self::Drill => 5,
            Self::Up => 6,
            Self::Unused => 7,
        }
    }
}

impl fmt::Display for HealthState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
