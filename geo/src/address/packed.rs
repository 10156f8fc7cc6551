//! An immutable, compact form of [`Runs`] for the table of locations, which has millions of ranges.
//!
//! Neighbouring ranges share their leading address bits, and most start at a round address. A block of ranges therefore
//! stores only the bytes in which their starts differ. All entries of a block have the same size, so a lookup can
//! search the block without unpacking it.

use super::runs::{Key, Runs, length_between};
use serde::{Deserialize, Serialize};

/// Number of ranges in each block, except for the last block.
const BLOCK_RUNS: usize = 32;

/// Maps every key to a number, like the `Runs` that it was built from. Lookups never allocate.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PackedRuns<K> {
    /// The start of the first range in each block.
    firsts: Box<[K]>,
    blocks: Box<[Block]>,
    /// The entries of all blocks, followed by padding so that a whole `u64` can be read at any entry.
    #[serde(with = "serde_bytes")]
    bytes: Box<[u8]>,
    len: usize,
}

/// The layout of a block's entries. An entry is the distance of a range from the block's first key, followed by the
/// value of the range. Both are little-endian.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Block {
    /// Position of the first entry in `PackedRuns::bytes`.
    at: usize,
    runs: u8,
    /// Number of trailing zero bits that all distances have. These bits are not stored.
    shift: u8,
    distance_bytes: u8,
    value_bytes: u8,
}

impl Block {
    /// Chooses the smallest layout for the ranges, and appends their entries to `bytes`.
    fn write<K: Key>(starts: &[K], values: &[u32], bytes: &mut Vec<u8>) -> Self {
        let first = starts.first().map_or(0, |first| first.number());
        let distances = starts.iter().map(|start| start.number() - first);
        let used_bits = distances.clone().fold(0, |bits, distance| bits | distance);
        let shift = used_bits.trailing_zeros().min(u64::BITS - 1) as u8;
        let block = Self {
            at: bytes.len(),
            runs: starts.len() as u8,
            shift,
            distance_bytes: bytes_for(used_bits >> shift),
            value_bytes: bytes_for(values.iter().max().map_or(0, |value| u64::from(*value))),
        };
        for (distance, value) in distances.zip(values) {
            write_number(bytes, distance >> shift, block.distance_bytes);
            write_number(bytes, u64::from(*value), block.value_bytes);
        }
        block
    }

    /// Returns the start and the value of one of the block's ranges.
    #[inline]
    fn read<K: Key>(self, bytes: &[u8], first: K, run: u8) -> (K, u32) {
        let at = self.at + usize::from(run) * usize::from(self.distance_bytes + self.value_bytes);
        let distance = read_number(bytes, at, self.distance_bytes) << self.shift;
        let value = read_number(bytes, at + usize::from(self.distance_bytes), self.value_bytes);
        (K::from_number(first.number() + distance), value as u32)
    }
}

/// Returns the number of bytes that `number` needs, from 1 to 8.
fn bytes_for(number: u64) -> u8 {
    (number.max(1).ilog2() / 8 + 1) as u8
}

#[inline]
fn write_number(bytes: &mut Vec<u8>, number: u64, length: u8) {
    // Copying a fixed number of bytes is faster.
    let end = bytes.len() + usize::from(length);
    bytes.extend_from_slice(&number.to_le_bytes());
    bytes.truncate(end);
}

#[inline]
fn read_number(bytes: &[u8], at: usize, length: u8) -> u64 {
    let word = bytes.get(at..).and_then(<[u8]>::first_chunk).copied().unwrap_or_default();
    u64::from_le_bytes(word) & (u64::MAX >> (64 - 8 * length))
}

/// Builds a [`PackedRuns`] range by range, so that the unpacked ranges need not be in memory.
struct Packer<K> {
    firsts: Vec<K>,
    blocks: Vec<Block>,
    bytes: Vec<u8>,
    /// The ranges of the last block, which is not written yet.
    starts: Vec<K>,
    values: Vec<u32>,
}

impl<K: Key> Packer<K> {
    #[inline]
    fn push(&mut self, start: K, value: u32) {
        if self.values.last() == Some(&value) {
            return;
        }
        if self.starts.len() == BLOCK_RUNS {
            self.write_block();
        }
        self.starts.push(start);
        self.values.push(value);
    }

    fn write_block(&mut self) {
        self.firsts.extend(self.starts.first());
        self.blocks.push(Block::write(&self.starts, &self.values, &mut self.bytes));
        self.starts.clear();
        self.values.clear();
    }
}

impl<K: Key> PackedRuns<K> {
    /// Packs the combination of two tables. The arguments are those of [`Runs::joined`].
    pub(crate) fn joined<A: Copy, B: Copy + PartialEq>(
        left: impl Iterator<Item = (K, A)>,
        right: &Runs<K, B>,
        mut join: impl FnMut(A, B) -> u32,
    ) -> Self {
        let (firsts, blocks, bytes, starts, values) = Default::default();
        let mut packer = Packer { firsts, blocks, bytes, starts, values };
        right.for_each_overlap(left, |start, a, b| packer.push(start, join(a, b)));
        let len = packer.blocks.len() * BLOCK_RUNS + packer.starts.len();
        packer.write_block();
        let Packer { firsts, blocks, mut bytes, .. } = packer;
        bytes.extend([0; size_of::<u64>()]);
        Self { firsts: firsts.into(), blocks: blocks.into(), bytes: bytes.into(), len }
    }

    /// Packs the ranges of a table, with the values that `change` returns.
    pub(crate) fn mapped(runs: &Runs<K, u32>, mut change: impl FnMut(u32) -> u32) -> Self {
        Self::joined(runs.entries(), &Runs::whole(()), |value, ()| change(value))
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Returns the value of `key`, and the length of the widest prefix that contains the key and has only that value.
    pub(crate) fn lookup(&self, key: K) -> (u32, u8) {
        let index = self.block_of(key);
        let (Some(first), Some(block)) = (self.firsts.get(index), self.blocks.get(index)) else {
            return (0, 0);
        };
        // The range `low` starts at or before the key. The range `high` starts after the key, at `next`.
        let (mut low, mut high, mut next) = (0, block.runs, self.firsts.get(index + 1).copied());
        while high - low > 1 {
            let middle = low.midpoint(high);
            match block.read(&self.bytes, *first, middle) {
                (start, _) if start <= key => low = middle,
                (start, _) => (high, next) = (middle, Some(start)),
            }
        }
        let (start, value) = block.read(&self.bytes, *first, low);
        (value, length_between(start.before(), key, next))
    }

    fn block_of(&self, key: K) -> usize {
        self.firsts.partition_point(|first| *first <= key).saturating_sub(1)
    }

    /// Iterates over the start and the value of each range.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (K, u32)> {
        self.entries_from(0)
    }

    fn entries_from(&self, block: usize) -> impl Iterator<Item = (K, u32)> {
        self.firsts.iter().zip(&self.blocks).skip(block).flat_map(|(first, block)| {
            (0..block.runs).map(|run| block.read(&self.bytes, *first, run))
        })
    }

    /// Iterates over the values of the ranges that have a key from `first` to `last`.
    pub(crate) fn values_between(&self, first: K, last: K) -> impl Iterator<Item = u32> {
        let later = self.entries_from(self.block_of(first));
        let later = later.skip_while(move |(start, _)| *start <= first);
        let later = later.take_while(move |(start, _)| *start <= last).map(|(_, value)| value);
        std::iter::once(self.lookup(first).0).chain(later)
    }

    /// Combines this table with another one, like [`Runs::zip`].
    pub(crate) fn zip<B: Copy + PartialEq, W: Copy + PartialEq>(
        &self,
        other: &Runs<K, B>,
        join: impl FnMut(u32, B) -> W,
    ) -> Runs<K, W> {
        Runs::joined(self.entries(), other, join)
    }

    /// Returns the first key of the widest range whose value satisfies the predicate.
    pub(crate) fn widest(&self, is_wanted: impl Fn(u32) -> bool) -> Option<K> {
        let ends = self.entries().skip(1).map(|(next, _)| u128::from(next.number()));
        let ranges = self.entries().zip(ends.chain([1 << K::BITS]));
        let wanted = ranges.filter(|((_, value), _)| is_wanted(*value));
        let widest = wanted.max_by_key(|((start, _), end)| end - u128::from(start.number()));
        widest.map(|((start, _), _)| start)
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        size_of_val(&*self.firsts) + size_of_val(&*self.blocks) + self.bytes.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use std::collections::BTreeMap;

    /// Generates ranges whose starts and values need any number of bytes.
    fn any_runs<K: Key>() -> impl Strategy<Value = Runs<K, u32>> {
        let entries = prop::collection::vec(any::<(u64, u32)>(), 0..4 * BLOCK_RUNS);
        (entries, 0..K::BITS, 0..K::BITS, 0..u32::BITS).prop_map(|(entries, high, low, narrow)| {
            let start = |bits: u64| K::from_number(bits >> (64 - K::BITS + high) << low.min(high));
            let sorted: BTreeMap<K, u32> =
                entries.into_iter().map(|(bits, value)| (start(bits), value >> narrow)).collect();
            let mut runs = Runs::whole(0);
            sorted.into_iter().for_each(|(start, value)| runs.push(start, value));
            runs
        })
    }

    fn assert_equivalent<K: Key>(runs: &Runs<K, u32>) {
        let packed = PackedRuns::mapped(runs, |value| value);
        assert_eq!(packed.zip(&Runs::whole(()), |value, ()| value), *runs);
        for (index, (first, last, value)) in runs.iter().enumerate() {
            for key in [first, K::from_number(first.number().midpoint(last.number())), last] {
                assert_eq!(packed.lookup(key), (value, runs.block_length(index, key)), "{key:?}");
            }
        }
        let (low, high) = (runs.len() / 3, runs.len() * 2 / 3);
        let middle = Vec::from_iter(runs.iter().take(high + 1).skip(low));
        let values = Vec::from_iter(middle.iter().map(|(.., value)| *value));
        let ((first, first_end, _), (last_start, last, _)) = (middle[0], middle[high - low]);
        for (first, last) in [(first, last), (first_end, last_start.max(first_end))] {
            assert_eq!(Vec::from_iter(packed.values_between(first, last)), values);
        }
        let odd = runs.iter().filter(|(.., value)| value % 2 == 1);
        let widest = odd.max_by_key(|(first, last, _)| last.number() - first.number());
        assert_eq!(packed.widest(|value| value % 2 == 1), widest.map(|(first, ..)| first));
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            failure_persistence: None,
            rng_seed: RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]

        #[test]
        fn packed_ranges_equal_plain_ranges(v4 in any_runs::<u32>(), v6 in any_runs::<u64>()) {
            assert_equivalent(&v4);
            assert_equivalent(&v6);
        }
    }

    #[test]
    fn largest_key_and_value_fit() {
        let mut runs = Runs::whole(0);
        runs.push(u64::MAX, u32::MAX);
        assert_equivalent(&runs);
    }

    #[test]
    fn adjacent_networks_take_under_three_bytes_each() {
        let mut runs = Runs::whole(0);
        (0..10_000).for_each(|n| runs.push(0x2001_0db8_0000_0000_u64 + (n << 16), n as u32 % 250));
        assert!(PackedRuns::mapped(&runs, |value| value).memory_bytes() < 3 * runs.len());
    }
}
