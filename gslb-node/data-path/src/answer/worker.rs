//! The per-thread state of the data path.

use super::cookies::Cookies;
use super::counters::Counters;
use super::draws::{Draws, SharedSequences};
use super::identity::Identity;
use super::parsed_query::ParsedQuery;
use super::redirect;
use super::sampled_queries::SampleRing;
use crate::compile::names::Slot;
use crate::compile::{Names, Steered};
use crate::demand::{ClientPrefix, SampledQuery};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

/// Number of queries that a worker waits before it tries to sample again, if sampling is disabled or the sample ring
/// buffer is full.
const SAMPLING_RETRY_QUERIES: u32 = 1_000;

/// The state of one thread of the data path. It is never shared between threads.
#[derive(Debug)]
pub struct Worker {
    /// Scratch space into which [`answer`](super::answer()) parses a single query that is not part of a batch.
    pub(super) parsed_query: Option<Box<ParsedQuery>>,
    /// The records of the most recent response for a name below a DNAME record.
    pub(super) dname_buffer: Box<[u8; redirect::RECORDS_LENGTH_MAX]>,
    pub(super) draws: Draws,
    pub(super) identity: Arc<Identity>,
    pub(super) counters: Arc<Counters>,
    pub(super) cookies: Cookies,
    samples: Arc<SampleRing>,
    static_samples: Arc<SampleRing>,
    /// Number of steered queries until the next sample.
    until_sample: u32,
    turn: u32,
}

impl Worker {
    /// Creates a worker with its own counters.
    pub fn new(identity: Arc<Identity>) -> Self {
        Self {
            parsed_query: Some(Box::default()),
            dname_buffer: Box::new([0; redirect::RECORDS_LENGTH_MAX]),
            draws: Draws::new(None),
            identity,
            counters: Arc::default(),
            cookies: Cookies::default(),
            samples: Arc::default(),
            static_samples: Arc::default(),
            until_sample: 1,
            turn: 0,
        }
    }

    /// Makes this worker coordinate its weighted draws with the other workers of the node.
    pub fn share_sequences(&mut self, sequences: &Arc<SharedSequences>) {
        self.draws = Draws::new(Some(Arc::clone(sequences)));
    }

    pub fn counters(&self) -> &Arc<Counters> {
        &self.counters
    }

    /// Returns the ring that receives this worker's samples of steered queries.
    pub fn samples(&self) -> &Arc<SampleRing> {
        &self.samples
    }

    /// Returns the ring that receives samples of queries for names that are not steered. These samples omit the client.
    pub fn static_samples(&self) -> &Arc<SampleRing> {
        &self.static_samples
    }

    /// Picks one query of a batch, and samples it if its name is not steered. Taking at most one sample per batch keeps
    /// the cost negligible under high load.
    #[inline]
    pub fn sample_static(&mut self, names: &Names, batch: &[ParsedQuery]) {
        if self.static_samples.has_room()
            && let Some(turn) = (self.next_turn() as usize).checked_rem(batch.len())
            && let Some(parsed_query) = batch.get(turn)
        {
            self.sample_static_name(names, parsed_query);
        }
    }

    #[cold]
    fn sample_static_name(&self, names: &Names, parsed_query: &ParsedQuery) {
        let (Some(Slot::Body(_) | Slot::Redirect(_)), Some(question)) =
            (parsed_query.found, &parsed_query.question)
        else {
            return;
        };
        if let Some(owner) = names.owner(&parsed_query.name, question) {
            let (name, qtype) = (Steered::key_of(owner), question.qtype);
            let no_client = ClientPrefix::from_address(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
            self.static_samples.push(&SampledQuery { name, client: no_client, qtype });
        }
    }

    /// Counts a steered query, and samples it if the next sample is due.
    #[inline]
    pub(super) fn maybe_sample(&mut self, name: u64, client: IpAddr, qtype: u16) {
        self.until_sample = self.until_sample.saturating_sub(1);
        if self.until_sample == 0 {
            self.push_sample(&SampledQuery {
                name,
                client: ClientPrefix::from_address(client),
                qtype,
            });
        }
    }

    #[cold]
    fn push_sample(&mut self, sampled: &SampledQuery) {
        let turn = self.next_turn();
        self.until_sample = match self.samples.distance(turn) {
            Some(distance) if self.samples.push(sampled) => distance,
            // Sampling is disabled or the ring is full, so retry later.
            _ => SAMPLING_RETRY_QUERIES,
        };
    }

    /// Returns a pseudo-random 16-bit number for rotating records.
    ///
    /// A plain counter would correlate the record order with the query pattern, for example when A and AAAA queries
    /// alternate.
    #[inline]
    pub(super) fn next_turn(&mut self) -> u32 {
        self.turn = self.turn.wrapping_mul(747_796_405).wrapping_add(2_891_336_453);
        self.turn >> 16
    }
}
