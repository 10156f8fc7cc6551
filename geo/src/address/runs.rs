//! Sorted address ranges ("runs"), the data structure in which tables are built, merged and searched.

use serde::{Deserialize, Deserializer, Serialize};

/// An integer key by which address ranges are sorted. It holds an IPv4 address or the leading bits of an IPv6 address.
pub(crate) trait Key: Copy + Ord + std::fmt::Debug {
    /// Width of the key in bits: 32 for an IPv4 address, 64 for the top half of an IPv6 address.
    const BITS: u8;

    fn number(self) -> u64;
    /// Converts a number to a key. The number must fit in the key's width.
    fn from_number(number: u64) -> Self;

    /// Returns the number of leading bits that both keys share.
    fn common_prefix_len(self, other: Self) -> u8 {
        (self.number() ^ other.number()).leading_zeros() as u8 - (64 - Self::BITS)
    }

    fn before(self) -> Option<Self> {
        self.number().checked_sub(1).map(Self::from_number)
    }

    fn after(self) -> Option<Self> {
        let last = u64::MAX >> (64 - Self::BITS);
        (self.number() < last).then(|| Self::from_number(self.number() + 1))
    }
}

impl Key for u32 {
    const BITS: u8 = 32;

    fn number(self) -> u64 {
        u64::from(self)
    }

    fn from_number(number: u64) -> Self {
        number as Self
    }
}

impl Key for u64 {
    const BITS: u8 = 64;

    fn number(self) -> u64 {
        self
    }

    fn from_number(number: u64) -> Self {
        number
    }
}

/// Returns the last key of the aligned block of `2^(BITS - length)` keys that contains `key`.
pub(crate) fn last_of_block<K: Key>(key: K, length: u8) -> K {
    let host_bits = u32::from(K::BITS.saturating_sub(length));
    let mask = 1u64.checked_shl(host_bits).unwrap_or(0).wrapping_sub(1);
    K::from_number(key.number() | mask)
}

/// Returns the length of the widest prefix that contains `key`, but neither of the keys `below` and `above`.
#[inline]
pub(super) fn length_between<K: Key>(below: Option<K>, key: K, above: Option<K>) -> u8 {
    let excluding = |outside: K| key.common_prefix_len(outside) + 1;
    below.map_or(0, excluding).max(above.map_or(0, excluding))
}

/// Maps every key to a value. Each run extends from its start to the start of the next run.
///
/// Invariants: the first start is zero, starts are strictly ascending, adjacent runs have different values, and there
/// are as many values as starts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(bound(deserialize = "K: Deserialize<'de>, V: Deserialize<'de>"))]
pub(crate) struct Runs<K, V> {
    #[serde(deserialize_with = "exact")]
    starts: Vec<K>,
    #[serde(deserialize_with = "exact")]
    values: Vec<V>,
}

/// Deserializes a vector without spare capacity.
pub(crate) fn exact<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Vec<T>, D::Error> {
    Box::<[T]>::deserialize(from).map(Vec::from)
}

impl<K: Key, V: Copy + PartialEq> Runs<K, V> {
    pub(crate) fn whole(value: V) -> Self {
        Self { starts: vec![K::from_number(0)], values: vec![value] }
    }

    /// Assigns `value` to all keys from `start` onwards. Calls must come in ascending order of `start`. A second call
    /// with the same start replaces the first.
    pub(crate) fn push(&mut self, start: K, value: V) {
        if self.starts.len() > 1 && self.starts.last() == Some(&start) {
            self.starts.pop();
            self.values.pop();
        }
        match self.values.last_mut() {
            Some(last) if *last == value => {}
            Some(last) if start.number() == 0 => *last = value,
            _ => {
                debug_assert!(self.starts.last().is_none_or(|last| *last < start));
                self.starts.push(start);
                self.values.push(value);
            }
        }
    }

    /// Assigns `value` to all keys in the prefix of `length` bits that starts at `first`. Keys after that prefix get
    /// `value_after` until a later call overwrites them.
    pub(crate) fn push_block(&mut self, first: K, length: u8, value: V, value_after: V) {
        self.push(first, value);
        if let Some(next) = last_of_block(first, length).after() {
            self.push(next, value_after);
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.starts.len()
    }

    pub(crate) fn starts(&self) -> &[K] {
        &self.starts
    }

    pub(crate) fn value(&self, index: usize) -> Option<V> {
        self.values.get(index).copied()
    }

    /// Iterates over the ranges, and yields the first key, the last key and the value of each.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (K, K, V)> + '_ {
        let ends = self.starts.iter().skip(1).map(|next| next.before());
        let ends = ends.chain(std::iter::once(None));
        self.starts
            .iter()
            .zip(ends)
            .zip(&self.values)
            .map(|((start, end), value)| (*start, end.unwrap_or(last_of_block(*start, 0)), *value))
    }

    /// Returns the index of the range that contains `key`.
    pub(crate) fn find(&self, key: K) -> usize {
        self.starts.partition_point(|start| *start <= key).saturating_sub(1)
    }

    /// Returns the length of the widest prefix that contains `key` and fits within the range at `index`.
    pub(crate) fn block_length(&self, index: usize, key: K) -> u8 {
        let below = self.starts.get(index).and_then(|start| start.before());
        length_between(below, key, self.starts.get(index + 1).copied())
    }

    /// Combines two tables key by key, calling `join` on each pair of overlapping values.
    pub(crate) fn zip<B: Copy + PartialEq, W: Copy + PartialEq>(
        &self,
        other: &Runs<K, B>,
        join: impl FnMut(V, B) -> W,
    ) -> Runs<K, W> {
        Runs::joined(self.entries(), other, join)
    }

    /// Iterates over the start and the value of each range.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (K, V)> {
        self.starts.iter().copied().zip(self.values.iter().copied())
    }

    /// Like `zip`, but takes the first table as the start and the value of each range.
    pub(crate) fn joined<A: Copy, B: Copy + PartialEq>(
        left: impl Iterator<Item = (K, A)>,
        right: &Runs<K, B>,
        mut join: impl FnMut(A, B) -> V,
    ) -> Self {
        let mut out = Self { starts: Vec::new(), values: Vec::new() };
        right.for_each_overlap(left, |start, a, b| out.push(start, join(a, b)));
        out
    }

    /// Calls `visit` in ascending order for each start of a range in `left` or in this table, with the values of both.
    pub(crate) fn for_each_overlap<A: Copy>(
        &self,
        mut left: impl Iterator<Item = (K, A)>,
        mut visit: impl FnMut(K, A, V),
    ) {
        let mut right = self.entries().peekable();
        let (Some((zero, mut a)), Some((_, mut b))) = (left.next(), right.next()) else { return };
        visit(zero, a, b);
        left.for_each(|(start, next_a)| {
            while let Some((right_start, next_b)) = right.next_if(|(next, _)| *next <= start) {
                b = next_b;
                if right_start < start {
                    visit(right_start, a, b);
                }
            }
            a = next_a;
            visit(start, a, b);
        });
        right.for_each(|(start, b)| visit(start, a, b));
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.starts.capacity() * size_of::<K>() + self.values.capacity() * size_of::<V>()
    }

    pub(crate) fn shrink(&mut self) {
        self.starts.shrink_to_fit();
        self.values.shrink_to_fit();
    }
}

impl<K: Key> Runs<K, bool> {
    /// Builds a table that is `true` for the keys inside `blocks`. Each block is a first key and a prefix length, in
    /// ascending order.
    pub(crate) fn from_blocks(blocks: &[(K, u8)]) -> Self {
        let mut runs = Self::whole(false);
        blocks.iter().for_each(|(first, length)| runs.push_block(*first, *length, true, false));
        runs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn runs(parts: &[(u32, u16)]) -> Runs<u32, u16> {
        let mut runs = Runs::whole(0);
        for (start, value) in parts {
            runs.push(*start, *value);
        }
        runs
    }

    #[test]
    fn push_merges_equal_runs_and_replaces_same_start() {
        assert_eq!(runs(&[(0, 7), (5, 7)]), Runs::whole(7));
        assert_eq!(runs(&[(5, 1), (5, 0), (9, 2)]), runs(&[(9, 2)]));
        assert_eq!(runs(&[(5, 1), (5, 2)]).iter().last(), Some((5, u32::MAX, 2)));
    }

    #[test]
    fn zip_splits_at_the_starts_of_both() {
        let joined = runs(&[(10, 1), (30, 2)]).zip(&runs(&[(20, 5), (30, 6)]), |a, b| a * 10 + b);
        let parts: Vec<_> = joined.iter().map(|(start, _, value)| (start, value)).collect();
        assert_eq!(parts, [(0, 0), (10, 10), (20, 15), (30, 26)]);
    }

    #[test]
    fn block_length_excludes_adjacent_runs() {
        let runs = runs(&[(0x0A00_0000, 1), (0x0A00_0500, 2)]);
        let length = |key: u32| runs.block_length(runs.find(key), key);
        assert_eq!(length(0x0A00_0001), 22);
        assert_eq!(length(0x0A00_0401), 24);
        assert_eq!(length(0x0A00_0500), 24);
        assert_eq!(length(0xFFFF_FFFF), 1);
        assert_eq!(Runs::<u32, u16>::whole(1).block_length(0, 5), 0);
    }
}
