//! Computes the changes between two states that affect DNS answers.

use super::frame::{Frame, Mark};
use super::object::{Kept, Key, Object, Said, Weight};
use super::sum::Sum;
use crate::traffic::weights::Weighed;
use crate::{Differing, Health, OverrideTarget, SharedMap, SlowStart, State, Weights};
use gslb_model::zone::Records;
use gslb_model::{DnsName, EndpointId, PoolId, RegionId};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// Size in bytes after which a frame is closed and further objects go into a new frame.
pub(super) const FRAME_BYTES: usize = 256 << 10;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Difference {
    gone: Vec<Key>,
    put: Vec<Object>,
}

impl Difference {
    /// Computes the changes from the serving part of `old` to that of `new`, and updates `sum` accordingly.
    ///
    /// Parts that both states share are skipped, and a shared object costs one comparison.
    pub fn between(old: &State, new: &State, sum: &mut Sum) -> Self {
        let mut found = Self::default();
        let mut tell = |before: Option<Object>, after: Option<Object>| {
            if before == after {
                return;
            }
            if let Some(before) = &before {
                sum.remove(before);
            }
            match (before, after) {
                (_, Some(after)) => {
                    sum.add(&after);
                    found.put.push(after);
                }
                (Some(before), None) => found.gone.push(before.key()),
                (None, None) => {}
            }
        };
        config(old, new, &mut tell);
        runtime(old, new, &mut tell);
        found
    }

    /// Returns whether only the revision changed.
    pub fn is_empty(&self) -> bool {
        self.gone.is_empty() && self.put.is_empty()
    }

    /// Encodes the difference as frames: `begin`, the objects in batches, and a commit frame with `mark`.
    pub fn frames(self, begin: Frame, mark: Mark) -> Vec<Frame> {
        let mut frames = vec![begin];
        if !self.gone.is_empty() {
            frames.push(Frame::Objects { gone: self.gone, put: Vec::new() });
        }
        let (mut piece, mut bytes) = (Vec::new(), 0);
        for object in self.put {
            bytes += object.encode().len();
            piece.push(object);
            if bytes > FRAME_BYTES {
                frames.push(Frame::Objects { gone: Vec::new(), put: std::mem::take(&mut piece) });
                bytes = 0;
            }
        }
        if !piece.is_empty() {
            frames.push(Frame::Objects { gone: Vec::new(), put: piece });
        }
        frames.push(Frame::Commit(mark));
        frames
    }
}

type Tell<'a> = dyn FnMut(Option<Object>, Option<Object>) + 'a;

fn config(old: &State, new: &State, tell: &mut Tell<'_>) {
    if Arc::ptr_eq(&old.config, &new.config) {
        return;
    }
    let (old, new) = (&old.config, &new.config);
    walk(&old.zones, &new.zones, |_, one| Object::Zone(Arc::clone(one)), tell);
    walk(&old.regions, &new.regions, |_, one| Object::Region(Arc::clone(one)), tell);
    walk(&old.pools, &new.pools, |_, one| Object::Pool(Arc::clone(one)), tell);
    walk(&old.policies, &new.policies, |_, one| Object::Policy(Arc::clone(one)), tell);
    walk(&old.names, &new.names, |_, one| Object::Name(Arc::clone(one)), tell);
    let places = |of: &Arc<Vec<_>>| (!of.is_empty()).then(|| Object::Places(Arc::clone(of)));
    tell(places(&old.places), places(&new.places));
}

/// Emits the changes outside the configuration.
fn runtime(old: &State, new: &State, tell: &mut Tell<'_>) {
    changed(&old.serials, &new.serials, |zone, of| Object::Serial(zone.clone(), *of), tell);
    if !Arc::ptr_eq(&old.weights, &new.weights) {
        weights(&old.weights, &new.weights, tell);
    }
    let set = |target: &OverrideTarget, of: &_| Object::Override(target.clone(), Said::from(of));
    shared(&old.overrides, &new.overrides, set, tell);
    if !Arc::ptr_eq(&old.health, &new.health) {
        let health = |id: &EndpointId, of: &Health| Object::Health(id.clone(), of.clone());
        walk(&old.health.agreed, &new.health.agreed, health, tell);
    }
    shared(&old.nodes, &new.nodes, |id, of| Object::Member(*id, of.clone()), tell);
    let drill = |id: &u64, of: &_| Object::Drill(*id, Kept::from(of));
    walk(&old.drills.running, &new.drills.running, drill, tell);
    let kept = |region: &RegionId, kept: &u16| Object::LoadShedding(region.clone(), *kept);
    shared(&old.load_shedding, &new.load_shedding, kept, tell);
    let left = |(pool, region): &(PoolId, RegionId), at: &u64| {
        Object::AwaitingFailback(pool.clone(), region.clone(), *at)
    };
    shared(&old.awaiting_failback, &new.awaiting_failback, left, tell);
    let start = |(pool, region): &(PoolId, RegionId), start: &SlowStart| {
        Object::SlowStart(pool.clone(), region.clone(), start.keep)
    };
    shared(&old.slow_starts, &new.slow_starts, start, tell);
    if !Arc::ptr_eq(&old.disputed, &new.disputed) {
        members(&old.disputed, &new.disputed, |id| Object::Disputed(id.clone()), tell);
    }
    if !Arc::ptr_eq(&old.anycast, &new.anycast) {
        tell(Object::anycast(old), Object::anycast(new));
    }
    shared(&old.dnssec, &new.dnssec, Object::signed_zone, tell);
    if !Arc::ptr_eq(&old.latency.measured, &new.latency.measured) {
        tell(Object::measured(old), Object::measured(new));
    }
    let host = |name: &DnsName, of: &Vec<IpAddr>| Object::Host(name.clone(), of.clone());
    shared(&old.hosts, &new.hosts, host, tell);
    let share = |id: &EndpointId, of: &u8| Object::ServerShare(id.clone(), *of);
    shared(&old.server_shares, &new.server_shares, share, tell);
    let records = |(zone, name): &(DnsName, DnsName), of: &Arc<Records>| {
        Object::SingleRecords(zone.clone(), name.clone(), Arc::clone(of))
    };
    changed(&old.single_records, &new.single_records, records, tell);
    changed(&old.secondary_zones, &new.secondary_zones, Object::secondary_zone, tell);
    shared(&old.observers, &new.observers, |id, _| Object::Observer(*id), tell);
}

fn weights(old: &Weights, new: &Weights, tell: &mut Tell<'_>) {
    let of_region = |id: &RegionId, of: &_| Object::Weight(id.clone(), None, Weight::from(of));
    walk(&old.regions, &new.regions, of_region, tell);
    let of_pool = |(pool, region): &(PoolId, RegionId), of: &_| {
        Object::Weight(region.clone(), Some(pool.clone()), Weight::from(of))
    };
    walk(&old.pools, &new.pools, of_pool, tell);
    let dial = |(pool, region): &Weighed| Object::Dial(region.clone(), pool.clone());
    members(&old.dials, &new.dials, dial, tell);
}

/// Emits each element that is in only one of two sets.
fn members<K: Ord>(
    old: &BTreeSet<K>,
    new: &BTreeSet<K>,
    object: impl Fn(&K) -> Object,
    tell: &mut Tell<'_>,
) {
    old.difference(new).for_each(|key| tell(Some(object(key)), None));
    new.difference(old).for_each(|key| tell(None, Some(object(key))));
}

/// Reports each entry that differs between two maps, skipping the parts that they share.
fn changed<K: Ord, V: PartialEq>(
    old: &SharedMap<K, V>,
    new: &SharedMap<K, V>,
    object: impl Fn(&K, &V) -> Object,
    tell: &mut Tell<'_>,
) {
    for Differing { key, old, new } in old.differing(new) {
        tell(old.map(|value| object(key, value)), new.map(|value| object(key, value)));
    }
}

/// Emits the differences between two maps, unless both point to the same allocation.
fn shared<K: Ord, V: PartialEq>(
    old: &Arc<BTreeMap<K, V>>,
    new: &Arc<BTreeMap<K, V>>,
    object: impl Fn(&K, &V) -> Object,
    tell: &mut Tell<'_>,
) {
    if !Arc::ptr_eq(old, new) {
        walk(old, new, object, tell);
    }
}

/// Iterates over two maps in parallel and emits each key whose values differ.
fn walk<K: Ord, V: PartialEq>(
    old: &BTreeMap<K, V>,
    new: &BTreeMap<K, V>,
    object: impl Fn(&K, &V) -> Object,
    tell: &mut Tell<'_>,
) {
    let (mut old, mut new) = (old.iter().peekable(), new.iter().peekable());
    loop {
        let order = match (old.peek(), new.peek()) {
            (None, None) => return,
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some((a, _)), Some((b, _))) => a.cmp(b),
        };
        let before = if order.is_le() { old.next() } else { None };
        let after = if order.is_ge() { new.next() } else { None };
        if before.map(|(_, value)| value) != after.map(|(_, value)| value) {
            tell(before.map(|(k, v)| object(k, v)), after.map(|(k, v)| object(k, v)));
        }
    }
}
