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

/// Number of queries after which a worker retries sampling when it is disabled or the ring is full.
const LOOK_AGAIN: u32 = 1_000;

/// The state of one thread of the data path. No two threads share one.
#[derive(Debug)]
pub struct Worker {
    /// Scratch space for [`answer`](super::answer()), which parses its own message.
    pub(super) parsed_query: Option<Box<ParsedQuery>>,
    /// The records of the most recent response for a name below a DNAME record.
    pub(super) followed: Box<[u8; redirect::ROOM]>,
    pub(super) draws: Draws,
    pub(super) identity: Arc<Identity>,
    pub(super) counters: Arc<Counters>,
    pub(super) cookies: Cookies,
    samples: Arc<SampleRing>,
    statics: Arc<SampleRing>,
    /// Number of steered queries until the next sample.
    until_noted: u32,
    turn: u32,
}

impl Worker {
    /// Creates a worker with its own counters.
    pub fn new(identity: Arc<Identity>) -> Self {
        Self {
            parsed_query: Some(Box::default()),
            followed: Box::new([0; redirect::ROOM]),
            draws: Draws::new(None),
            identity,
            counters: Arc::default(),
            cookies: Cookies::default(),
            samples: Arc::default(),
            statics: Arc::default(),
            until_noted: 1,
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
    pub fn statics(&self) -> &Arc<SampleRing> {
        &self.statics
    }

    /// Samples one query of a batch, if its name is not steered. With one sample per batch, the cost is negligible
    /// under high load.
    #[inline]
    pub fn note_static(&mut self, names: &Names, batch: &[ParsedQuery]) {
        if self.statics.has_room()
            && let Some(turn) = (self.next_turn() as usize).checked_rem(batch.len())
            && let Some(parsed_query) = batch.get(turn)
        {
            self.note_name(names, parsed_query);
        }
    }

    #[cold]
    fn note_name(&self, names: &Names, parsed_query: &ParsedQuery) {
        let (Some(Slot::Body(_) | Slot::Redirect(_)), Some(question)) =
            (parsed_query.found, &parsed_query.question)
        else {
            return;
        };
        if let Some(owner) = names.owner(&parsed_query.name, question) {
            let (name, qtype) = (Steered::key_of(owner), question.qtype);
            let nobody = ClientPrefix::of(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
            self.statics.note(&SampledQuery { name, client: nobody, qtype });
        }
    }

    /// Counts a steered query, and samples it if the next sample is due.
    #[inline]
    pub(super) fn see(&mut self, name: u64, client: IpAddr, qtype: u16) {
        self.until_noted = self.until_noted.saturating_sub(1);
        if self.until_noted == 0 {
            self.note(&SampledQuery { name, client: ClientPrefix::of(client), qtype });
        }
    }

    #[cold]
    fn note(&mut self, sampled: &SampledQuery) {
        let turn = self.next_turn();
        self.until_noted = match self.samples.distance(turn) {
            Some(distance) if self.samples.note(sampled) => distance,
            // Sampling is disabled or the ring is full, so retry later.
            _ => LOOK_AGAIN,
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
