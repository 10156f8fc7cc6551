//! The free space and write latency of a node's disk.

use serde::{Deserialize, Serialize};
use std::fmt;

const MIB: u64 = 1 << 20;

/// So many slow commits within the last minute are no accident, if they are one in a hundred.
const SLOW_MIN: u64 = 3;

/// One commit that took so many times the limit is told at once: it comes near an election.
const STALL: u64 = 8;

/// How far the room has run short; the order is that of the steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SpaceLevel {
    #[default]
    Roomy,
    /// Compacted; configurations are refused.
    Low,
    /// Another node should lead.
    Short,
    /// Raft is stopped on this node.
    Full,
}

/// The room that a node has, as it says it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Space {
    /// Free bytes of the file system of the data folder; none: the system did not say.
    pub free_bytes: Option<u64>,
    /// What the node does about it.
    pub level: SpaceLevel,
    /// Free bytes at which it takes configurations again.
    pub wanted_bytes: u64,
}

/// How long commits to the log took within the last minute.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskPace {
    /// Commits since the node started.
    pub commits: u64,
    /// How long they took in all, microseconds.
    pub total_us: u64,
    /// Commits of the last minute.
    pub last_minute: u64,
    /// Those of them that took longer than the limit.
    pub slow: u64,
    /// The slowest of them, or the one that is under way if it is slower, ms.
    pub slowest_ms: u64,
    /// Half of the heartbeat interval: what takes longer is slow, ms.
    pub limit_ms: u64,
}

impl DiskPace {
    /// Whether the disk is too slow for the timers of the cluster.
    pub fn is_slow(&self) -> bool {
        let often = self.slow >= SLOW_MIN && self.slow * 100 >= self.last_minute;
        let stalls = self.limit_ms > 0 && self.slowest_ms >= self.limit_ms * STALL;
        often || stalls
    }
}

impl fmt::Display for Space {
    /// What is wrong, what the node does about it, and what to do.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let step = match self.level {
            SpaceLevel::Roomy => return f.write_str("enough disk space"),
            SpaceLevel::Low => "disk space is low: configurations are refused",
            SpaceLevel::Short => {
                "disk space is very low: configurations are refused, and this node gives up leadership"
            }
            SpaceLevel::Full => {
                "the disk is full: Raft is stopped on this node; it still answers DNS queries"
            }
        };
        let free = self.free_bytes.unwrap_or(0) / MIB;
        let wanted = self.wanted_bytes.div_ceil(MIB);
        write!(f, "{step} ({free} MiB free). Free up {wanted} MiB on the disk of its data folder")
    }
}
