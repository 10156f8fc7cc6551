//! Decides when a slowly growing log is due for a snapshot, and how much of the log may then be purged.

use std::time::Duration;

use tokio::time::Instant;

/// Maximum time that a log entry may remain outside a snapshot.
const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(3_600);

/// Tracks the age of the newest snapshot.
///
/// In a busy cluster, limits on the number and size of log entries trigger snapshots. In a quiet cluster, this timer
/// triggers them, so that no log entry is older than twice `SNAPSHOT_INTERVAL`. A restart then replays few entries, and
/// old changes are not kept forever.
pub(crate) struct LogAge {
    newest: Option<u64>,
    since: Instant,
}

impl LogAge {
    pub(crate) fn new(newest: Option<u64>, now: Instant) -> Self {
        Self { newest, since: now }
    }

    pub(crate) fn update(&mut self, newest: Option<u64>, now: Instant) {
        if newest != self.newest {
            *self = Self::new(newest, now);
        }
    }

    /// Returns `Some` if a snapshot is due, with the index up to which the log may be purged.
    ///
    /// Only the entries covered by the previous snapshot are purged. Newer entries stay for lagging followers.
    pub(crate) fn due(&mut self, applied: Option<u64>, now: Instant) -> Option<Option<u64>> {
        let is_due = applied > self.newest && now.duration_since(self.since) >= SNAPSHOT_INTERVAL;
        is_due.then(|| {
            self.since = now;
            self.newest
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshot_is_due_hourly_if_log_has_grown() {
        let start = Instant::now();
        let mut age = LogAge::new(Some(10), start);
        assert_eq!(age.due(Some(11), start + SNAPSHOT_INTERVAL / 2), None);
        assert_eq!(age.due(Some(10), start + SNAPSHOT_INTERVAL), None, "nothing new");
        assert_eq!(age.due(Some(11), start + SNAPSHOT_INTERVAL), Some(Some(10)));
        assert_eq!(age.due(Some(11), start + SNAPSHOT_INTERVAL), None, "already requested");
        age.update(Some(11), start + SNAPSHOT_INTERVAL);
        assert_eq!(age.due(Some(12), start + SNAPSHOT_INTERVAL + SNAPSHOT_INTERVAL / 2), None);
        assert_eq!(age.due(Some(12), start + SNAPSHOT_INTERVAL * 2), Some(Some(11)));
        assert_eq!(LogAge::new(None, start).due(Some(0), start + SNAPSHOT_INTERVAL), Some(None));
    }
}
