//! The summary that nodes exchange to find other branches, and this node's verdicts on the branches that it has seen.

use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::branch::Branch;
use super::reports::{SideConflict, TakeoverError, TakeoverStatus};
use super::tail::LogSummary;
use crate::raft::core::Core;
use gslb_state::State;
use gslb_state::takeover::{ConflictReason, Lineage, Side, Verdict};

/// How long a node of another branch is remembered after its last message.
const SIGHTING_LIFETIME: Duration = Duration::from_secs(30);

/// How long a side counts as reachable after its last message.
const REACHABLE_DURATION: Duration = Duration::from_secs(5);

/// A node's place among the branches, as sent to one other node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Standing {
    pub(super) name: String,
    /// The `host:port` of the node's Raft listener. The receiver's state may not list the node.
    raft: String,
    pub(super) branch: Branch,
    pub(super) side: Side,
    /// `None` if Raft has failed on the node, or has stopped because the node was removed.
    pub(super) log: Option<LogSummary>,
    pub(super) has_quorum: bool,
    pub(super) has_removed_receiver: bool,
    objection: Option<Objection>,
    /// The members on the node's own branch that have committed a different log.
    pub(super) diverged: BTreeSet<u64>,
    /// How long the node has waited for its disk, in ms, if the disk hangs. Otherwise 0.
    pub(super) hanging_ms: u64,
}

/// The reason why a node does not move to another branch.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Objection {
    against: Branch,
    reason: ConflictReason,
}

/// The last standing of a node on another branch.
#[derive(Clone, Debug)]
pub(super) struct Sighting {
    pub(super) node: u64,
    pub(super) standing: Standing,
    pub(super) verdict: Verdict,
    /// This node's branch at the time of the verdict.
    judged_on: Branch,
    pub(super) at: Instant,
}

impl Sighting {
    /// Returns the reason for a conflict, whichever of the two nodes has found it.
    pub(super) fn conflict(&self) -> Option<ConflictReason> {
        match (&self.verdict, &self.standing.objection) {
            (Verdict::Conflict(reason), _) => Some(reason.clone()),
            (Verdict::Stay, Some(objection)) if objection.against == self.judged_on => {
                Some(objection.reason.clone())
            }
            _ => None,
        }
    }

    /// Returns whether this node must move to the other node's branch.
    pub(super) fn replaces_own_branch(&self) -> bool {
        matches!(self.verdict, Verdict::Rejoin | Verdict::GiveWay)
    }
}

#[derive(Default)]
pub(super) struct Sightings {
    by_node: Mutex<BTreeMap<u64, Sighting>>,
    pub(super) added: Notify,
}

impl Core {
    pub(super) fn branch(&self) -> Branch {
        Branch::of(&self.view.state())
    }

    /// Returns whether Raft is running and has confirmed a quorum within one election timeout.
    pub(super) fn has_fresh_quorum(&self) -> bool {
        self.raft().is_some() && self.quorum_age().is_some_and(|age| age < self.timers.election())
    }

    pub(super) fn standing_for(&self, receiver: u64) -> Standing {
        let state = self.view.state();
        let sighting = self.sightings().into_iter().find(|sighting| sighting.node == receiver);
        let objection = sighting.and_then(|sighting| match sighting.verdict {
            Verdict::Conflict(reason) => {
                Some(Objection { against: sighting.standing.branch, reason })
            }
            _ => None,
        });
        let tail = self.tail().ok().filter(|_| !self.is_removed_by_takeover());
        let disk = self.disk.read(Instant::now());
        Standing {
            name: self.identity.name.clone(),
            raft: self.advertise.clone(),
            branch: Branch::of(&state),
            side: state.side(),
            log: tail.map(|tail| tail.summary()),
            has_quorum: self.has_fresh_quorum(),
            has_removed_receiver: state.has_removed(receiver),
            objection,
            diverged: self.diverged_members(),
            hanging_ms: if disk.hangs() { disk.waiting_ms } else { 0 },
        }
    }

    /// Judges the branch of the node `sender` against `own`, which is the state at the end of this node's log.
    pub(super) fn judge(&self, own: &State, sender: u64, other: &Standing) -> Verdict {
        if other.branch == Branch::of(own) {
            Verdict::SameSide
        } else if own.nodes.is_empty() || self.takeover.pause.is_frozen_for(other.branch) {
            // A new node has nothing to lose. Neither has a frozen survivor, because the coordinator has started the
            // branch from a log that is at least as new as the survivor's log.
            Verdict::Rejoin
        } else {
            own.judge(sender, &other.side)
        }
    }

    /// Records the standing that another node has sent.
    pub(super) async fn record_standing(
        &self,
        node: u64,
        standing: &Standing,
    ) -> Result<(), TakeoverError> {
        let sightings = &self.takeover.sightings;
        if standing.branch == self.branch() {
            sightings.by_node.lock().remove(&node);
            return Ok(());
        }
        self.addresses.set_if_unknown(node, &standing.raft);
        let own = self.newest_state().await?;
        let sighting = Sighting {
            node,
            verdict: self.judge(&own, node, standing),
            standing: standing.clone(),
            judged_on: Branch::of(&own),
            at: Instant::now(),
        };
        let conflict = sighting.conflict();
        let previous = sightings.by_node.lock().insert(node, sighting);
        if let Some(reason) = conflict
            && previous.is_none_or(|previous| previous.conflict().is_none())
        {
            tracing::error!(node, %reason, "the cluster has two sides, and an admin must choose one");
        }
        sightings.added.notify_one();
        Ok(())
    }

    /// Returns the nodes that were recently seen on other branches.
    pub(super) fn sightings(&self) -> Vec<Sighting> {
        let own = self.branch();
        let mut by_node = self.takeover.sightings.by_node.lock();
        by_node.retain(|_, seen| seen.judged_on == own && seen.at.elapsed() < SIGHTING_LIFETIME);
        by_node.values().cloned().collect()
    }

    /// Returns whether this node has stopped Raft, because the side that continues has removed this node.
    pub(in crate::raft) fn is_removed_by_takeover(&self) -> bool {
        self.takeover.removal.get().is_some()
    }

    pub(super) fn takeover_status(&self) -> TakeoverStatus {
        if let Some(removal) = self.takeover.removal.get() {
            let discarded = removal.discarded.clone();
            return TakeoverStatus { conflicts: Vec::new(), is_removed: true, discarded };
        }
        let state = self.view.state();
        let sightings = self.sightings();
        let is_reachable = |lineage: &Lineage| {
            let mut recent = sightings.iter().filter(|seen| seen.at.elapsed() < REACHABLE_DURATION);
            recent.any(|seen| seen.standing.side.lineage() == *lineage)
        };
        let (mut lineages, mut conflicts) = (Vec::new(), Vec::new());
        for conflict in &state.takeovers.conflicts {
            lineages.push(conflict.other.clone());
            let (nodes, reason) = (conflict.nodes.clone(), conflict.reason.clone());
            conflicts.push(SideConflict {
                nodes,
                reason,
                is_reachable: is_reachable(&conflict.other),
            });
        }
        for sighting in &sightings {
            let side = &sighting.standing.side;
            if let Some(reason) = sighting.conflict()
                && !lineages.contains(&side.lineage())
            {
                lineages.push(side.lineage());
                let mut nodes = side.members.clone();
                // The side that was taken over still lists this node.
                nodes.remove(&self.identity.node_id);
                conflicts.push(SideConflict {
                    nodes,
                    reason,
                    is_reachable: is_reachable(&side.lineage()),
                });
            }
        }
        let diverged = self.diverged_members();
        if !diverged.is_empty() {
            conflicts.push(SideConflict {
                nodes: diverged.iter().map(|id| (*id, self.name_of(*id))).collect(),
                reason: ConflictReason::DivergedLogs,
                is_reachable: diverged.iter().any(|id| self.messenger.links.reaches(*id)),
            });
        }
        TakeoverStatus { conflicts, ..TakeoverStatus::default() }
    }
}
