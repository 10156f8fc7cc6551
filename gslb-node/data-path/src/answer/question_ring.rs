//! Passes sampled questions and their response codes from a worker to the thread that counts them.
//!
//! The worker only copies the question. The reader looks up the name.

use super::parsed_query::ParsedQuery;
use crate::demand::SampledQuestion;
use crate::wire::code::class;
use crate::wire::header;
use crate::wire::name::NameBuffer;
use crate::wire::opt::SELF_CHECK_PAYLOAD;
use gslb_model::DnsName;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

/// Capacity of the ring, in words of 8 bytes. A sample takes one word, followed by the words of its name.
const CAPACITY: u32 = 32_768;
/// Base-2 logarithm of the longest sampling interval.
const INTERVAL_LOG_MAX: u32 = 16;

/// A wait-free ring buffer of sampled questions, with one writer (the worker) and one reader.
#[derive(Debug)]
pub struct QuestionRing {
    /// Base-2 logarithm of the sampling interval that the reader requested.
    interval_log: AtomicU32,
    /// The worker's next write position. It only increases, and wraps on overflow.
    written: AtomicU32,
    taken: AtomicU32,
    words: Box<[AtomicU64]>,
}

impl Default for QuestionRing {
    fn default() -> Self {
        Self {
            interval_log: AtomicU32::new(0),
            written: AtomicU32::new(0),
            taken: AtomicU32::new(0),
            words: (0..CAPACITY).map(|_| AtomicU64::new(0)).collect(),
        }
    }
}

impl QuestionRing {
    /// Makes the worker sample one in `interval` queries. The interval is rounded up to a power of two.
    pub fn sample_one_in(&self, interval: u32) {
        let interval = interval.min(1 << INTERVAL_LOG_MAX).next_power_of_two();
        self.interval_log.store(interval.ilog2(), Ordering::Relaxed);
    }

    /// Moves all pending samples to `into`. Only one thread may call this at a time.
    pub fn take(&self, into: &mut Vec<SampledQuestion>) {
        let written = self.written.load(Ordering::Acquire);
        let mut next = self.taken.load(Ordering::Relaxed);
        let mut name: NameBuffer = [0; 256];
        while next != written {
            let mut read = || {
                let word = self.word(next).map_or(0, |word| word.load(Ordering::Relaxed));
                next = next.wrapping_add(1);
                word.to_le_bytes()
            };
            let [t0, t1, rcode, interval_log, length, ..] = read();
            let length = usize::from(length);
            for word in name.as_chunks_mut::<8>().0.iter_mut().take(length.div_ceil(8)) {
                *word = read();
            }
            let name = DnsName::from_wire(name.get(..length).unwrap_or_default());
            let (qtype, queries) = (u16::from_le_bytes([t0, t1]), 1 << interval_log);
            let rcode = u16::from(rcode);
            into.extend(name.ok().map(|name| SampledQuestion { name, qtype, rcode, queries }));
        }
        self.taken.store(next, Ordering::Release);
    }

    /// Samples the queries of a batch, each with the same probability. `response` returns the buffer of the query at an
    /// index, which holds the response if the query got one. `random` must have 16 bits.
    #[inline]
    pub(super) fn sample<'r>(
        &self,
        batch: &[ParsedQuery],
        response: impl Fn(usize) -> &'r [u8],
        random: u32,
    ) {
        // Sample four times less often each time that the free space halves. A sudden flood then cannot fill the ring
        // and hide the queries that follow it.
        let slowdown = 2 * (CAPACITY / self.free_words().max(1)).ilog2();
        let interval_log =
            (self.interval_log.load(Ordering::Relaxed) + slowdown).min(INTERVAL_LOG_MAX);
        let mut index = (random >> (INTERVAL_LOG_MAX - interval_log)) as usize;
        while let Some(query) = batch.get(index) {
            self.push(query, response(index), interval_log as u8);
            index += 1 << interval_log;
        }
    }

    /// Adds a query to the ring, unless the ring is full or the query is not an ordinary client query.
    #[inline(never)]
    fn push(&self, query: &ParsedQuery, response: &[u8], interval_log: u8) {
        let (Some(question), Ok(edns), [_, _, flags, rcode, ..]) =
            (&query.question, &query.edns, response)
        else {
            return;
        };
        let is_ignored = flags & header::QR == 0
            || edns.is_some_and(|edns| edns.payload == SELF_CHECK_PAYLOAD || edns.version > 0);
        let name_words = usize::from(question.name_length).div_ceil(8);
        if is_ignored || question.qclass != class::IN || name_words >= self.free_words() as usize {
            return;
        }
        let [t0, t1] = question.qtype.to_le_bytes();
        let head = [t0, t1, rcode & 0x0f, interval_log, question.name_length, 0, 0, 0];
        let name = query.name.as_chunks::<8>().0.iter().take(name_words);
        let mut at = self.written.load(Ordering::Relaxed);
        for bytes in std::iter::once(&head).chain(name) {
            if let Some(word) = self.word(at) {
                word.store(u64::from_le_bytes(*bytes), Ordering::Relaxed);
            }
            at = at.wrapping_add(1);
        }
        self.written.store(at, Ordering::Release);
    }

    #[inline]
    fn free_words(&self) -> u32 {
        let written = self.written.load(Ordering::Relaxed);
        CAPACITY.saturating_sub(written.wrapping_sub(self.taken.load(Ordering::Acquire)))
    }

    fn word(&self, at: u32) -> Option<&AtomicU64> {
        self.words.get((at % CAPACITY) as usize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answer::Worker;
    use crate::wire::code::{rcode, rtype};
    use crate::wire::records::request;
    use std::sync::Arc;

    const QUERY: &[u8] = &[0, 0, 0, 0];
    const SERVFAIL: &[u8] = &[0, 0, 0x80, 2];

    fn parsed(name: &str, payload: u16) -> ParsedQuery {
        let mut message = request(0, 0, &name.parse().unwrap(), rtype::AAAA);
        let [high, low] = payload.to_be_bytes();
        message[11] = 1;
        message.extend([0, 0, 41, high, low, 0, 0, 0, 0, 0, 0]);
        let mut query = ParsedQuery::default();
        query.read(&message, 0);
        query
    }

    fn taken(ring: &QuestionRing) -> Vec<SampledQuestion> {
        let mut all = Vec::new();
        ring.take(&mut all);
        all
    }

    #[test]
    fn quiet_worker_samples_every_answered_client_query() {
        let ring = QuestionRing::default();
        let longest = format!("{0:a<63}.{0:b<63}.{0:c<63}.{0:d<61}", "");
        let batch = [
            parsed("www.g.example", 1232),
            parsed("self-check.g.example", SELF_CHECK_PAYLOAD),
            parsed("unanswered.g.example", 1232),
            parsed(&longest, 512),
        ];
        let expected = ["www.g.example", longest.as_str()].map(|name| SampledQuestion {
            name: name.parse().unwrap(),
            qtype: rtype::AAAA,
            rcode: rcode::SERVFAIL,
            queries: 1,
        });
        // The rounds write more words than the ring holds, so the positions wrap around.
        for round in 0..1_000 {
            ring.sample(&batch, |index| if index == 2 { QUERY } else { SERVFAIL }, round * 65);
            assert_eq!(taken(&ring), expected);
        }
    }

    #[test]
    fn sudden_flood_does_not_hide_later_queries() {
        let mut worker = Worker::new(Arc::default());
        let ring = worker.start_sampling_questions();
        let mut batch = vec![parsed("busy.g.example", 1232); 20];
        for round in 0..2_500 {
            if round == 2_000 {
                batch[7] = parsed("late.g.example", 1232);
            }
            worker.sample_batch(&batch, |_| SERVFAIL);
        }
        let all = taken(&ring);
        let queries: u32 = all.iter().map(|sample| sample.queries).sum();
        assert!((45_000..55_000).contains(&queries), "{queries}");
        assert!(all.iter().any(|sample| sample.name.to_string() == "late.g.example."));
    }

    #[test]
    fn full_ring_drops_samples() {
        let (ring, query) = (QuestionRing::default(), parsed("a.b", 1232));
        (0..=CAPACITY / 2).for_each(|_| ring.push(&query, SERVFAIL, 0));
        assert_eq!(taken(&ring).len(), CAPACITY as usize / 2);
    }
}
