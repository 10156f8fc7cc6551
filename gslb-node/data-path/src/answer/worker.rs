//! What one thread of the data path keeps between queries.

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

/// How many queries pass before a worker that notes none looks again whether it should.
const LOOK_AGAIN: u32 = 1_000;

/// The state of one thread of the data path. No two threads share one.
#[derive(Debug)]
pub struct Worker {
    /// Lent to [`answer`](super::answer()), which looks at its message itself.
    pub(super) parsed_query: Option<Box<ParsedQuery>>,
    /// The records of the last answer for a name below a DNAME record.
    pub(super) followed: Box<[u8; redirect::ROOM]>,
    pub(super) draws: Draws,
    pub(super) identity: Arc<Identity>,
    pub(super) counters: Arc<Counters>,
    pub(super) cookies: Cookies,
    samples: Arc<SampleRing>,
    statics: Arc<SampleRing>,
    /// Steered queries until the next is noted.
    until_noted: u32,
    turn: u32,
}

impl Worker {
    /// A worker with counters of its own.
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

    /// Where this worker notes one steered query in so many.
    pub fn samples(&self) -> &Arc<SampleRing> {
        &self.samples
    }

    /// Where this worker notes names that are not steered, without who asked.
    pub fn statics(&self) -> &Arc<SampleRing> {
        &self.statics
    }

    /// Notes the name behind one query of a batch, if it is not steered: so it costs next to nothing where
    /// there is much to answer.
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

    /// Counts a steered query towards the next that is noted.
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
            // Nothing is to be noted, or nothing can be for a while.
            _ => LOOK_AGAIN,
        };
    }

    /// A number to rotate records by.
    ///
    /// Plain counting would tie the order to the pattern of the queries, as when A and AAAA
    /// alternate.
    #[inline]
    pub(super) fn next_turn(&mut self) -> u32 {
        self.turn = self.turn.wrapping_mul(747_796_405).wrapping_add(2_891_336_453);
        self.turn >> 16
    }
}
