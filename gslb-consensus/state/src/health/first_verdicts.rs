//! First verdicts: the results of probes that ran before a configuration was proposed. They are committed in the same
//! log entry as the configuration, so no node serves the new endpoints without them.
//!
//! ```text
//!                +-- the quorum decides ---------------------------------> up or down
//! new endpoint --+                  +-- its region is up without it -----> waits, out of the answers
//!                +-- no result -----+                                        | a verdict, or the region needs it
//!                                   +-- otherwise --> counts as up <---------+
//! ```
//!
//! A first verdict bypasses the mass-failure brake, which protects only endpoints that were up at their address.

use super::{Health, ProbingNode, ProbingNodes, Vote, Votes};
use crate::Feature;
use crate::schedule::Scheduled;
use crate::{EndpointState, Proposal, State};
use gslb_model::{Config, Endpoint, EndpointId, Monitor, Pool, RegionId, Target, differing};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The outcome of the probes that precede a configuration change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FirstProbes {
    /// The change has nothing to probe, or restores an earlier configuration.
    #[default]
    NotNeeded,
    /// The operator skipped the probes with `--no-probe`.
    Skipped,
    Done(Vec<FirstVerdict>),
}

/// The probe results of all nodes for one endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstVerdict {
    pub endpoint: EndpointId,
    pub passed: FirstVotes,
    pub failed: FirstVotes,
    /// Whether the failures are missing routes. They decide the endpoint's health but are not kept as votes, because a
    /// node that never gets a route would never replace its vote.
    pub is_unroutable: bool,
}

/// The nodes with the same result for an endpoint. They share one reason, which keeps the log entry small.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstVotes {
    pub nodes: Vec<u64>,
    pub reason: String,
}

impl FirstProbes {
    /// Applies the results to `state`, which already has the new configuration.
    pub(crate) fn apply(&self, before: &State, state: &mut State) {
        let verdicts = match self {
            Self::NotNeeded => None,
            Self::Skipped => Some(&[][..]),
            Self::Done(verdicts) => Some(verdicts.as_slice()),
        };
        state.prune_waiting(before);
        let decided = state.commit_first_verdicts(verdicts.unwrap_or_default());
        let config = Arc::clone(&state.config);
        let changed = differing(&before.config.pools, &config.pools);
        let probed = decided.iter().filter_map(|id| Some(&config.endpoint(id)?.0.id));
        let touched: BTreeSet<_> = changed.into_iter().chain(probed).collect();
        let is_revert =
            state.applied.at(state.revision()).is_some_and(|entry| entry.past.is_some());
        for pool in touched.into_iter().filter_map(|id| config.pools.get(id)) {
            if is_revert {
                state.forget_failures_of_replaced(before, pool);
            } else if verdicts.is_some() {
                state.start_waiting(before, pool, &decided);
            }
            state.recompute_pools([(&**pool, Vec::new())]);
        }
    }
}

/// A region and an address family of a pool. The family is `None` for host names, and otherwise `true` for IPv4.
type Group<'p> = (&'p RegionId, Option<bool>);

fn group(endpoint: &Endpoint) -> Group<'_> {
    match endpoint.target {
        Target::Address(address) => (&endpoint.region, Some(address.is_ipv4())),
        Target::Alias(_) => (&endpoint.region, None),
    }
}

impl State {
    /// Returns whether the first verdict of `node` on an endpoint was committed with the current configuration.
    pub fn has_first_verdict(&self, node: u64, endpoint: &EndpointId) -> bool {
        let applied_ms = self.applied.iter().next_back().map(|applied| applied.at_ms);
        let vote = self.health.votes.get(endpoint).and_then(|votes| votes.get(&node));
        vote.is_some_and(|vote| Some(vote.since_ms) == applied_ms)
    }

    /// Returns the state without the votes and health that became invalid when its configuration replaced `old`.
    #[must_use]
    pub fn with_health_reconciled(mut self, old: &Config) -> Self {
        Arc::make_mut(&mut self.health).reconcile(old, &self.config);
        self
    }

    /// Returns the state as if `proposal` had carried no first verdicts, or `None` if it carried none.
    pub(crate) fn without_first_verdicts(
        &self,
        before: &Self,
        proposal: &Proposal,
    ) -> Option<Self> {
        let FirstProbes::Done(_) = proposal.details.probes else { return None };
        let state = Self { health: Arc::clone(&before.health), ..self.clone() };
        Some(state.with_health_reconciled(&before.config))
    }

    /// Returns whether probes decide the health of an endpoint. Returns `false` if the endpoint has no monitor, or if
    /// its monitor uses heartbeats.
    pub fn is_probed(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        self.config.monitor_of(pool, endpoint).is_some_and(|monitor| {
            self.config.leaves(monitor).iter().all(|leaf| leaf.check.sends_probes())
        })
    }

    /// Records the votes, and commits the health that follows from them. Returns the endpoints that got a verdict.
    fn commit_first_verdicts(&mut self, verdicts: &[FirstVerdict]) -> BTreeSet<EndpointId> {
        let mut decided = BTreeSet::new();
        if verdicts.is_empty() {
            return decided;
        }
        // Only the votes of live nodes count, and a node that had nothing to probe has never reported.
        let voters =
            verdicts.iter().flat_map(|one| one.passed.nodes.iter().chain(&one.failed.nodes));
        let is_new = |node: &u64| {
            self.is_serving_member(*node) && !self.health.probing_nodes.contains_key(node)
        };
        let new: BTreeSet<u64> = voters.copied().filter(is_new).collect();
        if !new.is_empty() {
            let live =
                |node| (node, ProbingNode { incarnation: 0, seq: 0, live: true, is_silent: false });
            Arc::make_mut(&mut self.health).probing_nodes.extend(new.into_iter().map(live));
            let reassigned = self.drop_unassigned(BTreeSet::new());
            self.recompute_health(&reassigned);
        }
        let (config, among) = (Arc::clone(&self.config), ProbingNodes::from_state(self));
        for verdict in verdicts {
            let id = &verdict.endpoint;
            let Some(monitor) = config.monitor_by_endpoint(id) else { continue };
            self.replace_votes(verdict, monitor, &among);
            if let Some(up) = self.voted_health(id, monitor) {
                self.set_agreed_health(id, up, monitor);
                self.forget_recent_failure(id);
                decided.insert(id.clone());
            }
            if verdict.is_unroutable {
                Arc::make_mut(&mut self.health).votes.remove(id);
            }
            self.update_dispute(id);
        }
        decided
    }

    fn replace_votes(&mut self, verdict: &FirstVerdict, monitor: &Monitor, among: &ProbingNodes) {
        let (id, since_ms) = (&verdict.endpoint, self.time_ms);
        let mut votes = Votes::default();
        for (up, FirstVotes { nodes, reason }) in
            [(true, &verdict.passed), (false, &verdict.failed)]
        {
            let is_live = |node: &u64| self.health.probing_nodes.get(node).is_some_and(|n| n.live);
            for node in nodes.iter().filter(|n| is_live(n) && among.probes(**n, id, monitor)) {
                // One probe does not disprove slowness, rare errors or a broken path.
                let earlier = self.vote_on(&id.into(), *node).filter(|it| {
                    it.degraded
                        .is_some_and(|it| it.fits(up) && it.feature() == Feature::AutoDegrade)
                });
                votes.insert(
                    *node,
                    Vote {
                        up,
                        since_ms,
                        reason: earlier.map_or(reason, |it| &it.reason).clone(),
                        is_confirmed: false,
                        is_old: false,
                        degraded: earlier.and_then(|it| it.degraded),
                    },
                );
            }
        }
        Arc::make_mut(&mut self.health).votes.insert(id.clone(), votes);
    }

    /// Keeps the new addresses of a pool that have no verdict out of the answers, unless their region needs them.
    fn start_waiting(&mut self, before: &Self, pool: &Pool, decided: &BTreeSet<EndpointId>) {
        if !pool.endpoints.iter().any(|endpoint| self.can_wait(pool, endpoint)) {
            return;
        }
        let old = before.config.pools.get(&pool.id).into_iter().flat_map(|old| &old.endpoints);
        let served: BTreeSet<String> = old.map(|endpoint| endpoint.target.to_string()).collect();
        // An endpoint that only changes pools keeps its votes, so no node would report on it and end its wait.
        let keeps_verdict = |endpoint: &Endpoint| {
            before.config.endpoint(&endpoint.id).is_some_and(|(old_pool, old)| {
                old.target == endpoint.target
                    && old_pool.monitor_of(old) == pool.monitor_of(endpoint)
            })
        };
        let is_unknown = |endpoint: &Endpoint| {
            !decided.contains(&endpoint.id)
                && self.can_wait(pool, endpoint)
                && !keeps_verdict(endpoint)
                && self.health.is_up(&endpoint.id)
                && !self.is_probe_paused(&endpoint.id)
                && !self.previous_targets.contains_key(&endpoint.id)
                && !served.contains(&endpoint.target.to_string())
        };
        let covered = self.covered_groups(pool, is_unknown);
        let can_be_spared = |it: &&Endpoint| is_unknown(it) && covered.contains(&group(it));
        let waiting: Vec<&Endpoint> = pool.endpoints.iter().filter(can_be_spared).collect();
        for endpoint in waiting {
            let health = Health::new(false, self.time_ms);
            Arc::make_mut(&mut self.health).agreed.insert(endpoint.id.clone(), health);
            Arc::make_mut(&mut self.awaiting_verdict).insert(endpoint.id.clone());
        }
    }

    /// Returns whether an endpoint may wait for a verdict. With `partial_weight`, a waiting endpoint would move
    /// clients to other regions.
    fn can_wait(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        self.is_probed(pool, endpoint) && !pool.partial_weight
    }

    /// Returns the regions and address families of a pool that are up without the endpoints for which `is_unknown`
    /// returns `true`. Only endpoints that have passed their probes count, because the nodes may be unable to probe an
    /// address family at all.
    fn covered_groups<'p>(
        &self,
        pool: &'p Pool,
        is_unknown: impl Fn(&Endpoint) -> bool,
    ) -> BTreeSet<Group<'p>> {
        let has_passed = |endpoint: &Endpoint| {
            self.health.agreed.get(&endpoint.id).is_some_and(|it| it.up && it.has_verdict())
                && self.state_without_drill(pool, endpoint).0 == EndpointState::Up
                && !is_unknown(endpoint)
        };
        let regions = self.regions_if(pool, has_passed);
        let is_up = |region: &RegionId| regions.get(region).is_some_and(|status| status.is_up());
        pool.endpoints.iter().filter(|it| has_passed(it) && is_up(&it.region)).map(group).collect()
    }

    /// Puts the waiting endpoints of a pool into service if their region is no longer up in their address family
    /// without them.
    pub(crate) fn release_needed(&mut self, _: Scheduled, pool: &Pool) {
        if self.awaiting_verdict.is_empty() {
            return;
        }
        let is_waiting = |endpoint: &&Endpoint| self.awaiting_verdict.contains(&endpoint.id);
        let mut needed: Vec<&Endpoint> = pool.endpoints.iter().filter(is_waiting).collect();
        if !needed.is_empty() {
            let covered = self.covered_groups(pool, |_| false);
            needed.retain(|endpoint| !covered.contains(&group(endpoint)));
        }
        for endpoint in needed {
            self.forget_health(&endpoint.id);
        }
    }

    /// Forgets the failures of addresses that an undo or a rollback has replaced, so that the restored addresses are
    /// served at once.
    fn forget_failures_of_replaced(&mut self, before: &Self, pool: &Pool) {
        for endpoint in &pool.endpoints {
            let old = before.config.endpoint(&endpoint.id);
            if old.is_some_and(|(_, old)| old.target != endpoint.target)
                && !self.health.is_up(&endpoint.id)
                && !self.is_probe_paused(&endpoint.id)
            {
                self.forget_health(&endpoint.id);
            }
        }
    }

    /// Ends the wait of the endpoints that a new configuration removed or no longer monitors.
    fn prune_waiting(&mut self, before: &Self) {
        for id in before.awaiting_verdict.iter() {
            if !self.config.endpoint(id).is_some_and(|(pool, it)| self.can_wait(pool, it)) {
                self.forget_health(id);
            }
        }
    }

    fn forget_health(&mut self, endpoint: &EndpointId) {
        Arc::make_mut(&mut self.health).agreed.remove(endpoint);
        Arc::make_mut(&mut self.awaiting_verdict).remove(endpoint);
        self.update_dispute(endpoint);
    }
}
