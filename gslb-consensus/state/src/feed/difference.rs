//! Computes the changes between two states that affect DNS answers.

use super::changed_fields::{diff_structure, diff_traffic};
use super::effects::Weight;
use super::frame::{Frame, Mark};
use super::object::{Key, Object};
use super::sum::Sum;
use crate::Replica;
use crate::traffic::weights::WeightKey;
use crate::{Differing, SharedMap, State, Weights};
use gslb_model::{Pool, PoolId, RegionId};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Size in bytes after which a frame is closed and further objects go into a new frame.
pub(super) const FRAME_BYTES: usize = 256 << 10;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Difference {
    gone: Vec<Key>,
    put: Vec<Object>,
}

impl Difference {
    /// Computes the changes from `old` to `new` that affect DNS answers. Also updates `sum` from the checksum of `old`
    /// to the checksum of `new`.
    ///
    /// Data that both states share in memory is skipped, so a shared object costs only one comparison.
    pub fn between(old: &State, new: &State, sum: &mut Sum) -> Self {
        let mut found = Self::default();
        let mut emit = |before: Option<Object>, after: Option<Object>| {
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
        diff_config(old, new, &mut emit);
        diff_structure(old, new, &mut emit);
        diff_traffic(old, new, &mut emit);
        diff_control(old, new, &mut emit);
        diff_emergencies(old, new, &mut emit);
        found
    }

    /// Returns whether only the revision changed.
    pub fn is_empty(&self) -> bool {
        self.gone.is_empty() && self.put.is_empty()
    }

    /// Encodes the difference as frames: `begin`, the objects in batches, and a commit frame with the revision and
    /// checksum in `mark`.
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

pub(super) type Emit<'a> = dyn FnMut(Option<Object>, Option<Object>) + 'a;

fn diff_config(old: &State, new: &State, emit: &mut Emit<'_>) {
    if !Arc::ptr_eq(&old.legacy, &new.legacy) || old.generation != new.generation {
        emit(Object::old_settings(old), Object::old_settings(new));
    }
    if Arc::ptr_eq(&old.config, &new.config)
        && Arc::ptr_eq(&old.previous_targets, &new.previous_targets)
    {
        return;
    }
    let (old_pools, new_pools) = (followed_pools(old), followed_pools(new));
    let (old, new) = (&old.config, &new.config);
    diff_maps(&old.zones, &new.zones, |_, one| Object::Zone(Arc::clone(one)), emit);
    diff_maps(&old.regions, &new.regions, |_, one| Object::Region(Arc::clone(one)), emit);
    diff_maps(&old_pools, &new_pools, |_, one| Object::Pool(Arc::clone(one)), emit);
    diff_maps(&old.policies, &new.policies, |_, one| Object::Policy(Arc::clone(one)), emit);
    diff_maps(&old.names, &new.names, |_, one| Object::Name(Arc::clone(one)), emit);
    let places =
        |value: &Arc<Vec<_>>| (!value.is_empty()).then(|| Object::Places(Arc::clone(value)));
    emit(places(&old.places), places(&new.places));
}

/// Returns the pools with the targets that answers use. Observers receive these pools, so they need no knowledge of
/// previous targets.
fn followed_pools(state: &State) -> Cow<'_, BTreeMap<PoolId, Arc<Pool>>> {
    let pools: &BTreeMap<PoolId, Arc<Pool>> = &state.config.pools;
    if state.previous_targets.is_empty() {
        return Cow::Borrowed(pools);
    }
    let followed =
        pools.iter().map(|(id, pool)| (id.clone(), state.followed_pool(pool).into_owned()));
    Cow::Owned(followed.collect())
}

/// Emits the control data that observers need.
fn diff_control(old: &State, new: &State, emit: &mut Emit<'_>) {
    emit(Object::generation(old), Object::generation(new));
    if !Arc::ptr_eq(&old.nodes, &new.nodes) {
        // Observers receive no witnesses, because a witness neither sends the feed nor accepts forwarded changes.
        // Lost nodes stay in the list, because an observer may still follow one of them.
        let [before, after] = [old, new].map(|state| {
            let members = state.nodes.iter().filter(|(id, _)| !state.is_witness(**id));
            BTreeMap::from_iter(members.map(|(id, record)| (*id, record)))
        });
        diff_maps(&before, &after, |id, value| Object::Member(*id, (*value).clone()), emit);
    }
    if !Arc::ptr_eq(&old.anycast, &new.anycast) {
        emit(Object::anycast(old), Object::anycast(new));
    }
    if !Arc::ptr_eq(&old.takeovers, &new.takeovers) {
        emit(Object::takeovers(old), Object::takeovers(new));
    }
    diff_arc_maps(&old.observers, &new.observers, |id, _| Object::Observer(*id), emit);
    if !Arc::ptr_eq(&old.access, &new.access) || old.generation != new.generation {
        diff_sets(&old.non_admins(), &new.non_admins(), |user| Object::NonAdmin(*user), emit);
    }
}

fn diff_emergencies(old: &State, new: &State, emit: &mut Emit<'_>) {
    if !Arc::ptr_eq(&old.emergencies.settled, &new.emergencies.settled) {
        emit(Object::settled_emergencies(old), Object::settled_emergencies(new));
    }
    // Send the targets' histories only after the first emergency change. Otherwise every drain would need feed version 6.
    // Until then, an observer that holds an emergency change does not notice that the majority has cleared its target.
    let histories = |state: &State| match state.emergencies.settled.is_empty() {
        true => Arc::default(),
        false => Arc::clone(&state.emergencies.targets),
    };
    diff_arc_maps(&histories(old), &histories(new), Object::target_history, emit);
}

pub(super) fn diff_weights(old: &Weights, new: &Weights, emit: &mut Emit<'_>) {
    let of_region =
        |id: &RegionId, value: &_| Object::Weight(id.clone(), None, Weight::from(value));
    diff_maps(&old.regions, &new.regions, of_region, emit);
    let of_pool = |(pool, region): &(PoolId, RegionId), value: &_| {
        Object::Weight(region.clone(), Some(pool.clone()), Weight::from(value))
    };
    diff_maps(&old.pools, &new.pools, of_pool, emit);
    let dial = |(pool, region): &WeightKey| Object::Dial(region.clone(), pool.clone());
    diff_sets(&old.dials(), &new.dials(), dial, emit);
}

/// Emits each element that is in only one of two sets.
pub(super) fn diff_sets<K: Ord>(
    old: &BTreeSet<K>,
    new: &BTreeSet<K>,
    object: impl Fn(&K) -> Object,
    emit: &mut Emit<'_>,
) {
    old.difference(new).for_each(|key| emit(Some(object(key)), None));
    new.difference(old).for_each(|key| emit(None, Some(object(key))));
}

/// Reports each entry that differs between two maps, skipping the parts that they share.
pub(super) fn diff_shared_maps<K: Ord, V: PartialEq>(
    old: &SharedMap<K, V>,
    new: &SharedMap<K, V>,
    object: impl Fn(&K, &V) -> Object,
    emit: &mut Emit<'_>,
) {
    for Differing { key, old, new } in old.differing(new) {
        emit(old.map(|value| object(key, value)), new.map(|value| object(key, value)));
    }
}

/// Emits the differences between two maps, unless both point to the same allocation.
pub(super) fn diff_arc_maps<K: Ord, V: PartialEq, T: Replica<Content = BTreeMap<K, V>>>(
    old: &Arc<T>,
    new: &Arc<T>,
    object: impl Fn(&K, &V) -> Object,
    emit: &mut Emit<'_>,
) {
    if !Arc::ptr_eq(old, new) {
        diff_maps(old.content(), new.content(), object, emit);
    }
}

/// Iterates over two maps in parallel and emits each key whose values differ.
pub(super) fn diff_maps<K: Ord, V: PartialEq>(
    old: &BTreeMap<K, V>,
    new: &BTreeMap<K, V>,
    object: impl Fn(&K, &V) -> Object,
    emit: &mut Emit<'_>,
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
            emit(before.map(|(k, v)| object(k, v)), after.map(|(k, v)| object(k, v)));
        }
    }
}
