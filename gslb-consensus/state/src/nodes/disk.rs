//! The free space and write latency of a node's disk.

use serde::{Deserialize, Serialize};
use std::fmt;

const MIB: u64 = 1 << 20;

/// Minimum number of slow commits in the last minute for a disk to count as slow. They must also be at least 1 % of all
/// commits.
const SLOW_COMMITS_MIN: u64 = 3;

/// A single commit that takes this many times the slow-commit threshold marks the disk as slow. Such a stall comes
/// close to triggering an election.
const STALL_FACTOR: u64 = 8;

/// Half of the time after which an uncommitted entry costs the quorum, so that the cause is known by then.
const HANG_MS: u64 = 5_000;

/// How low a node is on disk space. The variants are ordered by severity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum SpaceLevel {
    #[default]
    Roomy,
    /// The log is compacted. A leader hands over to a voter with enough space, and otherwise refuses configurations.
    Low,
    /// A leader also hands over to a voter that is `low`.
    Short,
    /// Raft is stopped on this node.
    Full,
}

/// The free disk space that a node reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Space {
    /// Free bytes in the file system of the data directory. `None` if the operating system did not report them.
    pub free_bytes: Option<u64>,
    /// The severity level, which determines how the node reacts.
    pub level: SpaceLevel,
    /// Free bytes required before the node accepts configurations again.
    pub wanted_bytes: u64,
}

/// Latency statistics of commits to the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DiskPace {
    /// Number of commits since the node started.
    pub commits: u64,
    /// Total duration of all commits since the node started, in microseconds.
    pub total_us: u64,
    /// Number of commits in the last minute.
    pub last_minute: u64,
    /// Number of commits in the last minute that took longer than `limit_ms`.
    pub slow: u64,
    /// Duration of the slowest commit in the last minute, including a commit in progress, in ms.
    pub slowest_ms: u64,
    /// Threshold for a slow commit, in ms: half of the Raft heartbeat interval.
    pub limit_ms: u64,
    /// How long the commit in progress has taken, in ms, if that is more than `limit_ms`. Otherwise 0.
    #[serde(default)]
    pub waiting_ms: u64,
}

impl DiskPace {
    /// Returns whether the disk is too slow for the cluster's Raft timers.
    pub fn is_slow(&self) -> bool {
        let often = self.slow >= SLOW_COMMITS_MIN && self.slow * 100 >= self.last_minute;
        let stalls = self.limit_ms > 0 && self.slowest_ms >= self.limit_ms * STALL_FACTOR;
        often || stalls
    }

    /// Returns whether a commit has been in progress for so long that the node no longer counts as a voter.
    pub fn hangs(&self) -> bool {
        self.waiting_ms >= HANG_MS
    }
}

impl Space {
    /// Describes the lack of space and the node's reaction, or returns `None` if there is enough space.
    pub fn problem(&self) -> Option<String> {
        let step = match self.level {
            SpaceLevel::Roomy => return None,
            SpaceLevel::Low => {
                "disk space is low: configurations are refused unless a voter with more space leads"
            }
            SpaceLevel::Short => {
                "disk space is very low: configurations are refused unless a voter with more space leads, and Raft will stop soon"
            }
            SpaceLevel::Full => {
                "the disk is full: Raft is stopped on this node; it still answers DNS queries"
            }
        };
        let free = self.free_bytes.unwrap_or(0) / MIB;
        Some(format!("{step} ({free} MiB free)"))
    }

    /// Returns the advice for a lack of space.
    pub fn remedy(&self) -> String {
        let wanted = self.wanted_bytes.div_ceil(MIB);
        format!("Free up {wanted} MiB on the disk of its data folder")
    }
}

impl fmt::Display for Space {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.problem() {
            Some(problem) => write!(f, "{problem}. {}", self.remedy()),
            None => f.write_str("enough disk space"),
        }
    }
}
