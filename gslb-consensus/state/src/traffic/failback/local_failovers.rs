//! Failovers with manual failback that a node has made without a quorum.

use super::{ActiveSite, SwitchCause};
use crate::command::change::{Change, Scope, Sender};
use crate::schedule::Trigger;
use crate::{Feature, Generation, OldFeature, Reply, State};
use gslb_model::{PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The time in which a remembered failover still replaces the successor that the cluster has chosen, in ms. Returning
/// nodes commit their votes before their failovers. After this time, the cluster's site has the more recent writes.
const CORRECTION_MS_MAX: u64 = 60_000;

/// A switch that a node has made by itself, and remembers until a quorum keeps or reverses it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalFailover {
    /// The pool, and the region that its clients have left.
    pub key: (PoolId, RegionId),
    /// The time on the node's clock, in ms since 1970.
    pub at_ms: u64,
    /// Whether the clients have instead returned to the region, because its replacement has failed too.
    #[serde(
        default,
        skip_serializing_if = "std::ops::Not::not",
        with = "crate::formats::optional"
    )]
    pub is_return: bool,
    /// The site that the names with `single_site` got instead. `None` for other pools, and before format generation 21.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "crate::formats::optional")]
    pub destination: Option<RegionId>,
}

impl LocalFailover {
    pub fn new(key: (PoolId, RegionId), at_ms: u64) -> Self {
        Self { key, at_ms, is_return: false, destination: None }
    }

    pub fn new_return(key: (PoolId, RegionId), at_ms: u64) -> Self {
        Self { key, at_ms, is_return: true, destination: None }
    }

    /// Returns the active site that results from the failover, or `None` if the failover has no destination.
    pub(crate) fn active_site(&self) -> Option<ActiveSite> {
        let destination = self.destination.as_ref()?;
        Some(ActiveSite {
            regions: [destination.clone()].into(),
            since_ms: self.at_ms,
            cause: SwitchCause::Failure,
            outage: None,
            chosen: Some(destination.clone()),
        })
    }

    /// Adds failovers to those that a node remembers as its `own`. A return replaces a failover, and the reverse.
    pub(crate) fn remember(own: &mut Vec<Self>, new: impl Iterator<Item = Self>) {
        let mut by_site = BTreeMap::new();
        for failover in own.drain(..) {
            by_site.insert(failover.key.clone(), failover);
        }

        for failover in new {
            // A later time for the same failover would let a quorum that has only just formed overrule it.
            let is_known = by_site
                .get(&failover.key)
                .is_some_and(|known| known.is_return == failover.is_return);
            if !is_known {
                by_site.insert(failover.key.clone(), failover);
            }
        }
        own.extend(by_site.into_values());
    }

    /// Lets the region await failback from `at_ms` on, or ends its wait if this is a return.
    fn write(&self, state: &mut State, at_ms: u64) {
        let waiting = state.awaiting_failback_mut();
        if self.is_return {
            waiting.remove(&self.key);
        } else {
            waiting.insert(self.key.clone(), at_ms);
        }
    }

    pub(crate) fn pool(&self) -> &PoolId {
        &self.key.0
    }

    fn region(&self) -> &RegionId {
        &self.key.1
    }
}

/// The last decision about the failovers from a region. A node that returns later cannot reopen it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettledFailover {
    pub at_ms: u64,
    /// The node that answered with another site than the majority did.
    pub overruled: Option<u64>,
    /// The time from which both sites were served. 0 before format generation 19.
    #[serde(with = "crate::formats::optional")]
    pub split_since_ms: u64,
}

/// Commits the failovers of a node that has a quorum again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordFailovers {
    pub node: u64,
    pub kept: Vec<LocalFailover>,
    /// The failovers that the majority has outlasted without making them too. A return among them can also mean that
    /// the node has kept serving a single site which the majority had left.
    pub overruled: Vec<LocalFailover>,
}

impl Change for RecordFailovers {
    fn summary(&self, _: Generation) -> String {
        format!(
            "failovers without a quorum: {} kept, {} reversed by the majority",
            self.kept.len(),
            self.overruled.len()
        )
    }

    /// Lists the regions that await failback as a result, and those that serve again. The old value is empty.
    fn before_and_after(&self, _: &State, _: &State) -> (String, String) {
        let mut waiting = BTreeSet::new();
        let mut serving = BTreeSet::new();
        for failover in &self.kept {
            let regions = if failover.is_return { &mut serving } else { &mut waiting };
            regions.insert(failover.region().as_str());
        }
        // An overruled failover or return has the opposite result.
        for failover in &self.overruled {
            let regions = if failover.is_return { &mut waiting } else { &mut serving };
            regions.insert(failover.region().as_str());
        }

        let waiting = Vec::from_iter(waiting).join(", ");
        let serving = Vec::from_iter(serving).join(", ");
        (String::new(), format!("awaiting failback: [{waiting}]; serving again: [{serving}]"))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let decisive = state.decisive_failovers(&self.kept);
        for failover in &self.kept {
            state.keep_local_failover(failover);
        }
        state.choose_destinations(&decisive);

        for failover in &self.overruled {
            state.overrule_local_failover(failover, self.node);
        }

        state.settle_ids(Trigger::FailuresKnown, self.kept.iter().map(LocalFailover::pool));
        state.settle_settings(&Scope::Cluster);
        Ok(None)
    }
}

impl State {
    /// Returns whether the failovers of a pool name their destination.
    pub(crate) fn remembers_destinations(&self, pool: &PoolId) -> bool {
        self.has(Feature::FailoverDestinations) && self.is_single_site(pool)
    }

    /// Builds the failover from the site `key`. `site` is the active site of its pool afterwards.
    pub(crate) fn failover_to(
        &self,
        key: (PoolId, RegionId),
        at_ms: u64,
        site: Option<&ActiveSite>,
    ) -> LocalFailover {
        let mut failover = LocalFailover::new(key, at_ms);
        if self.remembers_destinations(failover.pool()) {
            failover.destination = site.and_then(|site| site.chosen.clone());
        }
        failover
    }

    /// Applies the unsettled `failovers` without committing them. Returns those whose destination has become active.
    pub(crate) fn assume_failovers(&mut self, failovers: &[LocalFailover]) -> Vec<LocalFailover> {
        let decisive = self.decisive_failovers(failovers);
        for failover in failovers {
            if self.is_unsettled(failover) {
                failover.write(self, failover.at_ms);
            }
        }
        self.choose_destinations(&decisive);

        // The first failover of a pool dates its switch.
        self.follow_failovers(&decisive);
        self.follow_failovers(failovers);
        decisive
    }

    /// Returns the failover that determines the active site, for each pool that has one. Its destination is the site
    /// that no other failover has left. If nodes have chosen different sites, the earliest choice wins.
    fn decisive_failovers(&self, failovers: &[LocalFailover]) -> Vec<LocalFailover> {
        let mut unsettled = Vec::from_iter(failovers);
        unsettled.retain(|failover| !failover.is_return && self.is_unsettled(failover));
        unsettled.sort_by_key(|failover| (failover.at_ms, &failover.destination));

        // A pool stays at a site that it got in another way, such as a switchover by the majority.
        let mut leaving = BTreeSet::new();
        let mut left = BTreeSet::new();
        for failover in &unsettled {
            let pool = failover.pool();
            left.insert((pool, failover.region()));
            if self.chosen_site(pool) == Some(failover.region()) || self.has_chosen_again(failover)
            {
                leaving.insert(pool);
            }
        }

        let mut decisive = Vec::new();
        for failover in unsettled {
            let pool = failover.pool();
            if let Some(destination) = self.admitted_destination(failover)
                && !left.contains(&(pool, destination))
                && leaving.remove(pool)
            {
                decisive.push(failover.clone());
            }
        }
        decisive
    }

    /// Returns the destination of a failover, unless the pool lacks that site or it awaits failback.
    fn admitted_destination<'f>(&self, failover: &'f LocalFailover) -> Option<&'f RegionId> {
        let pool = failover.pool();
        let destination = failover.destination.as_ref()?;
        let is_admitted = self.remembers_destinations(pool)
            && self.can_await_failback(pool, destination)
            && !self.awaits_failback(pool, destination);
        is_admitted.then_some(destination)
    }

    /// Makes the destination of each failover the chosen site of its pool, and of the linked pools.
    fn choose_destinations(&mut self, failovers: &[LocalFailover]) {
        for failover in failovers {
            if self.chosen_site(failover.pool()) == failover.destination.as_ref() {
                continue;
            }
            let linked = self.linked_pools(failover.pool()).pools;
            for pool in Vec::from_iter(linked.into_iter().map(|pool| pool.id.clone())) {
                if let Some(site) = self.active_sites_mut().get_mut(&pool) {
                    site.chosen.clone_from(&failover.destination);
                }
            }
        }
    }

    /// Returns whether the cluster has just repeated a failover that it had yet to learn of, with another destination.
    pub fn has_chosen_again(&self, failover: &LocalFailover) -> bool {
        let Some(destination) = self.admitted_destination(failover) else { return false };
        let Some(site) = self.active_sites.get(failover.pool()) else { return false };
        let Some(&left_ms) = self.awaiting_failback.get(&failover.key) else { return false };

        let is_repetition = site.cause == SwitchCause::Failure
            && site.since_ms == left_ms
            && failover.at_ms <= left_ms;
        is_repetition
            && !site.regions.contains(destination)
            && self.time_ms <= left_ms + CORRECTION_MS_MAX
    }

    /// Returns these pools to their active sites in `base`, if a failover has left the single site that they have now.
    pub(crate) fn replace_left_sites<'p>(
        &mut self,
        base: &Self,
        pools: impl IntoIterator<Item = &'p PoolId>,
    ) {
        for pool in pools {
            let is_left = self.chosen_site(pool).is_some_and(|own| base.awaits_failback(pool, own));
            if is_left
                && self.remembers_destinations(pool)
                && let Some(site) = base.active_sites.get(pool)
            {
                self.active_sites_mut().insert(pool.clone(), site.clone());
            }
        }
    }

    /// Commits a failover or a return, unless it is already settled.
    fn keep_local_failover(&mut self, failover: &LocalFailover) {
        if !self.is_unsettled(failover) {
            return;
        }

        // The node's clock can be ahead of the cluster time. The wait must not start in the future, and the decision
        // must not be older than the failover that it settles.
        let left_ms = failover.at_ms.min(self.time_ms);
        let settled_ms = failover.at_ms.max(self.time_ms);
        failover.write(self, left_ms);
        self.settle_failovers(&failover.key, settled_ms, None);
    }

    /// Records that the majority has overruled a failover or a return of `node`. The waiting regions do not change.
    fn overrule_local_failover(&mut self, failover: &LocalFailover, node: u64) {
        if !self.is_unrecorded_split(failover) && !self.is_unsettled(failover) {
            return;
        }
        let key = &failover.key;
        let settled_ms = failover.at_ms.max(self.time_ms);

        if !self.guards_against_two_sites(failover.pool()) {
            let overruled = if failover.is_return { None } else { Some(node) };
            self.settle_failovers(key, settled_ms, overruled);
            return;
        }

        // Both sites were served since the majority left the region, or else since the node left it.
        let split_since_ms = self.awaiting_failback.get(key).copied().unwrap_or(failover.at_ms);
        self.settle_failovers(key, settled_ms, Some(node));
        if let Some(settled) = self.settled_failovers_mut().get_mut(key) {
            settled.split_since_ms = split_since_ms;
        }
    }

    /// Returns whether a single site was still served after its failover, and this state has yet to record that.
    pub fn is_unrecorded_split(&self, failover: &LocalFailover) -> bool {
        if !failover.is_return || !self.guards_against_two_sites(failover.pool()) {
            return false;
        }
        let Some(&left_ms) = self.awaiting_failback.get(&failover.key) else { return false };
        if failover.at_ms < left_ms {
            return false;
        }

        let is_recorded = self
            .settled_failovers
            .get(&failover.key)
            .is_some_and(|settled| settled.overruled.is_some() && settled.at_ms >= left_ms);
        !is_recorded
    }

    /// Returns whether this state has yet to accept or reverse a failover.
    pub fn is_unsettled(&self, failover: &LocalFailover) -> bool {
        let would_change_wait = match self.awaiting_failback.get(&failover.key) {
            // A return cannot end a wait that began after it.
            Some(&left_ms) => failover.is_return && left_ms <= failover.at_ms,
            None => !failover.is_return,
        };
        if !would_change_wait && !self.has_chosen_again(failover) {
            return false;
        }

        let is_settled = self
            .settled_failovers
            .get(&failover.key)
            .is_some_and(|settled| settled.at_ms >= failover.at_ms);
        !is_settled && self.can_await_failback(failover.pool(), failover.region())
    }

    /// Records that the failovers from a site up to `at_ms` are decided. `overruled` is the node that answered with
    /// another site than the majority did, if any.
    pub(crate) fn settle_failovers(
        &mut self,
        key: &(PoolId, RegionId),
        at_ms: u64,
        overruled: Option<u64>,
    ) {
        if self.has(OldFeature::RememberedFailovers) {
            let settled = SettledFailover { at_ms, overruled, split_since_ms: 0 };
            self.settled_failovers_mut().insert(key.clone(), settled);
        }
    }
}
