//! The per-thread state of the data path.

use super::cookies::Cookies;
use super::counters::Counters;
use super::draws::{Draws, SharedSequences};
use super::identity::Identity;
use super::parsed_query::ParsedQuery;
use super::question_ring::QuestionRing;
use super::redirect;
use super::sampled_queries::SampleRing;
use crate::demand::SampledQuery;
use std::slice;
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
    questions: Option<Arc<QuestionRing>>,
    /// Number of steered queries until the next sample, at least 1.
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
            questions: None,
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

    /// Starts to sample questions and their response codes, and returns the ring that receives the samples.
    pub fn start_sampling_questions(&mut self) -> Arc<QuestionRing> {
        Arc::clone(self.questions.get_or_insert_default())
    }

    /// Samples the questions of an answered batch. `response` returns the buffer of the query at an index, which holds
    /// the response if the query got one.
    #[inline]
    pub fn sample_batch<'r>(
        &mut self,
        batch: &[ParsedQuery],
        response: impl Fn(usize) -> &'r [u8],
    ) {
        let random = self.next_turn();
        if let Some(questions) = &self.questions {
            questions.sample(batch, response, random);
        }
    }

    /// Samples the question of the last call to [`answer`](super::answer()), which wrote `response`.
    pub fn sample_last(&mut self, response: &[u8]) {
        if let Some(query) = self.parsed_query.take() {
            self.sample_batch(slice::from_ref(&*query), |_| response);
            self.parsed_query = Some(query);
        }
    }

    /// Counts a steered query. If it returns `true`, the caller must pass the query to [`Self::push_sample`].
    #[inline(always)]
    pub(super) fn is_sample_due(&mut self) -> bool {
        self.until_sample = self.until_sample.wrapping_sub(1);
        self.until_sample == 0
    }

    pub(super) fn push_sample(&mut self, sampled: &SampledQuery) {
        let turn = self.next_turn();
        self.until_sample = match self.samples.distance(turn) {
            Some(distance) if self.samples.push(sampled) => distance.max(1),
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
