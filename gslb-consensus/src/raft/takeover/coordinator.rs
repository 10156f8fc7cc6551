//! Carries out a takeover on the node that received the request, the coordinator.
//!
//! ```text
//!  survey --> no quorum is reachable --> pause Raft, freeze the survivors --> fetch the newest log
//!         --> switch to a new branch with this node as its only voter --> wait for the survivors
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::branch::Branch;
use super::pause::{PAUSE_TIMEOUT, Paused};
use super::reports::{Survivor, TakeoverError, TakeoverPlan};
use super::routes::{FREEZE, NEWEST, SERVED};
use super::standing::{Sighting, Standing};
use super::tail::{LogEnd, LogSummary};
use crate::background::in_background;
use crate::raft::core::Core;
use crate::raft::leader::membership_steps::{has_caught_up, has_majority};
use crate::raft::types::{Dial, LeaderId, LogId, Membership, SnapshotMeta, StoredMembership};
use gslb_state::takeover::{Author, TakeoverRequest};
use gslb_state::{Revision, State};

/// How long the reply waits for the survivors to join the new branch.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the disk of a voter must hang before the others may continue without it, in ms.
const HANGING_MS_MIN: u64 = 60_000;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Mode {
    Plan,
    Execute,
}

#[derive(Serialize, Deserialize)]
pub(super) struct FreezeRequest {
    pub(super) current: Branch,
    pub(super) next: Branch,
}

/// The members that the coordinator can reach.
pub(super) struct Survey {
    branch: Branch,
    /// The standings of all reachable nodes, including the coordinator.
    pub(super) standings: BTreeMap<u64, Standing>,
    /// The logs of the nodes on the coordinator's branch, including the coordinator.
    logs: BTreeMap<u64, LogSummary>,
    /// The nodes on the coordinator's branch that have committed a different log. They are not in `logs`.
    pub(super) diverged: BTreeSet<u64>,
}

impl Survey {
    /// Returns whether the reachable voters are a majority, by the membership in the newest log.
    fn has_majority(&self, counts: impl Fn(&Standing) -> bool) -> bool {
        // A voter with an empty log has lost its data directory, and may never vote again.
        let intact = self.logs.iter().filter(|(id, log)| {
            log.end != LogEnd::default() && self.standings.get(id).is_some_and(&counts)
        });
        let reachable: BTreeSet<u64> = intact.map(|(id, _)| *id).collect();
        let newest = self.logs.values().max_by_key(|log| log.end);
        newest.is_some_and(|log| {
            !log.voters.is_empty() && log.voters.iter().all(|set| has_majority(set, &reachable))
        })
    }

    /// Leaves out the nodes whose disks hang, because they cannot join a new branch. Fails if they may still complete a
    /// majority.
    fn leave_out_stalled(&mut self, own: u64) -> Result<(), TakeoverError> {
        let hanging_ms = |id: &u64| self.standings.get(id).map_or(0, |it| it.hanging_ms);
        if hanging_ms(&own) > 0 {
            return Err(TakeoverError::DiskHangs { node: self.names(|id, _| id == own).concat() });
        } else if self.has_majority(|it| it.hanging_ms < HANGING_MS_MIN) {
            let shortest_ms = self.logs.keys().map(hanging_ms).filter(|ms| *ms > 0).min();
            let wait_s = HANGING_MS_MIN.saturating_sub(shortest_ms.unwrap_or(0)).div_ceil(1_000);
            let nodes = self.names(|_, it| it.hanging_ms > 0);
            return Err(TakeoverError::Stalled { nodes, wait_s });
        }
        self.logs.retain(|id, _| hanging_ms(id) == 0);
        Ok(())
    }

    fn names(&self, select: impl Fn(u64, &Standing) -> bool) -> Vec<String> {
        let selected = self.standings.iter().filter(|(id, standing)| select(**id, standing));
        selected.map(|(_, standing)| standing.name.clone()).collect()
    }
}

/// The first state of a new branch.
pub(super) struct Start {
    pub(super) state: State,
    /// The index of the last log entry that the state contains.
    pub(super) log_index: u64,
    pub(super) survivors: Vec<Survivor>,
    source: u64,
    unconfirmed: Vec<String>,
}

/// A change to the first state of a new branch, after the takeover itself.
pub(super) type Amendment = Arc<dyn Fn(&mut Start) -> Result<(), TakeoverError> + Send + Sync>;

impl Core {
    pub(super) async fn take_over(
        &self,
        by: Author,
        mode: Mode,
    ) -> Result<TakeoverPlan, TakeoverError> {
        let survey = self.survey_without_quorum().await?;
        let stalled = survey.names(|_, standing| standing.hanging_ms > 0);
        let served = self.served_before_starts(&survey).await;
        let start = self.start_branch(survey, &by, mode, Arc::new(|_: &mut Start| Ok(()))).await?;
        let pending = match mode {
            Mode::Plan => BTreeSet::new(),
            Mode::Execute => self.wait_for_survivors(&start).await,
        };
        let Start { state, survivors, source, unconfirmed, .. } = start;
        let from = state.takeovers.records.last().map(|takeover| takeover.from);
        let outdated = survivors
            .iter()
            .filter(|survivor| served.get(&survivor.id).copied() > from)
            .map(|survivor| survivor.name.clone())
            .collect();
        let lost = state.nodes.iter().filter(|(id, _)| state.is_lost(**id));
        let lost: BTreeMap<_, _> = lost.map(|(id, record)| (*id, record.name.clone())).collect();
        Ok(TakeoverPlan {
            survivors,
            source,
            lost,
            revision: state.revision(),
            pending,
            unconfirmed,
            stalled,
            outdated,
        })
    }

    /// Returns the revision that each survivor has followed from memory before its start. Version 0.9 reports none.
    async fn served_before_starts(&self, survey: &Survey) -> BTreeMap<u64, Revision> {
        let requests = survey.logs.keys().copied().map(|id| async move {
            if id == self.identity.node_id {
                return Some((id, self.served_before_start()));
            }
            let served = self.request(id, SERVED, &(), self.timers.election() * 2).await;
            served.ok().map(|revision: Revision| (id, revision))
        });
        join_all(requests).await.into_iter().flatten().collect()
    }

    /// Polls every known member. Fails if this node cannot coordinate.
    pub(super) async fn survey(&self) -> Result<Survey, TakeoverError> {
        let (own, branch) = (self.identity.node_id, self.branch());
        if self.identity.witness {
            return Err(TakeoverError::Witness { node: self.identity.name.clone() });
        }
        if self.is_removed_by_takeover() {
            return Err(TakeoverError::Removed { node: self.identity.name.clone() });
        }
        let mut nodes = self.other_members();
        nodes.extend(self.sightings().iter().map(|sighting| sighting.node));
        let mut standings = self.exchange_with(nodes).await;
        let diverged = self.diverged_members();
        let state = self.view.state();
        // A removed node may be an opponent in a conflict, but never a survivor.
        standings.retain(|id, standing| standing.branch != branch || !state.has_removed(*id));
        // A node of a newer branch prevents a takeover here only if it has a quorum, or can coordinate one itself.
        let is_newer = |seen: &Sighting| {
            let can_coordinate = seen.standing.log.is_some() && !state.is_witness(seen.node);
            seen.replaces_own_branch()
                && standings.contains_key(&seen.node)
                && (seen.standing.has_quorum || can_coordinate)
        };
        if let Some(newer) = self.sightings().into_iter().find(is_newer) {
            return Err(TakeoverError::NewerHistory { node: newer.standing.name });
        }
        standings.insert(own, self.standing_for(own));
        let on_branch = standings.iter().filter(|(_, standing)| standing.branch == branch);
        if on_branch.clone().any(|(_, standing)| standing.has_removed_receiver) {
            return Err(TakeoverError::Removed { node: self.identity.name.clone() });
        }
        // A node that differs from neither side may hold entries of the other side that it has not applied yet.
        let on_own_side = on_branch.filter(|(id, standing)| {
            let shares_opponent = diverged.is_empty() || !standing.diverged.is_disjoint(&diverged);
            shares_opponent && !diverged.contains(*id)
        });
        let logs: BTreeMap<u64, LogSummary> =
            on_own_side.filter_map(|(id, standing)| Some((*id, standing.log.clone()?))).collect();
        if !logs.contains_key(&own) {
            return Err(self.not_running());
        }
        Ok(Survey { branch, standings, logs, diverged })
    }

    async fn survey_without_quorum(&self) -> Result<Survey, TakeoverError> {
        let deadline = Instant::now() + self.timers.quorum_timeout();
        loop {
            let mut survey = self.survey().await?;
            if survey.has_majority(|it| it.hanging_ms == 0) {
                let nodes = survey.names(|_, standing| standing.branch == survey.branch);
                return Err(TakeoverError::QuorumReachable { nodes });
            }
            survey.leave_out_stalled(self.identity.node_id)?;
            // The quorum of an older branch is no obstacle if its nodes are only waiting to rejoin this branch.
            let sightings = self.sightings();
            let is_opponent =
                |id: u64| sightings.iter().any(|seen| seen.node == id && seen.conflict().is_some());
            let nodes = survey.names(|id, standing| {
                standing.has_quorum && (standing.branch == survey.branch || is_opponent(id))
            });
            if nodes.is_empty() {
                return Ok(survey);
            }
            // A node notices the loss of its quorum only after a timeout, so repeat the survey before refusing.
            if Instant::now() >= deadline {
                return Err(TakeoverError::QuorumReachable { nodes });
            }
            sleep(self.timers.heartbeat()).await;
        }
    }

    /// Builds the first state of a new branch. Unless `mode` is a plan, also moves this node to that branch.
    pub(super) async fn start_branch(
        &self,
        mut survey: Survey,
        by: &Author,
        mode: Mode,
        amend: Amendment,
    ) -> Result<Start, TakeoverError> {
        let next = Branch::random();
        // Build the plan in either mode, so that a request that is refused freezes no node.
        let plan = self.build_start(&survey, next, by, Arc::clone(&amend)).await?;
        if mode == Mode::Plan {
            return Ok(plan);
        }
        drop(plan);
        let own = self.identity.node_id;
        let paused = self.pause_for(own, survey.branch).await?;
        let request = FreezeRequest { current: survey.branch, next };
        let others = survey.logs.keys().copied().filter(|id| *id != own);
        let frozen = try_join_all(others.map(|id| self.request_freeze(id, &request))).await?;
        survey.logs = frozen.into_iter().collect();
        survey.logs.insert(own, self.tail()?.summary());
        let start = self.build_start(&survey, next, by, amend).await?;
        let meta = self.first_meta(start.log_index)?;
        self.switch_to(paused, meta, start.state.clone()).await?;
        Ok(start)
    }

    /// Pauses Raft for a coordinator, unless this node has left `branch` or waits for another coordinator.
    async fn pause_for(
        &self,
        coordinator: u64,
        branch: Branch,
    ) -> Result<Paused<'_>, TakeoverError> {
        self.check_branch(branch)?;
        let paused = self.pause_raft().await?;
        self.check_branch(branch)?;
        if self.takeover.pause.is_frozen_by_other(coordinator) {
            return Err(self.busy());
        }
        Ok(paused)
    }

    async fn request_freeze(
        &self,
        node: u64,
        request: &FreezeRequest,
    ) -> Result<(u64, LogSummary), TakeoverError> {
        let ttl = PAUSE_TIMEOUT + self.timers.election();
        Ok((node, self.request(node, FREEZE, request, ttl).await?))
    }

    /// Freezes this node for a coordinator, and returns the summary of its final log.
    pub(super) async fn accept_freeze(
        &self,
        coordinator: u64,
        request: FreezeRequest,
    ) -> Result<LogSummary, TakeoverError> {
        let paused = self.pause_for(coordinator, request.current).await?;
        let summary = self.tail()?.summary();
        paused.freeze(coordinator, request.next);
        tracing::warn!(coordinator, "Raft is paused for a takeover");
        Ok(summary)
    }

    async fn build_start(
        &self,
        survey: &Survey,
        next: Branch,
        by: &Author,
        amend: Amendment,
    ) -> Result<Start, TakeoverError> {
        let own = self.identity.node_id;
        let newest = survey.logs.iter().max_by_key(|(id, log)| (log.end, **id == own));
        let source = newest.map_or(own, |(id, _)| *id);
        let (meta, base) = if source == own {
            let tail = self.tail()?;
            let meta = tail.meta.clone();
            (meta, State::clone(&*self.replay(tail).await?))
        } else {
            self.download(source, NEWEST, survey.branch).await?
        };
        let removed = TakeoverError::Removed { node: self.identity.name.clone() };
        if base.has_removed(own) {
            return Err(removed);
        }
        let survivor = |(id, log): (&u64, &LogSummary)| {
            let name = base.nodes.get(id)?.name.clone();
            Some(Survivor { id: *id, name, last_log_index: log.end.index })
        };
        let survivors: Vec<Survivor> = survey.logs.iter().filter_map(survivor).collect();
        let applied = survey.logs.values().map(|log| log.applied_index).max();
        let request = TakeoverRequest {
            id: next.takeover_id(),
            by: by.clone(),
            survivors: survivors.iter().map(|survivor| survivor.id).collect(),
            // The entry at which two logs have diverged is unknown.
            committed_index: applied.filter(|_| survey.diverged.is_empty()).unwrap_or(0),
        };
        let log_index = LogEnd::of(&meta).index;
        let unconfirmed = describe_changes_after(&base, applied.unwrap_or(0));
        let build = move || -> Result<Start, TakeoverError> {
            let state = base.taken_over(request).map_err(TakeoverError::from_refusal)?;
            let mut start = Start { state, log_index, survivors, source, unconfirmed };
            amend(&mut start)?;
            Ok(start)
        };
        let start = in_background(move || Ok(build())).await.map_err(TakeoverError::failed)??;
        if start.state.nodes.contains_key(&own) { Ok(start) } else { Err(removed) }
    }

    /// Returns the metadata of a branch's first snapshot, whose only member is this node.
    pub(super) fn first_meta(&self, index: u64) -> Result<SnapshotMeta, TakeoverError> {
        let id = self.identity.node_id;
        let last = Some(LogId { leader_id: LeaderId { term: 1, node_id: id }, index });
        let dial = Dial { raft: self.advertise.clone(), data_uuid: self.data_uuid.clone() };
        let membership = Membership::new(vec![[id].into()], BTreeMap::from([(id, dial)]))
            .map_err(TakeoverError::failed)?;
        Ok(SnapshotMeta {
            last_log_id: last,
            last_membership: StoredMembership::new(last, membership),
        })
    }

    /// Waits until this node leads the new branch and the other survivors replicate it. Returns the survivors that do
    /// not replicate it in time.
    pub(super) async fn wait_for_survivors(&self, start: &Start) -> BTreeSet<u64> {
        let deadline = Instant::now() + JOIN_TIMEOUT;
        let own = self.identity.node_id;
        let ids = start.survivors.iter().map(|survivor| survivor.id);
        let mut pending: BTreeSet<u64> =
            ids.filter(|id| *id != own && start.state.nodes.contains_key(id)).collect();
        let mut is_announced = false;
        while Instant::now() < deadline && !*self.closing.borrow() {
            if let Some(metrics) = self.metrics().filter(|metrics| metrics.current_leader.is_some())
            {
                // A drained node hands leadership over once another survivor votes, and then sees only the membership.
                let is_leader = metrics.current_leader == Some(own);
                let members: BTreeSet<u64> =
                    metrics.membership_config.nodes().map(|(id, _)| *id).collect();
                pending.retain(|id| {
                    !members.contains(id) || (is_leader && !has_caught_up(*id, &metrics))
                });
                if pending.is_empty() {
                    break;
                }
                if !std::mem::replace(&mut is_announced, true) {
                    self.exchange_with(pending.clone()).await;
                }
            }
            sleep(POLL_INTERVAL).await;
        }
        pending
    }
}

/// Describes the operators' changes in `state` that follow the log index `index`, oldest first.
fn describe_changes_after(state: &State, index: u64) -> Vec<String> {
    let committed = Revision { history: state.history, index };
    let later = state.audit.entries.iter().filter(|entry| entry.revision() > committed);
    let by_operators = later.filter(|entry| entry.caller.is_operator());
    by_operators.map(|entry| format!("{} (by {})", entry.change, entry.actor)).collect()
}
