//! Copies sampled queries and answers from a batch of datagrams to the query logs. Answers overwrite their queries in
//! the batch, so the queries are copied before they are answered.

use super::{Exchange, Tap, Writer, is_query};
use crate::protocol::Protocol;
use crate::sys::{BUFFER_SIZE, WIDTH};
use crate::udp::Lane;
use gslb_clock as clock;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::Arc;

pub(crate) struct BatchTaps {
    writers: Vec<Writer>,
    /// The samples of the current batch. Neither `sampled` nor `queries` grows beyond its initial capacity.
    sampled: Vec<Sampled>,
    queries: Vec<u8>,
}

struct Sampled {
    datagram: usize,
    writer: usize,
    client: SocketAddr,
    query: Range<usize>,
}

impl BatchTaps {
    /// Creates a writer for each tap. Returns `None` if there are no taps.
    pub(crate) fn new(taps: &[Arc<Tap>]) -> Option<Self> {
        (!taps.is_empty()).then(|| Self {
            writers: taps.iter().map(|tap| tap.writer()).collect(),
            sampled: Vec::with_capacity(taps.len() * WIDTH),
            queries: Vec::with_capacity(taps.len() * WIDTH * BUFFER_SIZE),
        })
    }

    /// Copies the sampled queries. Must be called before any of the `count` datagrams is answered.
    #[inline(never)]
    pub(crate) fn copy_queries(&mut self, batch: &mut impl Lane, count: usize) {
        self.queries.clear();
        for (number, writer) in self.writers.iter_mut().enumerate() {
            for n in (0..count).filter(|_| writer.is_due()) {
                let Some(datagram) = batch.datagram(n) else { continue };
                let query = datagram.buffer.get(..datagram.length).filter(|query| is_query(query));
                let Some(query) = query else { continue };
                let start = self.queries.len();
                self.queries.extend(query);
                let (client, query) = (datagram.source, start..self.queries.len());
                self.sampled.push(Sampled { datagram: n, writer: number, client, query });
            }
        }
    }

    /// Discards the samples of datagram `n`. Used when the datagram goes to the slow path, which logs it separately.
    pub(crate) fn forget(&mut self, n: usize) {
        self.sampled.retain(|sampled| sampled.datagram != n);
    }

    /// Writes the sampled queries with their answers to the taps. Must be called after the answers were sent.
    #[inline(never)]
    pub(crate) fn write_samples(&mut self, batch: &impl Lane) {
        if self.sampled.is_empty() {
            return;
        }
        let (time_ms, transport) = (clock::unix_ms(), Protocol::Udp);
        for Sampled { datagram, writer, client, query } in self.sampled.drain(..) {
            if let (Some(writer), Some(query)) =
                (self.writers.get_mut(writer), self.queries.get(query))
            {
                let answer = batch.answer(datagram);
                writer.write(&Exchange { time_ms, client, transport, query, answer });
            }
        }
    }
}
