//! Detects that a node has lost log entries that it had acknowledged.
//!
//! This happens if a disk reports data as written and then loses it in a power failure, or if an old copy of the data
//! directory is restored. The leader resends the entries. Operators must still be warned, because a second such loss at
//! the wrong moment could undo a committed change.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use openraft::raft::AppendEntriesRequest;
use tokio::time::Instant;

use super::messages::Appended;
use crate::raft::types::TypeConfig;

const REPORT_DURATION: Duration = Duration::from_secs(86_400);

#[derive(Default)]
pub(crate) struct LostEntries(Mutex<BTreeMap<u64, Instant>>);

impl LostEntries {
    pub(crate) fn record(&self, id: u64) {
        tracing::error!(
            node = id,
            "the node lost log entries that it had confirmed: its disk loses data that it reports as written, or \
             an old copy of its data directory was restored; sending the entries again"
        );
        self.0.lock().insert(id, Instant::now());
    }

    pub(crate) fn recent(&self) -> BTreeSet<u64> {
        let mut lost = self.0.lock();
        lost.retain(|_, at| at.elapsed() < REPORT_DURATION);
        lost.keys().copied().collect()
    }
}

/// Tracks how much of one leader's log a follower has acknowledged.
#[derive(Debug, Default)]
pub(crate) struct Confirmed {
    /// The index after the last acknowledged entry.
    end: u64,
}

impl Confirmed {
    /// Processes the response to an append request. Returns whether the follower has lost acknowledged entries.
    pub(crate) fn detect_loss(&mut self, prev: u64, last: u64, answer: &Appended) -> bool {
        match answer {
            Appended::Success => self.end = self.end.max(last),
            Appended::Conflict if prev <= self.end && prev > 0 => {
                // Reset the acknowledged index, because the leader now searches backwards for the point where the logs
                // match.
                self.end = 0;
                return true;
            }
            Appended::Conflict | Appended::HigherVote(_) => {}
        }
        false
    }
}

/// Returns the index of an append request's first entry, and the index after its last entry.
pub(crate) fn index_range(request: &AppendEntriesRequest<TypeConfig>) -> (u64, u64) {
    let prev = request.prev_log_id.map_or(0, |id| id.index + 1);
    (prev, prev + request.entries.len() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFLICT: Appended = Appended::Conflict;
    const SUCCESS: Appended = Appended::Success;

    #[test]
    fn conflict_beyond_acknowledged_index_is_not_a_loss() {
        let mut confirmed = Confirmed::default();
        assert!(!confirmed.detect_loss(85, 85, &CONFLICT));
        assert!(!confirmed.detect_loss(36, 40, &SUCCESS));
        assert!(!confirmed.detect_loss(60, 85, &CONFLICT), "the leader still searches");
    }

    #[test]
    fn loss_is_detected_once() {
        let mut confirmed = Confirmed::default();
        assert!(!confirmed.detect_loss(0, 85, &SUCCESS));
        assert!(!confirmed.detect_loss(85, 85, &SUCCESS));
        assert!(confirmed.detect_loss(85, 345, &CONFLICT));
        assert!(
            !confirmed.detect_loss(40, 345, &CONFLICT),
            "the leader is searching for the matching index"
        );
        assert!(!confirmed.detect_loss(36, 345, &SUCCESS));
        assert!(confirmed.detect_loss(345, 346, &CONFLICT), "it lost entries again");
    }

    #[tokio::test(start_paused = true)]
    async fn a_loss_is_reported_for_a_day() {
        let lost = LostEntries::default();
        lost.record(3);
        tokio::time::advance(REPORT_DURATION / 2).await;
        lost.record(2);
        assert_eq!(lost.recent(), BTreeSet::from([2, 3]));
        tokio::time::advance(REPORT_DURATION / 2).await;
        assert_eq!(lost.recent(), BTreeSet::from([2]));
    }
}
