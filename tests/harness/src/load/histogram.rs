//! A histogram of response latencies.

/// Base-2 logarithm of the number of buckets per power of two. 64 buckets give a precision of 1.6 %.
const FINE_BITS: u32 = 6;
const FINE: u64 = 1 << FINE_BITS;
/// Total number of buckets, enough for every `u64` value.
const BUCKETS: usize = ((64 - FINE_BITS as usize) + 1) * FINE as usize;

/// A histogram of durations in nanoseconds. Values below 64 ns and the maximum are exact; other values are accurate to
/// 1.6 %.
#[derive(Clone, Debug)]
pub struct Histogram {
    counts: Vec<u64>,
    total: u64,
    max: u64,
}

impl Default for Histogram {
    fn default() -> Self {
        Self { counts: vec![0; BUCKETS], total: 0, max: 0 }
    }
}

impl Histogram {
    pub fn record(&mut self, ns: u64) {
        self.counts[bucket(ns)] += 1;
        self.total += 1;
        self.max = self.max.max(ns);
    }

    pub fn merge(&mut self, other: &Self) {
        for (mine, theirs) in self.counts.iter_mut().zip(&other.counts) {
            *mine += theirs;
        }
        self.total += other.total;
        self.max = self.max.max(other.max);
    }

    pub fn count(&self) -> u64 {
        self.total
    }

    pub fn max(&self) -> u64 {
        self.max
    }

    /// Returns the quantile of the recorded durations for `share` (0 to 1), such as the median for 0.5. Returns 0 if
    /// there are no samples.
    pub fn quantile(&self, share: f64) -> u64 {
        let wanted = ((self.total as f64 * share).ceil() as u64).clamp(1, self.total.max(1));
        let mut seen = 0;
        for (number, count) in self.counts.iter().enumerate() {
            seen += count;
            if seen >= wanted {
                return top(number as u64).min(self.max);
            }
        }
        self.max
    }
}

fn bucket(value: u64) -> usize {
    if value < FINE {
        return value as usize;
    }
    let shift = value.ilog2() - FINE_BITS;
    (u64::from(shift) * FINE + (value >> shift)) as usize
}

/// Returns the largest value that falls into a bucket.
fn top(number: u64) -> u64 {
    if number < 2 * FINE {
        return number;
    }
    let shift = number / FINE - 1;
    let first = (number % FINE + FINE) << shift;
    first + ((1 << shift) - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bucket_upper_bound_is_close_to_value() {
        let mut value = 1_u64;
        while value < u64::MAX / 3 {
            for near in [value - 1, value, value + 1] {
                let top = top(bucket(near) as u64);
                assert!(top >= near && top - near <= near / 64, "{near} {top}");
            }
            value = value * 3 / 2 + 1;
        }
        assert_eq!(bucket(u64::MAX), BUCKETS - 1);
        assert_eq!(top(BUCKETS as u64 - 1), u64::MAX);
    }

    #[test]
    fn buckets_are_contiguous() {
        for number in 0..(BUCKETS as u64 - 1) {
            assert_eq!(bucket(top(number)) as u64, number);
            assert_eq!(bucket(top(number) + 1) as u64, number + 1);
        }
    }

    #[test]
    fn quantiles_match_recorded_values() {
        let mut all = Histogram::default();
        assert_eq!(all.quantile(0.5), 0);
        let (mut even, mut odd) = (Histogram::default(), Histogram::default());
        for value in 1..=1000 {
            if value % 2 == 0 { even.record(value) } else { odd.record(value) }
        }
        all.merge(&even);
        all.merge(&odd);
        assert_eq!((all.count(), all.max()), (1000, 1000));
        for (share, value) in [(0.0, 1), (0.05, 50), (0.5, 500), (0.99, 990), (1.0, 1000)] {
            let got = all.quantile(share);
            assert!(got >= value && got <= value + value / 64, "{share}: {got}");
        }
    }
}
