//! The leader reconciles Raft's membership with the nodes in the committed state.
//!
//! The leader takes one step at a time (see `membership_steps`). A step takes effect only if the membership is
//! unchanged since the step was planned. A second leader or a repeated attempt therefore cannot add a node twice or
//! overtake another change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::{ChangeMembers, Instant as _, Precondition, ServerState};
use tokio::time::{Instant, timeout};

use super::autopilot::Autopilot;
use super::membership_steps::{Liveness, Step, has_caught_up, steps};
use super::transfer_target::TransferReason;
use crate::raft::core::{Core, Metrics};
use crate::raft::types::{Dial, Raft};
use gslb_state::Command;
use gslb_state::command::RemoveNode;

/// Timeout for committing one membership step, after which the leader plans again.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// Interval at which the leader checks for pending steps. A change of the state or the status triggers a check
/// immediately.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The interval while a leading witness waits for another voter to catch up.
const WITNESS_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Reconciles the Raft membership until the node shuts down. The task is idle while another node is the leader.
pub(crate) async fn run(core: Arc<Core>) {
    let mut state = core.view.watch_state();
    let mut status = core.status.subscribe();
    let mut tracker = MemberTracker::default();
    while !*core.closing.borrow() {
        state.mark_unchanged();
        status.mark_unchanged();
        let mut interval = POLL_INTERVAL;
        match (core.metrics(), core.raft()) {
            (Some(metrics), Some(raft)) if metrics.state == ServerState::Leader => {
                let liveness = tracker.observe(&core, &metrics);
                let has_stepped = core.reconcile(&raft, &metrics, &liveness).await;
                if core.identity.witness && !has_stepped {
                    interval = WITNESS_POLL_INTERVAL;
                }
                tracker.autopilot.round(&core, &metrics, &liveness).await;
            }
            _ => tracker = MemberTracker::default(),
        }
        tokio::select! {
            () = tokio::time::sleep(interval) => {}
            _ = state.changed() => {}
            _ = status.changed() => {}
            () = core.closed() => {}
        }
    }
}

/// State that the leader keeps between membership checks. It is reset when leadership changes.
#[derive(Default)]
struct MemberTracker {
    /// The instant since which each learner has been continuously caught up.
    caught_up: BTreeMap<u64, Instant>,
    autopilot: Autopilot,
}

impl MemberTracker {
    fn observe(&mut self, core: &Core, metrics: &Metrics) -> Liveness {
        let alive = core.alive(metrics);
        let voters: BTreeSet<u64> = metrics.membership_config.voter_ids().collect();
        let learners = metrics.membership_config.nodes().map(|(id, _)| *id);
        let learners = learners.filter(|id| !voters.contains(id));
        let caught_up_now: BTreeSet<u64> =
            learners.filter(|id| alive.contains(id) && has_caught_up(*id, metrics)).collect();
        self.caught_up.retain(|id, _| caught_up_now.contains(id));
        for id in caught_up_now {
            self.caught_up.entry(id).or_insert_with(Instant::now);
        }
        let stable = self.caught_up.iter();
        let stable = stable.filter(|(_, since)| since.elapsed() >= core.timers.stable());
        Liveness { alive, stable: stable.map(|(id, _)| *id).collect() }
    }
}

impl Core {
    /// Returns the members that have recently responded to this leader, including the leader itself.
    pub(in crate::raft) fn alive(&self, metrics: &Metrics) -> BTreeSet<u64> {
        let heartbeats = metrics.heartbeat.iter().flatten();
        let max_age = self.timers.election() * 2;
        let heartbeats = heartbeats.filter(|(_, at)| at.is_some_and(|at| at.elapsed() < max_age));
        heartbeats.map(|(id, _)| *id).chain([metrics.id]).collect()
    }

    /// Tries the pending membership steps in order until one succeeds, so that an unreachable new node does not block
    /// the other steps. Returns whether a step succeeded.
    async fn reconcile(
        self: &Arc<Self>,
        raft: &Raft,
        metrics: &Metrics,
        liveness: &Liveness,
    ) -> bool {
        for step in steps(&self.view.state(), metrics, liveness) {
            let description = format!("{step:?}");
            let result = tokio::select! {
                result = timeout(STEP_TIMEOUT, self.execute_step(step, raft, metrics)) => {
                    result.unwrap_or_else(|_| Err("timed out".to_owned()))
                }
                () = self.closed() => return false,
            };
            match result {
                Ok(()) => {
                    tracing::info!(step = description, "the membership has changed");
                    return true;
                }
                Err(reason) => {
                    tracing::debug!(step = description, %reason, "the membership has not changed")
                }
            }
        }
        false
    }

    async fn execute_step(
        self: &Arc<Self>,
        step: Step,
        raft: &Raft,
        metrics: &Metrics,
    ) -> Result<(), String> {
        let (change, retain) = match step {
            Step::Add(id, address) => {
                let data_uuid = self.directory_to_add(id, &address).await?;
                let dial = Dial { raft: address, data_uuid };
                (ChangeMembers::AddNodes(BTreeMap::from([(id, dial)])), true)
            }
            Step::FinishChange => (ChangeMembers::AddVoterIds(BTreeSet::new()), true),
            Step::Promote(id) => (ChangeMembers::AddVoterIds(BTreeSet::from([id])), true),
            Step::Swap(from, to) => {
                let voters = metrics.membership_config.voter_ids().filter(|id| *id != from);
                (ChangeMembers::ReplaceAllVoters(voters.chain([to]).collect()), true)
            }
            Step::Demote(id) => (ChangeMembers::RemoveVoters(BTreeSet::from([id])), true),
            Step::RemoveVoter(id) => (ChangeMembers::RemoveVoters(BTreeSet::from([id])), false),
            Step::RemoveLearner(id) => (ChangeMembers::RemoveNodes(BTreeSet::from([id])), false),
            Step::Move(id, dial) => (ChangeMembers::SetNodes(BTreeMap::from([(id, dial)])), true),
            Step::Forget(id) => {
                self.propose_internal(Command::RemoveNode(RemoveNode { id }), "replaced").await;
                return Ok(());
            }
            Step::HandOver(_) => {
                let to = self.best_transfer_target(metrics, TransferReason::Leaving).await;
                let to = to.ok_or("no node that could become leader is up to date")?;
                return raft.trigger().transfer_leader(to).await.map_err(|e| e.to_string());
            }
        };
        let guard = Precondition::LastMembershipLogId {
            last_membership_log_id: *metrics.membership_config.log_id(),
        };
        raft.change_membership_if(change, retain, [guard])
            .await
            .map(drop)
            .map_err(|error| error.to_string())
    }
}
