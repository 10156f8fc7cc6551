//! An ordered map whose clones share their unchanged parts.
//!
//! Lookups do not allocate, so the query path can use this map. The persistent maps of existing crates allocate when
//! they search for a neighbouring key.

use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// Maximum number of entries in each of the pieces that the map is split into. A change copies one piece, and only a
/// pointer for every other piece.
const PIECE_LEN_MAX: usize = if cfg!(test) { 4 } else { 128 };

/// A sorted, non-empty sequence of consecutive entries.
type Piece<K, V> = Arc<Vec<(K, V)>>;

pub struct SharedMap<K, V> {
    pieces: Arc<Vec<Piece<K, V>>>,
    len: usize,
}

/// A key whose values differ between two maps.
#[derive(Debug, PartialEq, Eq)]
pub struct Differing<'m, K, V> {
    pub key: &'m K,
    pub old: Option<&'m V>,
    pub new: Option<&'m V>,
}

/// The position of an entry, or the position at which it would be inserted.
#[derive(Clone, Copy, Default)]
struct Position {
    piece: usize,
    entry: usize,
}

impl<K, V> SharedMap<K, V> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn iter(&self) -> impl Iterator<Item = &(K, V)> {
        self.pieces.iter().flat_map(|piece| piece.iter())
    }

    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    pub fn last(&self) -> Option<&(K, V)> {
        self.pieces.last()?.last()
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (found, value) = self.last_where(|known| known.borrow() <= key)?;
        (found.borrow() == key).then_some(value)
    }

    /// Returns the last entry whose key satisfies `is_before`. The predicate must be true for a prefix of the keys and
    /// false for the rest.
    pub fn last_where(&self, is_before: impl Fn(&K) -> bool) -> Option<&(K, V)> {
        let Position { piece, entry } = self.position_after(is_before);
        self.pieces.get(piece)?.get(entry.checked_sub(1)?)
    }

    /// Returns the entries after the prefix of keys that satisfy `is_before`.
    pub fn skipping<F: Fn(&K) -> bool>(
        &self,
        is_before: F,
    ) -> impl Iterator<Item = &(K, V)> + use<'_, K, V, F> {
        let Position { piece, entry } = self.position_after(is_before);
        let pieces = self.pieces.get(piece..).unwrap_or_default();
        pieces.iter().flat_map(|piece| piece.iter()).skip(entry)
    }

    /// Counts the entries whose keys satisfy `is_before`, without visiting them.
    pub fn count_before(&self, is_before: impl Fn(&K) -> bool) -> usize {
        let Position { piece, entry } = self.position_after(is_before);
        self.pieces.iter().take(piece).map(|entries| entries.len()).sum::<usize>() + entry
    }

    /// Returns the position just after the last entry whose key satisfies `is_before`, within that entry's piece.
    fn position_after(&self, is_before: impl Fn(&K) -> bool) -> Position {
        let begins_before =
            |entries: &Piece<K, V>| entries.first().is_some_and(|(key, _)| is_before(key));
        let piece = self.pieces.partition_point(begins_before).saturating_sub(1);
        let entries = self.pieces.get(piece).map_or(&[][..], |entries| entries.as_slice());
        Position { piece, entry: entries.partition_point(|(key, _)| is_before(key)) }
    }

    fn at(&self, Position { piece, entry }: Position) -> Option<&(K, V)> {
        self.pieces.get(piece)?.get(entry)
    }

    fn step(&self, position: &mut Position) {
        position.entry += 1;
        if self.at(*position).is_none() {
            *position = Position { piece: position.piece + 1, entry: 0 };
        }
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    /// Inserts an entry and returns the key's previous value, if any.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let Position { piece, entry } = self.position_after(|known| *known <= key);
        let pieces = Arc::make_mut(&mut self.pieces);
        if pieces.is_empty() {
            pieces.push(Arc::default());
        }
        let entries = Arc::make_mut(pieces.get_mut(piece)?);
        let before = entry.checked_sub(1).and_then(|before| entries.get_mut(before));
        if let Some((_, known)) = before.filter(|(known, _)| *known == key) {
            return Some(std::mem::replace(known, value));
        }
        entries.insert(entry, (key, value));
        if entries.len() > PIECE_LEN_MAX {
            let half = entries.split_off(PIECE_LEN_MAX / 2);
            entries.shrink_to_fit();
            pieces.insert(piece + 1, Arc::new(half));
        }
        self.len += 1;
        None
    }

    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let Position { piece, entry } = self.position_after(|known| known <= key);
        let entry = entry.checked_sub(1)?;
        self.at(Position { piece, entry }).filter(|(known, _)| known == key)?;
        let entries = Arc::make_mut(Arc::make_mut(&mut self.pieces).get_mut(piece)?);
        entries.get_mut(entry).map(|(_, value)| value)
    }

    /// Iterates over all values, and copies every shared piece.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        Arc::make_mut(&mut self.pieces).iter_mut().flat_map(Arc::make_mut).map(|(_, value)| value)
    }

    pub fn retain(&mut self, keeps: impl Fn(&K, &V) -> bool) {
        for (key, _) in self.clone().iter().filter(|(key, value)| !keeps(key, value)) {
            self.remove(key);
        }
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.get(key)?;
        let Position { piece, entry } = self.position_after(|known| known.borrow() <= key);
        let pieces = Arc::make_mut(&mut self.pieces);
        let next = pieces.get(piece + 1).cloned();
        let entries = Arc::make_mut(pieces.get_mut(piece)?);
        let (_, value) = entries.remove(entry - 1);
        if entries.is_empty() {
            pieces.remove(piece);
        } else if let Some(next) =
            next.filter(|next| entries.len() + next.len() <= PIECE_LEN_MAX / 2)
        {
            entries.extend(next.iter().cloned());
            pieces.remove(piece + 1);
        }
        self.len -= 1;
        Some(value)
    }
}

impl<K: Ord, V: PartialEq> SharedMap<K, V> {
    /// Returns the entries that differ between this map and `new`, in key order. Shared pieces are skipped.
    pub fn differing<'m>(&'m self, new: &'m Self) -> impl Iterator<Item = Differing<'m, K, V>> {
        let (mut here, mut there) = (Position::default(), Position::default());
        std::iter::from_fn(move || {
            loop {
                let (own, other) = (self.pieces.get(here.piece), new.pieces.get(there.piece));
                if own.zip(other).is_some_and(|(own, other)| Arc::ptr_eq(own, other))
                    && here.entry == there.entry
                {
                    here = Position { piece: here.piece + 1, entry: 0 };
                    there = Position { piece: there.piece + 1, entry: 0 };
                    continue;
                }
                let (before, after) = (self.at(here), new.at(there));
                let order = match (before, after) {
                    (None, None) => return None,
                    (Some(_), None) => Ordering::Less,
                    (None, Some(_)) => Ordering::Greater,
                    (Some((a, _)), Some((b, _))) => a.cmp(b),
                };
                let before = before.filter(|_| order.is_le()).inspect(|_| self.step(&mut here));
                let after = after.filter(|_| order.is_ge()).inspect(|_| new.step(&mut there));
                let (key, _) = before.or(after)?;
                let (old, new) = (before.map(|(_, value)| value), after.map(|(_, value)| value));
                if old != new {
                    return Some(Differing { key, old, new });
                }
            }
        })
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { pieces: Arc::default(), len: 0 }
    }
}

impl<K, V> Clone for SharedMap<K, V> {
    fn clone(&self) -> Self {
        Self { pieces: Arc::clone(&self.pieces), len: self.len }
    }
}

impl<K: Ord, V: PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.differing(other).next().is_none()
    }
}

impl<K: Ord, V: Eq> Eq for SharedMap<K, V> {}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter().map(|(key, value)| (key, value))).finish()
    }
}

impl<K: Ord + Clone, V: Clone> FromIterator<(K, V)> for SharedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        map.extend(entries);
        map
    }
}

impl<K: Ord + Clone, V: Clone> Extend<(K, V)> for SharedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

/// Writes the same bytes as a `BTreeMap`.
impl<K: Serialize, V: Serialize> Serialize for SharedMap<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len))?;
        self.iter().try_for_each(|(key, value)| map.serialize_entry(key, value))?;
        map.end()
    }
}

impl<'de, K, V> Deserialize<'de> for SharedMap<K, V>
where
    K: Deserialize<'de> + Ord + Clone,
    V: Deserialize<'de> + Clone,
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(BTreeMap::deserialize(deserializer)?.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 64,
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn matches_btree_map_and_preserves_clones(
            steps in prop::collection::vec((0..40_u8, prop::option::of(0..3_u8), 0..9_usize), 0..200),
        ) {
            let mut copies = vec![(SharedMap::default(), BTreeMap::new())];
            for (key, value, back) in steps {
                let (mut map, mut plain) = copies[copies.len() - 1].clone();
                match value {
                    Some(value) => assert_eq!(map.insert(key, value), plain.insert(key, value)),
                    None => assert_eq!(map.remove(&key), plain.remove(&key)),
                }
                assert_eq!(map.len(), plain.len());
                assert_eq!(postcard::to_vec(&map), postcard::to_vec(&plain));
                let (probe, pair) = (key.wrapping_mul(7) % 41, |(k, v): (&u8, &u8)| (*k, *v));
                assert_eq!(map.get(&probe), plain.get(&probe));
                let before = plain.range(..probe).next_back().map(pair);
                assert_eq!(map.last_where(|key| *key < probe).copied(), before);
                assert_eq!(map.count_before(|key| *key < probe), plain.range(..probe).count());
                let rest = plain.range(probe..).map(pair);
                assert!(map.skipping(|key| *key < probe).copied().eq(rest));
                let (earlier, was) = &copies[copies.len().saturating_sub(1 + back)];
                let all = (0..40).map(|key| (key, was.get(&key), plain.get(&key)));
                let found = earlier.differing(&map).map(|diff| (*diff.key, diff.old, diff.new));
                assert!(found.eq(all.filter(|(_, old, new)| old != new)));
                copies.push((map, plain));
            }
        }
    }

    #[test]
    fn a_change_copies_one_piece() {
        let mut map = SharedMap::default();
        (0..1_000).for_each(|key| assert_eq!(map.insert(2 * key, ()), None));
        let before = map.clone();
        map.insert(501, ());
        let own = map.pieces.iter().filter(|piece| Arc::strong_count(piece) == 1);
        assert_eq!((own.count(), before.len()), (1, 1_000));
    }
}
