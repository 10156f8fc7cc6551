//! The pass that stores the active site of each pool with manual failback, and the questions about that site.
//!
//! ```text
//! stored choice + facts --> outage: must the switch wait? --> decision --> State::active_sites, State::awaiting_failback
//! ```
//!
//! One decision covers all linked pools. The answers read it from the regions that await failback, and from the chosen
//! region. A node reports a failure of the active site only after it has probed the standbys again.

use super::decision::{Choice, Regions, Waiting};
use super::{ActiveSites, LinkedPools, LocalFailover, Outage, manual_failovers};
use crate::formats::optional;
use crate::schedule::{Scheduled, Trigger};
use crate::{OldFeature, State};
use gslb_model::{EndpointId, Failover, Pool, PoolId, RegionId, SteeredName, differing};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActiveSite {
    /// The active regions under all failover orders of the linked pools.
    pub regions: BTreeSet<RegionId>,
    /// The time of the last change of `regions`, in ms of cluster time.
    pub since_ms: u64,
    pub cause: SwitchCause,
    /// Set while a switch is impossible or has to wait.
    pub outage: Option<Outage>,
    /// The region that precedes the failover order since a switchover. With `single_site`, this is the active region.
    #[serde(with = "optional")]
    pub chosen: Option<RegionId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SwitchCause {
    Configuration,
    Failure,
    Failback,
    Upgrade,
    Switchover,
}

/// The result of one decision, for each of the linked pools.
#[derive(Default)]
struct Outcome {
    sites: Vec<(PoolId, ActiveSite)>,
    /// The sites that start to await failback, with the time of their failover.
    barred: Vec<((PoolId, RegionId), u64)>,
    /// The sites that no longer await failback.
    readmitted: Vec<(PoolId, RegionId)>,
}

impl State {
    /// Returns the active regions of a name, or `None` if it has no manual failback.
    pub fn active_regions_of(&self, name: &SteeredName) -> Option<Vec<&RegionId>> {
        let failover = self.config.manual_order(name)?;
        Some(self.active_regions(self.config.pools.get(&name.pool)?, failover))
    }

    /// Returns the active regions of a pool under one failover order. Drains are ignored, because they end.
    pub fn active_regions<'s>(&'s self, pool: &'s Pool, failover: &Failover) -> Vec<&'s RegionId> {
        let alone = self.pool_alone(pool);
        alone.choice_of(pool).active_tier(&alone, &alone.order(failover)).regions
    }

    /// Returns the active regions of a pool under all its failover orders.
    pub(crate) fn active_regions_in<'s>(&'s self, pool: &'s Pool) -> Regions<'s> {
        manual_failovers(&self.config, &pool.id)
            .flat_map(|failover| self.active_regions(pool, failover))
            .collect()
    }

    /// Describes the active sites of the names with manual failback, as in `iad: db.example, wiki.example`.
    pub fn describe_active_sites(&self) -> Vec<String> {
        let mut names_by_site: BTreeMap<Regions<'_>, Vec<String>> = BTreeMap::new();
        for name in self.config.names.values() {
            if let Some(regions) = self.active_regions_of(name) {
                let text = name.name.to_string().trim_end_matches('.').to_owned();
                names_by_site.entry(regions).or_default().push(text);
            }
        }

        let mut lines = Vec::new();
        for (regions, names) in names_by_site {
            let regions = Vec::from_iter(regions.into_iter().map(RegionId::as_str));
            lines.push(format!("{}: {}", regions.join(" and "), names.join(", ")));
        }
        lines
    }

    /// Returns the active sites that do not follow from the failover order, for a copy of the state without failures.
    pub fn chosen_sites(&self) -> ActiveSites {
        let chosen = self.active_sites.iter().filter(|(_, site)| site.chosen.is_some());
        ActiveSites(
            chosen
                .map(|(pool, site)| (pool.clone(), ActiveSite { outage: None, ..site.clone() }))
                .collect(),
        )
    }

    /// Decides the active sites of these pools, and of the pools that are linked to them. `cause` is recorded if the
    /// caller has already changed a site.
    pub(crate) fn update_active_sites(
        &mut self,
        _: Scheduled,
        pools: &[&Pool],
        cause: SwitchCause,
    ) {
        if !self.has(OldFeature::ActiveSites) {
            return;
        }
        let mut decided = BTreeSet::new();
        for pool in pools {
            if decided.contains(&pool.id) || !self.has_manual_failback(&pool.id) {
                continue;
            }
            let linked = Vec::from_iter(
                self.linked_pools(&pool.id).pools.iter().map(|pool| pool.id.clone()),
            );
            self.decide_active_site(&pool.id, &linked, cause);
            decided.extend(linked);
        }
    }

    /// Decides and stores the active site of a pool, which is one of the `linked` pools.
    fn decide_active_site(&mut self, pool: &PoolId, linked: &[PoolId], cause: SwitchCause) {
        loop {
            let held_before = self.held.len();
            for id in linked {
                self.commit_confirmed_failures(id);
            }
            let outcome = self.linked_pools(pool).decide(cause);
            self.store_outcome(outcome);

            // A committed failure can be the reason to commit those of another linked pool.
            if self.held.len() >= held_before || !self.has(OldFeature::CompleteSchedule) {
                return;
            }
        }
    }

    /// Stores a decision. An unchanged table is not touched, because the compiler recognizes it by its address.
    fn store_outcome(&mut self, outcome: Outcome) {
        for (site, since_ms) in outcome.barred {
            self.awaiting_failback_mut().insert(site, since_ms);
        }
        for site in outcome.readmitted {
            self.awaiting_failback_mut().remove(&site);
        }
        if outcome.sites.iter().any(|(pool, site)| self.active_sites.get(pool) != Some(site)) {
            self.active_sites_mut().extend(outcome.sites);
        }
    }

    /// Derives the active sites from the regions that await failback, after an upgrade.
    pub(crate) fn derive_active_sites(&mut self, _: Scheduled) {
        let config = Arc::clone(&self.config);

        // If a standby is already down in a pool that has not failed over, that failure must not return the clients of
        // the linked pools. It therefore counts as planned.
        let mut visited = BTreeSet::new();
        let mut down = Vec::new();
        for id in config.pools.keys() {
            if visited.contains(id) {
                continue;
            }
            let linked = self.linked_pools(id);
            if linked.pools.len() > 1 {
                visited.extend(linked.pools.iter().map(|pool| &pool.id));
                down.extend(linked.failed_endpoints_of_new_sites());
            }
        }
        self.planned_failures_mut().extend(down);

        self.settle_ids(Trigger::Upgraded, config.pools.keys());
    }

    /// Records the sites that uncommitted failovers have made active. Health is ignored, because it may be outdated.
    pub(crate) fn follow_failovers(&mut self, failovers: &[LocalFailover]) {
        let mut visited = BTreeSet::new();
        let mut switched = Vec::new();
        for LocalFailover { key: (pool, _), at_ms, .. } in failovers {
            if visited.contains(pool) {
                continue;
            }
            let Some(known) = self.active_sites.get(pool) else { continue };
            let linked = self.linked_pools(pool);
            visited.extend(linked.pools.iter().map(|pool| &pool.id));

            let orders = linked.orders();
            let regions = linked
                .choice(&orders)
                .active_regions(&linked, &orders)
                .into_iter()
                .cloned()
                .collect();
            if known.regions != regions {
                let chosen = known.chosen.clone();
                let site = ActiveSite {
                    regions,
                    since_ms: *at_ms,
                    cause: SwitchCause::Failure,
                    outage: None,
                    chosen,
                };
                switched.extend(linked.pools.iter().map(|pool| (pool.id.clone(), site.clone())));
            }
        }

        if !switched.is_empty() {
            self.active_sites_mut().extend(switched);
        }
    }

    /// Reverts the decisions about active sites since `before`, and returns their pools.
    pub(crate) fn revert_switches(&mut self, before: &Self) -> Vec<PoolId> {
        let pools = Vec::from_iter(
            differing(&before.active_sites, &self.active_sites).into_iter().cloned(),
        );
        if !pools.is_empty() {
            self.active_sites = Arc::clone(&before.active_sites);
            self.awaiting_failback = Arc::clone(&before.awaiting_failback);
        }
        pools
    }
}

impl LinkedPools<'_> {
    /// Decides the active site. `cause` is recorded if the site has changed without a failover.
    fn decide(&self, cause: SwitchCause) -> Outcome {
        let orders = self.orders();
        let stored = self.choice(&orders);
        let before = stored.active_regions(self, &orders);
        let mut choice = stored.normalized(self, &orders, &before);

        // An outage in one pool postpones the switch in all of them.
        let mut outages =
            Vec::from_iter(self.pools.iter().map(|pool| self.state.outage_of(pool, self, &before)));
        if outages.iter().all(Option::is_none) && !self.is_postponed(&before) {
            let next = choice.after_failovers(self, &orders, self.state.time_ms);
            let contested_until_ms =
                self.contested_until_ms(&before, &next.active_regions(self, &orders));
            match contested_until_ms {
                Some(until_ms) if next.waiting != choice.waiting => {
                    outages.fill(Some(Outage::Contested { until_ms }))
                }
                _ => choice = next,
            }
        }

        let after = choice.active_regions(self, &orders);
        let (since_ms, cause) = self.last_switch(&before, &after, &choice.waiting, cause);
        let regions = after.into_iter().cloned().collect();
        let site =
            ActiveSite { regions, since_ms, cause, outage: None, chosen: choice.chosen.cloned() };

        let mut outcome = Outcome::default();
        for (pool, outage) in self.pools.iter().zip(outages) {
            outcome.sites.push((pool.id.clone(), ActiveSite { outage, ..site.clone() }));
            self.add_changed_waits(pool, &choice, &mut outcome);
        }
        outcome
    }

    /// Returns the time and the cause of the switch to the regions `after`. `cause` applies if no failure explains it.
    fn last_switch(
        &self,
        before: &BTreeSet<&RegionId>,
        after: &BTreeSet<&RegionId>,
        waiting: &Waiting<'_>,
        cause: SwitchCause,
    ) -> (u64, SwitchCause) {
        let now_ms = self.state.time_ms;
        let mut stored = self.pools.iter().filter_map(|pool| self.state.active_sites.get(&pool.id));
        if let Some(same) = stored.find(|site| site.regions.iter().eq(after.iter().copied())) {
            return (same.since_ms, same.cause);
        }
        if after != before {
            return (now_ms, SwitchCause::Failure);
        }

        // An upgrade only finds the failover that the older format has recorded.
        match waiting.values().max() {
            Some(failover_ms) if cause == SwitchCause::Upgrade => {
                (*failover_ms, SwitchCause::Failure)
            }
            _ => (now_ms, cause),
        }
    }

    /// Adds the sites of a pool that start or stop to await failback. A site that keeps waiting keeps its time.
    fn add_changed_waits(&self, pool: &Pool, choice: &Choice<'_>, outcome: &mut Outcome) {
        for region in pool.regions() {
            let since_ms = choice.waiting.get(region);
            let is_unchanged = since_ms.is_some() == self.state.awaits_failback(&pool.id, region);
            if is_unchanged || !self.state.can_await_failback(&pool.id, region) {
                continue;
            }
            let site = (pool.id.clone(), region.clone());
            match since_ms {
                Some(since_ms) => outcome.barred.push((site, *since_ms)),
                None => outcome.readmitted.push(site),
            }
        }
    }

    /// Returns the failed endpoints of the regions that become active in a pool only because of its links.
    fn failed_endpoints_of_new_sites(&self) -> Vec<EndpointId> {
        let orders = self.orders();
        let common = self.choice(&orders).active_regions(self, &orders);

        // Thousands of linked pools have only a few different choices.
        let mut active_by_waiting = BTreeMap::new();
        let chosen = self.chosen();
        let mut failed = Vec::new();
        for pool in &self.pools {
            let own =
                active_by_waiting.entry(self.waiting_in(pool)).or_insert_with_key(|waiting| {
                    Choice { chosen, waiting: waiting.clone() }.active_regions(self, &orders)
                });
            for endpoint in &pool.endpoints {
                let is_new = common.contains(&endpoint.region) && !own.contains(&endpoint.region);
                if is_new && !self.state.health.is_up(&endpoint.id) {
                    failed.push(endpoint.id.clone());
                }
            }
        }
        failed
    }
}
