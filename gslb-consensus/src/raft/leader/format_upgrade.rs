//! Raises the cluster's format generation, which determines the formats that nodes write. Every member must support the
//! newer generation.
//!
//! A new cluster goes to the newest generation. An upgraded cluster goes up to [`Generation::LAST_AUTOMATIC`], once the
//! observers that have reported within the last hour support it too. Later generations wait for `FinishUpgrade`.
//!
//! ```text
//!  new leader, every 2 s while behind, a command that needs more
//!     -> query each member: /cluster/v1/generation
//!                           /cluster/v1/observers    if there are observers
//!     -> all support it: commit SetGeneration        one is older or unreachable: no change
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use openraft::ServerState;
use reqwest::StatusCode;
use tokio::time::timeout;

use crate::raft::changes::propose::Origin;
use crate::raft::core::{Core, Metrics};
use crate::raft::types::LogData;
use gslb_state::command::SetGeneration;
use gslb_state::{Command, Generation, Proposal, RefusalCode, Reply, State};

/// Interval at which the leader queries the members again while a node blocks the upgrade.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The newest format generation that each member supports, or `None` for an unreachable member.
type SupportedGenerations = BTreeMap<u64, Option<Generation>>;

/// Raises the format generation whenever possible, until the node shuts down. The task is idle while another node is
/// the leader, and once the cluster has reached the last automatic generation.
pub(crate) async fn run(core: Arc<Core>) {
    let mut status = core.status.subscribe();
    let mut last_logged = Vec::new();
    while !*core.closing.borrow() {
        status.mark_unchanged();
        let leads = core.metrics().is_some_and(|metrics| metrics.state == ServerState::Leader);
        if leads && core.view.state().generation < Generation::LAST_AUTOMATIC {
            let behind = core.raise_generation().await;
            if behind != last_logged && !behind.is_empty() {
                tracing::info!(behind = behind.join(", "), "new formats are not written yet");
            }
            last_logged = behind;
            core.sleep_unless_closed(POLL_INTERVAL).await;
        } else {
            tokio::select! {
                _ = status.changed() => {}
                () = core.closed() => {}
            }
        }
    }
}

/// Returns the refusal of a command that needs a newer generation than the cluster has.
pub(in crate::raft) fn needs_upgrade(proposal: &Proposal) -> Reply {
    let (change, needed) = (proposal.summary(), proposal.generation());
    let command =
        if needed > Generation::LAST_AUTOMATIC { "cluster finish-upgrade" } else { "status" };
    let release = needed.formats().release;
    let message = format!(
        "{change} needs version {release} on every node. Finish the upgrade (gslbctl {command}), then try again"
    );
    Reply::refused(RefusalCode::UpgradeUnfinished, message)
}

impl Core {
    /// Refuses a command that needs a newer format generation than the cluster has, after first trying to raise the
    /// generation.
    pub(in crate::raft) async fn refuse_unsupported(&self, proposal: &Proposal) -> Option<Reply> {
        if let Command::FinishUpgrade(finish) = &proposal.command {
            return self.refuse_finish(finish.raise.to).await;
        }
        // The first configuration would make a new cluster look like an upgraded one.
        if matches!(proposal.command, Command::PutConfig(_)) && self.view.state().is_new() {
            self.raise_generation().await;
        }
        if proposal.is_known_in(self.view.state().generation) {
            return None;
        }
        let needed = proposal.generation();
        if needed > Generation::LAST_AUTOMATIC && !self.view.state().is_new() {
            return Some(needs_upgrade(proposal));
        }
        let behind = self.raise_generation().await;
        let current = self.view.state().generation;
        (current < needed).then(|| {
            let behind = if behind.is_empty() {
                "the upgrade is not committed yet".to_owned()
            } else {
                behind.join(", ")
            };
            let message = format!(
                "{} needs format generation {needed}, but the cluster is at {current}: {behind}. Finish \
                 the upgrade (gslbctl status), then try again",
                proposal.summary()
            );
            Reply::refused(RefusalCode::UpgradeUnfinished, message)
        })
    }

    /// Refuses to finish an upgrade unless every member supports the generation `to` right now. An older member would
    /// keep its vote, but stop applying changes.
    async fn refuse_finish(&self, to: Generation) -> Option<Reply> {
        let supported = self.query_generations(&self.metrics()?).await;
        let (_, behind) = common_generation(&supported, &self.view.state(), to);
        let message = format!(
            "cannot finish the upgrade: {}. Upgrade, start or remove these members",
            behind.join(", ")
        );
        (!behind.is_empty()).then(|| Reply::refused(RefusalCode::UpgradeUnfinished, message))
    }

    /// Raises the format generation to the newest one that all members and observers support, if this node is the
    /// leader. Returns a message for each node that blocks the upgrade.
    async fn raise_generation(&self) -> Vec<String> {
        let _guard = self.generation_lock.lock().await;
        let state = self.view.state();
        let Some(metrics) = self.metrics() else { return Vec::new() };
        if state.generation >= Generation::LAST_AUTOMATIC || self.view.halted().is_some() {
            return Vec::new();
        }
        let supported = self.query_generations(&metrics).await;
        let wanted = if state.is_new() { Generation::NEWEST } else { Generation::LAST_AUTOMATIC };
        let (mut to, mut behind) = common_generation(&supported, &state, wanted);
        if to > state.generation {
            let (observer_generation, observers_behind) =
                self.common_observer_generation(&metrics).await;
            to = to.min(observer_generation);
            behind.extend(observers_behind);
        }
        if to > state.generation {
            match timeout(COMMIT_TIMEOUT, self.write_generation(to)).await {
                Ok(Ok(())) => {
                    tracing::info!(generation = %to, "every member supports the new formats")
                }
                Ok(Err(reason)) => {
                    tracing::warn!(%to, reason, "cannot raise the format generation")
                }
                Err(_) => tracing::warn!(%to, "timed out while raising the format generation"),
            }
        }
        behind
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

    /// Commits the new format generation, and waits until this node has applied it.
    async fn write_generation(&self, to: Generation) -> Result<(), String> {
        let raft = self.raft().ok_or("Raft is not running")?;
        let mut envelope =
            Origin::new("leader").envelope(Command::SetGeneration(SetGeneration { to }));
        envelope.stamp_ms = self.stamp().await;
        let written = raft.client_write(LogData(envelope.encode().into())).await;
        match written.map_err(|error| error.to_string())?.data.0 {
            Some(Reply::Refused { message, .. }) => Err(message),
            _ => Ok(()),
        }
    }
}

/// Returns the newest format generation up to `wanted` that all members support, and a message for each member that is
/// older or unreachable.
fn common_generation(
    supported: &SupportedGenerations,
    state: &State,
    wanted: Generation,
) -> (Generation, Vec<String>) {
    let name = |id: &u64| state.nodes.get(id).map_or_else(|| id.to_string(), |r| r.name.clone());
    let lowest = supported.values().map(|generation| generation.unwrap_or_default()).min();
    let describe = |(id, generation): (&u64, &Option<Generation>)| match generation {
        None => Some(format!("{} is unreachable", name(id))),
        Some(generation) if *generation < wanted => {
            Some(format!("{} runs an older version (format generation {generation})", name(id)))
        }
        Some(_) => None,
    };
    let to = lowest.unwrap_or_default().min(wanted);
    (to, supported.iter().filter_map(describe).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::test_cluster::state_with_nodes;

    #[test]
    fn generation_is_limited_by_oldest_member() {
        let [first, newest] = [Generation::FIRST, Generation::NEWEST];
        let state = state_with_nodes([2]);
        type Case<'a> = (&'a str, &'a [Option<Generation>], Generation, &'a [&'a str]);
        let later: Generation = "999".parse().unwrap();
        let old = "n2 runs an older version (format generation 1)";
        let cases: [Case; 6] = [
            ("alone", &[Some(newest)], newest, &[]),
            ("all", &[Some(newest), Some(newest)], newest, &[]),
            ("one is later still", &[Some(newest), Some(later)], newest, &[]),
            ("one is old", &[Some(newest), Some(first)], first, &[old]),
            ("one is silent", &[Some(newest), None], first, &["n2 is unreachable"]),
            ("both", &[Some(newest), Some(first), None], first, &[old, "3 is unreachable"]),
        ];
        for (case, supported, to, behind) in cases {
            let supported = (1..).zip(supported.iter().copied()).collect();
            let behind = behind.iter().map(|text| (*text).to_owned()).collect();
            assert_eq!(common_generation(&supported, &state, newest), (to, behind), "{case}");
        }
    }

    #[test]
    fn refusal_of_a_new_command_names_finish_upgrade() {
        let raise = SetGeneration { to: Generation::NEWEST };
        let new = Proposal::from(Command::FinishUpgrade(gslb_state::command::FinishUpgrade {
            raise,
            reason: String::new(),
        }));
        assert!(!new.is_known_in(Generation::LAST_AUTOMATIC));
        let Reply::Refused { code, message, .. } = needs_upgrade(&new) else { panic!() };
        assert_eq!(code, RefusalCode::UpgradeUnfinished);
        assert!(message.contains("(gslbctl cluster finish-upgrade)"), "{message}");
    }
}
