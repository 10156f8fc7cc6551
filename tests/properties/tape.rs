//! Derives random choices from a byte string, the tape. Shorter tapes and smaller bytes give simpler cases, so proptest
//! can shrink failures.

use proptest::prelude::*;

/// A byte string that encodes a sequence of choices. After the last byte, every choice is the first alternative.
#[derive(Clone, Debug)]
pub(crate) struct Tape {
    bytes: Vec<u8>,
    position: usize,
}

pub(crate) fn tape(length: usize) -> impl Strategy<Value = Tape> {
    prop::collection::vec(any::<u8>(), 0..length).prop_map(|bytes| Tape { bytes, position: 0 })
}

impl Tape {
    pub(crate) fn byte(&mut self) -> u8 {
        let byte = self.bytes.get(self.position).copied().unwrap_or(0);
        self.position += 1;
        byte
    }

    pub(crate) fn number(&mut self, max: u64) -> u64 {
        let wide = (0..4).fold(0, |value, _| value << 8 | u64::from(self.byte()));
        wide % (max + 1)
    }

    /// Consumes one byte, and returns a number from `min` to `max` inclusive.
    pub(crate) fn count(&mut self, min: usize, max: usize) -> usize {
        min + usize::from(self.byte()) % (max - min + 1)
    }

    pub(crate) fn one_in(&mut self, odds: u8) -> bool {
        self.byte() % odds == odds - 1
    }

    pub(crate) fn pick<'a, T>(&mut self, from: &'a [T]) -> &'a T {
        &from[usize::from(self.byte()) % from.len()]
    }
}
