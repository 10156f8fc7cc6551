//! Response rate limiting (RRL), which prevents spoofed queries from making the node flood a victim.
//!
//! Each network (/24 or /56) gets a limited number of identical UDP answers per second, and a large answer counts as
//! several. Above the limit, every second answer is truncated and the others are dropped, so a real client can still
//! retry over TCP. If the limit is not enforced, only every eighth answer is checked, and it counts as eight.

use super::config::RateLimit;
use super::cut_networks::CutNetworks;
use gslb_data_path::wire::name::fold;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

/// Number of counters in the hash table. A network whose counter is overwritten starts again from zero.
const SLOTS: usize = 1 << 14;

/// If the limit is not enforced, only one in this many answers is checked.
pub(super) const SAMPLE: u32 = 8;

/// One in this many rate-limited answers is recorded for reporting.
const NOTED: u32 = 64;

/// Unit of answer size, in bytes. An answer counts against the limit once per unit, rounded up.
const COUNTED_BYTES: usize = 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Judged {
    Whole,
    /// The answer is above the limit but is sent anyway, because the limit is not enforced. It represents [`SAMPLE`]
    /// answers.
    Counted,
    /// Send a truncated answer, so that the client retries over TCP.
    Short,
    Dropped,
}

pub(super) struct RateLimiter {
    seed: u64,
    slots: Box<[Slot]>,
    /// Number of identical answers per second that this worker sends in full.
    most: u32,
    is_on: bool,
    /// The current second and the total number of answers in it. While the total is below the limit, no network can
    /// exceed the limit.
    all: (u64, u32),
    /// Number of identical answers in the current second for the network that was checked last.
    last: u32,
    /// Number of units that the last checked answer counted as.
    each: u32,
    cuts: Arc<CutNetworks>,
}

#[derive(Clone, Copy, Default)]
struct Slot {
    key: u32,
    second: u16,
    count: u16,
}

impl RateLimiter {
    /// Creates the limiter for one of `workers` workers. The limit is divided among the workers, because they share the
    /// queries of a network.
    pub(super) fn new(limit: RateLimit, workers: usize, cuts: &Arc<CutNetworks>) -> Self {
        let workers = u32::try_from(workers.max(1)).unwrap_or(u32::MAX);
        Self {
            seed: RandomState::new().hash_one(0),
            slots: vec![Slot::default(); SLOTS].into(),
            most: limit.answers.div_ceil(workers),
            is_on: limit.is_on,
            all: (0, 0),
            last: 0,
            each: 1,
            cuts: Arc::clone(cuts),
        }
    }

    /// Returns the action for an answer of `bytes` bytes to `source`. `answer` is a key that identifies identical
    /// answers.
    #[inline]
    pub(super) fn judge(
        &mut self,
        source: IpAddr,
        answer: u32,
        bytes: usize,
        now_s: u64,
    ) -> Judged {
        let (second, count) = &mut self.all;
        if *second != now_s {
            (*second, *count) = (now_s, 0);
        }
        *count = count.saturating_add(1);
        let is_looked_at = self.is_on || *count % SAMPLE == 0;
        if *count > self.most && self.most != 0 && is_looked_at {
            self.look(source, answer, bytes, now_s)
        } else {
            Judged::Whole
        }
    }

    fn look(&mut self, source: IpAddr, answer: u32, bytes: usize, now_s: u64) -> Judged {
        let network = match source {
            IpAddr::V4(v4) => u64::from(v4.to_bits() >> 8),
            IpAddr::V6(v6) => (v6.to_bits() >> 72) as u64 | 1 << 63,
        };
        let hash = fold(network ^ self.seed, u64::from(answer) ^ 0x9e37_79b9_7f4a_7c15);
        let (key, second) = ((hash >> 32) as u32, now_s as u16);
        let Some(slot) = self.slots.get_mut(hash as usize % SLOTS) else { return Judged::Whole };
        if (slot.key, slot.second) != (key, second) {
            *slot = Slot { key, second, count: 0 };
        }
        let each = bytes.div_ceil(COUNTED_BYTES).max(1) as u16;
        slot.count =
            slot.count.saturating_add(if self.is_on { each } else { each * SAMPLE as u16 });
        (self.last, self.each) = (u32::from(slot.count), u32::from(each));
        match self.last {
            count if count <= self.most => Judged::Whole,
            _ if !self.is_on => Judged::Counted,
            count if count / u32::from(each) % 2 == 0 => Judged::Short,
            _ => Judged::Dropped,
        }
    }

    /// Records for reporting that the last checked answer was rate-limited. Only a sample of the calls is recorded.
    pub(super) fn note_cut(&self, source: IpAddr) {
        // A large answer advances the count by several units, so test a range of remainders.
        if self.last.saturating_sub(self.most + 1) % NOTED < self.each {
            self.cuts.note(source, self.last, self.most, Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn judged(
        limiter: &mut RateLimiter,
        source: &str,
        (times, bytes): (usize, usize),
        now_s: u64,
    ) -> [usize; 4] {
        let mut counts = [0; 4];
        for _ in 0..times {
            counts[limiter.judge(source.parse().unwrap(), 7, bytes, now_s) as usize] += 1;
        }
        counts
    }

    #[test]
    fn a_network_gets_so_many_equal_answers_a_second_and_half_of_the_rest_cut_short() {
        let mut limiter =
            RateLimiter::new(RateLimit { answers: 100, is_on: true }, 1, &Arc::default());
        assert_eq!(judged(&mut limiter, "192.0.2.1", (100, 100), 1), [100, 0, 0, 0]);
        // Answers are not counted per network until the total exceeds the limit, so this network starts counting only
        // now.
        assert_eq!(judged(&mut limiter, "192.0.2.9", (200, 100), 1), [100, 0, 50, 50]);
        assert_eq!(judged(&mut limiter, "192.0.3.1", (50, 100), 1), [50, 0, 0, 0]);
        assert_eq!(judged(&mut limiter, "192.0.2.1", (100, 100), 2), [100, 0, 0, 0]);
        // Large answers reach the limit sooner.
        assert_eq!(judged(&mut limiter, "192.0.2.1", (100, 100), 3), [100, 0, 0, 0]);
        assert_eq!(judged(&mut limiter, "192.0.4.1", (90, 1_232), 3), [33, 0, 29, 28]);
        let mut counting =
            RateLimiter::new(RateLimit { answers: 100, is_on: false }, 2, &Arc::default());
        assert_eq!(judged(&mut counting, "2001:db8::1", (200, 100), 1), [187, 13, 0, 0]);
        let mut off = RateLimiter::new(RateLimit { answers: 0, is_on: true }, 1, &Arc::default());
        assert_eq!(judged(&mut off, "2001:db8::1", (200, 100), 1), [200, 0, 0, 0]);
    }
}
