//! Makes a leader step down if its heartbeats arrive but its log entries do not, as behind an MTU black hole.
//!
//! Raft alone would keep such a leader for ever, although the other voters could commit changes without it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use openraft::ServerState;
use reqwest::StatusCode;
use tokio::time::Instant;

use super::membership_steps::has_majority;
use crate::raft::core::{Core, Metrics};

pub(in crate::raft) const PATH: &str = "/cluster/v1/log-silence";

/// The longest timeout after repeated step-downs. If every link is affected, a new leader does not help.
const TIMEOUT_MAX: Duration = Duration::from_secs(120);

/// The time without a step-down after which the timeout returns to its first value.
const BACKOFF_RESET: Duration = Duration::from_secs(600);

/// The time for which a leader tolerates a stalled log. It doubles with each step-down.
struct Backoff {
    first: Duration,
    /// The time of the last step-down, and the timeout after it.
    last: Option<(Instant, Duration)>,
}

impl Backoff {
    fn timeout(&self) -> Duration {
        let recent = self.last.filter(|(at, _)| at.elapsed() <= BACKOFF_RESET);
        recent.map_or(self.first, |(_, timeout)| timeout)
    }

    fn record_step_down(&mut self) {
        self.last = Some((Instant::now(), (self.timeout() * 2).min(TIMEOUT_MAX)));
    }
}

/// Watches the commit index until the node shuts down.
pub(in crate::raft) async fn run(core: Arc<Core>) {
    let mut backoff = Backoff { first: core.timers.election() * 2, last: None };
    let (mut watched, mut since) = (None, Instant::now());
    while !*core.closing.borrow() {
        core.sleep_unless_closed(core.timers.election() / 2).await;
        core.inbox.expire();
        let timeout = backoff.timeout();
        let metrics = core.metrics();
        let pending = metrics.as_ref().and_then(first_pending);
        // While the heartbeats fail too, nothing suggests that another leader would do better.
        if pending != watched || core.lacks_contact_for(core.timers.election()) {
            (watched, since) = (pending, Instant::now());
        }
        if let Some(metrics) = metrics.filter(|_| pending.is_some() && since.elapsed() >= timeout)
            && let Some(successor) = core.successor_among_unreached(&metrics, timeout).await
        {
            core.yield_leadership(successor).await;
            backoff.record_step_down();
        }
    }
}

/// Returns the term and the index of a leader's first uncommitted entry.
fn first_pending(metrics: &Metrics) -> Option<(u64, u64)> {
    let next = metrics.local_committed.map_or(0, |id| id.index + 1);
    let is_pending = metrics.state == ServerState::Leader && metrics.last_log_index >= Some(next);
    is_pending.then_some((metrics.current_term, next))
}

impl Core {
    /// Returns a successor if a majority of the voters responds, but has received no log data for `timeout`.
    async fn successor_among_unreached(&self, metrics: &Metrics, timeout: Duration) -> Option<u64> {
        let query = async |id: u64| {
            let (StatusCode::OK, body) = self.query_member(id, PATH).await? else { return None };
            let silence: Option<Duration> = postcard::from_bytes(&body).ok()?;
            silence.is_none_or(|silence| silence >= timeout).then_some(id)
        };
        let others = metrics.membership_config.voter_ids().filter(|id| *id != metrics.id);
        let responses = join_all(Vec::from_iter(others).into_iter().map(query)).await;
        let unreached: BTreeSet<u64> = responses.into_iter().flatten().collect();
        let configs = metrics.membership_config.membership().get_joint_config();
        let can_elect = configs.iter().all(|voters| has_majority(voters, &unreached));
        unreached.first().copied().filter(|_| can_elect)
    }

    /// Stops the heartbeats and stays out of the next election. `successor` lacks the pending entries and refuses the
    /// transfer, so any voter may win.
    async fn yield_leadership(&self, successor: u64) {
        let Some(raft) = self.raft() else { return };
        tracing::warn!(
            "stepping down: heartbeats reach the other voters, but log entries do not; check the MTU of the links"
        );
        raft.runtime_config().elect(false);
        let _ = raft.trigger().transfer_leader(successor).await;
        tokio::select! {
            () = self.wait_for_new_leader(self.identity.node_id) => {}
            () = self.sleep_unless_closed(self.timers.quorum_timeout()) => {}
        }
        raft.runtime_config().elect(true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn timeout_doubles_up_to_a_limit_and_resets_after_a_calm_period() {
        let mut backoff = Backoff { first: Duration::from_secs(20), last: None };
        for seconds in [20, 40, 80, 120, 120] {
            assert_eq!(backoff.timeout().as_secs(), seconds);
            backoff.record_step_down();
        }
        tokio::time::advance(BACKOFF_RESET).await;
        assert_eq!(backoff.timeout(), TIMEOUT_MAX);
        tokio::time::advance(Duration::from_millis(1)).await;
        assert_eq!(backoff.timeout(), backoff.first);
    }
}
