//! Counts health votes by site, and marks the votes of nodes that no member reaches.

use crate::command::change::{Change, Sender};
use crate::safety::Remaining;
use crate::{Generation, OldFeature, Reply, State};
use gslb_model::monitor::{Quorum, QuorumRule};
use gslb_model::{Config, EndpointId, MonitorId, Pool};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// A monitor setting that prevents or delays failover after the loss of one site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteLossObstacle {
    pub monitor: MonitorId,
    /// The setting as the file has it, such as `min_vantages = 2`.
    pub setting: String,
    verb: &'static str,
    sites: Vec<String>,
}

impl fmt::Display for SiteLossObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sites = self.sites.join(" or ");
        write!(f, "{} {} failover after the loss of {sites}", self.setting, self.verb)
    }
}

/// Marks all votes of a node as old. The node repeats them when it sees the marks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkSilent {
    pub node: u64,
}

impl Change for MarkSilent {
    fn summary(&self, _: Generation) -> String {
        format!("no member reaches node {}", self.node)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.mark_votes(|node| (node == self.node).then_some(true));
        state.recount_votes();
        Ok(None)
    }
}

/// A member, as far as it affects how votes count.
#[derive(PartialEq, Eq)]
pub(crate) struct Voter {
    node: u64,
    site: Option<String>,
    is_live: bool,
    is_silent: bool,
}

impl State {
    /// Returns the members that can vote on endpoints.
    pub(crate) fn voters(&self) -> Vec<Voter> {
        let voter = |(node, _)| Voter {
            node,
            site: self.sites.get(&node).cloned(),
            is_live: self.health.is_live(node),
            is_silent: self.is_silent(node),
        };
        self.serving_members().map(voter).collect()
    }

    /// Applies a monitor's quorum to the verdicts of nodes (`true` for up). Returns `None` if they decide nothing.
    pub fn count_votes(
        &self,
        quorum: Quorum,
        votes: impl Iterator<Item = (u64, bool)> + Clone,
    ) -> Option<bool> {
        let count = |up| votes.clone().filter(|vote| vote.1 == up).count();
        let (ups, downs, named) =
            (count(true), count(false), self.named_sites(votes.clone().map(|vote| vote.0)));
        if quorum.rule != QuorumRule::Majority || !self.has(OldFeature::SiteVotes) {
            return quorum.decides(ups, downs, named);
        }
        // An evenly split site has no opinion.
        let opinions = self.sum_by_site(votes.map(|(node, up)| (node, if up { 1 } else { -1 })));
        let lead: isize = opinions.values().map(|sum| sum.signum()).sum();
        (lead != 0 && quorum.has_enough(ups + downs, named)).then_some(lead > 0)
    }

    /// Returns the endpoints that count as up although the sites are tied, because nothing else in the pool is up. While
    /// the link between two sites is down, only one of them can see an endpoint recover.
    pub(crate) fn last_resort_ties(&self, pool: &Pool) -> Vec<(EndpointId, bool)> {
        if !self.has(OldFeature::SiteVotes) || self.remaining(pool, None) > Remaining::Down {
            return Vec::new();
        }
        let is_tied = |id: &&EndpointId| {
            let votes = Vec::from_iter(
                self.live_votes(id).map(|(node, vote)| (node, vote.up && !vote.is_old)),
            );
            self.config.monitor_by_endpoint(id).map(|monitor| monitor.quorum).is_some_and(
                |quorum| {
                    quorum.rule == QuorumRule::Majority
                        && votes.iter().any(|vote| vote.1)
                        && quorum.has_enough(
                            votes.len(),
                            self.named_sites(votes.iter().map(|vote| vote.0)),
                        )
                        && self.count_votes(quorum, votes.iter().copied()).is_none()
                },
            )
        };
        let down = pool
            .endpoints
            .iter()
            .map(|it| &it.id)
            .filter(|id| !self.health.is_up(id) && !self.is_probe_paused(id));
        down.filter(is_tied).map(|id| (id.clone(), true)).collect()
    }

    /// Counts sites for `min_regions`, for which all nodes without a site are one site.
    fn named_sites(&self, nodes: impl Iterator<Item = u64>) -> usize {
        BTreeSet::from_iter(nodes.map(|node| self.sites.get(&node))).len()
    }

    /// Marks each node for which `is_silent` returns a value, together with its votes.
    pub(crate) fn mark_votes(&mut self, is_silent: impl Fn(u64) -> Option<bool>) {
        let table = Arc::make_mut(&mut self.health);
        for (node, known) in &mut table.probing_nodes {
            known.is_silent = is_silent(*node).unwrap_or(known.is_silent);
        }
        let hosts = Arc::make_mut(&mut self.address_health).values_mut();
        let addresses = hosts.flat_map(|host| host.addresses.values_mut()).map(|it| &mut it.votes);
        for (node, vote) in table.votes.values_mut().map(|it| &mut **it).chain(addresses).flatten()
        {
            vote.is_old = is_silent(*node).unwrap_or(vote.is_old);
        }
    }

    /// Returns each monitor setting in `config` that prevents or delays failover after the loss of one site.
    pub fn site_loss_obstacles(&self, config: &Config) -> Vec<SiteLossObstacle> {
        let members = || self.serving_members().map(|(id, _)| id);
        let sites = BTreeSet::from_iter(members().map(|id| self.site_of(id)));
        let used = config.pools.values().flat_map(|pool| config.monitors_in(pool));
        let special = used.filter(|monitor| {
            sites.len() > 1 && monitor.quorum != Quorum::default() && monitor.sites.len() != 1
        });
        let mut found = BTreeMap::new();
        for (id, quorum) in
            BTreeMap::from_iter(special.map(|monitor| (&monitor.id, monitor.quorum)))
        {
            let Quorum { rule, min_vantages, min_regions } = quorum;
            for site in &sites {
                let left = members().filter(|id| self.site_of(*id) != *site);
                let left = Vec::from_iter(left);
                let waits = rule == QuorumRule::All
                    || matches!(rule, QuorumRule::Count(count) if usize::from(count) > left.len());
                let obstacles = [
                    (left.len() < min_vantages.into())
                        .then(|| (format!("min_vantages = {min_vantages}"), "prevents")),
                    (self.named_sites(left.into_iter()) < min_regions.into())
                        .then(|| (format!("min_regions = {min_regions}"), "prevents")),
                    waits.then(|| (format!("quorum = \"{rule}\""), "delays")),
                ];
                for obstacle in obstacles.into_iter().flatten() {
                    found
                        .entry((id, obstacle))
                        .or_insert_with(Vec::new)
                        .push(self.describe_site(*site));
                }
            }
        }

        let mut obstacles = Vec::new();
        for ((id, (setting, verb)), sites) in found {
            obstacles.push(SiteLossObstacle { monitor: id.clone(), setting, verb, sites });
        }
        obstacles
    }
}
