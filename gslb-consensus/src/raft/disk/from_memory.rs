//! Keeps the published state current while this node cannot write its log.
//!
//! ```text
//! disk full, failed or hanging --> poll another member --> its applied entries, or its whole state --> view
//! ```
//!
//! The node takes only entries that are already committed, so it neither votes nor acknowledges anything. When Raft runs
//! again, it catches up as usual, and the view ignores the states that it has already published. Until then,
//! `followed` stores the newest state for a restart.
//!
//! The node still probes. Its polls go to the leader, which keeps its health votes for as long as the polls advance.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use reqwest::{Method, StatusCode};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout};

use crate::background::in_background;
use crate::raft::Acceptance;
use crate::raft::core::Core;
use crate::raft::takeover::routes::COMMITTED;
use crate::raft::takeover::{Branch, advance, apply_all};
use crate::raft::transport::client::Lane;
use crate::raft::transport::wire::{EntryV1, Wire};
use crate::raft::types::{Entry, LogId};

pub(in crate::raft) const PATH: &str = "/cluster/v1/applied";

/// The response to a poll.
#[derive(Serialize, Deserialize)]
struct Update {
    leader: Option<u64>,
    quorum_age: Option<Duration>,
    /// The applied entries after the one in the request. `None` if the log no longer has them all.
    entries: Option<Vec<EntryV1>>,
}

/// The members that poll this node.
#[derive(Default)]
pub(crate) struct MemoryFollowers(Mutex<BTreeMap<u64, Progress>>);

/// The last poll that showed that a member follows the state.
struct Progress {
    applied: u64,
    at: Instant,
}

impl MemoryFollowers {
    /// Records a poll by a member that has applied the log up to `applied`, while this node is at `newest`.
    fn record_poll(&self, member: u64, applied: u64, newest: u64) {
        let mut members = self.0.lock();
        // A member that cannot apply the next entry repeats its poll, but follows nothing.
        let is_stuck =
            applied < newest && members.get(&member).is_some_and(|last| last.applied == applied);
        if !is_stuck {
            members.insert(member, Progress { applied, at: Instant::now() });
        }
    }

    /// Returns the time since a member was last up to date or catching up, or `None` if it has never polled this node.
    pub(in crate::raft) fn time_since_progress(&self, member: u64) -> Option<Duration> {
        self.0.lock().get(&member).map(|progress| progress.at.elapsed())
    }
}

/// Follows the other members whenever this node cannot write, until the node shuts down.
pub(in crate::raft) async fn run(core: Arc<Core>) {
    let mut turn = 0;
    let follow = async {
        loop {
            let mut leader = None;
            if core.cannot_write() {
                let source = core.memory_leader().or_else(|| core.reachable_member(turn));
                leader = core.follow(source).await;
                turn += 1;
            }
            *core.memory_leader.lock() = leader;
            if core.cannot_write() {
                core.refresh_status();
            }
            if leader.is_none() {
                tokio::time::sleep(core.timers.ping_interval()).await;
            }
        }
    };
    tokio::select! {
        biased;
        () = core.closed() => {}
        () = follow => {}
    }
}

impl Core {
    fn cannot_write(&self) -> bool {
        let has_failed = self.raft().is_none() && self.view.halted().is_some();
        let waits = Duration::from_millis(self.disk.read(Instant::now()).waiting_ms);
        (has_failed || waits > self.timers.ping_timeout())
            && self.acceptance() == Acceptance::Accepted
            && !self.is_removed_by_takeover()
    }

    fn reachable_member(&self, turn: usize) -> Option<u64> {
        let state = self.view.state();
        let others = state.nodes.keys().filter(|id| self.messenger.links.reaches(**id));
        let others = Vec::from_iter(others);
        others.get(turn.checked_rem(others.len())?).map(|id| **id)
    }

    /// Polls a member once, and publishes the result. Returns the leader, if the member has another node's quorum.
    async fn follow(&self, source: Option<u64>) -> Option<u64> {
        let (source, (mut meta, state)) = (source?, self.view.committed());
        let (request, ttl) = (meta.last_log_id?.encode().ok()?, self.timers.election() * 2);
        let call = self.messenger.call(Lane::Bulk, Method::POST, PATH, source, request, ttl);
        let (StatusCode::OK, body) = call.await.ok()? else { return None };
        let Update { leader, quorum_age, entries } = postcard::from_bytes(&body).ok()?;
        let received = Instant::now();
        match entries {
            Some(entries) if entries.is_empty() => {}
            Some(entries) => {
                let entries = entries.into_iter().map(Entry::from_v1);
                let entries: Vec<Entry> = entries.collect::<Result<_, _>>().ok()?;
                advance(&mut meta, &entries);
                let state = in_background(move || apply_all(&state, &entries)).await.ok()?;
                self.publish_followed(&state, &meta);
            }
            None => {
                let whole = self.download(source, COMMITTED, Branch::of(&state));
                let (meta, state) = whole.await.ok()?;
                self.publish_followed(&state, &meta);
            }
        }
        // A follower of this node cannot confirm its quorum.
        let leader = leader.filter(|id| *id != self.identity.node_id)?;
        let age = quorum_age.filter(|age| *age <= self.timers.election())?;
        self.record_quorum(age + received.elapsed());
        Some(leader)
    }

    /// Responds to a poll by a member that has applied the log up to `last`. Waits briefly for a newer entry. Returns
    /// `None` if this node is no better off, or has another log.
    pub(in crate::raft) async fn applied_after(&self, member: u64, last: LogId) -> Option<Vec<u8>> {
        let mut applied = self.view.watch_applied();
        let newer = async { applied.wait_for(|it| *it > Some(last.index)).await.is_ok() };
        let _ = timeout(self.timers.heartbeat() / 2, newer).await;
        let applied = self.view.applied().filter(|it| *it >= last.index && !self.cannot_write())?;
        let (purged, _, entries) = self.store()?.entries_from(last.index);
        let is_purged = purged.is_some_and(|id| id.index > last.index);
        if !is_purged && purged != Some(last) && entries.first()?.log_id != last {
            return None;
        }
        self.memory_followers.record_poll(member, last.index, applied);

        let new = entries.iter().filter(|it| (last.index + 1..=applied).contains(&it.log_id.index));
        let entries = (!is_purged).then(|| new.map(Wire::to_v1).collect());
        let update = Update { leader: self.leader(), quorum_age: self.quorum_age(), entries };
        postcard::to_vec(&update).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn member_follows_while_it_is_up_to_date_or_catching_up() {
        let followers = MemoryFollowers::default();
        assert_eq!(followers.time_since_progress(2), None);

        // One poll per second: the member's index, the newest index, and the expected seconds without progress.
        let polls =
            [(5, 5, 0), (5, 5, 0), (6, 9, 0), (8, 12, 0), (8, 12, 1), (8, 13, 2), (13, 13, 0)];
        for (applied, newest, seconds) in polls {
            followers.record_poll(2, applied, newest);
            let expected = Some(Duration::from_secs(seconds));
            assert_eq!(followers.time_since_progress(2), expected, "{applied} of {newest}");
            tokio::time::advance(Duration::from_secs(1)).await;
        }
    }
}
