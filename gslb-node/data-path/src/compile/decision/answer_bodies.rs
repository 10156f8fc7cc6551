//! The pre-encoded answers of steered names. A [`Table`](crate::compile::Table) determines which client gets which
//! answer.
//!
//! ```text
//! names with same pool, policy, TTL   --> one table --> AnswerId --+--> bodies shared by these names
//!                                                                  +--> signed bodies, separate for each name
//! ```
//!
//! Compression pointers in a body refer only to the query name, so different names can share the body.

use super::destinations::Destination;
use super::table::TableError;
use crate::compile::bodies::{ArenaFull, BodyArena, BodyArenaBuilder, BodyId, StoredBody};
use crate::wire::body::{Body, BodyEncoder, Owner, Section};
use crate::wire::header;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// Identifies an RRset of a steered name. The ID is the offset of its shared encoded body, so no further lookup is
/// needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct AnswerId(BodyId);

impl AnswerId {
    pub(in crate::compile) fn moved(self, offset: u32) -> Self {
        Self(BodyId(self.0.0.wrapping_add(offset)))
    }
}

/// An answer with its type, TTL and RDATA.
pub(in crate::compile) type Rrset<'b> = (AnswerId, (u16, u32), Vec<&'b [u8]>);

/// The RDATA that secondary servers get instead of an answer, by the answer and the counter index of its region. Two
/// regions can have the same answer.
type ForSecondaries = BTreeMap<(AnswerId, u16), Arc<[Vec<u8>]>>;

#[derive(Clone, Debug, Default)]
pub struct AnswerBodies {
    arena: BodyArena,
    /// The answers that lead through a nested name, sorted by ID. Empty for most names.
    destinations: Box<[(AnswerId, Destination)]>,
    /// Empty unless the addresses of a region have unequal weights.
    for_secondaries: ForSecondaries,
}

impl AnswerBodies {
    #[inline(always)]
    pub fn get(&self, AnswerId(body): AnswerId) -> Option<StoredBody<'_>> {
        self.arena.get(body)
    }

    /// Returns whether any answer has a [`destination`](Self::destination).
    #[inline(always)]
    pub(crate) fn has_destinations(&self) -> bool {
        !self.destinations.is_empty()
    }

    /// Returns where the clients of an answer arrive, or `None` if that is the region for which it was drawn.
    pub(crate) fn destination(&self, id: AnswerId) -> Option<&Destination> {
        let position = self.destinations.binary_search_by_key(&id, |(known, _)| *known).ok()?;
        self.destinations.get(position).map(|(_, destination)| destination)
    }

    /// Sets the destinations, which must be sorted by ID.
    pub(super) fn with_destinations(self, destinations: Vec<(AnswerId, Destination)>) -> Self {
        Self { destinations: destinations.into(), ..self }
    }

    /// Returns the TTL of an answer, in seconds.
    pub fn ttl_s(&self, id: AnswerId) -> Option<u32> {
        let [_, _, _, _, _, _, ttl @ ..] = *self.get(id)?.records().first_chunk::<10>()?;
        Some(u32::from_be_bytes(ttl))
    }

    /// Returns the answers of all `parts` together, and for each part the offset by which its IDs [move](AnswerId::moved).
    pub(in crate::compile) fn joined<'p>(
        parts: impl Iterator<Item = &'p Self>,
    ) -> Result<(Self, Vec<u32>), TableError> {
        let parts = Vec::from_iter(parts);
        let (arena, offsets) = BodyArena::joined(parts.iter().map(|part| &part.arena))?;

        let mut destinations = Vec::new();
        let mut for_secondaries = ForSecondaries::new();
        for (part, offset) in parts.iter().zip(&offsets) {
            for (id, destination) in &part.destinations {
                destinations.push((id.moved(*offset), destination.clone()));
            }
            for ((id, region), rdatas) in &part.for_secondaries {
                for_secondaries.insert((id.moved(*offset), *region), Arc::clone(rdatas));
            }
        }
        Ok((Self { arena, destinations: destinations.into(), for_secondaries }, offsets))
    }

    /// Returns the answer IDs in ascending order.
    pub(in crate::compile) fn ids(&self) -> impl Iterator<Item = AnswerId> {
        self.arena.ids().map(AnswerId)
    }

    /// Returns every answer with its type, TTL and RDATA.
    pub(in crate::compile) fn rrsets(&self) -> impl Iterator<Item = Rrset<'_>> {
        self.ids().filter_map(|id| self.rrset(id))
    }

    pub(in crate::compile) fn rrset(&self, id: AnswerId) -> Option<Rrset<'_>> {
        let (mut rest, mut rdatas) = (self.get(id)?.records(), Vec::new());
        let mut set = (0, 0);
        while let Some((head, after)) = rest.split_first_chunk::<12>() {
            // The first two bytes are the owner, a compression pointer to the query name.
            let [_, _, t0, t1, _, _, s0, s1, s2, s3, l0, l1] = *head;
            set = (u16::from_be_bytes([t0, t1]), u32::from_be_bytes([s0, s1, s2, s3]));
            let length = usize::from(u16::from_be_bytes([l0, l1]));
            let (rdata, next) = after.split_at_checked(length)?;
            rdatas.push(rdata);
            rest = next;
        }
        Some((id, set, rdatas))
    }

    /// Returns the RRset that secondary servers get if `id` is the likeliest answer of `region`.
    pub(in crate::compile) fn rrset_for_secondaries(
        &self,
        id: AnswerId,
        region: u16,
    ) -> Option<Rrset<'_>> {
        let (_, type_and_ttl, mut rdatas) = self.rrset(id)?;
        if let Some(replacement) = self.for_secondaries.get(&(id, region)) {
            rdatas = replacement.iter().map(Vec::as_slice).collect();
        }
        Some((id, type_and_ttl, rdatas))
    }

    /// Prefetches three cache lines, which hold all answers of a small pool. The returned value has no meaning.
    #[inline]
    pub fn warm(&self) -> u8 {
        let read = |at: usize| self.arena.bytes().get(at).copied().unwrap_or(0);
        read(0) ^ read(64) ^ read(128)
    }
}

/// Encodes the answers of steered names and stores identical answers only once.
#[derive(Debug, Default)]
pub struct AnswerBodiesBuilder {
    bodies: BodyArenaBuilder,
    known: HashMap<Body, AnswerId>,
    for_secondaries: ForSecondaries,
}

impl AnswerBodiesBuilder {
    /// Adds an RRset owned by the query name. `rdatas` are in wire format: 4 bytes each for A and 16 for AAAA.
    pub fn add<D: AsRef<[u8]>>(
        &mut self,
        rtype: u16,
        ttl: u32,
        rdatas: &[D],
    ) -> Result<AnswerId, TableError> {
        let mut encoder = BodyEncoder::plain();
        encoder.rrset(Section::Answer, Owner::Question, rtype, ttl, rdatas);
        let body = encoder.finish(header::AA, 0).ok_or(TableError::TooLarge)?;
        if let Some(id) = self.known.get(&body) {
            return Ok(*id);
        }
        let id = AnswerId(self.bodies.add(&body)?);
        self.known.insert(body, id);
        Ok(id)
    }

    /// Makes secondary servers get `rdatas` instead of an answer of `region`.
    pub(super) fn replace_for_secondaries(
        &mut self,
        id: AnswerId,
        region: u16,
        rdatas: Arc<[Vec<u8>]>,
    ) {
        self.for_secondaries.entry((id, region)).or_insert(rdatas);
    }

    pub fn finish(self) -> AnswerBodies {
        AnswerBodies {
            arena: self.bodies.finish(),
            destinations: Box::default(),
            for_secondaries: self.for_secondaries,
        }
    }
}

impl From<ArenaFull> for TableError {
    fn from(_: ArenaFull) -> Self {
        Self::Full
    }
}
