//! Separates the failures that are certainly real from those that a broken check could explain.
//!
//! A node confirms a failure if neither its check nor its own network can have caused it. This file has three rules:
//!
//! - [`State::is_confirmed`] combines the confirmations of the nodes.
//! - [`State::commit_with_doubts`] marks the committed failures that are not confirmed yet.
//! - [`State::commit_confirmed_failures`] commits confirmed failures despite the brake, for manual failback.
//!
//! A *site* is a location of nodes here, except in "active site" and [`State::site`], which refer to regions of a pool.

use super::HealthChange;
use crate::schedule::Trigger;
use crate::{OldFeature, State, Vote};
use gslb_model::{Endpoint, EndpointId, Pool, PoolId, RegionId};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A new value for [`crate::Health::unconfirmed_until_ms`].
struct UnconfirmedMark {
    endpoint: EndpointId,
    /// `None` removes the mark, because the failure is confirmed.
    until_ms: Option<u64>,
}

impl State {
    /// Returns whether an endpoint's failure is confirmed. That normally takes nodes at two sites.
    ///
    /// If no second site can probe the endpoint, or the lone voter has the only vote, all reachable nodes that vote on
    /// the endpoint must confirm the failure instead. At least one of them must have voted.
    pub(in crate::health) fn is_confirmed(&self, id: &EndpointId) -> bool {
        let confirming_sites: BTreeSet<&str> = self
            .live_votes(id)
            .filter(|(_, vote)| vote.is_confirmed)
            .map(|(node, _)| self.site_of_voter(node))
            .collect();
        if confirming_sites.len() > 1 {
            return true;
        }

        let votes: Vec<(u64, &Vote)> =
            self.live_votes(id).filter(|(node, _)| self.is_reachable_voter(*node)).collect();
        if votes.is_empty() || votes.iter().any(|(_, vote)| !vote.is_confirmed) {
            return false;
        }

        // The votes are unanimous, which suffices only if there is no second site to wait for.
        let is_only_lone_voter = matches!(*votes, [(node, _)] if self.lone_voter == Some(node));
        is_only_lone_voter || self.sites_able_to_confirm(id).len() == 1
    }

    /// Returns the sites that have a reachable probing node, and from which the endpoint's monitor may probe.
    fn sites_able_to_confirm(&self, id: &EndpointId) -> BTreeSet<&str> {
        let monitor = self.monitor_of(id);
        let mut sites = BTreeSet::new();
        for &node in self.health.probing_nodes.keys() {
            let site = self.site_of_voter(node);
            let may_probe = monitor.is_none_or(|monitor| monitor.probes_from(site));
            if may_probe && self.is_reachable_voter(node) {
                sites.insert(site);
            }
        }
        sites
    }

    /// Returns the site of a node. Nodes without a site share the empty name.
    fn site_of_voter(&self, node: u64) -> &str {
        self.sites.get(&node).map_or("", String::as_str)
    }

    /// Returns whether a probing node is live and not silent, or is the lone voter. Every node counts as reachable in
    /// the format generations without [`OldFeature::JudgedChecks`].
    fn is_reachable_voter(&self, node: u64) -> bool {
        if !self.has(OldFeature::JudgedChecks) || self.lone_voter == Some(node) {
            return true;
        }
        self.health.probing_nodes.get(&node).is_some_and(|known| known.live && !known.is_silent)
    }

    /// Commits the changes in `due`, and marks new failures until they are confirmed. With these marks, the decision
    /// for a name recognizes a check that has broken in several pools.
    pub(in crate::health) fn commit_with_doubts(&mut self, pool: &Pool, due: Vec<HealthChange>) {
        // The marks depend on the health before the commit. They are stored after it, because a transition replaces
        // the endpoint's whole entry.
        let marks = self.unconfirmed_marks(pool, &due);
        self.commit_health(due);
        for mark in marks {
            self.set_unconfirmed(&mark.endpoint, mark.until_ms);
        }
    }

    /// Returns the marks to set or remove for the failures in `due`, which are not committed yet.
    ///
    /// An endpoint that goes from up to down is marked with the end of the pool's time window, unless the pool's
    /// results were accepted. An existing mark keeps its time. A confirmed failure has no mark.
    fn unconfirmed_marks(&self, pool: &Pool, due: &[HealthChange]) -> Vec<UnconfirmedMark> {
        // Failures never exceed a threshold of 100 %, so such a pool has no brake.
        if !self.has(OldFeature::JudgedChecks) || pool.brake.percent() >= 100 {
            return Vec::new();
        }
        let brake = self.brakes.pools.get(&pool.id);
        let is_accepted = brake.is_some_and(|brake| brake.accepted_ms.is_some());
        // The window depends on all monitors of the pool, and only new failures need it.
        let window_end_ms = LazyCell::new(|| self.time_ms + self.window_ms(pool));

        let mut marks = Vec::new();
        for (id, up) in due {
            if *up {
                continue;
            }
            let Some(health) = self.health.agreed.get(id) else { continue };
            let until_ms = if health.up && !is_accepted {
                *window_end_ms
            } else if let Some(marked_until_ms) = health.unconfirmed_until_ms {
                marked_until_ms
            } else {
                continue;
            };
            let until_ms = if self.is_confirmed(id) { None } else { Some(until_ms) };
            marks.push(UnconfirmedMark { endpoint: id.clone(), until_ms });
        }
        marks
    }

    /// Sets or removes the mark of an unconfirmed failure. Does nothing for an endpoint without committed health.
    pub(super) fn set_unconfirmed(&mut self, id: &EndpointId, until_ms: Option<u64>) {
        if self.unconfirmed_until_ms(id) != until_ms
            && let Some(health) = Arc::make_mut(&mut self.health).agreed.get_mut(id)
        {
            health.unconfirmed_until_ms = until_ms;
        }
    }

    /// Returns the cluster time until which other failures count as simultaneous with an endpoint's unconfirmed
    /// failure, or `None` if the endpoint has no such mark.
    pub fn unconfirmed_until_ms(&self, id: &EndpointId) -> Option<u64> {
        self.health.agreed.get(id)?.unconfirmed_until_ms
    }

    /// Returns whether a pool is down with unconfirmed failures, which its names may keep in their answers.
    pub fn is_down_unconfirmed(&self, pool: &Pool) -> bool {
        pool.endpoints.iter().any(|endpoint| self.unconfirmed_until_ms(&endpoint.id).is_some())
            && self.in_service(pool).is_empty()
    }

    /// Commits the confirmed failures that the brake holds back in a pool with manual failback, and in the pools of the
    /// steered names behind it. Other names leave such failures by themselves, but a switch of the active site must be
    /// recorded.
    ///
    /// Clients need somewhere to go. If any of these endpoints works, all confirmed failures are committed. Otherwise,
    /// if there is a fallback, only those in the active regions are committed. Without either, nothing changes.
    pub(crate) fn commit_confirmed_failures(&mut self, id: &PoolId) {
        if self.held.is_empty() || !self.has(OldFeature::JudgedChecks) {
            return;
        }
        let config = Arc::clone(&self.config);
        let Some(outer_pool) = config.pools.get(id) else { return };

        // The endpoints of the pool and of its nested names, each with its own pool.
        let mut endpoints = Vec::new();
        for region in outer_pool.regions() {
            endpoints.extend(self.endpoints_behind(outer_pool, region));
        }
        let has_working_endpoint =
            endpoints.iter().any(|(pool, endpoint)| self.works_without_brake(pool, endpoint));
        if !has_working_endpoint && !config.has_fallback(id) {
            return;
        }

        // Select all failures first, because each commit changes the held failures.
        let active_regions: BTreeSet<RegionId> =
            self.active_regions_in(outer_pool).into_iter().cloned().collect();
        let mut failures_by_pool: BTreeMap<PoolId, Vec<HealthChange>> = BTreeMap::new();
        for (pool, endpoint) in endpoints {
            let is_confirmed = self.held.get(&endpoint.id).is_some_and(|held| held.is_confirmed);
            if is_confirmed && (has_working_endpoint || active_regions.contains(&endpoint.region)) {
                let failures = failures_by_pool.entry(pool.id.clone()).or_default();
                failures.push((endpoint.id.clone(), false));
            }
        }

        for (pool_id, failures) in failures_by_pool {
            let Some(pool) = config.pools.get(&pool_id) else { continue };
            self.commit_health(failures);

            // Clients get the fallback rather than a standby that fails its check. Accepting the votes commits the
            // standby's failures too. It also ends the freeze of a pool in which no failure is held any longer.
            let needs_fallback = !has_working_endpoint
                && !active_regions.iter().any(|region| self.site(pool, region).is_up());
            if needs_fallback || self.held_by_brake(&pool.id).is_empty() {
                self.accept_votes(pool);
            }
            self.reevaluate_pools([&**pool]);
            if pool.id != outer_pool.id {
                self.settle(Trigger::HealthChangedByPass, [outer_pool]);
            }
        }
    }

    /// Returns whether an endpoint is in service, and its health is up without the help of the brake. Returns `false`
    /// for an alias of a steered name, because the endpoints behind the alias count instead.
    fn works_without_brake(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        self.steered_target(endpoint).is_none()
            && self.is_server_up(pool, endpoint)
            && self.health.is_up(&endpoint.id)
            && !self.held.contains_key(&endpoint.id)
    }
}
