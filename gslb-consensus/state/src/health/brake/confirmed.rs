//! Separates the failures that are certainly real from those that a broken check could explain.
//!
//! A node confirms a failure if neither its check nor its own network can have caused it.

use super::HealthChange;
use crate::is_nonempty_and_all;
use crate::{EndpointState, Feature, State};
use gslb_model::{Endpoint, EndpointId, Pool, PoolId};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl State {
    /// Returns whether nodes at two sites have confirmed an endpoint's failure. If only one probing site is alive, all
    /// its nodes that vote on the endpoint must confirm it instead.
    pub(in crate::health) fn is_confirmed(&self, id: &EndpointId) -> bool {
        let (nodes, site) = (&self.health.probing_nodes, |node: u64| {
            self.sites.get(&node).map_or("", String::as_str)
        });
        let is_alive = |node: &u64| {
            !self.has(Feature::JudgedChecks)
                || self.lone_voter == Some(*node)
                || nodes.get(node).is_some_and(|it| it.live && !it.is_silent)
        };
        let confirming =
            self.live_votes(id).filter(|(_, vote)| vote.is_confirmed).map(|(node, _)| site(node));
        let current = Vec::from_iter(self.live_votes(id).filter(|(node, _)| is_alive(node)));
        let may_probe = |site: &&str| self.monitor_of(id).is_none_or(|it| it.probes_from(site));
        let is_alone = matches!(*current, [(node, _)] if self.lone_voter == Some(node))
            || BTreeSet::from_iter(
                nodes.keys().copied().filter(is_alive).map(site).filter(may_probe),
            )
            .len()
                == 1;
        BTreeSet::from_iter(confirming).len() > 1
            || (is_alone && is_nonempty_and_all(current.iter().map(|(_, vote)| vote.is_confirmed)))
    }

    /// Commits health, and marks new failures until they are confirmed. With these marks, the decision for a name
    /// recognizes a check that has broken in several pools.
    pub(in crate::health) fn commit_with_doubts(&mut self, pool: &Pool, due: Vec<HealthChange>) {
        let has_brake = self.has(Feature::JudgedChecks) && pool.brake.percent() < 100;
        let is_accepted =
            self.brakes.pools.get(&pool.id).is_some_and(|it| it.accepted_ms.is_some());
        let window_end = LazyCell::new(|| self.time_ms + self.window_ms(pool));
        let marks =
            Vec::from_iter(due.iter().filter(|(_, up)| has_brake && !up).filter_map(|(id, _)| {
                let health = self.health.agreed.get(id)?;
                let until_ms = if health.up && !is_accepted {
                    *window_end
                } else {
                    health.unconfirmed_until_ms?
                };
                Some((id.clone(), (!self.is_confirmed(id)).then_some(until_ms)))
            }));
        self.commit_health(due);
        marks.iter().for_each(|(id, until_ms)| self.set_unconfirmed(id, *until_ms));
    }

    pub(super) fn set_unconfirmed(&mut self, id: &EndpointId, until_ms: Option<u64>) {
        if self.unconfirmed_until_ms(id) != until_ms
            && let Some(health) = Arc::make_mut(&mut self.health).agreed.get_mut(id)
        {
            health.unconfirmed_until_ms = until_ms;
        }
    }

    pub fn unconfirmed_until_ms(&self, id: &EndpointId) -> Option<u64> {
        self.health.agreed.get(id)?.unconfirmed_until_ms
    }

    /// Returns whether a pool is down with unconfirmed failures, which its names may keep in their answers.
    pub fn is_down_unconfirmed(&self, pool: &Pool) -> bool {
        pool.endpoints.iter().any(|it| self.unconfirmed_until_ms(&it.id).is_some())
            && self.in_service(pool).is_empty()
    }

    /// Lets confirmed failures pass the brake of a pool with manual failback, and of the pools behind it, if another
    /// endpoint works or there is a fallback. Other names leave such failures by themselves, but a switch must be
    /// recorded.
    pub(crate) fn commit_confirmed_failures(&mut self, id: &PoolId) {
        let config = Arc::clone(&self.config);
        let Some(pool) = config
            .pools
            .get(id)
            .filter(|_| !self.held.is_empty() && self.has(Feature::JudgedChecks))
        else {
            return;
        };
        let all = Vec::from_iter(
            pool.regions().into_iter().flat_map(|it| self.endpoints_behind(pool, it)),
        );
        let works = |(pool, it): &(&Pool, &Endpoint)| {
            self.steered_target(it).is_none()
                && self.endpoint_state(pool, it).0 == EndpointState::Up
                && self.health.is_up(&it.id)
                && !self.held.contains_key(&it.id)
        };
        let has_working = all.iter().any(works);
        if !has_working && !config.has_fallback(id) {
            return;
        }
        let active = BTreeSet::from_iter(self.active_regions_in(pool).into_iter().cloned());
        let mut failed = BTreeMap::<_, Vec<_>>::new();
        for (pool, it) in all.iter().filter(|(_, it)| {
            self.held.get(&it.id).is_some_and(|it| it.is_confirmed)
                && (has_working || active.contains(&it.region))
        }) {
            failed.entry(pool.id.clone()).or_default().push((it.id.clone(), false));
        }
        for (pool, changes) in
            failed.into_iter().filter_map(|(id, all)| Some((config.pools.get(&id)?, all)))
        {
            self.commit_health(changes);
            // Clients get the fallback rather than a standby that fails its check.
            let needs_fallback =
                !has_working && !active.iter().any(|it| self.site(pool, it).is_up());
            if needs_fallback || self.held_by_brake(&pool.id).is_empty() {
                self.accept_votes(pool);
            }
            self.recompute_pools([(&**pool, Vec::new())]);
        }
    }
}
