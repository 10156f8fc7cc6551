//! Free disk space in the data directory, and the steps that a node takes when space runs low. The disk space levels
//! are `roomy`, `low`, `short` and `full`, from most to least free space.
//!
//! ```text
//!  roomy --> low: snapshot, purge, compact; then transfer leadership to a roomy voter, or refuse configurations
//!        --> short: transfer leadership also to a voter that is low
//!        --> full: stop Raft, keep serving DNS   (each step reverts automatically, with a margin)
//! ```

use std::path::Path;

use gslb_state::nodes::{Space, SpaceLevel};

use gslb_state::{Command, RefusalCode, Reply};

const MIB: u64 = 1 << 20;

/// Free-space thresholds in bytes. A node takes a protective step below each threshold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpaceLimits {
    /// Threshold below which the node compacts its log. A leader then hands over, or refuses configurations.
    pub low_bytes: u64,
    /// Threshold below which a leader hands over even to a voter that is below `low_bytes`.
    pub short_bytes: u64,
    /// Threshold below which the node stops Raft.
    pub stop_bytes: u64,
}

impl Default for SpaceLimits {
    /// Returns the default thresholds. The space between `short_bytes` and `low_bytes` is enough for a state of maximum
    /// size and its snapshots.
    fn default() -> Self {
        Self { low_bytes: 256 * MIB, short_bytes: 64 * MIB, stop_bytes: 16 * MIB }
    }
}

impl SpaceLimits {
    /// Returns the disk space level for `free` bytes. The node returns to a better level only when free space is 25%
    /// above the threshold of its current level.
    pub(crate) fn level(&self, free: u64, before: SpaceLevel) -> SpaceLevel {
        let steps = [
            (self.stop_bytes, SpaceLevel::Full),
            (self.short_bytes, SpaceLevel::Short),
            (self.low_bytes, SpaceLevel::Low),
        ];
        let is_reached = |(limit, level): &(u64, SpaceLevel)| {
            free < if before >= *level { with_margin(*limit) } else { *limit }
        };
        steps.into_iter().find(is_reached).map_or(SpaceLevel::Roomy, |(_, level)| level)
    }

    pub(crate) fn measure(&self, dir: &Path, before: Space) -> Space {
        let free_bytes = free_bytes(dir);
        // If the free space is unknown, assume that there is enough. A failed write stops Raft anyway.
        let level = free_bytes.map_or(SpaceLevel::Roomy, |free| self.level(free, before.level));
        Space { free_bytes, level, wanted_bytes: with_margin(self.low_bytes) }
    }
}

/// Adds a quarter to a threshold. This hysteresis keeps a node from flapping at the threshold.
const fn with_margin(limit: u64) -> u64 {
    limit.saturating_add(limit / 4)
}

/// Returns the free space of a directory's file system, or `None` if it is unknown.
pub fn free_bytes(dir: &Path) -> Option<u64> {
    let found = rustix::fs::statvfs(dir).ok()?;
    Some(found.f_bavail.saturating_mul(found.f_frsize))
}

/// Returns a refusal if the command would write a lot of data while disk space is low.
///
/// Small commands are still accepted, because an operator needs health verdicts, weights and overrides especially in
/// this situation.
pub(crate) fn refusal(leader: &str, space: &Space, command: &Command) -> Option<Reply> {
    let is_large =
        matches!(command, Command::PutConfig(_) | Command::StageChunk(_) | Command::PutStaged(_));
    if !is_large || space.level == SpaceLevel::Roomy {
        return None;
    }
    let message = format!("node {leader}, the leader: {space}; nothing was changed");
    Some(Reply::refused(RefusalCode::NoSpace, message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_model::Config;
    use gslb_state::command::{PassTime, PutConfig};
    use std::sync::Arc;

    const LIMITS: SpaceLimits = SpaceLimits { low_bytes: 400, short_bytes: 200, stop_bytes: 100 };

    #[test]
    fn space_levels_have_hysteresis() {
        use SpaceLevel::{Full, Low, Roomy, Short};
        for (before, free, wanted) in [
            (Roomy, 400, Roomy),
            (Roomy, 399, Low),
            (Roomy, 199, Short),
            (Roomy, 99, Full),
            (Low, 499, Low),
            (Low, 500, Roomy),
            (Low, 200, Low),
            (Low, 199, Short),
            (Short, 249, Short),
            (Short, 250, Low),
            (Full, 124, Full),
            (Full, 125, Short),
            (Full, 600, Roomy),
        ] {
            assert_eq!(LIMITS.level(free, before), wanted, "{before:?} at {free}");
        }
    }

    #[test]
    fn low_space_refuses_only_large_commands() {
        let space = |level| Space { free_bytes: Some(3 << 20), level, wanted_bytes: 5 << 20 };
        let put = PutConfig::new(Arc::new(Config::default()));
        let put = Command::PutConfig(put);
        assert_eq!(refusal("n1", &space(SpaceLevel::Roomy), &put), None);
        assert_eq!(refusal("n1", &space(SpaceLevel::Short), &Command::PassTime(PassTime {})), None);
        let Some(Reply::Refused { code, message, .. }) =
            refusal("n1", &space(SpaceLevel::Low), &put)
        else {
            panic!("the command was not refused");
        };
        assert_eq!(code.as_str(), "no_space");
        assert!(message.starts_with("node n1, the leader: disk space is low"), "{message}");
        assert!(message.contains("(3 MiB free). Free up 5 MiB"), "{message}");
    }

    #[test]
    fn free_space_of_real_directory_is_measured() {
        let dir = tempfile::tempdir().unwrap();
        let space = SpaceLimits::default().measure(dir.path(), Space::default());
        assert!(space.free_bytes.is_some());
        let missing = dir.path().join("missing");
        assert_eq!(LIMITS.measure(&missing, Space::default()).level, SpaceLevel::Roomy);
    }
}
