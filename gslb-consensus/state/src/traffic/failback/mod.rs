//! Manual failback: a name that has left a failed site stays away from it until an operator fails back.
//!
//! A site is one region of one pool. Pools that share a name with manual failback are linked, and switch together.
//!
//! ```text
//!            the sites before it fail, or a switchover
//!   standby -------------------------------------------> active
//!      ^                                                 |    ^
//!      | failback, while an earlier                      |    | failback; without single_site also if
//!      | site is active; failback --standby              |    | every other site has failed
//!      |                      it fails, and another      v    |
//!      +--------------------- site can take over ---- awaiting failback
//! ```
//!
//! | file | job |
//! |---|---|
//! | `site` | the facts: whether a site is up, has failed, or can take over |
//! | `linked_pools` | which pools switch together, and their facts for the decision |
//! | `decision` | the choice of the active site, as a function of these facts |
//! | `outage` | the reasons to postpone a switch |
//! | `active_site` | the pass that stores the decision |
//! | `planned_failures` | failures during a drain, which cause no failover |
//! | `single_site`, `known_sites` | the stricter rules for databases |
//! | `resume`, `switchover`, `local_failovers` | the commands |
//! | `after_undo`, `after_restore` | what survives an undo, a rollback or a restore |
//!
//! Only this module can modify the five tables below.

mod active_site;
mod after_restore;
mod after_undo;
mod decision;
mod known_sites;
mod linked_pools;
mod local_failovers;
mod outage;
mod planned_failures;
mod resume;
mod single_site;
mod site;
mod switchover;

#[cfg(test)]
mod active_site_tests;
#[cfg(test)]
mod after_restore_tests;
#[cfg(test)]
mod decision_tests;
#[cfg(test)]
mod single_site_tests;
#[cfg(test)]
mod site_tests;
#[cfg(test)]
mod tests;

pub use active_site::{ActiveSite, SwitchCause};
pub use known_sites::{Inheritance, KnownSite, KnownSites, SiteRole};
pub use linked_pools::{LinkedPools, ManualSites};
pub use local_failovers::{LocalFailover, RecordFailovers, SettledFailover};
pub use outage::Outage;
pub use resume::Resume;
pub use switchover::Switchover;

use crate::State;
use gslb_model::{Config, DnsName, EndpointId, Failover, PoolId, RegionId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

owned_table! {
    /// The active site of each pool with manual failback.
    pub struct ActiveSites(BTreeMap<PoolId, ActiveSite>);
}

owned_table! {
    /// The sites that await failback, each with the time of its failover in ms of cluster time.
    pub struct AwaitingFailback(BTreeMap<(PoolId, RegionId), u64>);
}

owned_table! {
    /// The endpoints that failed while an operator or a drill had taken them out of service.
    pub struct PlannedFailures(BTreeSet<EndpointId>);
}

owned_table! {
    /// The last decision about the failovers that nodes have made from each site without a quorum.
    pub struct SettledFailovers(BTreeMap<(PoolId, RegionId), SettledFailover>);
}

owned_table! {
    /// The sites of names with `single_site`, while the file lacks the name or the site.
    pub struct AbsentSites(BTreeMap<DnsName, KnownSites>);
}

impl State {
    pub fn has_manual_failback(&self, pool: &PoolId) -> bool {
        manual_failovers(&self.config, pool).next().is_some()
    }

    /// Returns whether a region of a pool has failed over and waits for a manual failback.
    pub fn awaits_failback(&self, pool: &PoolId, region: &RegionId) -> bool {
        !self.awaiting_failback.is_empty()
            && self.awaiting_failback.contains_key(&(pool.clone(), region.clone()))
    }

    /// Returns whether a pool has endpoints in a region, and one of its manual failover orders lists that region.
    pub(crate) fn can_await_failback(&self, pool: &PoolId, region: &RegionId) -> bool {
        let Some(declared) = self.config.pools.get(pool) else { return false };
        declared.regions().contains(region)
            && manual_failovers(&self.config, pool).any(|failover| lists(failover, region))
    }

    /// Removes the entries that the current configuration no longer needs.
    pub(crate) fn prune_awaiting_failback(&mut self) {
        // The clone is cheap, and lets the conditions read the state while its tables change.
        let before = self.clone();
        let can_wait =
            |(pool, region): &(PoolId, RegionId)| before.can_await_failback(pool, region);

        self.settled_failovers_mut().retain(|site, _| can_wait(site));
        if !self.awaiting_failback.keys().all(can_wait) {
            self.awaiting_failback_mut().retain(|site, _| can_wait(site));
        }
        self.active_sites_mut().retain(|pool, _| before.has_manual_failback(pool));
        if !self.failed_while_out.is_empty() {
            self.planned_failures_mut().retain(|id| before.config.endpoint(id).is_some());
        }
    }

    fn active_sites_mut(&mut self) -> &mut BTreeMap<PoolId, ActiveSite> {
        &mut Arc::make_mut(&mut self.active_sites).0
    }

    fn awaiting_failback_mut(&mut self) -> &mut BTreeMap<(PoolId, RegionId), u64> {
        &mut Arc::make_mut(&mut self.awaiting_failback).0
    }

    fn planned_failures_mut(&mut self) -> &mut BTreeSet<EndpointId> {
        &mut Arc::make_mut(&mut self.failed_while_out).0
    }

    fn settled_failovers_mut(&mut self) -> &mut BTreeMap<(PoolId, RegionId), SettledFailover> {
        &mut Arc::make_mut(&mut self.settled_failovers).0
    }
}

/// Returns the failover filters with manual failback among the policies that are used with a pool.
pub(crate) fn manual_failovers<'c>(
    config: &'c Config,
    pool: &PoolId,
) -> impl Iterator<Item = &'c Failover> + use<'c> {
    let policies = config.names.index().for_pool(pool);
    let failovers = policies.filter_map(|id| config.policies.get(id)?.failover());
    failovers.filter(|failover| failover.is_manual())
}

/// Returns whether a failover order names a region. Only such a region can await failback.
pub(crate) fn lists(failover: &Failover, region: &RegionId) -> bool {
    failover.regions().any(|listed| listed == region)
}

/// Groups regions by failover tier. The regions that the order does not list form the last tier.
pub(crate) fn tiers_of<'p>(
    regions: &BTreeSet<&'p RegionId>,
    failover: &Failover,
) -> Vec<Vec<&'p RegionId>> {
    let mut tiers = Vec::new();
    for tier in &failover.tiers {
        tiers
            .push(regions.iter().copied().filter(|region| tier.regions.contains(region)).collect());
    }
    tiers.push(regions.iter().copied().filter(|region| !lists(failover, region)).collect());
    tiers
}
