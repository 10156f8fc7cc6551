//! The log hashes at this node's recent revisions, with which it checks the hash of a member that is behind it.

use parking_lot::Mutex;
use std::collections::BTreeMap;

use gslb_state::{LogHash, Revision, State};

const HASHES_MAX: usize = 4_096;

/// The hash after each of the newest commands, without gaps.
#[derive(Default)]
pub(crate) struct RecentHashes(Mutex<BTreeMap<Revision, LogHash>>);

impl RecentHashes {
    pub(in crate::raft) fn record(&self, state: &State) {
        let mut hashes = self.0.lock();
        hashes.extend(state.log_hash.map(|hash| (state.revision(), hash)));
        if hashes.len() > HASHES_MAX {
            hashes.pop_first();
        }
    }

    /// Starts again from the state in a snapshot.
    pub(in crate::raft) fn restart_at(&self, state: &State) {
        self.0.lock().clear();
        self.record(state);
    }

    pub(super) fn newest(&self) -> Option<(Revision, LogHash)> {
        self.0.lock().last_key_value().map(|(revision, hash)| (*revision, *hash))
    }

    /// Returns the hash at a revision, or `None` if this node has not reached or has forgotten that revision.
    pub(super) fn at(&self, revision: Revision) -> Option<LogHash> {
        let hashes = self.0.lock();
        // This node may have a blank entry at that index, which leaves the hash unchanged.
        let (before, hash) = hashes.range(..=revision).next_back()?;
        let (after, _) = hashes.range(revision..).next()?;
        (before.history == after.history).then_some(*hash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::Generation;

    fn apply(hashes: &RecentHashes, indexes: impl IntoIterator<Item = u64>, entry: &[u8]) -> State {
        let mut state = State { generation: Generation::NEWEST, ..State::default() };
        for index in indexes {
            state.index = index;
            state.chain_entry(entry);
            hashes.record(&state);
        }
        state
    }

    #[test]
    fn only_hashes_at_an_equal_revision_and_with_an_equal_start_are_compared() {
        let own = RecentHashes::default();
        let newest = apply(&own, [1, 2, 4], b"a");
        let compare = |indexes: &[u64], entry: &[u8]| {
            let theirs = apply(&RecentHashes::default(), indexes.iter().copied(), entry);
            own.at(theirs.revision())?.matches(theirs.log_hash?)
        };
        assert_eq!(compare(&[1, 2], b"a"), Some(true));
        assert_eq!(compare(&[1, 2], b"b"), Some(false));
        assert_eq!(compare(&[1, 2, 3], b"a"), Some(false));
        assert_eq!(compare(&[1, 4], b"a"), Some(false));
        assert_eq!(compare(&[1, 2, 4, 5], b"b"), None, "the other node is ahead");
        assert_eq!(compare(&[2, 4], b"a"), None, "the other node had no hash at entry 2");
        own.restart_at(&newest);
        assert_eq!(compare(&[1, 2], b"b"), None);

        let state = apply(&own, 5..5 + HASHES_MAX as u64, b"a");
        let at = |index| own.at(Revision { index, ..state.revision() });
        assert!(at(4).is_none() && at(5).is_some());
    }
}
