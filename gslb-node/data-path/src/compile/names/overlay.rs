//! The overlay of names that were recompiled since the last full compilation. Lookups check it before the base table.

use super::lookup::{EMPTY, HashSlot, Negative};
use super::record::{NONE, Record};
use super::slot::Redirect;
use crate::compile::bodies::BodyArena;
use gslb_model::DnsName;
use gslb_state::SharedMap;
use std::sync::Arc;

/// The recompiled names are stored in pieces, and a piece is full at this many bytes. Each change copies and extends
/// the last piece, or starts a new piece if the last one is full.
const PIECE_BYTES: usize = 32 << 10;

/// Number of bytes of encoded answers that count as one additional name when the size of the overlay of recompiled
/// names is computed.
const BYTES_PER_NAME: usize = 4 << 10;

/// The names that were recompiled since the last full compilation. Successive versions of the overlay share all data
/// except the hash table and the last piece of storage.
#[derive(Clone, Debug, Default)]
pub(super) struct Overlay {
    /// The hash table of the recompiled names, indexed by their truncated hashes. It is at most half full.
    slots: Vec<HashSlot>,
    names: usize,
    /// The bodies and records. Their offsets continue after the end of the base arena.
    pub(super) pieces: Vec<Piece>,
    /// The zones that were recompiled as a whole. Their zone numbers follow the numbers from the last full compilation.
    pub(super) zones: SharedMap<u32, Negative>,
    pub(super) redirects: SharedMap<u32, Redirect>,
    pub(super) dependents: SharedMap<(u32, DnsName), ()>,
    /// The current SOA data, by zone apex. A zone has an entry if its pre-encoded responses contain an older serial.
    pub(super) soas: SharedMap<Arc<[u8]>, Arc<Soa>>,
    /// Total number of name recompilations and SOA serial updates since the last full compilation. A name that is
    /// recompiled twice counts twice.
    pub(super) compiled: usize,
}

#[derive(Clone, Debug)]
pub(super) struct Piece {
    pub(super) start: u32,
    pub(super) arena: Arc<BodyArena>,
}

/// The parts of a SOA record that change with every change to its zone.
#[derive(Debug)]
pub struct Soa {
    pub serial: u32,
    /// The RDATA of the SOA's RRSIG records, both for its own TTL and for the negative TTL.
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
    /// Returns the size of the overlay, counted in names. Each name recompilation, each SOA serial update, and every
    /// `BYTES_PER_NAME` bytes of storage count as one name.
    pub(super) fn size(&self) -> usize {
        let bytes: usize = self.pieces.iter().map(|piece| piece.arena.bytes().len()).sum();
        self.compiled + bytes / BYTES_PER_NAME
    }

    #[cold]
    #[inline(never)]
    pub(super) fn bytes_from(&self, at: u32) -> Option<&[u8]> {
        let after = self.pieces.partition_point(|piece| piece.start <= at);
        let Piece { start, arena } = self.pieces.get(after.checked_sub(1)?)?;
        arena.bytes().get((at - start) as usize..)
    }

    /// Returns the record offset of a name, or [`NONE`] if the name was removed. Returns `None` if the name is not in
    /// the overlay.
    #[inline]
    pub(super) fn find(&self, name: &[u8], hash: u64) -> Option<u32> {
        let short_hash = (hash >> 32) as u32;
        let home = self.slots.get(short_hash as usize & self.slots.len().wrapping_sub(1))?;
        if home.record == NONE { None } else { self.search(name, short_hash) }
    }

    #[cold]
    #[inline(never)]
    fn search(&self, name: &[u8], short_hash: u32) -> Option<u32> {
        let at = self.slots.get(self.slot_index(name, short_hash)?)?.record;
        let record = Record::at(self.bytes_from(at).filter(|_| at != NONE)?)?;
        Some(if record.is_tombstone() { NONE } else { at })
    }

    /// Returns the index of a name's slot, or of the empty slot where the name would be inserted.
    #[inline]
    fn slot_index(&self, name: &[u8], short_hash: u32) -> Option<usize> {
        let mask = self.slots.len().wrapping_sub(1);
        let mut at = short_hash as usize & mask;
        loop {
            let slot = self.slots.get(at)?;
            let slot_name = || Record::at(self.bytes_from(slot.record)?)?.name();
            if slot.record == NONE || (slot.hash == short_hash && slot_name() == Some(name)) {
                return Some(at);
            }
            at = (at + 1) & mask;
        }
    }

    /// Points a name's hash table entry to the lookup record at offset `record`. That record must be stored in the
    /// overlay.
    pub(super) fn put(&mut self, hash: u64, record: u32) -> Option<()> {
        if 2 * (self.names + 1) > self.slots.len() {
            self.grow();
        }
        let (name, hash) = (Record::at(self.bytes_from(record)?)?.name()?, (hash >> 32) as u32);
        let at = self.slot_index(name, hash)?;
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
