//! The background tasks for emergency changes. On a member, they sleep while no change is held or in effect.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::time::{Instant, sleep, sleep_until};

use crate::raft::changes::propose::Origin;
use crate::raft::core::Core;
use crate::raft::observer::ObserverPart;
use crate::raft::status::Role;
use gslb_state::emergency::{CommitEmergency, EmergencyId};
use gslb_state::{Command, Reply};

/// Interval at which expiries, offers and commits are checked.
const TICK: Duration = Duration::from_millis(200);

/// Delay before an offer is repeated to a node that was not reached, and before a failed commit is retried.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Interval at which an offer is repeated to a node that has taken it. That node may have lost its file since.
const REPEAT_INTERVAL: Duration = Duration::from_secs(10);

/// Interval at which an observer without a quorum polls for changes.
const POLL_INTERVAL: Duration = Duration::from_millis(400);

const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs the tasks until the node shuts down.
pub(in crate::raft) async fn run(core: Arc<Core>) {
    let exchange = async {
        match &core.observer {
            Some(observer) => core.poll_without_quorum(observer).await,
            None => tokio::select! {
                biased;
                () = core.repeat_offers() => {}
                () = core.commit_as_leader() => {}
            },
        }
    };
    tokio::select! {
        biased;
        () = core.closed() => {}
        () = core.maintain_store() => {}
        () = exchange => {}
    }
}

/// The last offer to one node.
struct LastOffer {
    changes: Vec<EmergencyId>,
    /// The time of the next offer if the changes stay the same. `None` while the offer is in progress.
    repeat_at: Option<Instant>,
}

impl Core {
    /// Waits until the held changes are replaced or, unless the store is idle, for one tick.
    async fn next_emergency_tick(&self) {
        let mut held = self.emergency.store.watch();
        let is_idle = self.emergency.store.is_idle();
        tokio::select! {
            biased;
            _ = held.changed() => {}
            () = sleep(TICK), if !is_idle => {}
        }
    }

    async fn maintain_store(&self) {
        let mut states = self.view.watch_state();
        loop {
            let committed_tick = async {
                if states.wait_for(|state| state.next_local_expiry().is_some()).await.is_err() {
                    pending::<()>().await;
                }
                sleep(TICK).await;
            };
            tokio::select! {
                biased;
                () = self.next_emergency_tick() => {}
                () = committed_tick => {}
            }
            // An observer cannot have a change committed. With a quorum, it keeps only the changes that a member offers.
            let keeps_unsettled =
                self.observer.is_none() || !self.has_recent_quorum(self.timers.quorum_timeout());
            let state = self.view.state();
            let is_needed = |id| keeps_unsettled && state.emergencies.outcome(id).is_none();
            self.emergency.store.maintain(&state, self.estimated_time_ms(), is_needed);
            self.emergency.store.save().await;
        }
    }

    /// Offers the unsettled changes to every other member and observer. A node that does not respond delays no other.
    async fn repeat_offers(&self) {
        let mut last_offers: BTreeMap<u64, LastOffer> = BTreeMap::new();
        let mut calls = FuturesUnordered::new();
        loop {
            let view = self.emergency_view();
            let ids: Vec<EmergencyId> = view.changes.iter().map(|it| it.change.id).collect();
            // Observers do not know the witnesses, and would refuse their offers.
            let observers = view.state.observers.keys().filter(|_| !self.identity.witness);
            let nodes = view.state.nodes.keys().chain(observers).copied();
            for to in nodes.filter(|id| *id != self.identity.node_id && !ids.is_empty()) {
                let is_due = last_offers.get(&to).is_none_or(|last| {
                    let is_news = ids.iter().any(|id| last.changes.binary_search(id).is_err());
                    last.repeat_at.is_some_and(|at| is_news || at <= Instant::now())
                });
                if is_due {
                    last_offers.insert(to, LastOffer { changes: ids.clone(), repeat_at: None });
                    calls.push(async move { (to, self.send_offer(to, None).await) });
                }
            }
            // Release the state, because the wait can last for months.
            drop(view);
            tokio::select! {
                biased;
                Some((to, result)) = calls.next() => {
                    let delay = if result.is_ok() { REPEAT_INTERVAL } else { RETRY_DELAY };
                    let repeat_at = Some(Instant::now() + delay);
                    last_offers.entry(to).and_modify(|last| last.repeat_at = repeat_at);
                }
                () = self.next_emergency_tick() => {}
            }
        }
    }

    /// Commits the unsettled changes in the order of their IDs, while this node is the leader of a quorum.
    async fn commit_as_leader(self: &Arc<Self>) {
        loop {
            let oldest = self.emergency_view().changes.first().map(|it| Arc::clone(&it.change));
            let leads = self.status.borrow().role == Role::Leader;
            let can_commit = leads && self.has_recent_quorum(self.timers.election());
            let Some(change) = oldest.filter(|_| can_commit) else {
                self.next_emergency_tick().await;
                continue;
            };
            let id = change.id;
            let commit = CommitEmergency { change: Box::new(Arc::unwrap_or_clone(change)) };
            let (command, origin) = (Command::CommitEmergency(commit), Origin::new("leader"));
            match self.propose_automatic(command, origin, COMMIT_TIMEOUT).await {
                Ok(Reply::Done { .. }) => tracing::info!(%id, "committed an emergency change"),
                Ok(Reply::Refused { message: reason, .. }) | Err(reason) => {
                    tracing::warn!(%id, reason, "cannot commit an emergency change; retrying");
                    sleep(RETRY_DELAY).await;
                }
            }
        }
    }

    /// Polls all upstream nodes and members while this observer has no quorum. The feed is not used, because an observer
    /// without a quorum keeps leaving its upstream node to look for a better one.
    async fn poll_without_quorum(&self, observer: &ObserverPart) {
        let mut polling: BTreeSet<String> = BTreeSet::new();
        let mut calls = FuturesUnordered::new();
        let mut next_round = Instant::now();
        loop {
            next_round = (next_round + POLL_INTERVAL).max(Instant::now());
            loop {
                tokio::select! {
                    biased;
                    Some(upstream) = calls.next() => {
                        polling.remove::<String>(&upstream);
                    }
                    () = sleep_until(next_round) => break,
                }
            }
            if self.has_recent_quorum(self.timers.quorum_timeout()) {
                continue;
            }
            let members = observer.dialer.member_addresses(&self.identity, &self.view.state());
            for upstream in observer.upstreams.iter().cloned().chain(members) {
                if polling.insert(upstream.clone()) {
                    calls.push(async move {
                        if let Err(reason) = self.poll_upstream(&observer.dialer, &upstream).await {
                            tracing::debug!(upstream, reason, "cannot poll for emergency changes");
                        }
                        upstream
                    });
                }
            }
        }
    }
}
