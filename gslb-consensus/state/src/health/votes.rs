//! The votes of probing nodes and the committed health derived from them.

use super::brake::HealthChange;
use super::degraded::{Degradation, Degraded};
use super::elections::Election;
use super::vote_cause::VoteCause;
use crate::formats::optional;
use crate::schedule::Trigger;
use crate::sites::Paths;
use crate::{OldFeature, SharedMap, State};
use gslb_model::{Check, Config, EndpointId, Monitor, Pool, PoolId, differing};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, btree_map};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbingNode {
    pub incarnation: u64,
    pub seq: u64,
    pub live: bool,
    /// Whether every member has lost contact with the node since its last report.
    #[serde(with = "optional")]
    pub is_silent: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vote {
    pub up: bool,
    pub since_ms: u64,
    pub reason: String,
    /// Whether the vote is a failure that the node's own network cannot have caused.
    #[serde(with = "optional")]
    pub is_confirmed: bool,
    /// Whether the node has been silent since it voted. The vote then loses ties, and changes no health by itself.
    #[serde(with = "optional")]
    pub is_old: bool,
    /// The cause, if the node finds the endpoint degraded, a standby or unreachable.
    #[serde(with = "optional")]
    pub degraded: Option<VoteCause>,
    /// Whether the vote is a failure with a reply that a broken check could explain, such as HTTP 404.
    #[serde(with = "optional")]
    pub has_reply: bool,
}

impl Vote {
    /// Returns whether the node cannot probe the endpoint. Such a vote counts in no quorum.
    pub fn abstains(&self) -> bool {
        self.degradation() == Some(Degradation::NoVerdict)
    }

    pub fn degradation(&self) -> Option<Degradation> {
        self.degraded?.degradation()
    }

    pub fn is_healthy(&self) -> bool {
        self.up && self.degraded.is_none()
    }
}

/// The votes on one endpoint, by node. Clones share the votes until one of them changes, because a health report also
/// copies the neighbouring entries of the [`HealthTable`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Votes(Arc<BTreeMap<u64, Vote>>);

impl Deref for Votes {
    type Target = BTreeMap<u64, Vote>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Votes {
    fn deref_mut(&mut self) -> &mut Self::Target {
        Arc::make_mut(&mut self.0)
    }
}

impl<'v> IntoIterator for &'v Votes {
    type Item = (&'v u64, &'v Vote);
    type IntoIter = btree_map::Iter<'v, u64, Vote>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.iter()
    }
}

impl FromIterator<(u64, Vote)> for Votes {
    fn from_iter<I: IntoIterator<Item = (u64, Vote)>>(votes: I) -> Self {
        Self(Arc::new(BTreeMap::from_iter(votes)))
    }
}

/// The committed health of one endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    pub up: bool,
    /// The time at which `up` last changed.
    pub since_ms: u64,
    #[serde(with = "optional")]
    pub degraded: Option<Degraded>,
    /// Set while a broken check could explain the failure. Failures until this time count as simultaneous with it.
    #[serde(with = "optional")]
    pub unconfirmed_until_ms: Option<u64>,
    /// The paths that do not work although the endpoint is up.
    #[serde(with = "optional")]
    pub paths: Paths,
    #[serde(with = "optional")]
    pub election: Election,
    /// Whether the endpoint is down or held by the brake, but replies in a way that a broken check could explain.
    #[serde(with = "optional")]
    pub has_reply: bool,
}

impl Health {
    pub fn new(up: bool, since_ms: u64) -> Self {
        Self {
            up,
            since_ms,
            degraded: None,
            unconfirmed_until_ms: None,
            paths: Paths::new(),
            election: Election::default(),
            has_reply: false,
        }
    }

    /// Returns `false` if the endpoint counts as up only because no node can probe it.
    pub fn has_verdict(&self) -> bool {
        self.degraded.is_none_or(|degraded| degraded.cause != Degradation::NoVerdict)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthTable {
    #[serde(rename = "vantages")]
    pub probing_nodes: BTreeMap<u64, ProbingNode>,
    pub votes: SharedMap<EndpointId, Votes>,
    /// Committed health by endpoint. An endpoint that is missing has never been voted on and counts as up.
    pub agreed: SharedMap<EndpointId, Health>,
}

impl HealthTable {
    /// Returns whether an endpoint's committed health is up. An endpoint without votes counts as up.
    pub fn is_up(&self, endpoint: &EndpointId) -> bool {
        self.agreed.get(endpoint).is_none_or(|health| health.up)
    }

    /// Drops all votes of a node, and returns the endpoints on which it had voted.
    pub(super) fn drop_votes(&mut self, node: u64) -> BTreeSet<EndpointId> {
        let voted = self.endpoints_voted_on_by(node).cloned().collect();
        for votes in self.votes.values_mut() {
            votes.remove(&node);
        }
        voted
    }

    pub(super) fn endpoints_voted_on_by(&self, node: u64) -> impl Iterator<Item = &EndpointId> {
        self.votes.iter().filter(move |(_, votes)| votes.contains_key(&node)).map(|(id, _)| id)
    }

    /// Returns whether a node has reported, and its votes have not expired.
    pub(crate) fn is_live(&self, node: u64) -> bool {
        self.probing_nodes.get(&node).is_some_and(|probing_node| probing_node.live)
    }

    /// Drops all votes and probing nodes, but keeps the committed health.
    pub(crate) fn forget_votes(&mut self) {
        self.probing_nodes.clear();
        self.votes = SharedMap::default();
    }

    /// Drops the votes and health of endpoints that a new configuration no longer probes. An endpoint whose probe
    /// changed loses its votes but keeps its last health.
    pub(crate) fn reconcile(&mut self, old: &Config, new: &Config) {
        let comparison = ProbeComparison::new(old, new);

        self.agreed.retain(|id, health| match comparison.change_of(id) {
            ProbeChange::Unchanged => true,
            // If an endpoint that is up starts to use pushed heartbeats, drop its committed health. Missing heartbeats
            // must count only after its first heartbeat.
            ProbeChange::Changed => !health.up || !uses_heartbeats(new, id),
            ProbeChange::Removed => false,
        });
        self.votes.retain(|id, _| comparison.change_of(id) == ProbeChange::Unchanged);
    }
}

/// The effect of a new configuration on the probes of one endpoint.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ProbeChange {
    Unchanged,
    /// The endpoint is new, has another target, probe setting or monitor ID, or starts or stops using heartbeats.
    Changed,
    /// The endpoint no longer exists, or is no longer monitored.
    Removed,
}

/// Compares the probes of endpoints in two configurations.
struct ProbeComparison<'c> {
    old: &'c Config,
    new: &'c Config,
    changed_pools: BTreeSet<&'c PoolId>,
    has_same_monitors: bool,
}

impl<'c> ProbeComparison<'c> {
    fn new(old: &'c Config, new: &'c Config) -> Self {
        Self {
            old,
            new,
            changed_pools: differing(&old.pools, &new.pools).into_iter().collect(),
            has_same_monitors: old.monitors == new.monitors,
        }
    }

    /// Returns how the probes of an endpoint differ between the two configurations.
    fn change_of(&self, id: &EndpointId) -> ProbeChange {
        let Some((pool, endpoint)) = self.new.endpoint(id) else { return ProbeChange::Removed };
        if !pool.is_monitored(endpoint) {
            return ProbeChange::Removed;
        }

        // Most pools are unchanged, and their endpoints need only one lookup.
        if self.has_same_monitors && !self.changed_pools.contains(&pool.id) {
            return ProbeChange::Unchanged;
        }

        let Some((old_pool, old_endpoint)) = self.old.endpoint(id) else {
            return ProbeChange::Changed;
        };
        let is_same = old_endpoint.target == endpoint.target
            && old_endpoint.probe == endpoint.probe
            && old_pool.monitor_of(old_endpoint) == pool.monitor_of(endpoint)
            && uses_heartbeats(self.old, id) == uses_heartbeats(self.new, id);
        if is_same { ProbeChange::Unchanged } else { ProbeChange::Changed }
    }
}

/// Returns whether an endpoint's monitor uses pushed heartbeats, alone or together with probes.
fn uses_heartbeats(config: &Config, id: &EndpointId) -> bool {
    let Some(monitor) = config.monitor_by_endpoint(id) else { return false };
    config.leaves(monitor).iter().any(|leaf| leaf.check == Check::Push)
}

impl State {
    /// Drops all votes of `nodes`, and then recomputes the health from the remaining votes.
    pub(crate) fn forget_probing_nodes(&mut self, nodes: impl IntoIterator<Item = u64>) {
        let table = Arc::make_mut(&mut self.health);
        let mut lost = BTreeSet::new();
        for node in nodes {
            table.probing_nodes.remove(&node);
            lost.extend(table.drop_votes(node));
        }
        let touched = self.drop_unassigned(lost);
        self.recompute_health(&touched);
    }

    /// Returns the endpoints whose quorum rule or probing sites have changed since the configuration `old`. Their
    /// existing votes may now give a different result.
    ///
    /// The result is empty in format generation 1. That generation supports only one quorum rule, and older members
    /// never recompute health after a configuration change.
    pub(crate) fn endpoints_with_changed_quorum(&self, old: &Config) -> BTreeSet<EndpointId> {
        let mut changed_monitors = BTreeSet::new();
        for (id, monitor) in self.config.monitors.iter() {
            let Some(previous) = old.monitors.get(id) else { continue };
            if previous.quorum != monitor.quorum || previous.sites != monitor.sites {
                changed_monitors.insert(id);
            }
        }
        if changed_monitors.is_empty() {
            return BTreeSet::new();
        }

        let mut endpoints = BTreeSet::new();
        for (pool, endpoint) in self.config.endpoints() {
            if pool.monitor_of(endpoint).is_some_and(|id| changed_monitors.contains(id)) {
                endpoints.insert(endpoint.id.clone());
            }
        }
        endpoints
    }

    /// Recomputes the committed health of all endpoints that have votes.
    pub(crate) fn recount_votes(&mut self) {
        let touched = self.drop_unassigned(self.health.votes.keys().cloned().collect());
        self.recompute_health(&touched);
    }

    /// Recomputes the committed health of the given endpoints from their votes, and settles the state that follows.
    pub(crate) fn recompute_health(&mut self, touched: &BTreeSet<EndpointId>) {
        // The brake compares the endpoints of a pool, so it needs their changes together.
        let config = Arc::clone(&self.config);
        let mut by_pool: BTreeMap<&PoolId, (&Pool, Vec<EndpointId>)> = BTreeMap::new();
        for id in touched {
            let Some((pool, _)) = config.endpoint(id) else { continue };
            let (_, endpoints) = by_pool.entry(&pool.id).or_insert_with(|| (pool, Vec::new()));
            endpoints.push(id.clone());
        }

        // Linked pools share an active site, so it is decided after the health of all pools is committed.
        let pools: Vec<&Pool> = by_pool.values().map(|(pool, _)| *pool).collect();
        self.recompute_pools(by_pool.into_values());
        self.settle(Trigger::FailuresKnown, pools);

        self.record_held_transitions(touched);
        self.recompute_addresses(touched);
    }

    /// Recomputes the committed health of the given endpoints of each pool from their votes.
    pub(crate) fn recompute_pools<'p>(
        &mut self,
        pools: impl IntoIterator<Item = (&'p Pool, Vec<EndpointId>)>,
    ) {
        let mut is_pruned = false;
        for (pool, endpoints) in pools {
            self.recompute_pool(pool, &endpoints, &mut is_pruned);
        }
    }

    /// Like [`Self::recompute_pools`], but without changed votes. The brake and the later passes still run.
    pub(super) fn reevaluate_pools<'p>(&mut self, pools: impl IntoIterator<Item = &'p Pool>) {
        self.recompute_pools(pools.into_iter().map(|pool| (pool, Vec::new())));
    }

    /// Counts the votes on some `endpoints` of a pool, commits the results that pass the brake, and reports
    /// [`Trigger::HealthCommitted`]. Does nothing for a pool without a monitor. [`Self::apply_brake`] uses `is_pruned`.
    fn recompute_pool(&mut self, pool: &Pool, endpoints: &[EndpointId], is_pruned: &mut bool) {
        if pool.monitor.as_ref().is_none_or(|id| !self.config.monitors.contains_key(id)) {
            return;
        }

        let mut due: Vec<HealthChange> = Vec::new();
        for id in endpoints {
            if let Some(monitor) = self.monitor_of(id)
                && let Some(up) = self.voted_health(id, monitor)
            {
                due.push((id.clone(), up));
            }
        }

        // Skip the mass-failure brake in format generation 1, because older members lack it and would diverge.
        if self.has(OldFeature::Brake) {
            due = self.apply_brake(pool, due, is_pruned);
        }
        self.commit_with_doubts(pool, due);
        self.commit_health(self.last_resort_ties(pool));

        // A vote can start or end a dispute without changing the committed health.
        for endpoint in endpoints {
            self.update_dispute(endpoint);
        }
        self.settle(Trigger::HealthCommitted, [pool]);
    }

    /// Sets the committed health of each endpoint.
    pub(super) fn commit_health(&mut self, changes: Vec<(EndpointId, bool)>) {
        let config = Arc::clone(&self.config);
        for (endpoint, up) in changes {
            if let Some(monitor) = config.monitor_by_endpoint(&endpoint) {
                self.set_agreed_health(&endpoint, up, monitor);
            }
        }
    }

    /// Returns whether the live votes put an endpoint up or down, or `None` if its committed health stays unchanged.
    pub(crate) fn voted_health(&self, endpoint: &EndpointId, monitor: &Monitor) -> Option<bool> {
        self.decide(endpoint, monitor, self.live_votes(endpoint))
    }

    /// Applies the monitor's quorum to the votes on an endpoint or on one of its addresses. Returns `None` if the
    /// committed health stays unchanged.
    pub(crate) fn decide<'v>(
        &self,
        endpoint: &EndpointId,
        monitor: &Monitor,
        votes: impl Iterator<Item = (u64, &'v Vote)>,
    ) -> Option<bool> {
        self.decide_by(endpoint, monitor, votes, |vote| vote.up)
    }

    /// Applies the monitor's quorum to some votes, of which `passes` selects those in favour of the endpoint. Returns
    /// whether the endpoint passes, or `None` if the votes decide nothing or its probes are paused.
    pub(super) fn decide_by<'v>(
        &self,
        endpoint: &EndpointId,
        monitor: &Monitor,
        votes: impl Iterator<Item = (u64, &'v Vote)>,
        passes: fn(&Vote) -> bool,
    ) -> Option<bool> {
        if self.is_probe_paused(endpoint) {
            return None;
        }

        // The lone voter receives no votes from other nodes, so its vote needs no quorum.
        let votes: Vec<(u64, &Vote)> = votes.filter(|(_, vote)| !vote.abstains()).collect();
        if let [(node, vote)] = *votes
            && self.lone_voter == Some(node)
        {
            return Some(passes(vote));
        }

        let all = votes.iter().map(|(node, vote)| (*node, passes(vote)));
        let result_of_all = self.count_votes(monitor.quorum, all);
        if votes.iter().all(|(_, vote)| !vote.is_old) {
            return result_of_all;
        }

        // Old votes change no health by themselves. They only block a result if all votes together give the opposite.
        let current =
            votes.iter().filter(|(_, vote)| !vote.is_old).map(|(node, vote)| (*node, passes(vote)));
        let result = self.count_votes(monitor.quorum, current)?;
        if result_of_all == Some(!result) { None } else { Some(result) }
    }

    /// Returns the votes of live probing nodes on an endpoint. Only assigned nodes have a vote.
    pub fn live_votes(&self, endpoint: &EndpointId) -> impl Iterator<Item = (u64, &Vote)> {
        self.votes_and_abstentions(endpoint).filter(|(_, vote)| !vote.abstains())
    }

    /// Like [`Self::live_votes`], but includes the nodes that cannot probe the endpoint.
    pub fn votes_and_abstentions(
        &self,
        endpoint: &EndpointId,
    ) -> impl Iterator<Item = (u64, &Vote)> + Clone {
        let votes = self.health.votes.get(endpoint).into_iter().flatten();
        votes.map(|(node, vote)| (*node, vote)).filter(|(node, _)| self.health.is_live(*node))
    }

    /// Sets an endpoint's committed health and records the transition if it changed. `monitor` is the endpoint's
    /// monitor.
    pub(crate) fn set_agreed_health(&mut self, endpoint: &EndpointId, up: bool, monitor: &Monitor) {
        // An endpoint that awaits its first verdict is stored as down, but has no previous health.
        let mut was_up = self.health.agreed.get(endpoint).map(|health| health.up);
        if self.awaiting_verdict.contains(endpoint) {
            Arc::make_mut(&mut self.awaiting_verdict).remove(endpoint);
            was_up = None;
        }
        if was_up == Some(up) {
            return;
        }

        let mut health = self.health_keeping_election(endpoint, up, self.time_ms);
        if up {
            let was_down = was_up == Some(false);
            health.degraded = self.voted_degradation(endpoint, monitor, was_down);
        }
        Arc::make_mut(&mut self.health).agreed.insert(endpoint.clone(), health);

        if self.has(OldFeature::HealthTransitions) {
            self.record_transition(endpoint, up, monitor);
            let has_failed = was_up == Some(true);
            if has_failed && !self.takes_part_in_election(endpoint) {
                self.note_recent_failure(endpoint);
                self.start_settling(endpoint);
            }
        }
        self.update_dispute(endpoint);
    }
}
