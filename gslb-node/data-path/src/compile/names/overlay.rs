//! The names that were compiled again since all were compiled together: a query looks here first.

use super::lookup::{EMPTY, HashSlot, Negative};
use super::record::{NONE, Record};
use super::slot::Redirect;
use crate::compile::bodies::BodyArena;
use gslb_model::DnsName;
use gslb_state::SharedMap;
use std::sync::Arc;

/// The next overlay copies the last piece and adds to it, unless that has so many bytes.
const PIECE_BYTES: usize = 32 << 10;

/// So many bytes of answers count as one name.
const BYTES_OF_NAME: usize = 4 << 10;

/// The next one shares all with this one but the slots and the last piece.
#[derive(Clone, Debug, Default)]
pub(super) struct Overlay {
    /// Placed by the part of the hash that they keep, and at most half full.
    slots: Vec<HashSlot>,
    names: usize,
    /// Bodies and records; their places go on where those of the base end.
    pub(super) pieces: Vec<Piece>,
    /// The zones that were compiled again as a whole; their numbers continue those of the base.
    pub(super) zones: SharedMap<u32, Negative>,
    pub(super) redirects: SharedMap<u32, Redirect>,
    pub(super) readers: SharedMap<(u32, DnsName), ()>,
    /// By apex, of the zones whose serial is not the one in their bodies.
    pub(super) soas: SharedMap<Arc<[u8]>, Arc<Soa>>,
    /// How often a name or a serial was compiled again.
    pub(super) compiled: usize,
}

#[derive(Clone, Debug)]
pub(super) struct Piece {
    pub(super) start: u32,
    pub(super) arena: Arc<BodyArena>,
}

/// What changes in a SOA record with each change of its zone.
#[derive(Debug)]
pub struct Soa {
    pub serial: u32,
    /// The RDATAs of its RRSIG records, for its own TTL and for that of negative answers.
    pub signatures: Vec<Vec<u8>>,
}

impl Piece {
    pub(super) fn is_full(&self) -> bool {
        self.arena.bytes().len() >= PIECE_BYTES
    }

    pub(super) fn end(&self) -> usize {
        self.start as usize + self.arena.bytes().len()
    }
}

impl Overlay {
    /// How much it holds, in names.
    pub(super) fn size(&self) -> usize {
        let bytes: usize = self.pieces.iter().map(|piece| piece.arena.bytes().len()).sum();
        self.compiled + bytes / BYTES_OF_NAME
    }

    #[cold]
    #[inline(never)]
    pub(super) fn bytes_from(&self, at: u32) -> Option<&[u8]> {
        let behind = self.pieces.partition_point(|piece| piece.start <= at);
        let Piece { start, arena } = self.pieces.get(behind.checked_sub(1)?)?;
        arena.bytes().get((at - start) as usize..)
    }

    /// Where the record of a name stands, or [`NONE`] if the name is gone; none: the base tells.
    #[inline]
    pub(super) fn find(&self, name: &[u8], hash: u64) -> Option<u32> {
        let short = (hash >> 32) as u32;
        let home = self.slots.get(short as usize & self.slots.len().wrapping_sub(1))?;
        if home.record == NONE { None } else { self.search(name, short) }
    }

    #[cold]
    #[inline(never)]
    fn search(&self, name: &[u8], short: u32) -> Option<u32> {
        let at = self.slots.get(self.place(name, short)?)?.record;
        let record = Record::at(self.bytes_from(at).filter(|_| at != NONE)?)?;
        Some(if record.is_gone() { NONE } else { at })
    }

    /// The slot of a name, or the empty one that it would get.
    #[inline]
    fn place(&self, name: &[u8], short: u32) -> Option<usize> {
        let mask = self.slots.len().wrapping_sub(1);
        let mut at = short as usize & mask;
        loop {
            let slot = self.slots.get(at)?;
            let own = || Record::at(self.bytes_from(slot.record)?)?.name();
            if slot.record == NONE || (slot.hash == short && own() == Some(name)) {
                return Some(at);
            }
            at = (at + 1) & mask;
        }
    }

    /// Has a record in one of its pieces stand for the name that it has.
    pub(super) fn put(&mut self, hash: u64, record: u32) -> Option<()> {
        if 2 * (self.names + 1) > self.slots.len() {
            self.grow();
        }
        let (name, hash) = (Record::at(self.bytes_from(record)?)?.name()?, (hash >> 32) as u32);
        let at = self.place(name, hash)?;
        let before = std::mem::replace(self.slots.get_mut(at)?, HashSlot { hash, record });
        self.names += usize::from(before.record == NONE);
        self.compiled += 1;
        Some(())
    }

    fn grow(&mut self) {
        let slots = vec![EMPTY; (2 * self.slots.len()).max(256)];
        for slot in std::mem::replace(&mut self.slots, slots) {
            if slot.record != NONE {
                slot.put(&mut self.slots, slot.hash as usize);
            }
        }
    }
}
