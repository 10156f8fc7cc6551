//! Response rate limiting (RRL), which prevents spoofed queries from making the node flood a victim.
//!
//! Each network (/24 or /56) gets a limited number of identical UDP answers per second, and a large answer counts as
//! several. Above the limit, every second answer is truncated and the others are dropped, so a real client can still
//! retry over TCP. If the limit is not enforced, only every eighth answer is checked, and it counts as eight.

use super::config::RateLimit;
use super::cut_networks::LimitedNetworks;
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
const REPORT_EVERY: u32 = 64;

/// Unit of answer size, in bytes. An answer counts against the limit once per unit, rounded up.
const COUNTED_BYTES: usize = 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RateAction {
    Send,
    /// Send the answer although it is above the limit, because the limit is not enforced. In this mode, only one in
    /// [`SAMPLE`] answers is checked, and each checked answer stands for that many answers.
    CountOnly,
    /// Send a truncated answer, so that the client retries over TCP.
    Truncate,
    Discard,
}

pub(super) struct RateLimiter {
    seed: u64,
    slots: Box<[Slot]>,
    /// The limit of the whole node.
    node_answers: u32,
    /// The number of workers that share the limit.
    workers: usize,
    /// Number of identical answers per second that this worker sends in full.
    max_answers: u32,
    is_enforced: bool,
    /// The current second, and the number of answers to all networks in that second. While this number is below the
    /// limit, no single network can exceed the limit.
    total: (u64, u32),
    /// Number of identical answers in the current second for the network that was checked last.
    last_count: u32,
    /// Cost of the last checked answer: its size in units of `COUNTED_BYTES`, rounded up.
    last_cost: u32,
    limited_networks: Arc<LimitedNetworks>,
}

#[derive(Clone, Copy, Default)]
struct Slot {
    key: u32,
    second: u16,
    count: u16,
}

impl RateLimiter {
    /// Creates the limiter for one worker. The limit is divided by the number of `workers`, because the queries of a
    /// network are spread over all workers.
    pub(super) fn new(
        limit: RateLimit,
        workers: usize,
        limited_networks: &Arc<LimitedNetworks>,
    ) -> Self {
        let mut limiter = Self {
            seed: RandomState::new().hash_one(0),
            slots: vec![Slot::default(); SLOTS].into(),
            node_answers: limit.answers,
            workers: 1,
            max_answers: limit.answers,
            is_enforced: limit.is_enforced,
            total: (0, 0),
            last_count: 0,
            last_cost: 1,
            limited_networks: Arc::clone(limited_networks),
        };
        limiter.share_among(workers);
        limiter
    }

    /// Sets the number of workers that share the limit. An AF_XDP device with few queues uses only some of the workers.
    #[inline]
    pub(super) fn share_among(&mut self, workers: usize) {
        if std::mem::replace(&mut self.workers, workers) != workers {
            let workers = u32::try_from(workers.max(1)).unwrap_or(u32::MAX);
            self.max_answers = self.node_answers.div_ceil(workers);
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
        let is_checked = self.is_enforced || *count % SAMPLE == 0;
        if *count > self.max_answers && self.max_answers != 0 && is_checked {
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
        let (key, second) = ((hash >> 32) as u32, now_s as u16);
        let Some(slot) = self.slots.get_mut(hash as usize % SLOTS) else { return RateAction::Send };
        if (slot.key, slot.second) != (key, second) {
            *slot = Slot { key, second, count: 0 };
        }
        let cost = bytes.div_ceil(COUNTED_BYTES).max(1) as u16;
        slot.count =
            slot.count.saturating_add(if self.is_enforced { cost } else { cost * SAMPLE as u16 });
        (self.last_count, self.last_cost) = (u32::from(slot.count), u32::from(cost));
        match self.last_count {
            count if count <= self.max_answers => RateAction::Send,
            _ if !self.is_enforced => RateAction::CountOnly,
            count if count / u32::from(cost) % 2 == 0 => RateAction::Truncate,
            _ => RateAction::Discard,
        }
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
    ) -> [usize; 4] {
        let mut counts = [0; 4];
        for _ in 0..times {
            counts[limiter.check(source.parse().unwrap(), 7, bytes, now_s) as usize] += 1;
        }
        counts
    }

    #[test]
    fn excess_answers_are_truncated_or_dropped() {
        let mut limiter =
            RateLimiter::new(RateLimit { answers: 100, is_enforced: true }, 1, &Arc::default());
        assert_eq!(count_actions(&mut limiter, "192.0.2.1", (100, 100), 1), [100, 0, 0, 0]);
        // Another address in the same /24 network still gets 100 full answers before it is limited. The first 100
        // answers were not counted for the network, because that counting starts only once the total of all answers
        // exceeds the limit.
        assert_eq!(count_actions(&mut limiter, "192.0.2.9", (200, 100), 1), [100, 0, 50, 50]);
        assert_eq!(count_actions(&mut limiter, "192.0.3.1", (50, 100), 1), [50, 0, 0, 0]);
        assert_eq!(count_actions(&mut limiter, "192.0.2.1", (100, 100), 2), [100, 0, 0, 0]);
        // Large answers reach the limit sooner.
        assert_eq!(count_actions(&mut limiter, "192.0.2.1", (100, 100), 3), [100, 0, 0, 0]);
        assert_eq!(count_actions(&mut limiter, "192.0.4.1", (90, 1_232), 3), [33, 0, 29, 28]);
        let mut counting =
            RateLimiter::new(RateLimit { answers: 100, is_enforced: false }, 2, &Arc::default());
        assert_eq!(count_actions(&mut counting, "2001:db8::1", (200, 100), 1), [187, 13, 0, 0]);
        let mut off =
            RateLimiter::new(RateLimit { answers: 0, is_enforced: true }, 1, &Arc::default());
        assert_eq!(count_actions(&mut off, "2001:db8::1", (200, 100), 1), [200, 0, 0, 0]);
    }
}
