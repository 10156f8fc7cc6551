//! Failovers with manual failback that a node has made without a quorum.

use crate::command::change::{Change, Scope, Sender};
use crate::{Feature, Generation, Reply, State, SwitchCause};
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
}
