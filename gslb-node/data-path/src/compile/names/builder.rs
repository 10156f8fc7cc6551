//! Builds the name table, either from scratch or as an overlay that replaces some names of an earlier table.

use super::denial_order::DenialOrder;
use super::lookup::{Base, EMPTY, HashSlot, Names, Negative};
use super::overlay::{Piece, Soa};
use super::record::{NameDraft, WILDCARD_OFFSET};
use super::slot::{Redirect, RedirectId, Slot, SteeredId, SteeredNodata};
use crate::compile::bodies::{ArenaFull, BodyArena, BodyArenaBuilder};
use crate::wire::name;
use gslb_model::DnsName;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Builds a name table one name at a time. It is used by [`Names::build`].
#[derive(Debug, Default)]
pub struct NamesBuilder {
    /// The arena for encoded bodies. The bodies of a name are stored directly before its lookup record.
    pub bodies: BodyArenaBuilder,
    first_zone: u32,
    zones: Vec<Negative>,
    nodata: Vec<SteeredNodata>,
    first_redirect: u32,
    redirects: Vec<Redirect>,
    /// The hash of every name, and the arena offset of its lookup record.
    entries: Vec<(u64, u32)>,
    /// The NSEC or NSEC3 records of each zone, by zone number.
    denials: Arc<Vec<DenialOrder>>,
    wildcards: Vec<u32>,
    dependents: Vec<(u32, u32)>,
    /// The names of the earlier table that were removed and not added again.
    removed: BTreeSet<Vec<u8>>,
    /// SOA updates by zone apex. `None` means that the zone's bodies already have the current serial.
    soas: Vec<(Arc<[u8]>, Option<Soa>)>,
    deepest: usize,
    seed: u64,
}

impl NamesBuilder {
    /// Creates a builder with capacity for about `names` names. The hash `seed` should be kept secret from clients.
    pub fn new(seed: u64, names: usize) -> Self {
        Self { entries: Vec::with_capacity(names), seed, ..Self::default() }
    }

    /// Creates a builder for an overlay that replaces some names of the table `names`. Complete it with
    /// [`finish_over`](Self::finish_over).
    pub(in crate::compile) fn over(names: &Names) -> Self {
        let overlay = names.overlay.as_deref();
        let bodies = match overlay.and_then(|overlay| overlay.pieces.last()) {
            Some(last) if last.is_full() => BodyArenaBuilder::at(last.end(), &[]),
            Some(last) => BodyArenaBuilder::at(last.start as usize, last.arena.bytes()),
            // Leave a gap of one byte between the arena of the full compilation and the overlay of changed names.
            // Without the gap, the overlay's first offset would give a valid empty slice of that arena, and lookups
            // would not reach the overlay.
            None => BodyArenaBuilder::at(names.base.arena.bytes().len() + 1, &[]),
        };
        let redirects =
            names.base.redirects.len() + overlay.map_or(0, |overlay| overlay.redirects.len());
        let zones = names.base.zones.len() + overlay.map_or(0, |overlay| overlay.zones.len());
        Self {
            bodies,
            first_zone: zones as u32,
            nodata: names.nodata.to_vec(),
            first_redirect: redirects as u32,
            denials: Arc::clone(&names.denials),
            deepest: names.deepest.into(),
            seed: names.seed,
            ..Self::default()
        }
    }

    /// Adds a zone with its negative answers and, if it is signed, its denial records. Returns the zone number.
    pub fn add_zone(&mut self, negative: Negative, denials: DenialOrder) -> u32 {
        let number = self.first_zone + self.zones.len() as u32;
        self.zones.push(negative);
        if !denials.is_empty() {
            let all = Arc::make_mut(&mut self.denials);
            all.resize(number as usize, DenialOrder::default());
            all.push(denials);
        }
        number
    }

    /// Returns the denial records of a zone that has already been added.
    pub(in crate::compile) fn denials(&mut self, zone: u32) -> Option<&mut DenialOrder> {
        Arc::make_mut(&mut self.denials).get_mut(zone as usize)
    }

    /// Sets the NODATA answers that a steered name gives when it has no records to serve.
    pub fn set_nodata(&mut self, SteeredId(id): SteeredId, answers: SteeredNodata) {
        let at = id as usize;
        if self.nodata.len() <= at {
            self.nodata.resize(at + 1, SteeredNodata::default());
        }
        if let Some(nodata) = self.nodata.get_mut(at) {
            *nodata = answers;
        }
    }

    /// Adds a redirect and returns the `Slot` value that refers to it. A DNAME redirect is stored as the answer of a
    /// wildcard below its owner.
    pub fn add_redirect(&mut self, redirect: Redirect) -> Slot {
        self.redirects.push(redirect);
        Slot::Redirect(RedirectId(self.first_redirect + self.redirects.len() as u32 - 1))
    }

    /// Adds a name. Each name must be added only once.
    pub fn add(&mut self, draft: &NameDraft<'_>) -> Result<(), ArenaFull> {
        let at = self.bodies.end()?;
        draft.write(self.bodies.buffer_mut()).ok_or(ArenaFull)?;
        self.entries.push((name::hash(draft.owner, self.seed), at));
        if draft.owner.starts_with(b"\x01*") {
            self.wildcards.push(at);
        }
        self.deepest = self.deepest.max(name::labels(draft.owner));
        self.removed.remove(draft.owner);
        Ok(())
    }

    /// Records that the answers of the most recently added name depend on the name `other`, either on its records or on
    /// its absence.
    pub(in crate::compile) fn add_dependency(&mut self, other: &[u8]) {
        let record = self.entries.last().map(|(_, record)| *record);
        self.dependents.extend(record.map(|record| (name::hash(other, self.seed) as u32, record)));
    }

    /// Removes a name of the earlier table, unless the name is added again.
    pub(in crate::compile) fn remove(&mut self, name: &[u8]) {
        self.removed.insert(name.to_vec());
    }

    pub(in crate::compile) fn set_soa(&mut self, apex: &[u8], soa: Soa) {
        self.soas.push((apex.into(), Some(soa)));
    }

    /// Removes the SOA update of a zone whose bodies are all being replaced.
    pub(in crate::compile) fn remove_soa(&mut self, apex: &[u8]) {
        self.soas.push((apex.into(), None));
    }

    pub fn finish(mut self) -> Names {
        self.dependents.sort_unstable();
        let base = Base {
            slots: hash_slots(&self.entries),
            arena: self.bodies.finish(),
            zones: self.zones.into(),
            redirects: self.redirects.into(),
            dependents: self.dependents.into(),
            names: self.entries.len(),
        };
        let mut names = Names {
            seed: self.seed,
            base: Arc::new(base),
            overlay: None,
            has_signatures: !self.denials.is_empty(),
            denials: self.denials,
            nodata: self.nodata.into(),
            deepest: u8::try_from(self.deepest).unwrap_or(u8::MAX),
        };
        for wildcard in self.wildcards {
            let above = names.name_at(wildcard).and_then(name::parent);
            if let Some(above) = above.and_then(|above| names.offset_of(above))
                && let Some(base) = Arc::get_mut(&mut names.base)
            {
                link_wildcard(&mut base.arena, above, wildcard);
            }
        }
        names
    }

    /// Returns the table that was passed to [`over`](Self::over), with the changes applied. For each wildcard that was
    /// added or removed, the caller must also have added the wildcard's parent name.
    pub(in crate::compile) fn finish_over(mut self, earlier: &Names) -> Result<Names, ArenaFull> {
        for name in std::mem::take(&mut self.removed) {
            if earlier.offset_of(&name).is_some() {
                self.add(&NameDraft::tombstone(&name))?;
            }
        }
        let mut overlay = earlier.overlay.clone().unwrap_or_default();
        let start = self.bodies.start()?;
        overlay.pieces.pop_if(|last| last.start == start);
        overlay.pieces.push(Piece { start, arena: Arc::new(self.bodies.finish()) });
        for (hash, record) in &self.entries {
            overlay.put(*hash, *record).ok_or(ArenaFull)?;
        }
        for (id, redirect) in (self.first_redirect..).zip(self.redirects) {
            overlay.redirects.insert(id, redirect);
        }
        for (number, negative) in (self.first_zone..).zip(self.zones) {
            overlay.zones.insert(number, negative);
        }
        for (apex, soa) in self.soas {
            match soa {
                Some(soa) => overlay.soas.insert(apex, Arc::new(soa)),
                None => overlay.soas.remove(&apex),
            };
            overlay.compiled += 1;
        }
        let mut names = Names {
            base: Arc::clone(&earlier.base),
            overlay: Some(overlay),
            has_signatures: !self.denials.is_empty(),
            denials: self.denials,
            nodata: self.nodata.into(),
            deepest: u8::try_from(self.deepest).unwrap_or(u8::MAX),
            ..*earlier
        };
        for (read, record) in self.dependents {
            let reader = names.name_at(record).and_then(|name| DnsName::from_wire(name).ok());
            if let (Some(reader), Some(overlay)) = (reader, &mut names.overlay) {
                overlay.dependents.insert((read, reader), ());
            }
        }
        for (_, record) in self.entries {
            let below = names.name_at(record).map(|name| [b"\x01*", name].concat());
            if let Some(wildcard) = below.and_then(|below| names.offset_of(&below))
                && let Some(last) =
                    names.overlay.as_mut().and_then(|overlay| overlay.pieces.last_mut())
            {
                link_wildcard(Arc::make_mut(&mut last.arena), record - start, wildcard);
            }
        }
        Ok(names)
    }
}

/// Links a wildcard to its parent name by storing the offset `wildcard` in the parent's lookup record. `above` is the
/// offset of the parent's lookup record.
fn link_wildcard(arena: &mut BodyArena, above: u32, wildcard: u32) {
    let field = arena.bytes_mut().get_mut(above as usize + WILDCARD_OFFSET..);
    if let Some(field) = field.and_then(|rest| rest.first_chunk_mut::<4>()) {
        *field = wildcard.to_le_bytes();
    }
}

/// Builds the hash table of the records. It is at most half full, so that failed lookups end quickly.
fn hash_slots(entries: &[(u64, u32)]) -> Box<[HashSlot]> {
    let mut slots = vec![EMPTY; (entries.len() * 2).next_power_of_two().max(2)];
    for (hash, record) in entries {
        HashSlot { hash: (hash >> 32) as u32, record: *record }.put(&mut slots, *hash as usize);
    }
    slots.into_boxed_slice()
}
