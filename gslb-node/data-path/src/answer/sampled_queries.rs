//! Passes sampled queries from a worker to the thread that measures demand.

use crate::demand::{ClientPrefix, SampledQuery};
use std::sync::atomic::{AtomicU16, AtomicU32, AtomicU64, Ordering};

/// Capacity of the sample ring. Further samples are dropped while the ring is full.
const CAPACITY: u32 = 1_024;

/// A wait-free ring buffer of sampled queries, with one writer (the worker) and one reader.
#[derive(Debug)]
pub struct SampleRing {
    /// Sampling interval: one in this many queries is sampled. 0 disables sampling.
    interval: AtomicU32,
    /// The worker's next write position. It only increases, and wraps on overflow.
    written: AtomicU32,
    taken: AtomicU32,
    slots: Box<[SampleSlot]>,
}

#[derive(Debug, Default)]
struct SampleSlot {
    name: AtomicU64,
    client: AtomicU64,
    source: AtomicU64,
    qtype: AtomicU16,
    region: AtomicU16,
}

impl Default for SampleRing {
    fn default() -> Self {
        Self {
            interval: AtomicU32::new(1),
            written: AtomicU32::new(0),
            taken: AtomicU32::new(0),
            slots: (0..CAPACITY).map(|_| SampleSlot::default()).collect(),
        }
    }
}

impl SampleRing {
    /// Makes the worker sample one in `interval` queries. 0 disables sampling.
    pub fn sample_one_in(&self, interval: u32) {
        self.interval.store(interval, Ordering::Relaxed);
    }

    /// Moves all pending samples to `into`. Only one thread may call this at a time.
    pub fn take(&self, into: &mut Vec<SampledQuery>) {
        let written = self.written.load(Ordering::Acquire);
        let mut next = self.taken.load(Ordering::Relaxed);
        while next != written {
            if let Some(slot) = self.slot(next) {
                into.push(SampledQuery {
                    name: slot.name.load(Ordering::Relaxed),
                    client: ClientPrefix(slot.client.load(Ordering::Relaxed)),
                    source: ClientPrefix(slot.source.load(Ordering::Relaxed)),
                    qtype: slot.qtype.load(Ordering::Relaxed),
                    region: slot.region.load(Ordering::Relaxed),
                });
            }
            next = next.wrapping_add(1);
        }
        self.taken.store(next, Ordering::Release);
    }

    /// Adds a sample to the ring. Returns `false` if the ring is full.
    pub(super) fn push(&self, sampled: &SampledQuery) -> bool {
        let at = self.written.load(Ordering::Relaxed);
        if at.wrapping_sub(self.taken.load(Ordering::Acquire)) >= CAPACITY {
            return false;
        }
        if let Some(slot) = self.slot(at) {
            slot.name.store(sampled.name, Ordering::Relaxed);
            slot.client.store(sampled.client.0, Ordering::Relaxed);
            slot.source.store(sampled.source.0, Ordering::Relaxed);
            slot.qtype.store(sampled.qtype, Ordering::Relaxed);
            slot.region.store(sampled.region, Ordering::Relaxed);
            self.written.store(at.wrapping_add(1), Ordering::Release);
        }
        true
    }

    /// Returns the number of queries until the next sample, or `None` if sampling is disabled. The distance averages
    /// the sampling interval, but varies with `random` so that it cannot lock on to a periodic query pattern.
    pub(super) fn distance(&self, random: u32) -> Option<u32> {
        let interval = self.interval.load(Ordering::Relaxed);
        (interval > 0).then(|| 1 + random % interval.saturating_mul(2).saturating_sub(1))
    }

    fn slot(&self, at: u32) -> Option<&SampleSlot> {
        self.slots.get((at % CAPACITY) as usize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::sampled_a_query;

    fn sampled(name: u64) -> SampledQuery {
        SampledQuery { qtype: 28, region: 3, ..sampled_a_query(name, "192.0.2.1") }
    }

    fn taken(ring: &SampleRing) -> Vec<u64> {
        let mut all = Vec::new();
        ring.take(&mut all);
        assert!(all.iter().all(|s| *s == sampled(s.name)));
        all.iter().map(|s| s.name).collect()
    }

    #[test]
    fn ring_keeps_order_and_drops_overflow() {
        let ring = SampleRing::default();
        assert!(taken(&ring).is_empty());
        for round in 0..3 {
            let first = round * 10_000;
            let pushed = (first..first + 2_000).filter(|name| ring.push(&sampled(*name)));
            assert_eq!(pushed.count(), CAPACITY as usize);
            let expected: Vec<u64> = (first..first + u64::from(CAPACITY)).collect();
            assert_eq!(taken(&ring), expected);
            assert!(taken(&ring).is_empty());
        }
    }

    #[test]
    fn sample_distances_average_the_interval() {
        let ring = SampleRing::default();
        assert_eq!(ring.distance(u32::MAX), Some(1), "every query is sampled by default");
        ring.sample_one_in(10);
        let all: Vec<u32> = (0..1_900).filter_map(|n| ring.distance(n)).collect();
        assert_eq!((all.iter().min(), all.iter().max()), (Some(&1), Some(&19)));
        assert_eq!(all.iter().sum::<u32>(), 19_000);
        ring.sample_one_in(u32::MAX);
        assert!(ring.distance(u32::MAX).is_some());
        ring.sample_one_in(0);
        assert_eq!(ring.distance(7), None);
    }
}
