//! Chooses the next leader, preferring a voter that has free disk space and an up-to-date log.
//!
//! ```text
//!  eligible (serving, not drained, not leaving), responsive --> query its disk space: /cluster/v1/space
//!     no response: not a target
//!     --> among caught-up voters, the best space level wins, then the longest log
//! ```

use std::cmp::Reverse;

use futures::future::join_all;
use reqwest::StatusCode;

use super::membership_steps::{Liveness, has_caught_up};
use super::witness::successors;
use crate::raft::core::{Core, Metrics};
use gslb_state::nodes::{Space, SpaceLevel};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct TransferTarget {
    id: u64,
    level: SpaceLevel,
    caught_up: bool,
    matched: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::raft) enum TransferReason {
    /// This node is shutting down or must not remain leader. Any eligible voter may take over.
    Leaving,
    /// This node's disk space has fallen to this level. Only a voter at a better level may take over.
    LowDiskSpace(SpaceLevel),
}

impl TransferReason {
    fn is_solved_by(self, target: &TransferTarget) -> bool {
        match self {
            Self::Leaving => true,
            Self::LowDiskSpace(own) => target.level < own,
        }
    }
}

impl Core {
    /// Returns the best voter to transfer leadership to, or `None` if no voter qualifies.
    pub(in crate::raft) async fn best_transfer_target(
        &self,
        metrics: &Metrics,
        reason: TransferReason,
    ) -> Option<u64> {
        let state = self.view.state();
        let liveness = Liveness { alive: self.alive(metrics), ..Liveness::default() };
        let matched = |id: u64| metrics.replication.as_ref().and_then(|all| *all.get(&id)?);
        let voters = metrics.membership_config.voter_ids();
        let others = successors(&state, &liveness, metrics.id, voters).into_iter();
        // Skip voters that have not responded recently, because querying them would only waste time.
        let responsive = others.filter(|id| {
            Self::time_since_response(metrics, *id)
                .is_some_and(|age| age < self.timers.heartbeat() * 2)
        });
        let query = async |id: u64| {
            let level = self.query_space_level(id).await?;
            let matched = matched(id).map(|log_id| log_id.index);
            Some(TransferTarget { id, level, caught_up: has_caught_up(id, metrics), matched })
        };
        let responsive: Vec<u64> = responsive.collect();
        let queries = responsive.iter().map(|id| query(*id));
        let targets: Vec<TransferTarget> = join_all(queries).await.into_iter().flatten().collect();
        choose(&targets, reason)
    }

    /// Returns another node's disk space level, or `None` if the node does not respond.
    pub(in crate::raft) async fn query_space_level(&self, id: u64) -> Option<SpaceLevel> {
        match self.query_member(id, "/cluster/v1/space").await? {
            (StatusCode::OK, body) => {
                serde_json::from_slice::<Space>(&body).ok().map(|space| space.level)
            }
            _ => None,
        }
    }
}

/// Returns the target with the best disk space level, breaking ties by the longest log. Targets that have not caught up
/// are excluded, because openraft accepts no writes until the transfer completes.
fn choose(targets: &[TransferTarget], reason: TransferReason) -> Option<u64> {
    targets
        .iter()
        .filter(|target| target.caught_up && reason.is_solved_by(target))
        .min_by_key(|target| (target.level, Reverse(target.matched)))
        .map(|target| target.id)
}

#[cfg(test)]
mod tests {
    use super::SpaceLevel::{Full, Low, Roomy, Short};
    use super::*;

    #[test]
    fn target_is_chosen_by_disk_space_then_log() {
        let next_leader =
            |id, level, index| TransferTarget { id, level, caught_up: true, matched: Some(index) };
        let roomy = next_leader(2, Roomy, 90);
        let behind = TransferTarget { caught_up: false, ..next_leader(2, Roomy, 99) };
        type Case<'a> = (&'a str, &'a [TransferTarget], Option<u64>, Option<u64>);
        let cases: [Case<'_>; 9] = [
            ("nobody", &[], None, None),
            ("one", &[roomy], Some(2), Some(2)),
            ("a short one is farther", &[roomy, next_leader(3, Short, 99)], Some(2), Some(2)),
            (
                "low before short",
                &[next_leader(2, Short, 9), next_leader(3, Low, 9)],
                Some(3),
                Some(3),
            ),
            (
                "room before low",
                &[next_leader(2, Low, 99), next_leader(3, Roomy, 90)],
                Some(3),
                Some(3),
            ),
            ("one is behind", &[behind, next_leader(3, Low, 90)], Some(3), Some(3)),
            ("all are behind", &[behind], None, None),
            ("the farthest", &[roomy, next_leader(3, Roomy, 91)], Some(3), Some(3)),
            ("all are short", &[next_leader(2, Short, 9), next_leader(3, Full, 9)], None, Some(2)),
        ];
        for (case, targets, if_short, if_leaving) in cases {
            assert_eq!(choose(targets, TransferReason::LowDiskSpace(Short)), if_short, "{case}");
            assert_eq!(choose(targets, TransferReason::Leaving), if_leaving, "{case}");
        }
    }

    #[test]
    fn leader_with_low_space_stays_unless_a_voter_accepts_configurations() {
        for (level, wanted) in [(Roomy, Some(2)), (Low, None), (Short, None)] {
            let target = TransferTarget { id: 2, level, caught_up: true, matched: Some(9) };
            assert_eq!(choose(&[target], TransferReason::LowDiskSpace(Low)), wanted, "{level:?}");
        }
    }
}
