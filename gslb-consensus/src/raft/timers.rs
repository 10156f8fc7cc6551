//! Heartbeat and election timeouts, by the longest round trip between the nodes.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

/// How patient the nodes are with each other; all nodes of a cluster use the same.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Timers {
    /// Round trips up to 10 ms: writes resume within 3 s of losing a leader.
    #[default]
    Region,
    /// Round trips up to 80 ms: within 5 s.
    Continent,
    /// Round trips up to 300 ms: within 12 s.
    Global,
    /// For tests on a machine that is busy with other things.
    Patient,
}

pub(crate) const SNAPSHOT_ENTRIES: u64 = 2_000;

/// Bytes of commands after which a snapshot is made, if fewer entries hold them.
pub(crate) const SNAPSHOT_BYTES: u64 = 8 << 20;

impl Timers {
    /// Heartbeat interval, and the least and most time without one before a node campaigns, ms.
    fn ms(self) -> (u64, u64, u64) {
        match self {
            Self::Region => (100, 500, 900),
            Self::Continent => (400, 1_200, 2_000),
            Self::Global => (1_200, 3_600, 5_000),
            Self::Patient => Self::patient_ms(gslb_slowdown::factor().into()),
        }
    }

    /// Returns the `Patient` timers for a slowdown factor. They never exceed the `Global` timers, because the fixed
    /// timeouts of requests do not allow for slower elections.
    fn patient_ms(factor: u64) -> (u64, u64, u64) {
        let (heartbeat, min, max) = Self::Global.ms();
        (heartbeat.min(200 * factor), min.min(1_000 * factor), max.min(2_000 * factor))
    }

    pub(crate) fn heartbeat(self) -> Duration {
        Duration::from_millis(self.ms().0)
    }

    /// How long a node waits for the clocks of the others.
    pub(crate) fn clock_reading(self) -> Duration {
        Duration::from_millis(self.ms().0 * 2)
    }

    /// When it has read them, or will not get them.
    pub fn clocks_read(self) -> Duration {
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

    /// The least patient ones for a round trip; none: it is too long for any.
    pub fn for_round_trip(longest: Duration) -> Option<Self> {
        let all = [Self::Region, Self::Continent, Self::Global];
        all.into_iter().find(|timers| longest <= timers.longest_round_trip())
    }

    /// The longest round trip between two nodes with which a connection can be made in time.
    pub fn longest_round_trip(self) -> Duration {
        Duration::from_millis(self.ms().0 / 4)
    }

    /// The longest time without the leader after which a node campaigns.
    pub(crate) fn election(self) -> Duration {
        Duration::from_millis(self.ms().2)
    }

    /// How long a learner must have been caught up before it votes, if there are three voters.
    pub(crate) const fn stable(self) -> Duration {
        match self {
            Self::Region | Self::Continent => Duration::from_secs(10),
            Self::Global => Duration::from_secs(20),
            Self::Patient => Duration::from_secs(1),
        }
    }

    /// How long a node without a quorum may take it for an election before it refuses writes.
    ///
    /// A node campaigns after up to two of the longest times without the leader; if the votes are split, once
    /// more after up to another one.
    pub fn patience(self) -> Duration {
        Duration::from_millis(self.ms().2 * 4)
    }

    /// The settings of openraft, with a snapshot after so many entries. Pitfalls by the issue numbers of
    /// databendlabs/openraft.
    pub(crate) fn openraft(self, cluster: &str, entries: u64) -> Config {
        let (heartbeat, min, max) = self.ms();
        Config {
            cluster_name: cluster.to_owned(),
            heartbeat_interval: heartbeat,
            election_timeout_min: min,
            election_timeout_max: max,
            // A node that comes back does not depose a working leader.
            enable_pre_vote: Some(true),
            // A leader restored from disk would serve a state that is half restored (#1511).
            enable_leader_restore: Some(false),
            // A leader that reaches too few others steps down, else a third may never win (#2080).
            quorum_loss_probe_interval: Some(2 * max),
            // The default of 200 ms would begin a large snapshot again and again.
            install_snapshot_timeout: 60_000,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(entries),
            // Kept for followers that lag, so that they need no snapshot (#1706).
            max_in_snapshot_log_to_keep: entries,
            max_payload_entries: 300,
            // The default queue of 65,536 proposals is minutes deep.
            api_channel_size: Some(1_024),
            // A node that comes back is sent what it missed before it gives up waiting for that.
            backoff: "200ms 400ms ...1s".to_owned(),
            // A follower whose disk lost what it had confirmed is sent it again and reported
            // (`LostEntries`); without this it would get nothing until the next election. An emptied or
            // swapped data folder never comes to this: its messages are refused.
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
    fn every_profile_is_one_that_openraft_accepts() {
        for timers in [Timers::Region, Timers::Continent, Timers::Global, Timers::Patient] {
            timers.openraft("c", SNAPSHOT_ENTRIES).validate().unwrap();
        }
    }
}
