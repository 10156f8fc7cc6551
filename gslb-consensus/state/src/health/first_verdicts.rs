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
//!
//! In a pool with `expect = "one"`, a failure may be the reply of a standby. It only shows that the server does not
//! lead, and no endpoint waits.

use super::{Health, ProbingNode, ProbingNodes, Vote, Votes};
use crate::OldFeature;
use crate::schedule::{Scheduled, Trigger};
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
            Self::NotNeeded | Self::Skipped => &[],
            Self::Done(verdicts) => verdicts.as_slice(),
        };
        state.prune_waiting(before);
        if state.has(OldFeature::FirstLeaders) {
            state.inherit_elections(before);
        }
        let decided = state.commit_first_verdicts(verdicts);

        // A pool is affected if it has changed, or if one of its endpoints got a verdict.
        let config = Arc::clone(&state.config);
        let mut affected = BTreeSet::from_iter(differing(&before.config.pools, &config.pools));
        for id in &decided {
            if let Some((pool, _)) = config.endpoint(id) {
                affected.insert(&pool.id);
            }
        }

        let is_revert =
            state.applied.at(state.revision()).is_some_and(|entry| entry.past.is_some());
        let needed_probes = !matches!(self, Self::NotNeeded);
        for id in affected {
            let Some(pool) = config.pools.get(id) else { continue };
            if is_revert {
                state.forget_failures_of_replaced(before, pool);
            } else if needed_probes {
                state.start_waiting(before, pool, &decided);
            }
            state.reevaluate_pools([&**pool]);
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

/// Returns whether an endpoint had the same target and monitor in the configuration `old`. An endpoint that only
/// changes pools keeps its votes, so no node would report on it and end its wait.
fn keeps_verdict(old: &Config, pool: &Pool, endpoint: &Endpoint) -> bool {
    let Some((old_pool, old_endpoint)) = old.endpoint(&endpoint.id) else { return false };
    old_endpoint.target == endpoint.target
        && old_pool.monitor_of(old_endpoint) == pool.monitor_of(endpoint)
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
        self.register_first_voters(verdicts);

        let config = Arc::clone(&self.config);
        let probing_nodes = ProbingNodes::from_state(self);
        for verdict in verdicts {
            let id = &verdict.endpoint;
            let Some(monitor) = config.monitor_by_endpoint(id) else { continue };
            if self.has(OldFeature::FirstLeaders)
                && self.takes_part_in_election(id)
                && !verdict.is_unroutable
            {
                if self.commit_in_election(verdict, monitor, &probing_nodes) {
                    decided.insert(id.clone());
                }
                continue;
            }
            self.replace_votes(verdict, monitor, &probing_nodes);

            if let Some(up) = self.voted_health(id, monitor) {
                self.set_agreed_health(id, up, monitor);
                // The brake must neither count nor revert a first verdict.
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

    /// Commits whether an endpoint passes as the leader. Only the results of a pass become votes. Returns `false` if
    /// the results decide nothing.
    fn commit_in_election(
        &mut self,
        verdict: &FirstVerdict,
        monitor: &Monitor,
        among: &ProbingNodes,
    ) -> bool {
        let id = &verdict.endpoint;
        let passed = verdict.passed.nodes.iter().map(|node| (*node, true));
        let failed = verdict.failed.nodes.iter().map(|node| (*node, false));
        let Some(passes) = self.count_votes(monitor.quorum, passed.chain(failed)) else {
            return false;
        };

        if passes {
            let only_passes = FirstVerdict { failed: FirstVotes::default(), ..verdict.clone() };
            self.replace_votes(&only_passes, monitor, among);
            self.set_agreed_health(id, true, monitor);
        }
        self.record_first_result(id, passes);
        true
    }

    /// Adds the serving members in `verdicts` that have never reported to the live probing nodes. Only the votes of
    /// live nodes count, and a node that had nothing to probe has sent no report.
    fn register_first_voters(&mut self, verdicts: &[FirstVerdict]) {
        let mut new_nodes = BTreeSet::new();
        for verdict in verdicts {
            for &node in verdict.passed.nodes.iter().chain(&verdict.failed.nodes) {
                if self.is_serving_member(node) && !self.health.probing_nodes.contains_key(&node) {
                    new_nodes.insert(node);
                }
            }
        }
        if new_nodes.is_empty() {
            return;
        }

        let table = Arc::make_mut(&mut self.health);
        for node in new_nodes {
            let probing_node = ProbingNode { incarnation: 0, seq: 0, live: true, is_silent: false };
            table.probing_nodes.insert(node, probing_node);
        }

        // The new nodes take over endpoints from other nodes.
        let reassigned = self.drop_unassigned(BTreeSet::new());
        self.recompute_health(&reassigned);
    }

    /// Replaces all votes on an endpoint with the first results of the live nodes that are assigned to it.
    fn replace_votes(&mut self, verdict: &FirstVerdict, monitor: &Monitor, among: &ProbingNodes) {
        let id = &verdict.endpoint;
        let mut votes = Votes::default();
        for (up, results) in [(true, &verdict.passed), (false, &verdict.failed)] {
            for &node in &results.nodes {
                if self.health.is_live(node) && among.probes(node, id, monitor) {
                    votes.insert(node, self.first_vote(id, node, up, &results.reason));
                }
            }
        }
        Arc::make_mut(&mut self.health).votes.insert(id.clone(), votes);
    }

    /// Builds the vote for a node's first result on an endpoint.
    fn first_vote(&self, id: &EndpointId, node: u64, up: bool, reason: &str) -> Vote {
        let mut vote = Vote {
            up,
            since_ms: self.time_ms,
            reason: reason.to_owned(),
            is_confirmed: false,
            is_old: false,
            degraded: None,
            has_reply: false,
        };

        if let Some(earlier) = self.vote_on(&id.into(), node)
            && let Some(cause) = earlier.degraded
            && cause.fits(up)
            && cause.needs_several_probes()
        {
            vote.reason.clone_from(&earlier.reason);
            vote.degraded = Some(cause);
        }
        vote
    }

    /// Keeps the new addresses of a pool that have no verdict out of the answers, unless their region needs them.
    fn start_waiting(&mut self, before: &Self, pool: &Pool, decided: &BTreeSet<EndpointId>) {
        if !pool.endpoints.iter().any(|endpoint| self.can_wait(pool, endpoint)) {
            return;
        }
        let unknown = self.new_endpoints_without_verdict(before, pool, decided);
        let covered = self.covered_groups(pool, &unknown);

        for endpoint in &pool.endpoints {
            if unknown.contains(&endpoint.id) && covered.contains(&group(endpoint)) {
                // A waiting endpoint is stored as down, which keeps it out of the answers.
                let health = Health::new(false, self.time_ms);
                Arc::make_mut(&mut self.health).agreed.insert(endpoint.id.clone(), health);
                Arc::make_mut(&mut self.awaiting_verdict).insert(endpoint.id.clone());
            }
        }
    }

    /// Returns the endpoints of a pool that may wait: they count as up, but their target is new to the pool since the
    /// state `before` and has no verdict. `decided` lists the endpoints that have just got a first verdict.
    fn new_endpoints_without_verdict<'p>(
        &self,
        before: &Self,
        pool: &'p Pool,
        decided: &BTreeSet<EndpointId>,
    ) -> BTreeSet<&'p EndpointId> {
        let mut old_targets = BTreeSet::new();
        if let Some(old_pool) = before.config.pools.get(&pool.id) {
            old_targets.extend(old_pool.endpoints.iter().map(|old| old.target.to_string()));
        }

        let mut unknown = BTreeSet::new();
        for endpoint in &pool.endpoints {
            let id = &endpoint.id;
            let is_unknown = !decided.contains(id)
                && self.can_wait(pool, endpoint)
                && !keeps_verdict(&before.config, pool, endpoint)
                && self.health.is_up(id)
                && !self.is_probe_paused(id)
                && !self.previous_targets.contains_key(id)
                && !old_targets.contains(&endpoint.target.to_string());
            if is_unknown {
                unknown.insert(id);
            }
        }
        unknown
    }

    /// Returns whether an endpoint may wait for a verdict. With `partial_weight`, a waiting endpoint would move
    /// clients to other regions. With `expect = "one"`, an endpoint gets no clients before it passes anyway.
    fn can_wait(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        let is_elected = pool.expects_one() && self.has(OldFeature::FirstLeaders);
        self.is_probed(pool, endpoint) && !pool.partial_weight && !is_elected
    }

    /// Returns the regions and address families of a pool that are up without the `unknown` endpoints. Only endpoints
    /// that have passed their probes count, because the nodes may be unable to probe an address family at all.
    fn covered_groups<'p>(
        &self,
        pool: &'p Pool,
        unknown: &BTreeSet<&EndpointId>,
    ) -> BTreeSet<Group<'p>> {
        let counts = |endpoint: &Endpoint| {
            self.is_up_with_verdict(pool, endpoint) && !unknown.contains(&endpoint.id)
        };
        let regions = self.regions_if(pool, counts);

        let mut covered = BTreeSet::new();
        for endpoint in &pool.endpoints {
            let is_region_up = regions.get(&endpoint.region).is_some_and(|status| status.is_up());
            if is_region_up && counts(endpoint) {
                covered.insert(group(endpoint));
            }
        }
        covered
    }

    /// Returns whether an endpoint has passed its probes, and its state is up if drills are ignored.
    fn is_up_with_verdict(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        let health = self.health.agreed.get(&endpoint.id);
        health.is_some_and(|health| health.up && health.has_verdict())
            && self.state_without_drill(pool, endpoint).0 == EndpointState::Up
    }

    /// Puts the waiting endpoints of a pool into service if their region is no longer up in their address family
    /// without them.
    pub(crate) fn release_needed(&mut self, _: Scheduled, pool: &Pool) {
        if self.awaiting_verdict.is_empty() {
            return;
        }
        let mut waiting: Vec<&Endpoint> = pool
            .endpoints
            .iter()
            .filter(|endpoint| self.awaiting_verdict.contains(&endpoint.id))
            .collect();
        if waiting.is_empty() {
            return;
        }

        let covered = self.covered_groups(pool, &BTreeSet::new());
        waiting.retain(|endpoint| !covered.contains(&group(endpoint)));
        if waiting.is_empty() {
            return;
        }

        for endpoint in waiting {
            self.forget_health(&endpoint.id);
        }
        self.settle(Trigger::HealthChangedByPass, [pool]);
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

    /// Ends the wait of the endpoints that a new configuration has removed, or no longer permits to wait.
    fn prune_waiting(&mut self, before: &Self) {
        for id in before.awaiting_verdict.iter() {
            let configured = self.config.endpoint(id);
            if !configured.is_some_and(|(pool, endpoint)| self.can_wait(pool, endpoint)) {
                self.forget_health(id);
            }
        }
    }

    /// Drops the committed health of an endpoint and ends its wait, so that it counts as up.
    fn forget_health(&mut self, endpoint: &EndpointId) {
        Arc::make_mut(&mut self.health).agreed.remove(endpoint);
        Arc::make_mut(&mut self.awaiting_verdict).remove(endpoint);
        self.update_dispute(endpoint);
    }
}
