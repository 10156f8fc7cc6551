//! Finds the continents that cannot reach an endpoint which is up. The decision for each name then moves their clients.

use crate::addresses::AddressVerdict;
use crate::command::change::{Change, Sender};
use crate::{DownCause, Generation, Health, Reply, State, Vote};
use geo::Continent;
use gslb_model::EndpointId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// The time after which other sites would have reported a failure of the endpoint itself, in ms.
const CONFIRMATION_MS: u64 = 10_000;

/// The result of most sites of a continent. The order is part of the stored formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PathState {
    /// The check fails, but clients may not be affected. They stay, and no others are moved here.
    Doubtful,
    /// The path was broken, and its cooldown has not ended.
    Recovering,
    /// Clients move, but no incident opens yet.
    JustBroken,
    Broken,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Path {
    pub state: PathState,
    pub since_ms: u64,
}

/// The paths from continents to an endpoint (`None`), and to the addresses behind its host name.
pub type Paths = BTreeMap<(Continent, Option<IpAddr>), Path>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetContinent {
    pub node: u64,
    pub continent: Option<Continent>,
}

impl Change for SetContinent {
    fn summary(&self, _: Generation) -> String {
        format!("node {} reports its continent", self.node)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let all = Arc::make_mut(&mut state.continents);
        all.retain(|node, _| *node != self.node && state.nodes.contains_key(node));
        all.extend(self.continent.map(|it| (self.node, it)));
        state.recount_votes();
        Ok(None)
    }
}

impl Health {
    /// Returns the broken and recovering paths, which move clients.
    pub fn avoided_paths(&self) -> impl Iterator<Item = (Continent, Path)> {
        self.paths
            .iter()
            .filter(|(_, it)| it.state > PathState::Doubtful)
            .map(|((from, _), it)| (*from, *it))
    }
}

impl State {
    pub fn avoided_paths(
        &self,
        id: &EndpointId,
    ) -> impl Iterator<Item = (Continent, Path)> + use<'_> {
        self.health.agreed.get(id).into_iter().flat_map(Health::avoided_paths)
    }

    /// Returns the continents whose clients may get answers of their own.
    pub fn continents_with_detours(&self) -> BTreeSet<Continent> {
        self.health
            .agreed
            .iter()
            .flat_map(|(_, it)| it.avoided_paths())
            .map(|(from, _)| from)
            .collect()
    }

    /// Returns the state of the path to an endpoint or address, or `None` if nothing is known against it.
    pub fn path(
        &self,
        from: Continent,
        id: &EndpointId,
        address: Option<IpAddr>,
    ) -> Option<PathState> {
        let paths = &self.health.agreed.get(id)?.paths;
        Some(paths.get(&(from, address)).or_else(|| paths.get(&(from, None)))?.state)
    }

    pub(crate) fn update_paths(&mut self, id: &EndpointId) {
        let Some(health) = self.health.agreed.get(id).filter(|it| it.up) else { return };
        if (self.continents.is_empty() && health.paths.is_empty()) || self.is_probe_paused(id) {
            return;
        }
        let addresses = self.address_health.get(id).into_iter().flat_map(|it| &it.addresses);
        let (up, mut paths) =
            (addresses.filter(|(_, it)| it.verdict == AddressVerdict::Up), Paths::new());
        for from in BTreeSet::from_iter(self.continents.values().copied()) {
            let each = up.clone().map(|(address, it)| {
                let key = (from, Some(*address));
                let path =
                    self.voted_path(health, key, it.votes.iter().map(|(node, vote)| (*node, vote)));
                paths.extend(path.map(|it| (key, it)));
                path
            });
            // A host name is as reachable as its best address.
            let whole = each.min().unwrap_or_else(|| {
                self.voted_path(health, (from, None), self.votes_and_abstentions(id))
            });
            paths.extend(whole.map(|it| ((from, None), it)));
        }
        // A failure that the brake holds is no matter of paths.
        if !paths.is_empty()
            && self.monitor_of(id).and_then(|it| self.voted_health(id, it)) == Some(false)
        {
            paths.clear();
        }
        if paths != health.paths
            && let Some(health) = Arc::make_mut(&mut self.health).agreed.get_mut(id)
        {
            let new = paths.values().filter(|it| it.state == PathState::JustBroken);
            self.path_confirmations
                .extend(new.map(|it| (it.since_ms + CONFIRMATION_MS).next_multiple_of(1_000)));
            health.paths = paths;
        }
    }

    pub(crate) fn confirm_paths(&mut self) {
        if self.path_confirmations.first().is_some_and(|at_ms| *at_ms <= self.time_ms) {
            self.path_confirmations.retain(|at_ms| *at_ms > self.time_ms);

            for (id, _) in
                Arc::clone(&self.health).agreed.iter().filter(|(_, it)| !it.paths.is_empty())
            {
                self.update_paths(id);
            }
        }
    }

    fn voted_path<'v>(
        &self,
        health: &Health,
        key: (Continent, Option<IpAddr>),
        votes: impl Iterator<Item = (u64, &'v Vote)> + Clone,
    ) -> Option<Path> {
        votes.clone().find(|(_, it)| !it.is_healthy())?;
        // The votes of a node that has lost contact with the cluster may be outdated, so they break no path.
        let votes = votes.filter(|(node, it)| {
            self.continents.get(node) == Some(&key.0) && !it.is_old && !it.abstains()
        });
        let most_sites = |test: fn(&Vote) -> bool| {
            let sums = self
                .sum_by_site(votes.clone().map(|(node, it)| (node, if test(it) { 1 } else { -1 })));
            sums.values().filter(|sum| **sum > 0).count() * 2 > sums.len()
        };
        let known = health.paths.get(&key);
        // After a failure for all clients, one site is always the last to see the recovery.
        let was_broken = known.is_some_and(|it| it.state > PathState::Doubtful)
            && health.degraded.is_none_or(|it| it.cause.is_mild());
        let state = match () {
            () if most_sites(|vote| vote.degraded == Some(DownCause::Unreachable.into())) => {
                let since_ms = known
                    .filter(|it| it.state >= PathState::JustBroken)
                    .map_or(self.time_ms, |it| it.since_ms);
                let state = if self.time_ms < since_ms + CONFIRMATION_MS {
                    PathState::JustBroken
                } else {
                    PathState::Broken
                };
                return Some(Path { state, since_ms });
            }

            () if most_sites(|it| !it.up) => PathState::Doubtful,
            () if was_broken
                && most_sites(|vote| {
                    !vote.up || vote.degradation().is_some_and(|cause| !cause.is_mild())
                }) =>
            {
                PathState::Recovering
            }
            () => return None,
        };
        Some(Path { state, since_ms: known.map_or(self.time_ms, |it| it.since_ms) })
    }
}
