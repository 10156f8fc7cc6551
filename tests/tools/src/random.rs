//! A seeded pseudo-random number generator.

/// A small xorshift64* generator. The same seed gives the same sequence on every machine.
#[derive(Clone, Debug)]
pub struct Random(u64);

/// Returns the seeds in `GSLB_TEST_SEEDS=FIRST..END`, or else `default`.
pub fn seeds(default: std::ops::Range<u64>) -> std::ops::Range<u64> {
    let Ok(text) = std::env::var("GSLB_TEST_SEEDS") else { return default };
    let (first, end) = text.split_once("..").expect("GSLB_TEST_SEEDS=FIRST..END");
    first.parse().unwrap()..end.parse().unwrap()
}

impl Random {
    pub fn new(seed: u64) -> Self {
        Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    pub fn draw(&mut self) -> u64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        self.0.wrapping_mul(0x2545_f491_4f6c_dd1d)
    }

    /// Returns a random number below `limit`, which must not be 0.
    pub fn below(&mut self, limit: usize) -> usize {
        ((u128::from(self.draw()) * limit as u128) >> 64) as usize
    }
}

pub fn pick<T: Copy>(random: &mut Random, from: &[T]) -> T {
    from[random.below(from.len())]
}

pub fn one_in(random: &mut Random, odds: usize) -> bool {
    random.below(odds) == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sequence_is_reproducible_and_uniform() {
        let mut first = Random::new(7);
        let mut second = first.clone();
        let mut seen = [0; 10];
        for _ in 0..10_000 {
            let number = first.below(10);
            assert_eq!(number, second.below(10));
            seen[number] += 1;
        }
        assert!(seen.iter().all(|n| (800..1200).contains(n)), "{seen:?}");
    }
}
