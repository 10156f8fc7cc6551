//! Looks up a query name by its hash, or else by its closest encloser.

use super::denial_order::DenialOrder;
use super::overlay::{Overlay, Soa};
use super::record::{Kind, NONE, Record};
use super::slot::{Denied, Redirect, RedirectId, Slot, SteeredId, SteeredNodata};
use crate::compile::bodies::{BodyArena, BodyId, StoredBody};
use crate::wire::name::{self, NameBuffer};
use crate::wire::question::Question;
use std::sync::Arc;

/// The name table: every served name, with the encoded bodies of its static answers.
#[derive(Debug)]
pub struct Names {
    /// The seed with which query names must be hashed.
    pub seed: u64,
    pub(super) base: Arc<Base>,
    pub(super) overlay: Option<Box<Overlay>>,
    /// The ordered denial records of each zone, by zone number. The list ends at the last signed zone.
    pub(super) denials: Arc<Vec<DenialOrder>>,
    pub has_signatures: bool,
    /// The NODATA answers of each steered name, by steered ID.
    pub(super) nodata: Box<[SteeredNodata]>,
    pub(super) deepest: u8,
}

/// The names from the last full compilation.
#[derive(Debug)]
pub(super) struct Base {
    pub(super) slots: Box<[HashSlot]>,
    pub(super) arena: BodyArena,
    pub(super) zones: Box<[Negative]>,
    pub(super) redirects: Box<[Redirect]>,
    /// A sorted list of dependencies between names. In each pair, the first value is the truncated hash of a name. The
    /// second value is the lookup record offset of a name whose answers depend on it.
    pub(super) dependents: Box<[(u32, u32)]>,
    pub(super) names: usize,
}

/// The NODATA and NXDOMAIN answers of a zone.
#[derive(Clone, Copy, Debug)]
pub struct Negative {
    pub nodata: BodyId,
    pub nxdomain: BodyId,
}

/// A slot of the open-addressing hash table.
#[derive(Clone, Copy, Debug)]
pub(super) struct HashSlot {
    pub(super) hash: u32,
    pub(super) record: u32,
}

pub(super) const EMPTY: HashSlot = HashSlot { hash: 0, record: NONE };

impl HashSlot {
    /// Stores this entry in the first empty slot at or after `home` (linear probing).
    pub(super) fn put(self, slots: &mut [Self], home: usize) {
        let mask = slots.len() - 1;
        let mut at = home & mask;
        while let Some(slot) = slots.get_mut(at) {
            if slot.record == NONE {
                *slot = self;
                return;
            }
            at = (at + 1) & mask;
        }
    }
}

impl Names {
    /// An offset that refers to no record or body.
    pub const NOWHERE: u32 = NONE;

    #[inline]
    pub fn body(&self, id: BodyId) -> Option<StoredBody<'_>> {
        StoredBody::at(self.bytes_from(id.0)?)
    }

    /// Returns the zone's NODATA answer for a steered name.
    pub fn nodata(&self, id: SteeredId, denied: Denied) -> Option<StoredBody<'_>> {
        self.body(self.nodata.get(id.0 as usize)?.get(denied)?)
    }

    pub fn redirect(&self, RedirectId(id): RedirectId) -> Option<&Redirect> {
        self.base.redirects.get(id as usize).or_else(|| self.later_redirect(id))
    }

    #[cold]
    #[inline(never)]
    fn later_redirect(&self, id: u32) -> Option<&Redirect> {
        self.overlay.as_ref()?.redirects.get(&id)
    }

    /// Returns whether any name or serial has changed since the last full compilation.
    #[inline]
    pub fn has_overlay(&self) -> bool {
        self.overlay.is_some()
    }

    /// Returns the current serial and SOA signatures of a zone, or `None` if the encoded bodies are up to date.
    pub fn soa(&self, apex: &[u8]) -> Option<&Soa> {
        self.overlay.as_ref()?.soas.get(apex).map(Arc::as_ref)
    }

    /// Looks up the answer to a question, or returns `None` if the name is outside all zones. `name` holds the
    /// lowercase query name, and the question must have been hashed with this table's `seed`.
    #[inline]
    pub fn find(&self, name: &NameBuffer, question: &Question) -> Option<Slot> {
        match self.probe(name, question) {
            Some(record) => Some(record.slot(question.qtype)),
            None => self.find_by_encloser(name, question),
        }
    }

    /// Returns the likely offset of the lookup record of the name with this hash. Pass the offset to
    /// [`warm`](Self::warm) to prefetch the record.
    ///
    /// This is the first of two lookup steps that can miss the cache. Running each step for a whole batch overlaps the
    /// misses, whereas a single query would wait for each miss in turn.
    #[inline]
    pub fn home(&self, hash: u64) -> u32 {
        let mask = self.base.slots.len() - 1;
        self.base.slots.get(hash as usize & mask).map_or(NONE, |slot| slot.record)
    }

    /// Prefetches the memory around a record offset into the CPU cache. The returned value has no meaning.
    #[inline]
    pub fn warm(&self, home: u32) -> u8 {
        const LINE: usize = 64;
        let at = home as usize;
        let read = |at: usize| self.base.arena.bytes().get(at).copied().unwrap_or(0);
        read(at.wrapping_sub(LINE / 2)) ^ read(at.wrapping_add(LINE / 2))
    }

    /// Returns the number of the zone that answers a question.
    pub fn zone(&self, name: &NameBuffer, question: &Question) -> Option<u32> {
        Some(self.probe(name, question).or_else(|| self.encloser(name, question))?.zone)
    }

    /// Returns the record of the closest encloser of a nonexistent name.
    #[inline]
    pub(super) fn encloser(&self, name: &NameBuffer, question: &Question) -> Option<Record<'_>> {
        let name = name.get(..question.name_length.into())?;
        // Skip ancestors with more labels than any name in the table, so that long random names cost nothing extra.
        let skip = question.labels.saturating_sub(self.deepest).max(1);
        if self.has_overlay() {
            return self.record(self.closest_offset(name, skip)?);
        }
        name::ancestry(name).skip(skip.into()).find_map(|ancestor| {
            let fits = |record: &Record<'_>| record.name() == Some(ancestor);
            self.find_slot(name::hash(ancestor, self.seed), fits).map(|(_, record)| record)
        })
    }

    /// Returns the record offset of the closest existing ancestor of `name`, starting `skip` labels above it.
    #[cold]
    #[inline(never)]
    fn closest_offset(&self, name: &[u8], skip: u8) -> Option<u32> {
        name::ancestry(name).skip(skip.into()).find_map(|ancestor| self.offset_of(ancestor))
    }

    /// Returns the answer for a nonexistent name, based on its closest encloser (RFC 4592).
    fn find_by_encloser(&self, name: &NameBuffer, question: &Question) -> Option<Slot> {
        let encloser = self.encloser(name, question)?;
        if encloser.kind == Kind::Cut {
            return Some(Slot::from_number(encloser.default));
        }
        if encloser.wildcard != NONE {
            return Some(self.record(encloser.wildcard)?.slot(question.qtype));
        }
        self.negative(encloser.zone).map(|zone| Slot::Body(zone.nxdomain))
    }

    /// Returns the negative answers of the zone with this number.
    #[inline]
    pub(super) fn negative(&self, zone: u32) -> Option<Negative> {
        self.base.zones.get(zone as usize).copied().or_else(|| self.later_negative(zone))
    }

    #[cold]
    #[inline(never)]
    fn later_negative(&self, zone: u32) -> Option<Negative> {
        self.overlay.as_ref()?.zones.get(&zone).copied()
    }

    #[inline(always)]
    pub(super) fn probe(&self, name: &NameBuffer, question: &Question) -> Option<Record<'_>> {
        if let Some(overlay) = &self.overlay
            && let Some(at) = overlay.find(name.get(..question.name_length.into())?, question.hash)
        {
            return self.record(at);
        }
        let fits = |record: &Record<'_>| record.has_name(name, question.name_length);
        self.find_slot(question.hash, fits).map(|(_, record)| record)
    }

    /// Returns the record offset of a name that is given as a plain slice instead of a zero-padded buffer.
    #[inline]
    pub(super) fn offset_of(&self, name: &[u8]) -> Option<u32> {
        let hash = name::hash(name, self.seed);
        match self.overlay.as_ref().and_then(|overlay| overlay.find(name, hash)) {
            Some(at) => (at != NONE).then_some(at),
            None => self.find_slot(hash, |record| record.name() == Some(name)).map(|(at, _)| at),
        }
    }

    /// Searches the hash table from the last full compilation. Returns the first lookup record that has this hash and
    /// satisfies `fits`, with its offset.
    #[inline]
    fn find_slot(
        &self,
        hash: u64,
        fits: impl Fn(&Record<'_>) -> bool,
    ) -> Option<(u32, Record<'_>)> {
        let Base { slots, arena, .. } = &*self.base;
        let mask = slots.len() - 1;
        let (mut at, short_hash) = (hash as usize & mask, (hash >> 32) as u32);
        loop {
            let slot = slots.get(at)?;
            if slot.record == NONE {
                return None;
            }
            if slot.hash == short_hash
                && let Some(record) = arena.bytes().get(slot.record as usize..).and_then(Record::at)
                && fits(&record)
            {
                return Some((slot.record, record));
            }
            at = (at + 1) & mask;
        }
    }

    #[inline]
    pub(super) fn record(&self, at: u32) -> Option<Record<'_>> {
        Record::at(self.bytes_from(at)?)
    }

    /// Returns the bytes that start at offset `at`. Offsets within the base arena refer to the last full compilation,
    /// and higher offsets refer to the overlay of recompiled names.
    #[inline]
    fn bytes_from(&self, at: u32) -> Option<&[u8]> {
        match self.base.arena.bytes().get(at as usize..) {
            None => self.overlay.as_ref()?.bytes_from(at),
            bytes => bytes,
        }
    }
}
