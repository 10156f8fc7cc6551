//! Failovers with manual failback that a node has made without a quorum.

use crate::command::change::{Change, Scope, Sender};
use crate::schedule::Trigger;
use crate::{Feature, Generation, Reply, State};
use gslb_model::{PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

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
}

impl LocalFailover {
    pub fn new(key: (PoolId, RegionId), at_ms: u64) -> Self {
        Self { key, at_ms, is_return: false }
    }

    /// Adds failovers to those that a node remembers as its `own`. A return replaces a failover, and the reverse.
    pub(crate) fn remember(own: &mut Vec<Self>, new: impl Iterator<Item = Self>) {
        let mut all = BTreeMap::from_iter(own.drain(..).map(|it| (it.key.clone(), it)));
        for it in new {
            // A later time for the same failover would let a quorum that has only just formed overrule it.
            if all.get(&it.key).is_none_or(|known| known.is_return != it.is_return) {
                all.insert(it.key.clone(), it);
            }
        }
        own.extend(all.into_values());
    }

    pub(crate) fn write(&self, state: &mut State, at_ms: u64) {
        let all = state.awaiting_failback_mut();
        _ = if self.is_return {
            all.remove(&self.key)
        } else {
            all.insert(self.key.clone(), at_ms)
        };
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

    fn before_and_after(&self, _: &State, _: &State) -> (String, String) {
        let regions = |waits: bool| {
            let kept = self.kept.iter().filter(|it| it.is_return != waits);
            let all = kept.chain(self.overruled.iter().filter(|it| it.is_return == waits));
            Vec::from_iter(BTreeSet::from_iter(all.map(|it| it.key.1.as_str()))).join(", ")
        };
        (
            String::new(),
            format!("awaiting failback: [{}]; serving again: [{}]", regions(true), regions(false)),
        )
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let overruled = self.overruled.iter().map(|failover| (failover, Some(self.node)));
        for (failover, overruled) in
            self.kept.iter().map(|failover| (failover, None)).chain(overruled)
        {
            let is_split = overruled.is_some() && state.is_unrecorded_split(failover);
            if !is_split && !state.is_unsettled(failover) {
                continue;
            }
            if overruled.is_none() {
                failover.write(state, failover.at_ms.min(state.time_ms));
            }
            let is_single = state.guards_against_two_sites(&failover.key.0);
            let overruled = overruled.filter(|_| is_single || !failover.is_return);
            let since_ms =
                state.awaiting_failback.get(&failover.key).copied().unwrap_or(failover.at_ms);
            state.settle_failovers(&failover.key, failover.at_ms.max(state.time_ms), overruled);
            if is_single && overruled.is_some() {
                state
                    .settled_failovers_mut()
                    .entry(failover.key.clone())
                    .and_modify(|it| it.split_since_ms = since_ms);
            }
        }
        state.settle_ids(Trigger::FailuresKnown, self.kept.iter().map(|it| &it.key.0));
        state.settle_settings(&Scope::Cluster);
        Ok(None)
    }
}

impl State {
    /// Returns whether a single site was still served after its failover, and this state has yet to record that.
    pub fn is_unrecorded_split(
        &self,
        LocalFailover { key, at_ms, is_return }: &LocalFailover,
    ) -> bool {
        let left_ms =
            self.awaiting_failback.get(key).filter(|left_ms| *is_return && *left_ms <= at_ms);
        let is_new = |left_ms: &u64| {
            self.settled_failovers
                .get(key)
                .is_none_or(|it| it.overruled.is_none() || it.at_ms < *left_ms)
        };
        self.guards_against_two_sites(&key.0) && left_ms.is_some_and(is_new)
    }

    /// Returns whether this state has yet to accept or reverse a failover.
    pub fn is_unsettled(&self, LocalFailover { key, at_ms, is_return }: &LocalFailover) -> bool {
        self.awaiting_failback.get(key).map_or(!is_return, |left_ms| *is_return && left_ms <= at_ms)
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
            self.settled_failovers_mut()
                .insert(key.clone(), SettledFailover { at_ms, overruled, split_since_ms: 0 });
        }
    }
}
