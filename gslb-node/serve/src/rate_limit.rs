//! Response rate limiting (RRL), which prevents spoofed queries from making the node flood a victim.
//!
//! Each network (/24 or /56) gets a limited number of identical UDP answers per second, and a large answer counts as
//! several. Above the limit, every second answer is truncated and the others are dropped, so a real client can still
//! retry over TCP.
//!
//! The kernel may give all queries of a network to one worker, or spread them. Each worker therefore counts in its own
//! table, and adds to the node's table in steps. It never overestimates the node's count, and only busy networks cause
//! writes to shared memory.

use super::config::RateLimit;
use super::cut_networks::LimitedNetworks;
use gslb_data_path::compare::is_private;
use gslb_data_path::wire::name::fold;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

/// Number of counters in the hash table. A network whose counter is overwritten starts again from zero.
const SLOTS: usize = 1 << 14;

/// One in this many rate-limited answers is recorded for reporting.
const REPORT_EVERY: u32 = 64;

/// Unit of answer size, in bytes. An answer counts against the limit once per unit, rounded up.
const COUNTED_BYTES: usize = 512;

/// The multiple of the limit up to which workers share their counts. Beyond it, a flood causes no more contention, and
/// the reported share of limited answers is already 99 %.
const SHARED_LIMITS_MAX: u32 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RateAction {
    Send,
    /// Send a truncated answer, so that the client retries over TCP.
    Truncate,
    Discard,
}

/// The limiter of one worker. Its clones share the limit.
#[derive(Clone)]
pub(super) struct RateLimiter {
    seed: u64,
    slots: Box<[Slot]>,
    /// The counts of the whole node, each with its key in the upper half.
    shared: Arc<[AtomicU64]>,
    /// The amount that a worker adds to a shared count at once. It is a power of two.
    step: u32,
    /// Number of identical answers per second that the node sends in full.
    max_answers: u32,
    /// This worker's part of the limit. It sends that many answers in each second without counting them by network.
    uncounted: u32,
    spares_private: bool,
    /// The current second, and the number of answers to all networks in that second.
    total: (u64, u32),
    /// Number of identical answers in the current second for the network that was checked last.
    last_count: u32,
    /// Cost of the last checked answer: its size in units of `COUNTED_BYTES`, rounded up.
    last_cost: u32,
    limited_networks: Arc<LimitedNetworks>,
}

#[derive(Clone, Copy, Default)]
struct Slot {
    /// Identifies the network, the answer and the second.
    key: u32,
    /// The node's count at this worker's last step, plus this worker's answers since then.
    count: u32,
}

impl RateLimiter {
    /// Creates a limiter, which is to be cloned for each of the `workers`.
    pub(super) fn new(
        limit: RateLimit,
        workers: usize,
        limited_networks: &Arc<LimitedNetworks>,
    ) -> Self {
        let part = limit.answers / u32::try_from(workers.max(1)).unwrap_or(u32::MAX);
        Self {
            seed: RandomState::new().hash_one(0),
            slots: vec![Slot::default(); SLOTS].into(),
            shared: (0..SLOTS).map(|_| AtomicU64::new(0)).collect(),
            // The unshared counts of all workers stay below a quarter of the limit.
            step: 1 << (part / 4).max(1).ilog2(),
            max_answers: limit.answers,
            uncounted: if limit.answers == 0 { u32::MAX } else { part },
            spares_private: limit.spares_private,
            total: (0, 0),
            last_count: 0,
            last_cost: 1,
            limited_networks: Arc::clone(limited_networks),
        }
    }

    /// Returns the action for an answer of `bytes` bytes to `source`. `answer` is a key that identifies identical
    /// answers.
    #[inline]
    pub(super) fn check(
        &mut self,
        source: IpAddr,
        answer: u32,
        bytes: usize,
        now_s: u64,
    ) -> RateAction {
        let (second, count) = &mut self.total;
        if *second != now_s {
            (*second, *count) = (now_s, 0);
        }
        *count = count.saturating_add(1);
        if *count > self.uncounted {
            self.count_answer(source, answer, bytes, now_s)
        } else {
            RateAction::Send
        }
    }

    fn count_answer(
        &mut self,
        source: IpAddr,
        answer: u32,
        bytes: usize,
        now_s: u64,
    ) -> RateAction {
        let network = match source {
            IpAddr::V4(v4) => u64::from(v4.to_bits() >> 8),
            IpAddr::V6(v6) => (v6.to_bits() >> 72) as u64 | 1 << 63,
        };
        let hash = fold(network ^ self.seed, u64::from(answer) ^ 0x9e37_79b9_7f4a_7c15);
        let key = ((hash >> 32) ^ now_s) as u32;
        let index = hash as usize % SLOTS;
        let Some(slot) = self.slots.get_mut(index) else { return RateAction::Send };
        let before = if slot.key == key { slot.count } else { 0 };
        let cost = bytes.div_ceil(COUNTED_BYTES).max(1) as u32;
        *slot = Slot { key, count: before + cost };
        (self.last_count, self.last_cost) = (slot.count, cost);
        if before ^ slot.count >= self.step { self.share(index, before) } else { self.action() }
    }

    /// Adds the steps that a slot has completed since its count was `before` to the node's count, and adopts the sum.
    #[cold]
    #[inline(never)]
    fn share(&mut self, index: usize, before: u32) -> RateAction {
        if before / SHARED_LIMITS_MAX < self.max_answers
            && let Some((slot, shared)) = self.slots.get_mut(index).zip(self.shared.get(index))
        {
            let (key, known) = (u64::from(slot.key), before & !(self.step - 1));
            let added = (slot.count & !(self.step - 1)) - known;
            // If another network has overwritten the node's count, continue from this worker's.
            let count_in =
                |word: u64| if word >> 32 == key { known.max(word as u32) } else { known };
            let previous = shared
                .update(Relaxed, Relaxed, |word| key << 32 | u64::from(count_in(word) + added));
            slot.count += count_in(previous) - known;
            self.last_count = slot.count;
        }
        self.action()
    }

    fn action(&self) -> RateAction {
        match self.last_count {
            count if count <= self.max_answers => RateAction::Send,
            count if (count / self.last_cost).is_multiple_of(2) => RateAction::Truncate,
            _ => RateAction::Discard,
        }
    }

    /// Returns whether `source` gets its answers even above the limit.
    pub(super) fn spares(&self, source: IpAddr) -> bool {
        self.spares_private && is_private(source)
    }

    /// Records that the last checked answer was rate-limited, so that its network is reported to operators. Only a
    /// sample of the calls is recorded.
    pub(super) fn record_limited(&self, source: IpAddr) {
        // Record the network each time its count above the limit passes a multiple of `REPORT_EVERY`. A large answer
        // advances the count by more than 1 and could skip the exact multiple, so accept any remainder below the
        // answer's cost.
        if self.last_count.saturating_sub(self.max_answers + 1) % REPORT_EVERY < self.last_cost {
            self.limited_networks.record(source, self.last_count, self.max_answers, Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count_actions(
        limiter: &mut RateLimiter,
        source: &str,
        (times, bytes): (usize, usize),
        now_s: u64,
    ) -> [usize; 3] {
        let mut counts = [0; 3];
        for _ in 0..times {
            counts[limiter.check(source.parse().unwrap(), 7, bytes, now_s) as usize] += 1;
        }
        counts
    }

    #[test]
    fn limit_holds_however_the_queries_are_spread_over_the_workers() {
        for (workers, used) in [(1, 1), (2, 1), (2, 2), (32, 1), (32, 5), (32, 32), (256, 256)] {
            let limit = RateLimit::for_all(500);
            let mut all = vec![RateLimiter::new(limit, workers, &Arc::default()); used];
            let mut send = |network: u8, queries: usize, now_s| {
                let (source, mut counts) = (IpAddr::from([192, 0, network, 1]), [0_usize; 3]);
                (0..queries).for_each(|at| {
                    counts[all[at % used].check(source, 7, 100, now_s) as usize] += 1
                });
                counts
            };
            for now_s in [1, 2] {
                let [sent, truncated, dropped] = send(1, 80_000, now_s);
                assert!((500..=1_125).contains(&sent), "{used} of {workers}: {sent}");
                assert!(truncated.abs_diff(dropped) < 1_000, "{used} of {workers}: {truncated}");
                // The flood has used up the uncounted answers.
                assert_eq!(send(2, 500, now_s), [500, 0, 0], "{used} of {workers}");
                assert!(send(2, 500, now_s)[0] <= 125, "{used} of {workers}");
            }
        }
    }

    #[test]
    fn excess_answers_are_truncated_or_dropped() {
        let mut limiter = RateLimiter::new(RateLimit::for_all(100), 1, &Arc::default());
        assert_eq!(count_actions(&mut limiter, "192.0.2.1", (100, 100), 1), [100, 0, 0]);
        // Another address in the same /24 network still gets 100 full answers before it is limited. The first 100
        // answers were not counted for the network, because that counting starts only once the total of all answers
        // exceeds the limit.
        assert_eq!(count_actions(&mut limiter, "192.0.2.9", (200, 100), 1), [100, 50, 50]);
        assert_eq!(count_actions(&mut limiter, "192.0.3.1", (50, 100), 1), [50, 0, 0]);
        assert_eq!(count_actions(&mut limiter, "192.0.2.1", (100, 100), 2), [100, 0, 0]);
        // Large answers reach the limit sooner.
        assert_eq!(count_actions(&mut limiter, "192.0.2.1", (100, 100), 3), [100, 0, 0]);
        assert_eq!(count_actions(&mut limiter, "192.0.4.1", (90, 1_232), 3), [33, 29, 28]);
        let mut off = RateLimiter::new(RateLimit::for_all(0), 1, &Arc::default());
        assert_eq!(count_actions(&mut off, "2001:db8::1", (200, 100), 1), [200, 0, 0]);
    }

    #[test]
    fn only_the_built_in_limit_spares_private_sources() {
        let built_in = RateLimiter::new(RateLimit::default(), 1, &Arc::default());
        let declared = RateLimiter::new(RateLimit::for_all(500), 1, &Arc::default());
        for source in ["127.0.0.1", "10.1.2.3", "192.168.0.1", "100.64.0.1", "::1", "fd00::1"] {
            let source = source.parse().unwrap();
            assert!(built_in.spares(source) && !declared.spares(source), "{source}");
        }
        for source in ["192.0.2.1", "172.32.0.1", "2001:db8::1"] {
            assert!(!built_in.spares(source.parse().unwrap()), "{source}");
        }
    }
}
