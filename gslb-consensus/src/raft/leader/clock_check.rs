//! The leader reads the other voters' clocks, and transfers leadership if its own clock is skewed. Other nodes read the
//! clocks occasionally, to learn the voters' time ([`WallClock::voters_ms`](super::wall_clock::WallClock::voters_ms)).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use openraft::ServerState;
use reqwest::{Method, StatusCode};
use tokio::time::{Instant, sleep};

use super::cluster_time::ClockStatus;
use super::membership_steps::{Liveness, has_caught_up, may_lead};
use super::wall_clock::has_jumped;
use crate::raft::core::{Core, Metrics};
use crate::raft::transport::client::Lane;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Interval at which a follower rereads the voters' clocks while those clocks agree. Its signatures can stay invalid
/// for this long after the clocks have been corrected.
const FOLLOWER_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Delay before a leader with a skewed clock repeats its error log or a failed leadership transfer.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// Runs the clock checks until the node shuts down. The checks are infrequent while another node is the leader.
pub(crate) async fn run(core: Arc<Core>) {
    let mut status = core.status.subscribe();
    let (mut last_logged, mut last_transfer): (Option<Instant>, Option<Instant>) = (None, None);
    let (mut last_read, mut interval) = (None, CHECK_INTERVAL);
    let due = |last: Option<Instant>| last.is_none_or(|at| at.elapsed() >= RETRY_INTERVAL);
    while !*core.closing.borrow() {
        status.mark_unchanged();
        match core.metrics().filter(|metrics| metrics.state == ServerState::Leader) {
            Some(metrics) => {
                let guard = core.time.reading_lock.lock().await;
                let clock_status = core.read_clocks(&metrics).await;
                drop(guard);
                core.refresh_status();
                if let ClockStatus::Skewed(nearest) = clock_status {
                    if due(last_logged) {
                        last_logged = Some(Instant::now());
                        core.log_clock_skew();
                    }
                    if due(last_transfer) && core.transfer_to_median_clock(nearest).await {
                        last_transfer = Some(Instant::now());
                    }
                }
                tokio::select! {
                    () = core.sleep_unless_closed(CHECK_INTERVAL) => {}
                    () = core.time.clock.wait_for_reading_request() => {}
                }
            }
            None => {
                (last_logged, last_transfer) = (None, None);
                if last_read.is_none_or(|at: Instant| at.elapsed() >= interval)
                    && let Some(metrics) = core.metrics()
                {
                    let clock_status = core.read_clocks(&metrics).await;
                    last_read = (clock_status != ClockStatus::Unknown).then(Instant::now);
                    interval = if matches!(clock_status, ClockStatus::Agrees(..)) {
                        FOLLOWER_CHECK_INTERVAL
                    } else {
                        CHECK_INTERVAL
                    };
                }
                core.time.reset();
                core.refresh_status();
                tokio::select! {
                    _ = status.changed() => {}
                    () = core.closed() => {}
                    () = core.time.clock.wait_for_reading_request() => last_read = None,
                    () = sleep(interval) => {}
                }
            }
        }
    }
}

impl Core {
    /// Returns this node's estimate of cluster time in ms, which also advances without a leader.
    pub(in crate::raft) fn estimated_time_ms(&self) -> u64 {
        self.time.estimate(self.view.state().time_ms, Instant::now())
    }

    /// Returns the timestamp for a command that this node is about to propose as leader.
    pub(in crate::raft) async fn stamp(&self) -> u64 {
        if !self.time.is_settled(Instant::now()) {
            let _guard = self.time.reading_lock.lock().await;
            if let Some(metrics) = self.metrics()
                && !self.time.is_settled(Instant::now())
            {
                self.read_clocks(&metrics).await;
            }
        }
        let cluster_ms = self.view.state().time_ms;
        self.time.observe_cluster_time(cluster_ms, Instant::now());
        self.time.stamp(cluster_ms, Instant::now())
    }

    /// Reads the other voters' clocks concurrently, and evaluates this node's clock against them.
    async fn read_clocks(&self, metrics: &Metrics) -> ClockStatus {
        let voters: BTreeSet<u64> = metrics.membership_config.voter_ids().collect();
        let others = voters.iter().filter(|id| **id != metrics.id);
        join_all(others.map(|id| self.read_clock(*id))).await;
        self.time.set_lead(self.view.state().clock_lead_ms);
        self.time.evaluate(metrics.id, &voters, Instant::now())
    }

    /// Reads and records another node's clock, compensating for half the RTT.
    async fn read_clock(&self, id: u64) {
        let sent_at = Instant::now();
        let (own_ms, within) = (self.time.clock.ms(), self.timers.clock_read_timeout());
        let answer = self
            .messenger
            .call(Lane::Urgent, Method::GET, "/cluster/v1/clock", id, "", within)
            .await;
        let Ok((StatusCode::OK, body)) = answer else { return };
        // Discard the response if the local clock jumped during the request. The machine may have been suspended, which
        // would make the reading stale.
        if has_jumped(own_ms, sent_at.elapsed(), self.time.clock.ms()) {
            return;
        }
        let half_rtt = i64::try_from(sent_at.elapsed().as_millis() / 2);
        if let (Ok(theirs), Ok(half)) = (String::from_utf8_lossy(&body).parse::<i64>(), half_rtt) {
            self.time.record_reading(id, theirs.saturating_add(half), Instant::now());
        }
    }

    fn log_clock_skew(&self) {
        let apart_s = self.time.skew_s().get(&self.identity.node_id).copied().unwrap_or(0);
        tracing::error!(
            apart_s,
            "this node's clock differs from the other voters' clocks, which the cluster uses instead. Correct the \
             clock (chronyc tracking, timedatectl)"
        );
    }

    /// Transfers leadership to the node with the median clock, if that node is eligible. Returns whether a transfer was
    /// requested.
    async fn transfer_to_median_clock(&self, nearest: Option<u64>) -> bool {
        // A new leader needs some time to learn which nodes are alive.
        let (Some(next_leader), Some(raft), Some(metrics)) = (nearest, self.raft(), self.metrics())
        else {
            return false;
        };
        let sight = Liveness { alive: self.alive(&metrics), ..Liveness::default() };
        // A leader with less disk space would hand the leadership back.
        let own_level = self.space.borrow().level;
        let can_lead = may_lead(&self.view.state(), &sight, metrics.id, next_leader)
            && has_caught_up(next_leader, &metrics)
            && self.query_space_level(next_leader).await.is_some_and(|level| level <= own_level);
        if can_lead && let Err(error) = raft.trigger().transfer_leader(next_leader).await {
            tracing::warn!(%error, "leadership was not transferred");
        }
        can_lead
    }
}
