//! Response rate limiting: forged queries must not make the node flood somebody.
//!
//! A network (/24 or /56) gets so many equal answers a second over UDP; a large one counts for several. Of those above,
//! every second one says to ask again by TCP, and the others are dropped: a real client still gets an answer. Where the
//! limit is not on, only every eighth answer is looked at, and counts for eight.

use super::config::RateLimit;
use super::cut_networks::CutNetworks;
use gslb_data_path::wire::name::fold;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

/// Counted at a time; a network that is pushed out begins anew.
const SLOTS: usize = 1 << 14;

/// Where nothing is limited, one of so many answers is looked at.
pub(super) const SAMPLE: u32 = 8;

/// Of the answers that are cut, one of so many is noted.
const NOTED: u32 = 64;

/// An answer counts once for each of so many bytes that it begins.
const COUNTED_BYTES: usize = 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Judged {
    Whole,
    /// It is above the limit with [`SAMPLE`] others, and sent all the same: limits are only counted.
    Counted,
    /// Only that the client should ask by TCP.
    Short,
    Dropped,
}

pub(super) struct RateLimiter {
    seed: u64,
    slots: Box<[Slot]>,
    /// So many equal answers a second are sent whole.
    most: u32,
    is_on: bool,
    /// All answers of a second: as long as they are few, no network gets too many.
    all: (u64, u32),
    /// How many equal answers the network had in this second that was looked at last.
    last: u32,
    /// As how many the answer that was judged last counts.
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
    /// One of so many workers, which share the queries of a network.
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

    /// Judges an answer of so many bytes to this source; `answer` names it.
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

    /// Notes now and then that the answer that was judged last is cut.
    pub(super) fn note_cut(&self, source: IpAddr) {
        // Large answers count as several.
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
        // Few answers are not looked at one by one: the network begins to count with the next.
        assert_eq!(judged(&mut limiter, "192.0.2.9", (200, 100), 1), [100, 0, 50, 50]);
        assert_eq!(judged(&mut limiter, "192.0.3.1", (50, 100), 1), [50, 0, 0, 0]);
        assert_eq!(judged(&mut limiter, "192.0.2.1", (100, 100), 2), [100, 0, 0, 0]);
        // Large answers use the limit up sooner.
        assert_eq!(judged(&mut limiter, "192.0.2.1", (100, 100), 3), [100, 0, 0, 0]);
        assert_eq!(judged(&mut limiter, "192.0.4.1", (90, 1_232), 3), [33, 0, 29, 28]);
        let mut counting =
            RateLimiter::new(RateLimit { answers: 100, is_on: false }, 2, &Arc::default());
        assert_eq!(judged(&mut counting, "2001:db8::1", (200, 100), 1), [187, 13, 0, 0]);
        let mut off = RateLimiter::new(RateLimit { answers: 0, is_on: true }, 1, &Arc::default());
        assert_eq!(judged(&mut off, "2001:db8::1", (200, 100), 1), [200, 0, 0, 0]);
    }
}
