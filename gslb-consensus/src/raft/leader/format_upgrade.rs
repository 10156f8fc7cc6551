//! Raises the cluster's format generation, which determines the formats that nodes write.
//!
//! ```text
//!  new cluster               --> the leader commits SetGeneration  --> NEWEST
//!  cluster below FLOOR       --> the leader commits SetGeneration  --> FLOOR    needs a quorum
//!                                (a follower proposes it if the previous release leads)
//!  cluster finish-upgrade    --> FinishUpgrade                     --> NEWEST   needs every member
//! ```
//!
//! Below [`Generation::FLOOR`], this node proposes nothing else, because it builds its commands for the present rules.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use reqwest::StatusCode;
use tokio::time::{Instant, timeout};

use crate::raft::changes::propose::{Attempt, Origin};
use crate::raft::core::{Core, Metrics};
use crate::raft::types::LogData;
use gslb_state::command::SetGeneration;
use gslb_state::{Command, Envelope, Generation, Proposal, RefusalCode, Reply, State};

const RETRY_DELAY: Duration = Duration::from_secs(1);

const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The newest format generation that each member supports, or `None` for an unreachable member.
type SupportedGenerations = BTreeMap<u64, Option<Generation>>;

/// Raises a cluster below the floor whenever it has a leader, until the node shuts down.
pub(crate) async fn run(core: Arc<Core>) {
    let mut status = core.status.subscribe();
    let mut last_logged = None;
    while !*core.closing.borrow() {
        status.mark_unchanged();
        if core.awaits_raise()
            && let Some(leader) = core.leader()
            && let Err(reason) = core.raise_generation(leader).await
        {
            if last_logged.as_ref() != Some(&reason) {
                tracing::warn!(reason, "cannot raise the format generation yet");
            }
            last_logged = Some(reason);
            core.sleep_unless_closed(RETRY_DELAY).await;
            continue;
        }
        tokio::select! {
            _ = status.changed() => {}
            () = core.closed() => {}
        }
    }
}

/// Returns the refusal of a command that needs a newer generation than the cluster has.
pub(in crate::raft) fn needs_upgrade(proposal: &Proposal) -> Reply {
    let change = proposal.summary();
    let release = proposal.command.generation().formats().release;
    let message = format!(
        "{change} needs version {release} on every node. Finish the upgrade (gslbctl cluster finish-upgrade), then \
         try again"
    );
    Reply::refused(RefusalCode::UpgradeUnfinished, message)
}

impl Core {
    /// Returns whether the log, as far as this node has applied it, has not reached [`Generation::FLOOR`].
    pub(in crate::raft) fn awaits_raise(&self) -> bool {
        self.view.state().stored().generation < Generation::FLOOR
    }

    /// Refuses a command that the cluster or one of its members does not support.
    pub(in crate::raft) async fn refuse_unsupported(&self, proposal: &Proposal) -> Option<Reply> {
        if let Command::FinishUpgrade(finish) = &proposal.command {
            return self.refuse_finish(finish.raise.to).await;
        }
        let is_known = proposal.is_known_in(self.view.state().generation);
        (!is_known).then(|| needs_upgrade(proposal))
    }

    /// Refuses to finish an upgrade unless every member supports the generation `to` right now. An older member would
    /// keep its vote, but stop applying changes.
    async fn refuse_finish(&self, to: Generation) -> Option<Reply> {
        let supported = self.query_generations(&self.metrics()?).await;
        let behind = members_behind(&supported, &self.view.state(), to);
        let message = format!(
            "cannot finish the upgrade: {}. Upgrade, start or remove these members",
            behind.join(", ")
        );
        (!behind.is_empty()).then(|| Reply::refused(RefusalCode::UpgradeUnfinished, message))
    }

    /// Commits the raise of a cluster below the floor, unless `leader` is another node that does so by itself.
    async fn raise_generation(&self, leader: u64) -> Result<(), String> {
        // A new member may only be behind, and a new leader may have the raise in its log.
        let served = self.read_newest().await.map_err(|error| error.to_string())?;
        let state = served.stored();
        if state.generation >= Generation::FLOOR {
            return Ok(());
        }
        let metrics = self.metrics().ok_or("Raft is not running")?;
        let supported = self.query_generations(&metrics).await;
        let to = target_generation(&supported, state)?;

        let envelope = Origin::new("leader").envelope(Command::SetGeneration(SetGeneration { to }));
        if leader == metrics.id {
            let written = timeout(COMMIT_TIMEOUT, self.write_raise(envelope)).await;
            written.map_err(|_| "it was not committed in time")??;
        } else {
            match supported.get(&leader).copied().flatten() {
                Some(Generation::FLOOR) => self.forward_raise(leader, &envelope).await?,
                Some(_) => return Ok(()),
                None => return Err("the leader is unreachable".to_owned()),
            }
        }
        tracing::info!(from = %state.generation, %to, "raised the format generation");
        Ok(())
    }

    async fn query_generations(&self, metrics: &Metrics) -> SupportedGenerations {
        let query = async |id: u64| {
            let own = (id == metrics.id).then_some(Generation::NEWEST);
            (id, if own.is_some() { own } else { self.query_generation(id).await })
        };
        let members = metrics.membership_config.nodes().map(|(id, _)| query(*id));
        join_all(members).await.into_iter().collect()
    }

    async fn query_generation(&self, id: u64) -> Option<Generation> {
        match self.query_member(id, "/cluster/v1/generation").await? {
            (StatusCode::OK, body) => String::from_utf8_lossy(&body).parse().ok(),
            _ => None,
        }
    }

    /// Appends the raise to this leader's log, and waits until it is applied. No check may refuse it, because all other
    /// commands wait for it.
    async fn write_raise(&self, mut envelope: Envelope) -> Result<(), String> {
        let raft = self.raft().ok_or("Raft is not running")?;
        envelope.stamp_ms = self.stamp().await;
        let written = raft.client_write(LogData(envelope.encode().into())).await;
        match written.map_err(|error| error.to_string())?.data.0 {
            Some(Reply::Refused { message, .. }) => Err(message),
            _ => Ok(()),
        }
    }

    async fn forward_raise(&self, leader: u64, envelope: &Envelope) -> Result<(), String> {
        match self.forward(leader, envelope, Instant::now() + COMMIT_TIMEOUT).await {
            Attempt::Done(Reply::Done { .. }) => Ok(()),
            Attempt::NotLeader(_) => Err("the leader has changed".to_owned()),
            Attempt::Done(Reply::Refused { message: reason, .. })
            | Attempt::Unknown(reason)
            | Attempt::Stopped(reason)
            | Attempt::Unsupported(reason) => Err(reason),
        }
    }
}

/// Returns the generation to which a cluster below the floor is raised.
///
/// # Errors
/// Fails while a member runs a release before the previous one. That member would stop applying changes, and no node
/// could return to its release. An unreachable member blocks nothing, because it may never return.
fn target_generation(
    supported: &SupportedGenerations,
    state: &State,
) -> Result<Generation, String> {
    let mut reachable = supported.clone();
    reachable.retain(|_, generation| generation.is_some());
    let too_old = members_behind(&reachable, state, Generation::FLOOR);
    if !too_old.is_empty() {
        return Err(too_old.join(", "));
    }
    // The founders usually start one after another, so the quorum of a new cluster forms before the last one runs.
    if state.is_new() && members_behind(&reachable, state, Generation::NEWEST).is_empty() {
        return Ok(Generation::NEWEST);
    }
    Ok(Generation::FLOOR)
}

/// Describes each member that is unreachable, or does not support the generation `wanted`.
fn members_behind(
    supported: &SupportedGenerations,
    state: &State,
    wanted: Generation,
) -> Vec<String> {
    let mut behind = Vec::new();
    for (id, generation) in supported {
        let name = state.nodes.get(id).map_or_else(|| id.to_string(), |node| node.name.clone());
        match generation {
            None => behind.push(format!("{name} is unreachable")),
            Some(generation) if *generation < wanted => {
                behind
                    .push(format!("{name} runs an older version (format generation {generation})"));
            }
            Some(_) => {}
        }
    }
    behind
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::test_cluster::state_with_nodes;

    const NEWEST: Option<Generation> = Some(Generation::NEWEST);
    const PREVIOUS: Option<Generation> = Some(Generation::FLOOR);

    fn target(state: &State, second_member: Option<Generation>) -> Result<Generation, String> {
        target_generation(&[(1, NEWEST), (2, second_member)].into(), state)
    }

    #[test]
    fn only_a_running_member_of_an_older_release_blocks_the_floor() {
        let old = State { generation: Generation::FIFTEENTH, ..state_with_nodes([2]) };
        for member in [NEWEST, PREVIOUS, None] {
            assert_eq!(target(&old, member), Ok(Generation::FLOOR), "{member:?}");
        }
        let blocked = "n2 runs an older version (format generation 19)".to_owned();
        assert_eq!(target(&old, Some(Generation::NINETEENTH)), Err(blocked));
    }

    #[test]
    fn new_cluster_gets_the_newest_generation_unless_a_running_member_is_older() {
        let new = State::default();
        assert_eq!(target(&new, NEWEST), Ok(Generation::NEWEST));
        assert_eq!(target(&new, PREVIOUS), Ok(Generation::FLOOR));
        assert_eq!(target(&new, None), Ok(Generation::NEWEST));
    }

    #[test]
    fn finishing_needs_every_member() {
        let supported = [(1, NEWEST), (2, PREVIOUS), (3, None)].into();
        assert_eq!(
            members_behind(&supported, &state_with_nodes([2]), Generation::NEWEST),
            ["n2 runs an older version (format generation 20)", "3 is unreachable"]
        );
    }
}
