//! Whether this node has a quorum: a majority of the voters that responds, and that commits.
//!
//! Heartbeats need no disk, so they continue while the disks of a majority hang. Each member therefore also watches the
//! entries in its own log. An idle cluster has none that wait, so it keeps its quorum without writing.

use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::{Instant as _, ServerState};
use tokio::time::Instant;

use super::core::{Core, Metrics};
use super::leader::wall_clock::ms;

/// The size up to which an entry crosses even a slow link in time.
const SMALL_ENTRY_BYTES: usize = 16 << 10;

#[derive(Default)]
pub(crate) struct Quorum {
    /// Time of the last contact, in ms since the start of the node, plus one. 0 means that there has been none.
    contact_ms: AtomicU64,
    /// The first uncommitted index, and the time since which a small entry has waited at or after it.
    waiting: Mutex<Option<(u64, Instant)>>,
}

impl Core {
    /// Records that a quorum was confirmed `age` ago.
    pub(crate) fn record_quorum(&self, age: Duration) {
        let confirmed_ms = ms(self.started.elapsed().saturating_sub(age)).saturating_add(1);
        self.quorum.contact_ms.fetch_max(confirmed_ms, Ordering::Relaxed);
    }

    /// Returns the time since a quorum was last confirmed, or `None` if there has been no quorum since startup.
    pub(crate) fn quorum_age(&self) -> Option<Duration> {
        let stall = self.stall().unwrap_or_default();
        Some(self.contact_age()?.max(stall))
    }

    /// Returns the time since a majority last responded. A leader uses the acknowledgements of the voters, a follower
    /// its last contact with the leader, and an observer the heartbeats of its feed. The last confirmation is kept
    /// across Raft restarts and leader changes.
    pub(crate) fn contact_age(&self) -> Option<Duration> {
        if let Some(part) = &self.observer {
            return part.quorum_age();
        }
        // A founder that has lost its data is the only voter of its own, empty cluster.
        if self.acceptance().is_refused() {
            self.quorum.contact_ms.store(0, Ordering::Relaxed);
            return None;
        }
        let as_leader = |metrics: &Metrics| {
            if metrics.state != ServerState::Leader {
                return None;
            }
            let mut voters = metrics.membership_config.voter_ids();
            let is_alone = voters.next() == Some(metrics.id) && voters.next().is_none();
            let acked = metrics.last_quorum_acked.as_ref().map(|at| at.elapsed());
            is_alone.then_some(Duration::ZERO).or(acked)
        };
        // The metrics are outdated while Raft waits for a disk that hangs.
        let acked = self.read_metrics(as_leader).flatten();
        if let Some(age) = acked.filter(|_| self.memory_leader().is_none()) {
            self.record_quorum(age);
            return Some(age);
        }
        let at_ms = self.quorum.contact_ms.load(Ordering::Relaxed).checked_sub(1)?;
        Some(self.started.elapsed().saturating_sub(Duration::from_millis(at_ms)))
    }

    /// Returns how long a small entry has waited for its commit, if that is long enough to lose the quorum.
    ///
    /// The wait starts with the first call that finds the entry. The status is refreshed for each new entry.
    pub(crate) fn stall(&self) -> Option<Duration> {
        let committed = self.read_metrics(|it| it.cluster_committed.map(|id| id.index)).flatten();
        let next = committed.max(self.view.applied()).map_or(0, |index| index + 1);
        let waits = self.store().is_some_and(|log| log.has_entry_within(next, SMALL_ENTRY_BYTES));
        let mut waiting = self.quorum.waiting.lock();
        let known = waiting.filter(|(index, _)| *index == next);
        *waiting = waits.then(|| known.unwrap_or((next, Instant::now())));
        let waited = waiting.map(|(_, since)| since.elapsed());
        waited.filter(|waited| *waited >= self.timers.stall_timeout())
    }

    pub(crate) fn has_recent_quorum(&self, within: Duration) -> bool {
        self.stall().is_none() && self.contact_age().is_some_and(|age| age <= within)
    }

    /// Returns whether this node has been without a quorum for longer than an election takes.
    pub(crate) fn has_lost_quorum(&self) -> bool {
        self.stall().is_some() || self.lacks_contact_for(self.timers.quorum_timeout())
    }

    /// Returns whether Raft is running, and no majority has responded for longer than `time`.
    pub(crate) fn lacks_contact_for(&self, time: Duration) -> bool {
        let age = || self.contact_age().unwrap_or_else(|| self.started.elapsed());
        self.raft().is_some() && age() > time
    }
}
