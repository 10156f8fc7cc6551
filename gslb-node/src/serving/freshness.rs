//! How current the node's answers are: the wait at the start, and the mark on answers later.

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

/// How long a node that has state waits for the others before it answers by what it has.
const CATCH_UP: Duration = Duration::from_secs(2);
/// How long after a leader could not be asked it is asked again.
const ASK_AGAIN: Duration = Duration::from_millis(10);
/// How often the age of the quorum is looked at.
const LOOK: Duration = Duration::from_millis(500);

/// Waits until there is something to answer by: state at all, then what the others know, for a while.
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
    // The end of the node's own log says nothing about what was agreed while it was away: only the leader knows.
    let current = async {
        if cluster.is_observer() {
            return cluster.is_fed().await;
        }
        while cluster.linearizable().await.is_err() {
            sleep(ASK_AGAIN).await;
        }
    };
    if timeout(CATCH_UP, current).await.is_err() {
        tracing::warn!("no contact with other nodes: using the stored state");
    }
    let applied = cluster.state().revision();
    wait_for_rollout(geoip, fallback).await;
    let mut pending = context.pending.clone();
    // A node that has given up a change answers by the last state that worked, if it has one.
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

/// Marks answers as stale, or has them refused, while the node has been without a quorum for longer than
/// `after`; `lost` is told whether all that its own probes say may count, if they ever do.
///
/// A node that has not heard of a quorum since it started counts as cut off since then, but marks at
/// once: what it has may be old already.
pub(crate) async fn mark_stale(
    cluster: Cluster,
    publication: Arc<Publication>,
    after: Duration,
    then: WhenStale,
    lost: watch::Sender<bool>,
) {
    let started = Instant::now();
    let mut ticks = clock::ticks(LOOK);
    let mut states = cluster.watch();
    let counts_after = match then {
        WhenStale::Subtract => Some(after),
        WhenStale::Failover => Some(cluster.timers().patience()),
        WhenStale::Serve | WhenStale::Servfail => None,
    };
    let (mut is_stale, mut is_lost) = (false, false);
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            // Word of the others: from now on what they agreed on counts alone.
            changed = states.changed(), if is_stale || is_lost => if changed.is_err() { return },
        }
        let age = cluster.status().quorum_age_ms.map(Duration::from_millis);
        let is_without =
            |after| age.map_or_else(|| started.elapsed() > CATCH_UP, |age| age > after);
        is_lost = counts_after.is_some_and(is_without);
        is_stale = is_without(after);
        let stale = match then {
            _ if !is_stale => Staleness::Fresh,
            WhenStale::Serve | WhenStale::Subtract | WhenStale::Failover => Staleness::Marked,
            WhenStale::Servfail => Staleness::Refused,
        };
        lost.send_if_modified(|shown| std::mem::replace(shown, is_lost) != is_lost);
        if stale == publication.staleness() {
            continue;
        }
        publication.set_stale(stale);
        match stale {
            Staleness::Fresh => tracing::info!("connected to the quorum"),
            Staleness::Marked => {
                tracing::warn!("cut off from the quorum: using the last agreed state");
            }
            Staleness::Refused => tracing::warn!("cut off from the quorum: answering SERVFAIL"),
        }
    }
}
