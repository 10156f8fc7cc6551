//! Heartbeat and election timeouts, chosen by the highest RTT between the nodes.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

/// A profile of Raft timeouts. All nodes of a cluster use the same profile.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Timers {
    /// For RTTs up to 25 ms. Writes resume within 3 s of losing a leader.
    #[default]
    Region,
    /// For RTTs up to 100 ms. Writes resume within 5 s of losing a leader.
    Continent,
    /// For RTTs up to 300 ms. Writes resume within 12 s of losing a leader.
    Global,
    /// For tests on a heavily loaded machine.
    Patient,
}

pub(crate) const SNAPSHOT_ENTRIES: u64 = 2_000;

/// Total command size in bytes that triggers a snapshot, even before the entry count does.
pub(crate) const SNAPSHOT_BYTES: u64 = 8 << 20;

impl Timers {
    /// Returns the heartbeat interval and the minimum and maximum election timeout, in ms.
    fn ms(self) -> (u64, u64, u64) {
        match self {
            Self::Region => (100, 500, 900),
            Self::Continent => (400, 1_200, 2_000),
            Self::Global => (1_200, 3_600, 5_000),
            Self::Patient => Self::patient_ms(gslb_slowdown::factor().into()),
        }
    }

    /// Returns the timers of the `Patient` test profile, multiplied by a slowdown factor. They are capped at the
    /// `Global` profile, because the fixed request timeouts do not allow for slower elections.
    fn patient_ms(factor: u64) -> (u64, u64, u64) {
        let (heartbeat, min, max) = Self::Global.ms();
        (heartbeat.min(200 * factor), min.min(1_000 * factor), max.min(2_000 * factor))
    }

    pub(crate) fn heartbeat(self) -> Duration {
        Duration::from_millis(self.ms().0)
    }

    /// Returns the timeout for reading another node's clock.
    pub(crate) fn clock_read_timeout(self) -> Duration {
        Duration::from_millis(self.ms().0 * 2)
    }

    /// Returns the time after which a node has either read the other clocks or given up.
    pub fn clock_check_duration(self) -> Duration {
        Duration::from_millis(self.ms().0 * 2 + 200)
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::Region => "region",
            Self::Continent => "continent",
            Self::Global => "global",
            Self::Patient => "patient",
        }
    }

    /// Returns the fastest profile that supports the given RTT, or `None` if the RTT is too high for every profile.
    pub fn for_round_trip(longest: Duration) -> Option<Self> {
        let all = [Self::Region, Self::Continent, Self::Global];
        all.into_iter().find(|timers| longest <= timers.longest_round_trip())
    }

    /// Returns the highest RTT between two nodes at which a connection can be established in time.
    pub fn longest_round_trip(self) -> Duration {
        Duration::from_millis(self.ms().0 / 4)
    }

    /// Returns the maximum election timeout.
    pub(crate) fn election(self) -> Duration {
        Duration::from_millis(self.ms().2)
    }

    /// Returns how long a learner must stay caught up before it is promoted, once the cluster has three voters.
    pub(crate) const fn stable(self) -> Duration {
        match self {
            Self::Region | Self::Continent => Duration::from_secs(10),
            Self::Global => Duration::from_secs(20),
            Self::Patient => Duration::from_secs(1),
        }
    }

    /// Returns how long a node without a quorum waits for an election before it refuses writes.
    ///
    /// A node campaigns after at most two maximum election timeouts. After a split vote, it campaigns again after at
    /// most one more.
    pub fn quorum_timeout(self) -> Duration {
        Duration::from_millis(self.ms().2 * 4)
    }

    /// Returns how long a small entry may wait for its commit before the quorum is lost.
    pub(crate) fn stall_timeout(self) -> Duration {
        (self.election() * 2).max(Duration::from_secs(10))
    }

    /// Returns the openraft configuration, with a snapshot every `entries` log entries. Issue numbers in the comments
    /// refer to databendlabs/openraft.
    pub(crate) fn openraft(self, cluster: &str, entries: u64) -> Config {
        let (heartbeat, min, max) = self.ms();
        Config {
            cluster_name: cluster.to_owned(),
            heartbeat_interval: heartbeat,
            election_timeout_min: min,
            election_timeout_max: max,
            // Pre-vote keeps a returning node from deposing a working leader.
            enable_pre_vote: Some(true),
            // Do not resume leadership after a restart, because the leader would serve a partly restored state
            // (openraft #1511).
            enable_leader_restore: Some(false),
            // A leader that cannot reach a quorum must step down. Otherwise a third node may never win an election
            // (openraft #2080).
            quorum_loss_probe_interval: Some(2 * max),
            // Use a long timeout. With the default of 200 ms, the transfer of a large snapshot would restart forever.
            install_snapshot_timeout: 60_000,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(entries),
            // Keep log entries for lagging followers, so that they need no snapshot (openraft #1706).
            max_in_snapshot_log_to_keep: entries,
            max_payload_entries: 300,
            // Shorten the proposal queue, because the default of 65,536 proposals would hold minutes of work.
            api_channel_size: Some(1_024),
            // Keep the leader's retry backoff short. A node that comes back waits only a limited time for the entries
            // that it missed, and must receive them within that time.
            backoff: Some("200ms 400ms ...1s".to_owned()),
            // If a follower's disk loses acknowledged entries, the leader resends them and reports the loss
            // (`LostEntries`). Without this option, the follower would receive nothing until the next election. An
            // emptied or swapped data directory never gets this far, because its node refuses the leader's messages.
            allow_log_reversion: Some(true),
            ..Config::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patient_timers_scale_up_to_the_global_timers() {
        assert_eq!(Timers::patient_ms(1), (200, 1_000, 2_000));
        assert_eq!(Timers::patient_ms(2), (400, 2_000, 4_000));
        assert_eq!(Timers::patient_ms(10), Timers::Global.ms());
    }

    #[test]
    fn openraft_accepts_every_profile() {
        for timers in [Timers::Region, Timers::Continent, Timers::Global, Timers::Patient] {
            timers.openraft("c", SNAPSHOT_ENTRIES).validate().unwrap();
        }
    }
}
