//! The weighted random draw for each query.
//!
//! ```text
//! draw = hash(replicated key, name, client, two-second window, sequence number)
//! ```
//!
//! A node numbers the queries that have the same client, name, type and window, starting at 0. This is the sequence
//! number. All other inputs are equal on all nodes. An A and an AAAA query that are sent together therefore usually get
//! the same draw, and so the same region.
//!
//! The workers of a node reserve sequence numbers from one table, so that they do not repeat each other's draws. Reservations
//! double in size, which keeps a busy client from causing contention.

use crate::compile::client_hash::mix;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Size of each worker's table of reserved sequence numbers. If a table entry is overwritten, the worker reserves new
/// numbers for that sequence.
const SLOTS: usize = 4_096;

/// Size of the table of sequence numbers that the workers of a node share. If a table entry is overwritten, its
/// sequence restarts at 0.
const SHARED_SLOTS: usize = 1 << 16;

/// The most sequence numbers that a worker reserves at once.
const RESERVED_MAX: u8 = 64;

const WINDOW_S: u64 = 2;

/// The inputs of a draw.
#[derive(Clone, Copy, Debug)]
pub(super) struct Draw {
    /// The cluster's replicated draw key, combined with the key of the steered name. Including the name makes the draws
    /// independent when one weighted name points to another.
    pub(super) key: u64,
    /// The hash of the ECS prefix or source address, from [`client`](crate::compile::client_hash::client).
    pub(super) client: u64,
    pub(super) qtype: u16,
    pub(super) now_s: u64,
}

/// The sequence numbers of one worker, in a direct-mapped table.
#[derive(Debug)]
pub(super) struct Draws {
    slots: Box<[Reservation; SLOTS]>,
    /// The table of sequence numbers that all workers share, or `None` if the node has only one worker.
    shared: Option<Arc<SharedSequences>>,
}

/// The sequence numbers that a worker has reserved for one client, name, type and window.
#[derive(Clone, Copy, Debug, Default)]
struct Reservation {
    tag: u32,
    next: u16,
    left: u8,
    size: u8,
}

/// The table of sequence numbers that all workers of a node share. In each entry, the upper 32 bits hold a hash tag
/// that identifies the sequence, and the lower 32 bits hold its next number.
#[derive(Debug)]
pub struct SharedSequences(Box<[AtomicU64]>);

impl Default for SharedSequences {
    fn default() -> Self {
        Self((0..SHARED_SLOTS).map(|_| AtomicU64::new(0)).collect())
    }
}

impl SharedSequences {
    /// Reserves `count` sequence numbers and returns the first.
    fn reserve(&self, index: usize, tag: u32, count: u8) -> u16 {
        let Some(slot) = self.0.get(index % SHARED_SLOTS) else { return 0 };
        let current = slot.load(Relaxed);
        if (current >> 32) as u32 != tag {
            let restarted = u64::from(tag) << 32 | u64::from(count);
            if slot.compare_exchange(current, restarted, Relaxed, Relaxed).is_ok() {
                return 0;
            }
        }
        // Another worker may have just reused this table entry for a different sequence. That race is harmless, because
        // numbers from the other sequence work too.
        slot.fetch_add(count.into(), Relaxed) as u16
    }
}

impl Draws {
    pub(super) fn new(shared: Option<Arc<SharedSequences>>) -> Self {
        Self { slots: Box::new([Reservation::default(); SLOTS]), shared }
    }

    /// Returns a number that is uniformly distributed over `u64`.
    #[inline(always)]
    pub(super) fn next(&mut self, draw: Draw) -> u64 {
        let seed = mix(draw.key ^ draw.client, draw.now_s / WINDOW_S);
        let number = self.sequence_number(mix(seed, draw.qtype.into()));
        // Apply the hash mixer twice. After only one multiplication, consecutive sequence numbers would give draws that
        // are a constant step apart.
        mix(mix(seed, number.into()), seed)
    }

    #[inline(always)]
    fn sequence_number(&mut self, hash: u64) -> u16 {
        // Set the lowest bit of the hash tag, because tag 0 marks an unused table entry.
        let (index, tag) = (hash as usize, (hash >> 32) as u32 | 1);
        let Some(slot) = self.slots.get_mut(index % SLOTS) else { return 0 };
        if slot.tag != tag || slot.left == 0 {
            slot.renew(self.shared.as_deref(), index, tag);
        }
        let number = slot.next;
        slot.next = number.wrapping_add(1);
        slot.left = slot.left.wrapping_sub(1);
        number
    }
}

impl Reservation {
    /// Reserves one number for a new sequence, or twice the previous reservation for a known sequence.
    #[inline(never)]
    fn renew(&mut self, shared: Option<&SharedSequences>, index: usize, tag: u32) {
        let is_known = self.tag == tag;
        let size = if is_known { self.size.saturating_mul(2).min(RESERVED_MAX) } else { 1 };
        let next = match shared {
            Some(shared) => shared.reserve(index, tag, size),
            None if is_known => self.next,
            None => 0,
        };
        *self = Self { tag, next, left: size, size };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::client_hash::client;
    use crate::wire::code::rtype;
    use std::collections::BTreeSet;
    use std::net::IpAddr;

    const QUERY: Draw = Draw { key: 3, client: 7, qtype: rtype::A, now_s: 1_000_000 };

    /// Divides the `u64` range into ten equal buckets, and returns the index of the bucket that contains `draw`.
    fn tenth(draw: u64) -> usize {
        ((u128::from(draw) * 10) >> 64) as usize
    }

    /// Calls `digit` 50,000 times, and asserts that the results 0 to 9 are equally frequent within five standard
    /// deviations.
    fn assert_uniform(case: &str, mut digit: impl FnMut(u64) -> usize) {
        let mut hits = [0_u32; 10];
        (0..50_000).for_each(|n| hits[digit(n)] += 1);
        assert!(hits.iter().all(|hit| hit.abs_diff(5_000) < 335), "{case}: {hits:?}");
    }

    #[test]
    fn draws_are_uniform_over_queries_windows_and_clients() {
        let mut draws = Draws::new(None);
        assert_uniform("one client", |_| tenth(draws.next(QUERY)));
        assert_uniform("windows", |n| tenth(draws.next(Draw { now_s: n * WINDOW_S, ..QUERY })));
        assert_uniform("clients", |n| {
            let client = client(IpAddr::from([10, 0, (n >> 8) as u8, n as u8]), 32);
            tenth(draws.next(Draw { client, ..QUERY }))
        });
    }

    #[test]
    fn consecutive_queries_and_different_names_draw_independently() {
        let mut draws = Draws::new(None);
        let mut distance = |a, b| (10 + tenth(draws.next(a)) - tenth(draws.next(b))) % 10;
        assert_uniform("queries", |_| distance(QUERY, QUERY));
        assert_uniform("names", |n| {
            let first = Draw { client: mix(n, 0), ..QUERY };
            distance(first, Draw { key: mix(1, 1), ..first })
        });
    }

    #[test]
    fn a_and_aaaa_draws_match_across_nodes() {
        let (mut here, mut there) = (Draws::new(None), Draws::new(None));
        let aaaa = Draw { qtype: rtype::AAAA, now_s: QUERY.now_s + 1, ..QUERY };
        for _ in 0..10 {
            let first = here.next(QUERY);
            assert_eq!([here.next(aaaa), there.next(aaaa)], [first; 2]);
        }
    }

    #[test]
    fn workers_do_not_repeat_draws() {
        let shared = Arc::new(SharedSequences::default());
        let mut workers: Vec<Draws> = (0..16).map(|_| Draws::new(Some(shared.clone()))).collect();
        assert_eq!(workers[3].next(QUERY), workers[9].next(Draw { qtype: rtype::AAAA, ..QUERY }));
        let draws = (0..1_600).map(|n| workers[n % 16].next(QUERY));
        assert_eq!(draws.collect::<BTreeSet<_>>().len(), 1_600);
    }
}
