//! The differences between a node's copy of the state and the state that it started from.

use super::previous_release::LocalHealth;
use super::{Holds, Safeguards};
use crate::Replica;
use crate::UndoneMove;
use crate::addresses::{DegradedAddresses, Exclusions, HostHealth};
use crate::health::brake::{BrakedPools, RecentFailures};
use crate::health::{HeldFailure, HeldFailures, Votes};
use crate::hosts::KeptAddresses;
use crate::sites::Unprobed;
use crate::traffic::LocalFailover;
use crate::traffic::{ActiveSites, AwaitingFailback, PlannedFailures, SlowStarts};
use crate::{
    ActiveSite, Brake, Drill, Health, ProbePause, ProbingNode, SharedMap, SlowStart, State,
};
use gslb_model::MonitorId;
use gslb_model::differing::differing;
use gslb_model::{AppId, DnsName, EndpointId, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// The changed entries of a table. `None` removes an entry.
type Delta<K, V> = BTreeMap<K, Option<V>>;

/// A map or set of the state that a node may change alone.
trait Table<K, V> {
    /// Returns the entries that turn this table into `new`.
    fn delta_to(&self, new: &Self) -> Delta<K, V>;

    /// Sets an entry, or removes it if `value` is `None`.
    fn put(&mut self, key: &K, value: Option<V>);
}

impl<K: Ord + Clone, V: Clone + Eq> Table<K, V> for BTreeMap<K, V> {
    fn delta_to(&self, new: &Self) -> Delta<K, V> {
        differing(self, new).into_iter().map(|key| (key.clone(), new.get(key).cloned())).collect()
    }

    fn put(&mut self, key: &K, value: Option<V>) {
        match value {
            Some(value) => self.insert(key.clone(), value),
            None => self.remove(key),
        };
    }
}

impl<K: Ord + Clone, V: Clone + Eq> Table<K, V> for SharedMap<K, V> {
    fn delta_to(&self, new: &Self) -> Delta<K, V> {
        self.differing(new).map(|entry| (entry.key.clone(), entry.new.cloned())).collect()
    }

    fn put(&mut self, key: &K, value: Option<V>) {
        match value {
            Some(value) => self.insert(key.clone(), value),
            None => self.remove(key),
        };
    }
}

impl Table<EndpointId, LocalHealth> for SharedMap<EndpointId, Health> {
    fn delta_to(&self, new: &Self) -> Delta<EndpointId, LocalHealth> {
        let changed = self.differing(new);
        changed
            .map(|entry| (entry.key.clone(), entry.new.cloned().map(LocalHealth::from)))
            .collect()
    }

    fn put(&mut self, id: &EndpointId, own: Option<LocalHealth>) {
        self.put(id, own.map(|own| own.health));
    }
}

/// A present element has the value `true`.
impl<K: Ord + Clone> Table<K, bool> for BTreeSet<K> {
    fn delta_to(&self, new: &Self) -> Delta<K, bool> {
        let changed = self.symmetric_difference(new);
        changed.map(|key| (key.clone(), new.contains(key).then_some(true))).collect()
    }

    fn put(&mut self, key: &K, value: Option<bool>) {
        if value.is_some() {
            self.insert(key.clone());
        } else {
            self.remove(key);
        }
    }
}

/// Lets the tables that have an owner pass their entries through.
macro_rules! owned_tables {
    ($($table:ty: $key:ty, $value:ty;)+) => {$(
        impl Table<$key, $value> for $table {
            fn delta_to(&self, new: &Self) -> Delta<$key, $value> {
                self.content().delta_to(new.content())
            }

            #[expect(clippy::disallowed_methods, reason = "the owner has decided these entries on the node's copy of the state")]
            fn put(&mut self, key: &$key, value: Option<$value>) {
                self.content_of_copy().put(key, value);
            }
        }
    )+};
}

owned_tables! {
    ActiveSites: PoolId, ActiveSite;
    AwaitingFailback: (PoolId, RegionId), u64;
    BrakedPools: PoolId, Brake;
    HeldFailures: EndpointId, HeldFailure;
    PlannedFailures: EndpointId, bool;
    RecentFailures: EndpointId, u64;
    SlowStarts: (PoolId, RegionId), SlowStart;
}

/// Defines [`LocalChanges`] with one delta for each line `name: Key, Value = field of State;`. A line without a field
/// only keeps its position in the encoding.
macro_rules! tables {
    ($($name:ident: $key:ty, $value:ty $(= $field:ident $(.$inner:ident)?)?;)+) => {
        /// The effect of a node's own probe results, lookups and clock. It is empty while the node commits its votes.
        #[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
        pub struct LocalChanges {
            pub(super) lone_voter: Option<u64>,
            $(pub(crate) $name: Delta<$key, $value>,)+
            /// Nodes exchange and store it only with `Feature::HeldNames`.
            #[serde(with = "crate::formats::optional")]
            pub(super) safeguards: Safeguards,
        }

        impl LocalChanges {
            /// Returns the entries in which `copy` differs from `base`.
            pub(super) fn between(base: &State, copy: &State) -> Self {
                Self {
                    lone_voter: copy.lone_voter,
                    safeguards: copy.holds.safeguards.clone(),
                    $($($name: base.$field$(.$inner)?.delta_to(&copy.$field$(.$inner)?),)?)+
                    ..Self::default()
                }
            }

            pub fn is_empty(&self) -> bool {
                *self == Self::default()
            }

            fn write_tables(&self, state: &mut State) {
                $($(for (key, value) in &self.$name {
                    Arc::make_mut(&mut state.$field)$(.$inner)?.put(key, value.clone());
                })?)+
            }
        }
    };
}

// The parts of the state that a node may change alone. This list is part of the feed and of the file `failovers`.
// Only version 0.7 fills `unused`.
tables! {
    health: EndpointId, LocalHealth = health.agreed;
    votes: EndpointId, Votes = health.votes;
    probing_nodes: u64, ProbingNode = health.probing_nodes;
    awaiting_verdict: EndpointId, bool = awaiting_verdict;
    disputed: EndpointId, bool = disputed;
    settling: EndpointId, u64 = settling;
    brakes: PoolId, Brake = brakes.pools;
    recent_failures: EndpointId, u64 = brakes.recent_failures;
    held: EndpointId, HeldFailure = held;
    unused: EndpointId, u64;
    rescued: EndpointId, u64 = rescued;
    hosts: DnsName, Vec<IpAddr> = hosts;
    kept_addresses: EndpointId, KeptAddresses = kept_addresses;
    address_health: EndpointId, HostHealth = address_health;
    excluded_addresses: EndpointId, Exclusions = excluded_addresses;
    degraded_addresses: EndpointId, DegradedAddresses = degraded_addresses;
    active_sites: PoolId, ActiveSite = active_sites;
    awaiting_failback: (PoolId, RegionId), u64 = awaiting_failback;
    failed_while_out: EndpointId, bool = failed_while_out;
    slow_starts: (PoolId, RegionId), SlowStart = slow_starts;
    drills: u64, Drill = drills.running;
    probe_pauses: RegionId, ProbePause = probe_pauses;
    app_probe_pauses: (RegionId, AppId), ProbePause = app_probe_pauses;
    uplinks: u64, bool = uplinks;
    offline_regions: RegionId, bool = offline_regions;
    slow_since: (PoolId, RegionId), u64 = slow_since;
    undone_moves: PoolId, UndoneMove = undone_moves;
    unprobed: MonitorId, Unprobed = unprobed;
}

impl LocalChanges {
    /// Lays the changes over a state, which may be newer than the one that they were derived from.
    pub(crate) fn applied_to(&self, base: &State) -> State {
        let mut state = State { lone_voter: self.lone_voter, ..base.clone() };
        self.write_tables(&mut state);
        state.holds = Arc::new(Holds { safeguards: self.safeguards.clone(), ..Holds::default() });
        state.replace_left_sites(base, self.active_sites.keys());
        if !self.drills.is_empty() {
            // An operator may have ended a drill since its last local step.
            Arc::make_mut(&mut state.drills)
                .running
                .retain(|id, _| base.drills.running.contains_key(id));
        }
        state
    }

    /// Like [`Self::applied_to`], but also lists the names that are held.
    pub(crate) fn served_over(&self, base: &State) -> State {
        let mut own = self.without_marks(base).applied_to(base);
        own.holds = Arc::new(Holds::find(base, &own));
        own
    }

    /// Iterates over the changed entries of the health. `None` removes an entry.
    pub(super) fn own_health(&self) -> impl Iterator<Item = (&EndpointId, Option<&Health>)> {
        self.health.iter().map(|(id, own)| (id, own.as_ref().map(|own| &own.health)))
    }

    /// Returns whether the node's own results have replaced the committed ones for an endpoint.
    pub(super) fn covers(&self, id: &EndpointId) -> bool {
        self.votes.contains_key(id)
            || self.health.contains_key(id)
            || self.address_health.contains_key(id)
            || self.excluded_addresses.contains_key(id)
    }

    /// Returns whether the node's own results remove an endpoint, or one of its addresses.
    pub fn removes(&self, id: &EndpointId) -> bool {
        self.sets_down(id) || matches!(self.excluded_addresses.get(id), Some(Some(_)))
    }

    /// Returns whether the node's own health for an endpoint is down.
    pub(super) fn sets_down(&self, id: &EndpointId) -> bool {
        matches!(self.health.get(id), Some(Some(own)) if !own.health.up)
    }

    /// Updates the manual failovers that a node remembers as its `own`.
    pub fn update_failovers(&self, state: &State, own: &mut Vec<LocalFailover>) {
        let new = self.awaiting_failback.iter().map(|(key, left_ms)| {
            let (pool, _) = key;
            let site = self.active_sites.get(pool).and_then(Option::as_ref);
            match left_ms {
                Some(left_ms) => state.failover_to(key.clone(), *left_ms, site),
                // A removed entry is a return to the region, which dates from the pool's last switch.
                None => {
                    LocalFailover::new_return(key.clone(), site.map_or(0, |site| site.since_ms))
                }
            }
        });
        LocalFailover::remember(own, new);
    }

    /// Records the destination of a failover as the active site, unless these changes have that site or a later one.
    pub fn add_destination(&mut self, failover: &LocalFailover) {
        let Some(site) = failover.active_site() else { return };
        let entry = self.active_sites.entry(failover.pool().clone()).or_default();
        let is_newer = entry
            .as_ref()
            .is_none_or(|known| known.chosen != site.chosen && known.since_ms <= site.since_ms);
        if is_newer {
            *entry = Some(site);
        }
    }

    /// Records that a region awaits failback, or that its clients have returned. An existing entry has precedence.
    pub fn add_failover(&mut self, failover: &LocalFailover) {
        let left_ms = if failover.is_return { None } else { Some(failover.at_ms) };
        self.awaiting_failback.entry(failover.key.clone()).or_insert(left_ms);
    }

    /// Returns the part of another member's changes that a starting node adopts, or `None` if that part changes no
    /// health and no host name. Manual failovers are adopted by their own rules, under which a majority can overrule
    /// them.
    pub fn adoptable(mut self, state: &State) -> Option<Self> {
        for (id, sites) in &state.manual_sites() {
            let is_held = sites.iter().all(|(pool, _)| self.safeguards.postponed.contains(pool));
            if self.removes(id) && !is_held {
                self.forget(id);
            }
        }
        self.active_sites.clear();
        self.awaiting_failback.clear();

        let is_empty = self.health.is_empty()
            && self.held.is_empty()
            && self.address_health.is_empty()
            && self.hosts.is_empty();
        (!is_empty).then_some(self)
    }

    /// Returns an endpoint to its committed health.
    fn forget(&mut self, id: &EndpointId) {
        self.health.remove(id);
        self.votes.remove(id);
        self.held.remove(id);
        self.forget_addresses(id);
    }

    /// Returns the addresses of an endpoint to their committed health.
    pub(super) fn forget_addresses(&mut self, id: &EndpointId) {
        self.address_health.remove(id);
        self.excluded_addresses.remove(id);
        self.degraded_addresses.remove(id);
    }

    /// Returns a copy without the votes, authors and reasons, which observers do not receive.
    #[must_use]
    pub fn for_observers(&self) -> Self {
        let mut copy = Self { votes: Delta::new(), address_health: Delta::new(), ..self.clone() };
        for drill in copy.drills.values_mut().flatten() {
            let Drill { id, region, pool, keep, app, .. } = drill.clone();
            *drill = Drill { app, ..Drill::minimal(id, region, pool, keep) };
        }
        copy
    }
}
