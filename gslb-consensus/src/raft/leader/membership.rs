//! The leader reconciles Raft's membership with the nodes in the committed state.
//!
//! It takes one step at a time (see `membership_steps`). Each step has the membership that it was planned for as a
//! precondition, so a second leader or a second round cannot add a node twice or overtake another change.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::{ChangeMembers, Instant as _, Precondition, ServerState};
use reqwest::StatusCode;
use tokio::time::{Instant, timeout};

use super::autopilot::Autopilot;
use super::membership_steps::{Sight, Step, has_caught_up, steps};
use super::transfer_target::Aside;
use crate::raft::core::{Core, Metrics};
use crate::raft::types::{Dial, Raft};
use gslb_state::Command;
use gslb_state::command::RemoveNode;

/// Timeout for committing one membership step, after which the leader plans again.
const STEP: Duration = Duration::from_secs(10);

/// Interval at which the leader checks for pending steps. A change of the state or the status triggers a check
/// immediately.
const ROUND: Duration = Duration::from_millis(500);

/// Runs until the node shuts down. The task is idle while another node is the leader.
pub(crate) async fn run(core: Arc<Core>) {
    let mut state = core.view.watch_state();
    let mut status = core.status.subscribe();
    let mut watch = Watch::default();
    while !*core.closing.borrow() {
        state.mark_unchanged();
        status.mark_unchanged();
        match (core.metrics(), core.raft()) {
            (Some(metrics), Some(raft)) if metrics.state == ServerState::Leader => {
                let sight = watch.look(&core, &metrics);
                core.reconcile(&raft, &metrics, &sight).await;
                watch.autopilot.round(&core, &metrics, &sight).await;
            }
            _ => watch = Watch::default(),
        }
        tokio::select! {
            () = tokio::time::sleep(ROUND) => {}
            _ = state.changed() => {}
            _ = status.changed() => {}
            () = core.closed() => {}
        }
    }
}

/// State that the leader keeps between rounds. It is reset when leadership changes.
#[derive(Default)]
struct Watch {
    /// The instant since which each learner has been continuously caught up.
    caught_up: BTreeMap<u64, Instant>,
    autopilot: Autopilot,
}

impl Watch {
    fn look(&mut self, core: &Core, metrics: &Metrics) -> Sight {
        let alive = core.alive(metrics);
        let voters: BTreeSet<u64> = metrics.membership_config.voter_ids().collect();
        let learners = metrics.membership_config.nodes().map(|(id, _)| *id);
        let learners = learners.filter(|id| !voters.contains(id));
        let now: BTreeSet<u64> =
            learners.filter(|id| alive.contains(id) && has_caught_up(*id, metrics)).collect();
        self.caught_up.retain(|id, _| now.contains(id));
        for id in now {
            self.caught_up.entry(id).or_insert_with(Instant::now);
        }
        let stable = self.caught_up.iter();
        let stable = stable.filter(|(_, since)| since.elapsed() >= core.timers.stable());
        Sight { alive, stable: stable.map(|(id, _)| *id).collect() }
    }
}

impl Core {
    /// Returns the members that have recently responded to this leader, including the leader itself.
    pub(in crate::raft) fn alive(&self, metrics: &Metrics) -> BTreeSet<u64> {
        let heard = metrics.heartbeat.iter().flatten();
        let patience = self.timers.election() * 2;
        let heard = heard.filter(|(_, at)| at.is_some_and(|at| at.elapsed() < patience));
        heard.map(|(id, _)| *id).chain([metrics.id]).collect()
    }

    /// Executes the first step that succeeds, so that an unreachable new node does not block the other steps.
    async fn reconcile(self: &Arc<Self>, raft: &Raft, metrics: &Metrics, sight: &Sight) {
        for step in steps(&self.view.state(), metrics, sight) {
            let told = format!("{step:?}");
            let taken = tokio::select! {
                taken = timeout(STEP, self.take(step, raft, metrics)) => {
                    taken.unwrap_or_else(|_| Err("timed out".to_owned()))
                }
                () = self.closed() => return,
            };
            match taken {
                Ok(()) => {
                    tracing::info!(step = told, "the membership has changed");
                    return;
                }
                Err(why) => tracing::debug!(step = told, %why, "the membership has not changed"),
            }
        }
    }

    async fn take(
        self: &Arc<Self>,
        step: Step,
        raft: &Raft,
        metrics: &Metrics,
    ) -> Result<(), String> {
        let (change, retain) = match step {
            Step::Add(id, address) => {
                let data_uuid = match self.say_hello(id, &address).await? {
                    (StatusCode::OK, data_uuid) => data_uuid,
                    (status, why) => return Err(format!("node {id} answered {status}: {why}")),
                };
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
                self.command(Command::RemoveNode(RemoveNode { id }), "replaced").await;
                return Ok(());
            }
            Step::HandOver(_) => {
                let to = self.best_transfer_target(metrics, Aside::Leaves).await;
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
