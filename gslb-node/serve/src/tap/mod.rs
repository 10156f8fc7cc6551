//! Passes copies of queries and their answers to query logs, without a lock, a system call or an allocation. Each
//! answering thread writes its samples to its own ring buffer, which the log's thread reads. If the ring buffer is
//! full, the sample is dropped and counted.
//!
//! ```text
//! each answering thread: one in `sample` queries -> its ring --Tap::take--> the thread of the log
//!                                                     `-> full: dropped and counted
//! ```

mod batch;
mod exchange;

pub(crate) use batch::BatchTaps;
pub use exchange::Exchange;

use crate::protocol::Protocol;
use gslb_clock as clock;
use gslb_data_path::answer::counters::Count;
use gslb_data_path::wire::header::{self, Header};
use parking_lot::{Mutex, MutexGuard};
use rtrb::{Consumer, Producer, RingBuffer};
use std::cell::RefCell;
use std::hash::{BuildHasher, RandomState};
use std::io::Write;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;

/// Size of the ring buffer between one thread and one log, in bytes. It holds about 7,000 ordinary queries with their
/// answers.
const RING_BYTES: usize = 1 << 20;

/// The consumer side of a tap, from which one query log reads the samples of all threads.
#[derive(Debug)]
pub struct Tap {
    sample: u32,
    /// One ring buffer per thread. Threads never take this lock while answering queries.
    rings: Mutex<Vec<Ring>>,
}

#[derive(Debug)]
struct Ring {
    bytes: Consumer<u8>,
    dropped: Arc<Dropped>,
}

/// A counter of dropped samples, aligned to its own cache line.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Dropped(Count);

impl Tap {
    /// Creates a tap that samples one in `sample` queries. A value of 0 is treated as 1.
    pub fn new(sample: u32) -> Arc<Self> {
        Arc::new(Self { sample: sample.max(1), rings: Mutex::default() })
    }

    /// Appends all buffered samples to `into`. Decode them with [`Exchange::all`].
    pub fn take(&self, into: &mut Vec<u8>) {
        for ring in self.rings().iter_mut() {
            if let Ok(waiting) = ring.bytes.read_chunk(ring.bytes.slots()) {
                let (first, second) = waiting.as_slices();
                into.extend(first);
                into.extend(second);
                waiting.commit_all();
            }
        }
    }

    /// Returns the number of sampled queries that were dropped because a ring buffer was full.
    pub fn dropped(&self) -> u64 {
        self.rings().iter().map(|ring| ring.dropped.0.get()).sum()
    }

    fn writer(&self) -> Writer {
        let ((ring, bytes), dropped) = (RingBuffer::new(RING_BYTES), Arc::<Dropped>::default());
        self.rings().push(Ring { bytes, dropped: Arc::clone(&dropped) });
        let random = RandomState::new().hash_one(0);
        let mut writer = Writer { ring, dropped, sample: self.sample, to_skip: 0, random };
        writer.schedule_next_sample();
        writer
    }

    fn rings(&self) -> MutexGuard<'_, Vec<Ring>> {
        self.rings.lock()
    }
}

/// The producer side of one tap for one thread.
struct Writer {
    ring: Producer<u8>,
    dropped: Arc<Dropped>,
    sample: u32,
    /// Number of queries to skip before the next sample.
    to_skip: u64,
    random: u64,
}

impl Writer {
    /// Counts a query and returns whether it should be sampled.
    #[inline]
    fn is_due(&mut self) -> bool {
        let is_due = self.to_skip == 0;
        if is_due {
            self.schedule_next_sample()
        } else {
            self.to_skip -= 1
        }
        is_due
    }

    /// Picks a random distance to the next sample. A fixed distance would be biased by clients that alternate queries,
    /// such as A and AAAA.
    fn schedule_next_sample(&mut self) {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        self.to_skip = ((self.random >> 32) * (2 * u64::from(self.sample) - 1)) >> 32;
    }

    fn write(&mut self, exchange: &Exchange<'_>) {
        let head = exchange.head();
        let parts = [&head, exchange.query, exchange.answer];
        let Ok(mut chunk) = self.ring.write_chunk(parts.iter().map(|part| part.len()).sum()) else {
            return self.dropped.0.add();
        };
        // The chunk may wrap around, so write up to the end of the ring and continue at its start.
        let (mut first, mut second) = chunk.as_mut_slices();
        for part in parts {
            let written = first.write(part).unwrap_or_default();
            let _ = second.write(part.get(written..).unwrap_or_default());
        }
        chunk.commit_all();
    }
}

/// One writer for each query log tap. Used by threads that answer queries one at a time instead of in batches.
#[derive(Clone)]
pub(crate) struct Taps(Rc<RefCell<Vec<Writer>>>);

impl Taps {
    pub(crate) fn new(taps: &[Arc<Tap>]) -> Self {
        Self(Rc::new(RefCell::new(taps.iter().map(|tap| tap.writer()).collect())))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }

    pub(crate) fn record(
        &self,
        client: SocketAddr,
        transport: Protocol,
        query: &[u8],
        answer: &[u8],
    ) {
        for writer in self.0.borrow_mut().iter_mut() {
            if is_query(query) && writer.is_due() {
                writer.write(&Exchange {
                    time_ms: clock::unix_ms(),
                    client,
                    transport,
                    query,
                    answer,
                });
            }
        }
    }
}

/// Returns whether `message` is a query. Updates are not sampled, because they are recorded in the audit trail.
#[inline]
fn is_query(message: &[u8]) -> bool {
    Header::read(message).is_some_and(|header| header.flags & (header::QR | header::OPCODE) == 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use std::net::IpAddr;

    fn exchange_for(query: &[u8]) -> Exchange<'_> {
        let client = SocketAddr::from(([192, 0, 2, 1], 4_000));
        Exchange { time_ms: 7, client, transport: Protocol::Udp, query, answer: &[] }
    }

    fn taken(tap: &Tap) -> Vec<u8> {
        let mut bytes = Vec::new();
        tap.take(&mut bytes);
        bytes
    }

    #[test]
    fn full_ring_drops_whole_exchanges_and_wraps() {
        let (tap, query) = (Tap::new(1), [[0; 12].as_slice(), &[9; 9_999]].concat());
        let mut writer = tap.writer();
        for round in 1..=3 {
            (0..150).for_each(|_| writer.write(&exchange_for(&query)));
            let bytes = taken(&tap);
            assert!(Exchange::all(&bytes).all(|exchange| exchange == exchange_for(&query)));
            assert_eq!((Exchange::all(&bytes).count(), tap.dropped()), (104, 46 * round));
        }
    }

    #[test]
    fn sampling_is_fair_to_alternating_queries() {
        let tap = Tap::new(10);
        let taps = Taps::new(std::slice::from_ref(&tap));
        taps.0.borrow_mut()[0].random = 1;
        let queries = [[0; 12], [1; 12]];
        queries
            .iter()
            .cycle()
            .take(100_000)
            .for_each(|query| taps.record(exchange_for(query).client, Protocol::Udp, query, &[]));
        let bytes = taken(&tap);
        for query in queries {
            let sampled = Exchange::all(&bytes).filter(|exchange| exchange.query == query).count();
            assert!((4_700..5_300).contains(&sampled), "{sampled}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..ProptestConfig::with_cases(50)
        })]

        #[test]
        fn exchange_round_trips(
            time_ms: u64,
            ip: IpAddr,
            port: u16,
            transport in prop::sample::select(&[Protocol::Udp, Protocol::Tcp, Protocol::Tls][..]),
            answer in vec(any::<u8>(), 0..600),
        ) {
            let (tap, client) = (Tap::new(1), SocketAddr::new(ip.to_canonical(), port));
            let exchange = Exchange { time_ms, client, transport, query: &[0; 20], answer: &answer };
            tap.writer().write(&exchange);
            let bytes = taken(&tap);
            prop_assert_eq!(Exchange::all(&bytes).collect::<Vec<_>>(), [exchange]);
        }
    }
}
