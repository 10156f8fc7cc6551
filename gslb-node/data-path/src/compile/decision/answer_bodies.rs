//! The answers that clients are led to, encoded. Who is led to which is told by a [`Table`](crate::compile::Table).
//!
//! ```text
//! names of equal pool, policy and TTL --> one table --> AnswerId --+--> bodies that these names share
//!                                                                  +--> bodies of one name, as signatures make them
//! ```
//!
//! A body points at nothing but the asked name, so that it fits each name that shares it.

use super::table::TableFault;
use crate::compile::bodies::{ArenaFull, BodyArena, BodyArenaBuilder, BodyId, StoredBody};
use crate::wire::body::{Body, BodyEncoder, Owner, Section};
use crate::wire::header;
use std::collections::HashMap;

/// One RRset that clients are led to: where its body stands among the shared ones, so that these are read at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct AnswerId(BodyId);

/// An answer with its type, TTL and RDATA.
pub(in crate::compile) type Rrset<'b> = (AnswerId, (u16, u32), Vec<&'b [u8]>);

#[derive(Debug, Default)]
pub struct AnswerBodies(BodyArena);

impl AnswerBodies {
    #[inline]
    pub fn get(&self, AnswerId(body): AnswerId) -> Option<StoredBody<'_>> {
        self.0.get(body)
    }

    /// Lists the answers in ascending order.
    pub(in crate::compile) fn ids(&self) -> impl Iterator<Item = AnswerId> {
        self.0.ids().map(AnswerId)
    }

    /// Every answer with its type, TTL and RDATA.
    pub(in crate::compile) fn rrsets(&self) -> impl Iterator<Item = Rrset<'_>> {
        self.ids().filter_map(|id| self.rrset(id))
    }

    pub(in crate::compile) fn rrset(&self, id: AnswerId) -> Option<Rrset<'_>> {
        let (mut rest, mut rdatas) = (self.get(id)?.records(), Vec::new());
        let mut set = (0, 0);
        while let Some((head, after)) = rest.split_first_chunk::<12>() {
            // The asked name, by pointer.
            let [_, _, t0, t1, _, _, s0, s1, s2, s3, l0, l1] = *head;
            set = (u16::from_be_bytes([t0, t1]), u32::from_be_bytes([s0, s1, s2, s3]));
            let length = usize::from(u16::from_be_bytes([l0, l1]));
            let (rdata, next) = after.split_at_checked(length)?;
            rdatas.push(rdata);
            rest = next;
        }
        Some((id, set, rdatas))
    }

    /// Reads what a query will read first. Only that it was read is of use.
    #[inline]
    pub fn warm(&self) -> u8 {
        self.0.bytes().first().copied().unwrap_or(0)
    }
}

/// Encodes answers; equal ones are stored once.
#[derive(Debug, Default)]
pub struct AnswerBodiesBuilder {
    bodies: BodyArenaBuilder,
    known: HashMap<Body, AnswerId>,
}

impl AnswerBodiesBuilder {
    /// Adds an RRset of the asked name; `rdatas` in wire form, 4 bytes each for A and 16 for AAAA.
    pub fn add<D: AsRef<[u8]>>(
        &mut self,
        rtype: u16,
        ttl: u32,
        rdatas: &[D],
    ) -> Result<AnswerId, TableFault> {
        let mut encoder = BodyEncoder::plain();
        encoder.rrset(Section::Answer, Owner::Question, rtype, ttl, rdatas);
        let body = encoder.finish(header::AA, 0).ok_or(TableFault::TooLarge)?;
        if let Some(id) = self.known.get(&body) {
            return Ok(*id);
        }
        let id = AnswerId(self.bodies.add(&body)?);
        self.known.insert(body, id);
        Ok(id)
    }

    pub fn finish(self) -> AnswerBodies {
        AnswerBodies(self.bodies.finish())
    }
}

impl From<ArenaFull> for TableFault {
    fn from(_: ArenaFull) -> Self {
        Self::Full
    }
}
