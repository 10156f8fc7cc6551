//! Failovers with manual failback that a node has made without a quorum.

use crate::command::change::{Change, Scope, Sender};
use crate::{AwaitingFailback, Feature, Generation, Reply, State, Subject, SwitchCause};
use gslb_model::{PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalFailover {
    /// The pool, and the region that its clients have left.
    pub key: (PoolId, RegionId),
    /// The time on the node's clock, in ms since 1970.
    pub at_ms: u64,
}

/// The last decision about the failovers from a region. A node that returns later cannot reopen it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettledFailover {
    pub at_ms: u64,
    /// The node whose failover was reversed, because the majority had kept serving the region.
    pub overruled: Option<u64>,
}

pub type SettledFailovers = BTreeMap<(PoolId, RegionId), SettledFailover>;

/// Commits the failovers of a node that has a quorum again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordFailovers {
    pub node: u64,
    pub kept: Vec<LocalFailover>,
    /// The failovers that the majority has outlasted without making them too.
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

    fn before_and_after(&self, _: &State, _: &State) -> (String, String) {
        let regions = |all: &[LocalFailover]| {
            Vec::from_iter(BTreeSet::from_iter(all.iter().map(|it| it.key.1.as_str()))).join(", ")
        };
        (
            String::new(),
            format!(
                "awaiting failback: [{}]; serving again: [{}]",
                regions(&self.kept),
                regions(&self.overruled)
            ),
        )
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let overruled = self.overruled.iter().map(|failover| (failover, Some(self.node)));
        for (failover, overruled) in
            self.kept.iter().map(|failover| (failover, None)).chain(overruled)
        {
            if !state.is_unsettled(failover) {
                continue;
            }
            if overruled.is_none() {
                Arc::make_mut(&mut state.awaiting_failback)
                    .insert(failover.key.clone(), failover.at_ms.min(state.time_ms));
            }
            state.settle_failovers(&failover.key, failover.at_ms.max(state.time_ms), overruled);
        }
        state.update_active_sites(self.kept.iter().map(|it| &it.key.0), SwitchCause::Failure);
        state.reconcile_pools(&Scope::Cluster);
        Ok(None)
    }
}

impl State {
    /// Returns whether this state has yet to accept or reverse a failover.
    pub fn is_unsettled(&self, LocalFailover { key, at_ms }: &LocalFailover) -> bool {
        !self.awaiting_failback.contains_key(key)
            && self.settled_failovers.get(key).is_none_or(|settled| settled.at_ms < *at_ms)
            && self.can_await_failback(&key.0, &key.1)
    }

    pub(crate) fn settle_failovers(
        &mut self,
        key: &(PoolId, RegionId),
        at_ms: u64,
        overruled: Option<u64>,
    ) {
        if self.has(Feature::RememberedFailovers) {
            Arc::make_mut(&mut self.settled_failovers)
                .insert(key.clone(), SettledFailover { at_ms, overruled });
        }
    }

    /// Returns the regions that must await failback, given that this state includes the node's `own` verdicts. A drained
    /// region counts too, because a failure that coincides with the loss of the quorum is not planned.
    pub fn awaiting_with(&self, own: &BTreeMap<Subject, bool>) -> Arc<AwaitingFailback> {
        // Cluster time does not advance without a quorum, so nothing may wait for a recovery.
        let mut after = Self { active_sites: Arc::default(), ..self.clone() };
        // A drain that has ended for a rescued endpoint has also ended in the linked pools.
        if let Some(now_ms) = self.rescued.values().max().filter(|_| self.has(Feature::ActiveSites))
        {
            after.drop_expired(*now_ms);
        }
        let judged = BTreeSet::from_iter(own.keys().map(|subject| &subject.endpoint));
        // One decision covers all linked pools, so it is repeated only for other failed regions.
        let mut decided = BTreeMap::<BTreeSet<&RegionId>, BTreeSet<PoolId>>::new();
        for pool in self.config.pools.values().filter(|pool| self.has_manual_failback(&pool.id)) {
            let verdicts = pool
                .endpoints
                .iter()
                .filter_map(|it| Some((&it.region, *own.get(&Subject::from(&it.id))?)));
            let dead = verdicts.filter(|(region, up)| !up && !self.can_be_active(pool, region));
            if pool.endpoints.iter().any(|it| judged.contains(&it.id)) {
                let dead = dead.map(|(region, _)| region).collect();
                after.update_failback_with(pool, &dead);
                let done = decided.entry(dead.clone()).or_default();
                if !done.contains(&pool.id) {
                    done.extend(after.update_active_site(&pool.id, &dead, SwitchCause::Failure));
                }
            }
        }
        after.awaiting_failback
    }
}
