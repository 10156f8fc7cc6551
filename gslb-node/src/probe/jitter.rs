//! Jitter for probes: each interval is shortened by a pseudo-random fraction that differs by target and round.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::time::Duration;

/// The largest fraction by which an interval is shortened, in units of 1/1024. The value is one eighth.
const SHARE_MAX: u64 = 128;

/// A deterministic source of jitter. The same seed and target yield the same sequence.
#[derive(Clone, Debug)]
pub(super) struct Jitter(u64);

impl Jitter {
    pub(super) fn new(seed: u64, target: &str) -> Self {
        Self(mixed((seed, target)))
    }

    /// Returns `full` shortened by up to one eighth. The result is never longer than `full`.
    pub(super) fn shorten(&mut self, full: Duration) -> Duration {
        full - self.part(full, SHARE_MAX)
    }

    /// Returns a pseudo-random start offset within `span`.
    pub(super) fn within(&mut self, span: Duration) -> Duration {
        self.part(span, 1024)
    }

    /// Returns a pseudo-random duration that is less than `of_1024`/1024 of `span`.
    fn part(&mut self, span: Duration, of_1024: u64) -> Duration {
        self.0 = mixed(self.0);
        let share = (self.0 >> 32) * of_1024;
        let nanos = (span.as_nanos() * u128::from(share)) >> 42;
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }
}

fn mixed(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn jitter_shortens_by_at_most_an_eighth() {
        let full = Duration::from_secs(8);
        let mut jitter = Jitter::new(7, "web-fra-1");
        let (mut least, mut most) = (full, Duration::ZERO);
        for _ in 0..10_000 {
            let pause = jitter.shorten(full);
            (least, most) = (least.min(pause), most.max(pause));
        }
        assert!(most <= full && most > Duration::from_millis(7_990), "{most:?}");
        assert!(least >= Duration::from_secs(7) && least < Duration::from_millis(7_010));
        assert!((0..1_000).all(|_| jitter.within(full) < full));
    }

    #[test]
    fn start_offsets_differ_by_target_and_node() {
        let firsts = |seed: u64| -> Vec<Duration> {
            let start =
                |n: u32| Jitter::new(seed, &format!("web-{n}")).within(Duration::from_secs(1));
            (0..100).map(start).collect()
        };
        let (one, two) = (firsts(1), firsts(2));
        assert!(one.iter().zip(&two).all(|(a, b)| a != b));
        let sorted: Vec<Duration> = BTreeSet::from_iter(one.clone()).into_iter().collect();
        assert_eq!(sorted.len(), one.len());
        assert!(sorted.windows(2).all(|w| w[1] - w[0] < Duration::from_millis(200)), "spread");
        assert_eq!(one, firsts(1));
    }
}
