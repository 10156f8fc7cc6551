//! The methods through which the daemon makes and reads emergency changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join, join_all};
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

use super::Deliveries;
use super::exchange::{CALL_TIMEOUT, OfferReply, SERVING_TIMEOUT};
use super::unconfirmed::with_settings_of;
use crate::emergency::{
    Delivery, EmergencyError, EmergencyPlan, EmergencyReceipt, HeldChanges, NodeDelivery,
    ServingReporter,
};
use crate::raft::changes::propose::Origin;
use crate::raft::cluster::Cluster;
use crate::raft::core::Core;
use gslb_state::emergency::{EmergencyChange, EmergencyId, EmergencyView, RequestTag, Submission};
use gslb_state::{Envelope, Proposal, RefusalCode, Reply, ServedState, State, Subject};

/// How long a node waits for the leader to confirm a quorum.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);

/// Number of ordinary requests that a node remembers, so that a failed attempt does not conflict with the emergency
/// change that replaces it.
const RECENT_REQUESTS_MAX: usize = 32;

#[derive(Clone, Debug)]
pub struct EmergencyRequest {
    /// The ordinary proposal, built against the effective state.
    pub proposal: Proposal,
    pub origin: Origin,
    /// All verdicts of this node's own probes: `true` for up.
    pub own_verdicts: BTreeMap<Subject, bool>,
}

impl Cluster {
    /// Returns the effective state together with the uncommitted emergency changes.
    pub fn emergency_view(&self) -> Arc<EmergencyView> {
        self.core.emergency_view()
    }

    /// Returns the state from which the node answers.
    pub fn served_state(&self) -> ServedState {
        self.emergency_view().served.clone()
    }

    pub fn watch_emergencies(&self) -> watch::Receiver<Arc<HeldChanges>> {
        self.core.emergency.store.watch()
    }

    pub fn serving_reporter(&self) -> ServingReporter {
        self.core.emergency.reporter.clone()
    }

    /// Describes a failure to write the emergency changes, or a damaged file that was set aside.
    pub fn emergency_file_error(&self) -> Option<String> {
        self.core.emergency.store.file_error()
    }

    /// Returns whether the leader confirms a quorum now. Unlike the status, this notices a loss at once.
    pub async fn confirms_quorum(&self) -> bool {
        matches!(timeout(QUORUM_TIMEOUT, self.linearizable()).await, Ok(Ok(_)))
    }

    /// Runs the checks of [`Self::submit_emergency`], and stores nothing.
    pub fn plan_emergency(
        &self,
        request: &EmergencyRequest,
    ) -> Result<EmergencyPlan, EmergencyError> {
        self.core.plan_emergency(request)
    }

    /// Checks and stores an emergency change, and passes it to every node within reach. A retry with the same origin
    /// returns the same change. If there is a quorum, the leader commits the change at once.
    pub async fn submit_emergency(
        &self,
        request: EmergencyRequest,
    ) -> Result<EmergencyReceipt, EmergencyError> {
        let core = Arc::clone(&self.core);
        let submitted = self.core.runtime.spawn(async move {
            let store = &core.emergency.store;
            let plan = store.add_own(core.estimated_time_ms(), || core.plan_emergency(&request))?;
            log_accepted(&plan.change);
            let (is_saved, nodes) = join(store.save(), core.deliver(plan.change.id)).await;
            let is_stored = is_saved || nodes.iter().any(|it| it.is_stored);
            Ok(EmergencyReceipt { plan, nodes, is_stored })
        });
        submitted.await.unwrap_or_else(|error| Err(EmergencyError::Storage(error.to_string())))
    }

    /// Offers a change again, and returns the nodes that serve it now. Returns `None` on an observer, and for a change
    /// that this node neither holds nor has seen settled.
    pub async fn emergency_delivery(&self, id: EmergencyId) -> Option<Vec<NodeDelivery>> {
        let view = self.emergency_view();
        let is_known = view.pending(id).is_some() || view.state.emergencies.outcome(id).is_some();
        if !is_known || self.is_observer() {
            return None;
        }
        let core = Arc::clone(&self.core);
        self.core.runtime.spawn(async move { core.deliver(id).await }).await.ok()
    }
}

fn log_accepted(change: &EmergencyChange) {
    let EmergencyChange { id, author, .. } = change;
    tracing::warn!(%id, author, change = change.summary(), "accepted an emergency change");
}

impl Core {
    /// Remembers an ordinary request that this node is about to propose.
    pub(in crate::raft) fn note_request(&self, proposal: &Proposal, origin: &Origin) {
        if proposal.command.moves_traffic() {
            let mut recent = self.emergency.recent_requests.lock();
            if recent.len() >= RECENT_REQUESTS_MAX {
                recent.pop_front();
            }
            recent.push_back(RequestTag::new(origin.client, origin.seq));
        }
    }

    fn plan_emergency(&self, request: &EmergencyRequest) -> Result<EmergencyPlan, EmergencyError> {
        let (held, committed) = (self.emergency.store.held(), self.view.state());
        if self.observer.is_some() {
            let members = committed.nodes.values().map(|record| record.api.clone()).collect();
            return Err(EmergencyError::Observer { members });
        }
        let now_ms = self.estimated_time_ms();
        let view_of = |state: &Arc<State>, added: Option<&Arc<EmergencyChange>>| {
            EmergencyView::new(state, held.iter().chain(added), now_ms)
                .with_local(&held.failovers, &held.local)
        };
        let view = view_of(&committed, None);
        let (origin, before) = (&request.origin, view.served.clone());
        let tag = RequestTag::new(origin.client, origin.seq);
        if let Some(change) = held.iter().find(|it| it.request == tag && it.author == origin.actor)
        {
            return Ok(EmergencyPlan { change: Arc::clone(change), after: view.served, before });
        }
        let unconfirmed = self.unconfirmed_changes();
        let mut recent = Vec::from(self.emergency.recent_requests.lock().clone());
        let newest = unconfirmed.iter().rev().take(RECENT_REQUESTS_MAX);
        recent.extend(newest.map(|change| RequestTag::new(change.client, change.seq)));
        let envelope = Envelope { stamp_ms: now_ms, ..origin.clone().envelope(&request.proposal) };
        let submission = Submission {
            envelope: &envelope,
            node: self.identity.node_id,
            node_name: &self.identity.name,
            own_verdicts: &request.own_verdicts,
            recent_requests: &recent,
        };
        let accepted = match view.accept(submission) {
            // A clear must also be able to reverse an unconfirmed change.
            Err(Reply::Refused { code: RefusalCode::NotFound, .. }) => {
                let assumed = with_settings_of(&committed, &unconfirmed);
                view_of(&assumed, None).accept(submission)
            }
            other => other,
        };
        let change = Arc::new(accepted.map_err(EmergencyError::Refused)?);
        let after = view_of(&committed, Some(&change)).served;
        Ok(EmergencyPlan { change, before, after })
    }

    /// Offers the unsettled changes to all nodes that answer queries, and returns their reports on one change.
    async fn deliver(&self, change: EmergencyId) -> Vec<NodeDelivery> {
        let state = self.view.state();
        let members = state.serving_members().map(|(id, record)| (id, record.name.clone()));
        let observers = state.observers.iter().map(|(id, record)| (*id, record.name.clone()));
        let nodes: Vec<(u64, String)> = members.chain(observers).collect();
        let deliver = |(id, name): (u64, String)| async move {
            let (delivery, is_stored) = self.deliver_to(id, change).await;
            NodeDelivery { id, name, delivery, is_stored }
        };
        join_all(nodes.into_iter().map(deliver)).await
    }

    /// Returns the progress of a change on a node, and whether that node has reported storing it.
    async fn deliver_to(&self, node: u64, change: EmergencyId) -> (Delivery, bool) {
        if node == self.identity.node_id {
            return (self.emergency.reporter.wait_for(change, SERVING_TIMEOUT).await, false);
        }
        let deadline = Instant::now() + CALL_TIMEOUT;
        let mut polls = self.emergency.polled.subscribe();
        // Count only a report that arrives from now on, because the observer may have died since its last poll.
        self.emergency.polled.send_modify(|polled| drop(polled.remove(&node)));
        let reason = match self.send_offer(node, Some(change)).await {
            Ok(OfferReply { delivery: Some(it), is_unsaved, .. }) => return (it, !is_unsaved),
            Ok(_) => "its reply has no report".to_owned(),
            Err(reason) => reason,
        };
        if !self.view.state().observers.contains_key(&node) {
            return (Delivery::Unreachable(reason), false);
        }
        // An observer that accepts no connections fetches the change by itself.
        let report = |polled: &BTreeMap<u64, Deliveries>| polled.get(&node)?.get(&change).cloned();
        let reported = async { report(&*polls.wait_for(|it| report(it).is_some()).await.ok()?) };
        let reported = timeout_at(deadline, reported).await.ok().flatten();
        (reported.unwrap_or(Delivery::Unreachable(reason)), false)
    }
}
