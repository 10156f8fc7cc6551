//! The votes of probing nodes and the committed health derived from them.

use super::degraded::{Degradation, Degraded};
use super::elections::Election;
use super::transitions::{BRAKE_REASON, OLD_BRAKE_REASON};
use crate::formats::optional;
use crate::schedule::Trigger;
use crate::sites::Paths;
use crate::sites::Unprobed;
use crate::{Feature, HealthTransition, SharedMap, State};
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
    /// The cause, if the node finds the endpoint up but degraded, or down because it is unreachable.
    #[serde(with = "optional")]
    pub degraded: Option<Degradation>,
}

impl Vote {
    /// Returns whether the node cannot probe the endpoint. Such a vote counts in no quorum.
    pub fn abstains(&self) -> bool {
        self.degraded == Some(Degradation::NoVerdict)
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
        }
    }

    pub fn has_verdict(&self) -> bool {
        self.degraded.is_none_or(|it| it.cause != Degradation::NoVerdict)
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
        self.agreed.get(endpoint).is_none_or(|h| h.up)
    }

    pub(super) fn drop_votes(&mut self, node: u64) -> BTreeSet<EndpointId> {
        let voted = self.votes.iter().filter(|(_, votes)| votes.contains_key(&node));
        let voted = voted.map(|(id, _)| id.clone()).collect();
        self.votes.values_mut().for_each(|votes| _ = votes.remove(&node));
        voted
    }

    /// Drops all votes and probing nodes, but keeps the committed health.
    pub(crate) fn forget_votes(&mut self) {
        self.probing_nodes.clear();
        self.votes = SharedMap::default();
    }

    /// Drops the votes and health of endpoints that a new configuration no longer probes. An endpoint whose probe
    /// changed loses its votes but keeps its last health.
    pub(crate) fn reconcile(&mut self, old: &Config, new: &Config) {
        // Returns whether an endpoint's monitor uses pushed heartbeats, alone or together with probes.
        let uses_push = |config: &Config, id: &EndpointId| {
            let monitor = config.monitor_by_endpoint(id);
            let mut probes = monitor.into_iter().flat_map(|monitor| config.leaves(monitor));
            probes.any(|monitor| monitor.check == Check::Push)
        };
        let same = |id: &EndpointId| match (old.endpoint(id), new.endpoint(id)) {
            (Some((old_pool, old_endpoint)), Some((new_pool, new_endpoint))) => {
                old_endpoint.target == new_endpoint.target
                    && old_endpoint.probe == new_endpoint.probe
                    && old_pool.monitor_of(old_endpoint) == new_pool.monitor_of(new_endpoint)
                    && uses_push(old, id) == uses_push(new, id)
            }
            _ => false,
        };
        // Most pools are unchanged, and their endpoints need only one lookup.
        let changed = BTreeSet::from_iter(differing(&old.pools, &new.pools));
        let has_same_monitors = old.monitors == new.monitors;
        let keeps = |id: &EndpointId, if_changed: &dyn Fn() -> bool| {
            new.endpoint(id).is_some_and(|(pool, endpoint)| {
                pool.is_monitored(endpoint)
                    && ((has_same_monitors && !changed.contains(&pool.id)) || if_changed())
            })
        };
        // If an endpoint that is up starts to use pushed heartbeats, drop its committed health. Missing heartbeats must
        // count only after its first heartbeat.
        self.agreed
            .retain(|id, health| keeps(id, &|| !health.up || !uses_push(new, id) || same(id)));
        self.votes.retain(|id, _| keeps(id, &|| same(id)));
    }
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

    /// Returns the endpoints whose quorum rule or probing sites have changed since the configuration `old`. Their existing votes may now
    /// give a different result.
    ///
    /// The result is empty in format generation 1. That generation supports only one quorum rule, and older members
    /// never recompute health after a configuration change.
    pub(crate) fn endpoints_with_changed_quorum(&self, old: &Config) -> BTreeSet<EndpointId> {
        let monitors = self.config.monitors.iter().filter(|(id, now)| {
            old.monitors
                .get(*id)
                .is_some_and(|known| known.quorum != now.quorum || known.sites != now.sites)
        });
        let changed: BTreeSet<_> = monitors.map(|(id, _)| id).collect();
        if changed.is_empty() {
            return BTreeSet::new();
        }
        let endpoints = self.config.endpoints().filter(|(pool, endpoint)| {
            pool.monitor_of(endpoint).is_some_and(|monitor| changed.contains(monitor))
        });
        endpoints.map(|(_, endpoint)| endpoint.id.clone()).collect()
    }

    /// Recomputes the committed health of all endpoints that have votes.
    pub(crate) fn recount_votes(&mut self) {
        let touched = self.drop_unassigned(self.health.votes.keys().cloned().collect());
        self.recompute_health(&touched);
    }

    /// Recomputes the committed health of the given endpoints from their votes, pool by pool.
    pub(crate) fn recompute_health(&mut self, touched: &BTreeSet<EndpointId>) {
        let config = Arc::clone(&self.config);
        let mut by_pool: BTreeMap<&PoolId, (&Pool, Vec<EndpointId>)> = BTreeMap::new();
        for id in touched {
            if let Some((pool, _)) = config.endpoint(id) {
                by_pool.entry(&pool.id).or_insert_with(|| (pool, Vec::new())).1.push(id.clone());
            }
        }
        let pools = Vec::from_iter(by_pool.values().map(|(pool, _)| *pool));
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
        pools
            .into_iter()
            .for_each(|(pool, endpoints)| self.recompute_pool(pool, endpoints, &mut is_pruned));
    }

    fn recompute_pool(&mut self, pool: &Pool, endpoints: Vec<EndpointId>, is_pruned: &mut bool) {
        if pool.monitor.as_ref().is_none_or(|id| !self.config.monitors.contains_key(id)) {
            return;
        }
        let change =
            |id: &EndpointId| Some((id.clone(), self.voted_health(id, self.monitor_of(id)?)?));
        let mut due: Vec<(EndpointId, bool)> = endpoints.iter().filter_map(change).collect();
        // Skip the mass-failure brake in format generation 1, because older members lack it and would diverge.
        if self.has(Feature::Brake) {
            due = self.apply_brake(pool, due, is_pruned);
        }
        self.commit_with_doubts(pool, due);
        self.commit_health(self.last_resort_ties(pool));
        endpoints.iter().for_each(|endpoint| self.update_dispute(endpoint));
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

    /// Like `decide`, but `passes` selects the votes that count in favour of the endpoint.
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
        let votes = Vec::from_iter(votes.filter(|(_, vote)| !vote.abstains()));
        if let [(node, vote)] = *votes
            && self.lone_voter == Some(node)
        {
            return Some(passes(vote));
        }
        let verdict = |(node, vote): &(u64, &Vote)| (*node, passes(vote));
        let all = self.count_votes(monitor.quorum, votes.iter().map(verdict));
        if votes.iter().all(|(_, vote)| !vote.is_old) {
            return all;
        }
        let current = votes.iter().filter(|(_, vote)| !vote.is_old).map(verdict);
        self.count_votes(monitor.quorum, current).filter(|up| all != Some(!up))
    }

    /// Returns the votes of live probing nodes on an endpoint. Only assigned nodes have a vote.
    pub fn live_votes(&self, endpoint: &EndpointId) -> impl Iterator<Item = (u64, &Vote)> {
        self.votes_and_abstentions(endpoint).filter(|(_, vote)| !vote.abstains())
    }

    pub fn votes_and_abstentions(
        &self,
        endpoint: &EndpointId,
    ) -> impl Iterator<Item = (u64, &Vote)> + Clone {
        let votes = self.health.votes.get(endpoint).into_iter().flatten();
        let live = |node: &u64| self.health.probing_nodes.get(node).is_some_and(|v| v.live);
        votes.filter(move |(node, _)| live(node)).map(|(node, vote)| (*node, vote))
    }

    /// Sets an endpoint's committed health and records the transition if it changed. `monitor` is the endpoint's
    /// monitor.
    pub(crate) fn set_agreed_health(&mut self, endpoint: &EndpointId, up: bool, monitor: &Monitor) {
        let mut before = self.health.agreed.get(endpoint).map(|health| health.up);
        if self.awaiting_verdict.contains(endpoint) {
            Arc::make_mut(&mut self.awaiting_verdict).remove(endpoint);
            before = None;
        }
        if before == Some(up) {
            return;
        }
        let since_ms = self.time_ms;
        let degraded = self.voted_degradation(endpoint, monitor, before.is_some()).filter(|_| up);
        let agreed = &mut Arc::make_mut(&mut self.health).agreed;
        let election = agreed.get(endpoint).map(|it| it.election).unwrap_or_default();
        agreed.insert(endpoint.clone(), Health { degraded, election, ..Health::new(up, since_ms) });
        if self.has(Feature::HealthTransitions) {
            self.record_transition(endpoint, up, monitor);
            let is_elected =
                || self.config.endpoint(endpoint).is_some_and(|(pool, _)| pool.expects_one());
            if before == Some(true) && !is_elected() {
                self.note_recent_failure(endpoint);
                self.start_settling(endpoint);
            }
        }
        self.update_dispute(endpoint);
    }

    /// Adds the committed health of an endpoint to the history, with the votes that explain it.
    pub(super) fn record_transition(&mut self, endpoint: &EndpointId, up: bool, monitor: &Monitor) {
        let degraded = self.health.agreed.get(endpoint).and_then(|it| Some(it.degraded?.cause));
        let counted: Vec<(u64, &Vote)> = self.votes_and_abstentions(endpoint).collect();
        // If the change contradicts the votes, the mass-failure brake caused it.
        let is_against = self.voted_health(endpoint, monitor) == Some(!up);
        let supporting = counted.iter().filter(|(_, vote)| vote.up == up && !is_against);
        let newest = supporting.max_by_key(|(node, vote)| {
            (vote.degraded == degraded, !vote.abstains(), vote.since_ms, *node)
        });
        let unprobed = self.is_unprobed(endpoint, monitor).then(|| Unprobed::reason(monitor));
        let reason = unprobed
            .or_else(|| Some(newest?.1.reason.clone()))
            .unwrap_or_else(|| worded!(self.generation, "{BRAKE_REASON}", "{OLD_BRAKE_REASON}"));
        let count = |up: bool| {
            let count =
                counted.iter().filter(|(_, vote)| vote.up == up && !vote.abstains()).count();
            u16::try_from(count).unwrap_or(u16::MAX)
        };
        let (index, at_ms, votes) = (self.index, self.time_ms, (count(true), count(false)));
        let endpoint = endpoint.clone();
        let transition = HealthTransition { index, at_ms, endpoint, up, votes, reason, degraded };
        Arc::make_mut(&mut self.health_transitions).add(transition);
    }
}
