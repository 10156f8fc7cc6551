//! Keeps the node from serving outdated state unnoticed. It waits for current state at startup, and marks answers as
//! stale while there is no quorum.

use gslb_api::PendingChange;
use gslb_consensus::raft::Cluster;
use gslb_state::State;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use crate::config::WhenStale;
use crate::context::Context;
use crate::fallback::Fallback;
use crate::geoip::Geoip;
use crate::geoip::startup::wait_for_rollout;
use gslb_clock as clock;
use gslb_data_path::answer::Staleness;
use gslb_serve::Publication;

/// How long a node with stored state waits for a sign of a leader before it answers from that state.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the node waits while other members report a leader. It outlasts a cached address of this node.
const CATCH_UP_MAX: Duration = Duration::from_secs(45);
/// Delay before a failed request to the leader is retried.
const RETRY_DELAY: Duration = Duration::from_millis(10);
/// Interval at which the time since the last contact with a quorum is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until the node can answer queries. It needs a state, and tries for a limited time to catch up with the
/// cluster.
pub(crate) async fn wait_for_state(context: &Context, geoip: &Geoip, fallback: &Fallback) {
    let (cluster, mut served) = (&context.cluster, context.served.clone());
    let has_state = |state: &Arc<State>| state.config_index > 0 || !state.nodes.is_empty();
    let mut states = cluster.watch();
    if !has_state(&states.borrow()) {
        tracing::info!("no data yet: DNS stays closed until this node has joined the cluster");
    }
    if states.wait_for(has_state).await.is_err() {
        return std::future::pending().await;
    }
    catch_up(cluster).await;
    let applied = cluster.state().revision();
    wait_for_rollout(geoip, fallback).await;
    let mut pending = context.pending.clone();
    // If building a change has crashed this node, do not wait for that change. Answer from the last working state, if
    // there is one.
    let has_fallback = |pending: &PendingChange| {
        !pending.failed.is_empty()
            && pending.traffic_served >= applied
            && context.served().index > 0
    };
    tokio::select! {
        true = async { served.wait_for(|served| *served >= applied).await.is_ok() } => {}
        true = async { pending.wait_for(has_fallback).await.is_ok() } => {}
        else => std::future::pending().await,
    }
}

/// Waits for a limited time for the entries that were committed while the node was down.
pub async fn catch_up(cluster: &Cluster) {
    // After a failover without a quorum, the committed state may still exclude the region that took over.
    let has_unsettled_failover =
        || cluster.served_state().awaiting_failback != cluster.state().awaiting_failback;
    let started = Instant::now();
    let current = async {
        if cluster.is_observer() {
            return cluster.wait_until_fed().await;
        }
        // A read alone is not enough: if the leader cannot reach this node, it would miss the next change.
        while cluster.status().quorum_age_ms.is_none()
            || cluster.linearizable().await.is_err()
            || (has_unsettled_failover() && started.elapsed() < CATCH_UP_TIMEOUT)
        {
            sleep(RETRY_DELAY).await;
        }
    };
    let while_others_have_leader = async {
        while cluster.hears_of_leader(CATCH_UP_TIMEOUT).await {
            sleep(POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        () = current => return,
        _ = timeout(CATCH_UP_MAX, while_others_have_leader) => {}
    }
    // Other members are reachable, and the stored state would send clients back to a region that they have left.
    let extension = async {
        while cluster.has_adopted_failovers() && cluster.linearizable().await.is_err() {
            sleep(RETRY_DELAY).await;
        }
    };
    let _ = timeout(cluster.timers().quorum_timeout() / 2, extension).await;
    if !cluster.hears_leader() {
        tracing::warn!("no contact with a leader: using the stored state");
    }
}

/// Marks answers as stale, or refuses queries, while the node has had no quorum for longer than `after`. Also sets
/// `lost` while the node's own probe results may affect its answers. `when_stale` selects which of these actions apply.
///
/// A node that has not reached a quorum since startup uses `CATCH_UP_TIMEOUT` instead of `after`, because its stored
/// state may be old.
pub async fn mark_stale(
    cluster: Cluster,
    publication: Arc<Publication>,
    after: Duration,
    when_stale: WhenStale,
    lost: watch::Sender<bool>,
) {
    let started = Instant::now();
    let mut ticks = clock::ticks(POLL_INTERVAL);
    let mut states = cluster.watch();
    let own_probes_after = match when_stale {
        WhenStale::Subtract => Some(after),
        WhenStale::Failover => Some(cluster.timers().quorum_timeout()),
        WhenStale::Serve | WhenStale::Servfail => None,
    };
    let (mut is_stale, mut is_lost) = (false, false);
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            // A new state means contact with the cluster, so check at once whether this node still counts as cut off.
            changed = states.changed(), if is_stale || is_lost => if changed.is_err() { return },
        }
        let status = cluster.status();
        let age = status.quorum_age_ms.map(Duration::from_millis);
        let is_cut_off =
            |after| age.map_or_else(|| started.elapsed() > CATCH_UP_TIMEOUT, |age| age > after);
        is_lost = own_probes_after.is_some_and(is_cut_off)
            || (when_stale == WhenStale::Failover && status.is_stalled);
        is_stale = is_cut_off(after);
        let stale = match when_stale {
            _ if !is_stale => Staleness::Fresh,
            WhenStale::Serve | WhenStale::Subtract | WhenStale::Failover => Staleness::Marked,
            WhenStale::Servfail => Staleness::Refused,
        };
        lost.send_if_modified(|shown| std::mem::replace(shown, is_lost) != is_lost);
        cluster.serving_reporter().set_servfail(stale == Staleness::Refused);
        if stale == publication.staleness() {
            continue;
        }
        publication.set_stale(stale);
        match stale {
            Staleness::Fresh => tracing::info!("connected to the quorum"),
            Staleness::Marked => {
                tracing::warn!("cut off from the quorum: using the last committed state");
            }
            Staleness::Refused => tracing::warn!("cut off from the quorum: answering SERVFAIL"),
        }
    }
}
