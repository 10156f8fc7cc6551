//! Moves this node to a branch that replaces its own, and commits the conflicts that prevent such a move.
//!
//! ```text
//!  pause Raft --> judge the final log --> save discarded changes --> the other branch commits Rejoin
//!             --> download that branch's state --> switch
//! ```
//!
//! If a step fails or the node crashes, the node continues on its old branch and starts again. Each step is safe to
//! repeat.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::branch::Branch;
use super::pause::Paused;
use super::reports::TakeoverError;
use super::routes::{COMMITTED, REJOIN};
use super::standing::Sighting;
use crate::background::in_background;
use crate::raft::changes::propose::Origin;
use crate::raft::core::Core;
use gslb_backup::{About, save_discarded};
use gslb_state::takeover::{DiscardedChanges, NoteConflict, Rejoin, Side, Verdict};
use gslb_state::{Command, Reply, State};

/// The subdirectory of the data directory for the states that an admin's choice has discarded.
const DISCARDED_DIR: &str = "discarded";

const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Delay after a failed attempt. Each attempt pauses Raft, which may cost this node's side its leader.
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// The result of this node's removal by the branch that replaces its own.
pub(super) struct Removal {
    pub(super) discarded: Option<DiscardedChanges>,
}

/// Acts on the sightings of other branches until the node shuts down.
pub(in crate::raft) async fn run(core: Arc<Core>) {
    loop {
        tokio::select! {
            () = core.act_on_next_sighting() => {}
            () = core.closed() => return,
        }
    }
}

impl Core {
    async fn act_on_next_sighting(self: &Arc<Self>) {
        self.takeover.sightings.added.notified().await;
        let Some(target) = self.rejoin_target() else { return self.commit_conflict().await };
        if let Err(error) = self.rejoin(&target).await {
            tracing::warn!(node = target.node, %error, "cannot rejoin the cluster after a takeover");
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Returns a node of the newest branch that this node must move to, if that branch can accept this node now.
    fn rejoin_target(&self) -> Option<Sighting> {
        let own = self.identity.node_id;
        let can_accept = |sighting: &Sighting| {
            let standing = &sighting.standing;
            // A branch that counts this node as a member has seen it with another data directory.
            let is_new = standing.log.as_ref().is_some_and(|log| !log.members.contains(&own));
            let is_recent = sighting.at.elapsed() < RETRY_DELAY;
            is_recent && (standing.has_removed_receiver || (standing.has_quorum && is_new))
        };
        let sightings = self.sightings().into_iter().filter(Sighting::replaces_own_branch);
        sightings.filter(can_accept).max_by_key(|seen| (seen.standing.side.revision, seen.at))
    }

    /// Commits one conflict that the state lacks, if this node is the leader.
    async fn commit_conflict(self: &Arc<Self>) {
        let state = self.view.state();
        let note =
            |seen: Sighting| Some(NoteConflict::about(&seen.standing.side, seen.conflict()?));
        // The report of a removed node appears in the status, but must not change the state.
        let sightings = self.sightings().into_iter().filter(|seen| !state.has_removed(seen.node));
        let missing = sightings.filter_map(note).find(|note| state.needs(note));
        if let Some(note) = missing.filter(|_| self.has_fresh_quorum()) {
            let (command, origin) = (Command::NoteConflict(note), Origin::new(self.actor()));
            let _ = self.propose_automatic(command, origin, COMMIT_TIMEOUT).await;
        }
    }

    async fn rejoin(&self, target: &Sighting) -> Result<(), TakeoverError> {
        let (node, other) = (self.identity.node_id, &target.standing);
        let paused = self.pause_raft().await?;
        // Judge again, because Raft may have accepted a change since the first verdict.
        let own = self.newest_state().await?;
        let discarded = match self.judge(&own, target.node, other) {
            Verdict::Rejoin => None,
            Verdict::GiveWay => Some(self.save_changes(&own, &other.side).await?),
            Verdict::SameSide | Verdict::Stay | Verdict::Conflict(_) => {
                return self.record_standing(target.node, other).await;
            }
        };
        if other.has_removed_receiver {
            self.record_removal(discarded);
            // Keep Raft paused, so that this node's side accepts no more changes.
            return std::future::pending().await;
        }
        let has_nothing_to_merge =
            own.nodes.is_empty() || self.takeover.pause.is_frozen_for(other.branch);
        if !(has_nothing_to_merge && other.side.members.contains_key(&node)) {
            let request = (other.branch, Rejoin { node, other: own.handover(), discarded });
            self.request::<_, ()>(target.node, REJOIN, &request, COMMIT_TIMEOUT * 2).await?;
        }
        self.enter_log(paused, target.node, other.branch).await
    }

    /// Replaces this node's log with the committed state of `leader`, unless this node has a configuration.
    pub(in crate::raft) async fn replace_empty_log(
        &self,
        leader: u64,
    ) -> Result<(), TakeoverError> {
        let paused = self.pause_raft().await?;
        if self.view.state().config_index > 0 {
            return Ok(());
        }
        self.enter_log(paused, leader, self.branch()).await
    }

    async fn enter_log(
        &self,
        paused: Paused<'_>,
        from: u64,
        branch: Branch,
    ) -> Result<(), TakeoverError> {
        let (meta, state) = self.download(from, COMMITTED, branch).await?;
        // Never enter a log as one of its members, because the votes and entries of that member would be lost.
        if meta.last_membership.membership().get_node(&self.identity.node_id).is_some() {
            return Err(TakeoverError::failed("this node is a member with another data directory"));
        }
        self.switch_to(paused, meta, state).await
    }

    fn record_removal(&self, discarded: Option<DiscardedChanges>) {
        let reason = "this node was removed from the cluster during a takeover";
        tracing::error!("{reason}");
        let _ = self.takeover.removal.set(Removal { discarded });
        self.view.set_halted(Some(reason.to_owned()));
        self.refresh_status();
    }

    /// Lists the changes that the other side lacks. If there are any, saves this node's state to a file.
    pub(super) async fn save_changes(
        &self,
        own: &State,
        other: &Side,
    ) -> Result<DiscardedChanges, TakeoverError> {
        let identity = Arc::clone(&self.identity);
        let mut discarded = own.discarded_changes(identity.node_id, other, String::new());
        if discarded.changes.is_empty() && discarded.omitted == 0 {
            return Ok(discarded);
        }
        let about = About {
            cluster: identity.cluster.clone(),
            cluster_uuid: identity.cluster_uuid.clone(),
            node: identity.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            made_ms: self.time.clock.ms(),
            history: own.history,
            index: own.index,
            key_id: None,
        };
        let (dir, state) = (self.data_dir.join(DISCARDED_DIR), own.clone());
        let saved = in_background(move || {
            let key = identity.cluster_key().map_err(std::io::Error::other)?;
            save_discarded(&dir, about, state, key.as_ref()).map_err(std::io::Error::other)
        });
        let path = saved.await.map_err(|error| {
            TakeoverError::failed(format!("cannot save the discarded changes: {error}"))
        })?;
        discarded.file = path.display().to_string();
        tracing::warn!(file = discarded.file, "saved the changes that the chosen side lacks");
        Ok(discarded)
    }

    /// Commits another node's rejoin to `branch`, and waits until this node has applied it.
    pub(super) async fn accept_rejoin(
        self: &Arc<Self>,
        branch: Branch,
        rejoin: Rejoin,
    ) -> Result<(), TakeoverError> {
        self.check_branch(branch)?;
        let deadline = Instant::now() + COMMIT_TIMEOUT;
        let origin = Origin::new(self.actor());
        let reply = self.propose(Command::Rejoin(rejoin), origin, COMMIT_TIMEOUT).await;
        let revision = match reply.map_err(TakeoverError::failed)? {
            Reply::Done { revision, .. } => revision,
            refused => return Err(TakeoverError::from_refusal(refused)),
        };
        let mut states = self.view.watch_state();
        let applied = async { states.wait_for(|state| state.revision() >= revision).await.is_ok() };
        match timeout(deadline.saturating_duration_since(Instant::now()), applied).await {
            Ok(true) => Ok(()),
            _ => Err(TakeoverError::failed("the rejoin was not applied in time")),
        }
    }

    /// Fails if this node is not on the branch that another node expects.
    pub(super) fn check_branch(&self, expected: Branch) -> Result<(), TakeoverError> {
        if self.branch() == expected { Ok(()) } else { Err(self.busy()) }
    }
}
