//! Finds the state on which a committed command was applied, for its summary.
//!
//! A follower may lag, so its state at the time of a request can lack earlier changes.

use super::Changes;
use crate::control::admission::Case;
use gslb_state::{Revision, ServedState, State};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long a reply waits for this node to apply the command.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

impl Changes {
    /// Returns a state that steers clients in the same way as the state just before `revision`. Returns `None` if this
    /// node has no such state.
    ///
    /// `seen` is the state of this node before it sent the proposal.
    pub(crate) async fn prior_state(
        &self,
        seen: ServedState,
        case: &Case,
        revision: Revision,
    ) -> Option<ServedState> {
        let latest = self.context.cluster.served_state();
        let prior = if latest.revision() < revision { latest } else { seen };
        if prior.history == revision.history && prior.index + 1 == revision.index {
            return Some(prior);
        }
        let mut states = self.context.cluster.watch();
        let applied = async {
            let state = states.wait_for(|state| state.revision() >= revision).await.ok()?;
            Some(Arc::clone(&state))
        };
        let committed = timeout(CATCH_UP_TIMEOUT, applied).await.ok()??;
        let (principal, proposal) = (case.operator.principal.clone(), case.proposal.clone());
        let verify = move || {
            let (expected, _) =
                prior.rehearse(principal.sender(), &proposal, prior.time_ms).ok()?;
            steer_alike(&expected, &committed).then_some(prior)
        };
        self.summaries.compute(verify).await?
    }
}

/// Returns whether two states have the same configuration, health and runtime settings, ignoring the author and time of
/// each setting.
fn steer_alike(one: &State, other: &State) -> bool {
    let [settings, other_settings] = [one, other].map(|state| {
        (
            Vec::from_iter(state.overrides.iter().map(|(target, set)| (target, set.kind))),
            Vec::from_iter(state.weights.iter().map(|(key, set)| (key, set.weight))),
            Vec::from_iter(state.drills.running.values().map(|drill| (&drill.region, drill.keep))),
            (
                Vec::from_iter(state.awaiting_failback.keys()),
                Vec::from_iter(state.active_sites.values().map(|it| &it.chosen)),
            ),
        )
    });
    let mut endpoints = one.config.endpoints().map(|(_, endpoint)| &endpoint.id);
    one.config_index == other.config_index
        && settings == other_settings
        && one.load_shedding == other.load_shedding
        && one.error_shares == other.error_shares
        && endpoints.all(|id| one.health.is_up(id) == other.health.is_up(id))
}

#[cfg(test)]
mod live {
    use super::Case;
    use crate::context::Operator;
    use crate::control::live::test_node::{TestNode, traffic_file};
    use gslb_consensus::raft::Origin;
    use gslb_state::command::SetWeight;
    use gslb_state::{Command, Proposal};

    fn set_weight(pool: Option<&str>, weight: u16) -> Proposal {
        let (region, pool) = ("fra".parse().unwrap(), pool.map(|pool| pool.parse().unwrap()));
        let (weight, reason) = (Some(weight), String::new());
        Command::SetWeight(SetWeight {
            region,
            pool,
            weight,
            reason,
            dial: true,
            limit: None,
            app: None,
            earlier: Vec::new(),
        })
        .into()
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn summary_omitted_after_missed_steering_change() {
        let node = TestNode::start().await;
        node.request_ok("PUT", "/v1/config", &traffic_file()).await;
        let stale = node.cluster.served_state();
        let pool = stale.config.pools.keys().next().unwrap().to_string();
        let (missed, own) = (set_weight(Some(&pool), 20), set_weight(None, 50));
        node.control.features.context.commit(missed.clone(), Origin::new("ann")).await.unwrap();
        let current = node.cluster.served_state();
        // Repeat the same weight change. This adds a revision after the state `current` but changes no answer, so
        // `current` is still usable for the summary.
        node.control.features.context.commit(missed, Origin::new("bob")).await.unwrap();
        let (revision, _) =
            node.control.features.context.commit(own.clone(), Origin::new("ann")).await.unwrap();

        let own = Case::new(stale.clone(), own, Operator::leader());
        let summary = node.control.changes.summary(stale, &own, revision).await;
        assert!(summary.effect.is_none() && summary.is_incomplete);
        let summary = node.control.changes.summary(current, &own, revision).await;
        assert!(summary.effect.is_some() && !summary.is_incomplete);
    }
}
