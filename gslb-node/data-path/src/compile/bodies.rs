//! An arena of pre-encoded response bodies. Each body is stored next to the lookup data that refers to it.

use crate::wire::body::{Body, POINTER_MAX, Rotation};
use crate::wire::{header, name};

/// Length of the header that precedes each body in the arena.
const HEADER_LENGTH: usize = 18;
/// Offset of the flags and RCODE byte within the header of a body.
const CODE_OFFSET: usize = 16;

/// Bodies up to this length are copied as one fixed-size block. A fixed-size copy takes a few instructions, whereas a
/// variable-size copy needs a function call.
const BLOCK_LENGTH: usize = 64;

/// Offset of a body in its [`BodyArena`]. An ID is valid only for the arena that issued it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct BodyId(pub(in crate::compile) u32);

impl BodyId {
    /// Exclusive upper bound of body IDs. It leaves the top bit free for use as a tag in name table slots.
    pub const LIMIT: u32 = 1 << 31;
}

/// The error for exceeding a size limit. Either the bodies and names exceed 2 GiB, or a name has more record types than
/// its name table entry can hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ArenaFull;

/// The denial proof that must be added to a signed body at query time, because it depends on the query name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proof {
    /// No proof is needed.
    NotNeeded,
    /// A proof that the query name does not exist, because the answer comes from a wildcard.
    Wildcard,
    /// Like `Wildcard`, but the body already contains the NSEC or NSEC3 record of the wildcard. The proof for the query
    /// name is added only if it is a different record.
    OtherThanWildcard,
    /// A proof that the name, or the type at that name, does not exist.
    Negative,
}

/// Header flag of a body that is followed by its signed version, for queries with the DO bit.
const SIGNED: u8 = 0x10;

/// An immutable set of encoded bodies, with any other data that the builder stored between them.
#[derive(Clone, Debug, Default)]
pub struct BodyArena {
    bytes: Box<[u8]>,
}

#[derive(Debug, Default)]
pub struct BodyArenaBuilder {
    /// The arena offset of the first byte that this builder holds.
    start: usize,
    bytes: Vec<u8>,
}

/// A view of a stored body, used to write a response.
#[derive(Clone, Copy, Debug)]
pub struct StoredBody<'a> {
    /// The AA flag or 0, for the first flags byte of the DNS header.
    pub flags: u8,
    pub rcode: u8,
    /// Whether a signed version of the body exists.
    pub has_signatures: bool,
    /// Records in the answer, authority and additional sections.
    pub counts: [u16; 3],
    pub rotation: Rotation,
    length: u16,
    base_length: u8,
    fixups: u16,
    /// The arena bytes from the body's records onwards. The records are followed by the offsets of their compression
    /// pointers, and then by unrelated data.
    rest: &'a [u8],
}

impl BodyArenaBuilder {
    /// Creates a builder that appends to a copy of `bytes`. `start` is the arena offset of the first of those bytes.
    pub(super) fn at(start: usize, bytes: &[u8]) -> Self {
        Self { start, bytes: bytes.to_vec() }
    }

    pub(super) fn start(&self) -> Result<u32, ArenaFull> {
        u32::try_from(self.start).map_err(|_| ArenaFull)
    }

    /// Returns the offset at which the next bytes will be stored.
    pub(super) fn end(&self) -> Result<u32, ArenaFull> {
        let end = u32::try_from(self.start + self.bytes.len());
        end.ok().filter(|at| *at < BodyId::LIMIT).ok_or(ArenaFull)
    }

    /// Returns the arena's buffer, for appending other data between the bodies.
    pub(super) fn buffer_mut(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }

    pub fn add(&mut self, body: &Body) -> Result<BodyId, ArenaFull> {
        let id = BodyId(self.end()?);
        let [an, ns, ar] = body.counts;
        let Rotation { start, count, size } = body.rotation;
        let length = u16::try_from(body.bytes.len()).map_err(|_| ArenaFull)?;
        let fixups = u16::try_from(body.fixups.len()).map_err(|_| ArenaFull)?;
        for number in [length, an, ns, ar, start, count, size, fixups] {
            self.bytes.extend(number.to_le_bytes());
        }
        // AA is 0x04 and the RCODE of a body is at most 5, so both fit in one byte.
        self.bytes.extend([body.flags << 5 | body.rcode, body.base_length]);
        self.bytes.extend(&body.bytes);
        for fixup in &body.fixups {
            self.bytes.extend(fixup.to_le_bytes());
        }
        Ok(id)
    }

    /// Stores a body, followed by its signed version.
    pub fn add_signed(
        &mut self,
        plain: &Body,
        signed: &Body,
        proof: Proof,
    ) -> Result<BodyId, ArenaFull> {
        let id = self.add(plain)?;
        if let Some(code) = self.bytes.get_mut(id.0 as usize - self.start + CODE_OFFSET) {
            *code |= SIGNED;
        }
        self.bytes.push(proof as u8);
        self.add(signed)?;
        Ok(id)
    }

    pub fn finish(mut self) -> BodyArena {
        // Pad the arena, so that a full block can be read starting at any body.
        self.bytes.extend([0; BLOCK_LENGTH]);
        BodyArena { bytes: self.bytes.into_boxed_slice() }
    }
}

impl BodyArena {
    /// Returns the body with this ID, or `None` if the ID is out of range for this arena.
    #[inline(always)]
    pub fn get(&self, id: BodyId) -> Option<StoredBody<'_>> {
        StoredBody::at(self.bytes.get(id.0 as usize..)?)
    }

    /// Returns an arena with the bodies of all `parts`, and the offset of each part in it.
    pub fn joined<'p>(
        parts: impl Iterator<Item = &'p Self>,
    ) -> Result<(Self, Vec<u32>), ArenaFull> {
        let (mut joined, mut offsets) = (BodyArenaBuilder::default(), Vec::new());
        for part in parts {
            offsets.push(joined.bytes.len() as u32);
            joined
                .bytes
                .extend(part.bytes.iter().take(part.bytes.len().saturating_sub(BLOCK_LENGTH)));
            if joined.bytes.len() >= BodyId::LIMIT as usize {
                return Err(ArenaFull);
            }
        }
        Ok((joined.finish(), offsets))
    }

    /// Returns the IDs of all bodies. The arena must contain nothing but bodies.
    pub fn ids(&self) -> impl Iterator<Item = BodyId> {
        let mut at = 0;
        std::iter::from_fn(move || {
            let id = BodyId(u32::try_from(at).ok()?);
            let is_there = at + HEADER_LENGTH + BLOCK_LENGTH <= self.bytes.len();
            let body = self.get(id).filter(|_| is_there)?;
            at += HEADER_LENGTH + body.end();
            Some(id)
        })
    }

    /// Returns the raw arena, for reading the data stored between the bodies.
    #[inline]
    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the raw arena, for patching it before it is published.
    pub(super) fn bytes_mut(&mut self) -> &mut [u8] {
        &mut self.bytes
    }
}

impl<'a> StoredBody<'a> {
    /// Parses the body at the start of `stored`.
    #[inline(always)]
    pub(super) fn at(stored: &'a [u8]) -> Option<Self> {
        let (head, rest) = stored.split_first_chunk::<HEADER_LENGTH>()?;
        let [l0, l1, a0, a1, n0, n1, r0, r1, s0, s1, c0, c1, z0, z1, f0, f1, code, base] = *head;
        Some(Self {
            flags: (code >> 5) & 0x07,
            rcode: code & 0x0f,
            has_signatures: code & SIGNED != 0,
            counts: [[a0, a1], [n0, n1], [r0, r1]].map(u16::from_le_bytes),
            rotation: Rotation {
                start: u16::from_le_bytes([s0, s1]),
                count: u16::from_le_bytes([c0, c1]),
                size: u16::from_le_bytes([z0, z1]),
            },
            length: u16::from_le_bytes([l0, l1]),
            base_length: base,
            fixups: u16::from_le_bytes([f0, f1]),
            rest,
        })
    }

    /// Returns the length of the body's records and pointer offsets, excluding the header.
    fn end(&self) -> usize {
        usize::from(self.length) + 2 * usize::from(self.fixups)
    }

    /// Returns the signed version of the body, and the proof that must be added to it.
    pub fn signed(&self) -> Option<(Proof, Self)> {
        let following = self.rest.get(self.end()..).filter(|_| self.has_signatures)?;
        let (proof, body) = following.split_first()?;
        let proof = match proof {
            0 => Proof::NotNeeded,
            1 => Proof::Wildcard,
            2 => Proof::OtherThanWildcard,
            _ => Proof::Negative,
        };
        Some((proof, Self::at(body)?))
    }

    pub fn records(&self) -> &'a [u8] {
        self.rest.get(..self.length.into()).unwrap_or_default()
    }
}

impl StoredBody<'_> {
    /// Copies the body to the start of `out` for a question whose name has `name_length` bytes.
    ///
    /// Rotatable records are rotated by an amount derived from `turn`. Returns the length written, or `None` if `out`
    /// is too short. A few bytes of `out` beyond the returned length may be overwritten.
    #[inline]
    pub fn write(&self, out: &mut [u8], name_length: usize, turn: u32) -> Option<usize> {
        let length = usize::from(self.length);
        if length > out.len() {
            return None;
        }
        match (self.rest.first_chunk::<BLOCK_LENGTH>(), out.first_chunk_mut::<BLOCK_LENGTH>()) {
            (Some(from), Some(to)) if length <= BLOCK_LENGTH => *to = *from,
            _ => out.get_mut(..length)?.copy_from_slice(self.rest.get(..length)?),
        }
        if self.rotation.count > 1 {
            self.rotate(out.get_mut(..length)?, turn)?;
        }
        if self.fixups > 0 {
            self.move_pointers(out.get_mut(..length)?, name_length)?;
        }
        Some(length)
    }

    /// Copies the body to offset `at` in `out`, after other records, and returns the end offset. All compression
    /// pointers of the body must be relocatable, and its records must not rotate.
    #[inline]
    pub fn write_after(&self, out: &mut [u8], at: usize, name_length: usize) -> Option<usize> {
        let (records, positions) = self.rest.split_at_checked(self.length.into())?;
        let delta = name_length.checked_sub(self.base_length.into())?;
        let records_start = header::LENGTH + usize::from(self.base_length) + 4;
        if records_start + delta + at > POINTER_MAX {
            return self.write_with_repeated_owner(out, at, name_length);
        }
        let to = out.get_mut(at..at + records.len())?;
        to.copy_from_slice(records);
        let (positions, _) = positions.get(..2 * usize::from(self.fixups))?.as_chunks::<2>();
        for position in positions {
            let position = usize::from(u16::from_le_bytes(*position));
            let pointer = to.get_mut(position..)?.first_chunk_mut::<2>()?;
            let old_pointer = usize::from(u16::from_be_bytes(*pointer));
            let shift = if old_pointer & POINTER_MAX < records_start { delta } else { delta + at };
            *pointer = ((old_pointer + shift) as u16).to_be_bytes();
        }
        Some(at + records.len())
    }

    /// Like `write_after`, but for a body that lands too far into the message for compression pointers to reach it.
    /// Repeats the owner name in each record instead of pointing to its first occurrence.
    #[cold]
    #[inline(never)]
    fn write_with_repeated_owner(
        &self,
        out: &mut [u8],
        at: usize,
        name_length: usize,
    ) -> Option<usize> {
        self.write(out.get_mut(at..)?, name_length, 0)?;
        let (mut rest, mut end) = (self.records(), at);
        let owner = at..at + name::encoded_length(rest)?;
        while !rest.is_empty() {
            let fixed = rest.get(name::encoded_length(rest)?..)?;
            let [.., high, low] = *fixed.first_chunk::<10>()?;
            let record;
            (record, rest) =
                fixed.split_at_checked(10 + usize::from(u16::from_be_bytes([high, low])))?;
            let start = end + owner.len();
            out.get_mut(start..start + record.len())?.copy_from_slice(record);
            out.copy_within(owner.clone(), end);
            end = start + record.len();
        }
        Some(end)
    }

    /// Overwrites the rotatable records in `out` with the same records, rotated by an amount derived from `turn`.
    #[inline]
    fn rotate(&self, out: &mut [u8], turn: u32) -> Option<()> {
        let Rotation { start, count, size } = self.rotation;
        let (start, count, size) = (usize::from(start), usize::from(count), usize::from(size));
        let set = start..start + count * size;
        // Map `turn` to a record index. `turn` has only 16 bits, so a multiplication and a shift can replace a
        // division.
        let first = ((turn as usize & 0xffff) * count) >> 16;
        let from = self.rest.get(set.clone())?;
        let to = out.get_mut(set)?;
        match size {
            A_SIZE => rotate_records::<A_SIZE>(from, to, first),
            AAAA_SIZE => rotate_records::<AAAA_SIZE>(from, to, first),
            _ => {
                let (late, early) = from.split_at_checked(first * size)?;
                let (head, tail) = to.split_at_mut_checked(early.len())?;
                head.copy_from_slice(early);
                tail.copy_from_slice(late);
            }
        }
        Some(())
    }

    /// Adjusts the compression pointers to the length of the query name. The body may have been encoded for a shorter
    /// name, in which case the pointers move by the difference in length.
    fn move_pointers(&self, out: &mut [u8], name_length: usize) -> Option<()> {
        let delta = u16::try_from(name_length.checked_sub(self.base_length.into())?).ok()?;
        if delta == 0 {
            return Some(());
        }
        let positions = self.rest.get(self.length.into()..)?;
        let (positions, _) = positions.get(..2 * usize::from(self.fixups))?.as_chunks::<2>();
        for position in positions {
            let at = usize::from(u16::from_le_bytes(*position));
            let pointer = out.get_mut(at..)?.first_chunk_mut::<2>()?;
            *pointer = u16::from_be_bytes(*pointer).wrapping_add(delta).to_be_bytes();
        }
        Some(())
    }
}

/// The sizes of an A and an AAAA record whose owner is a compression pointer.
const A_SIZE: usize = 12 + 4;
const AAAA_SIZE: usize = 12 + 16;

/// Copies fixed-size records in rotated order, starting with the record at index `first`.
#[inline]
fn rotate_records<const SIZE: usize>(from: &[u8], to: &mut [u8], first: usize) {
    let ((from, _), (to, _)) = (from.as_chunks::<SIZE>(), to.as_chunks_mut::<SIZE>());
    let (late, early) = from.split_at_checked(first).unwrap_or((from, &[]));
    for (to, from) in to.iter_mut().zip(early.iter().chain(late)) {
        *to = *from;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::name;
    use crate::wire::body::{BodyEncoder, Owner, Section};
    use crate::wire::code::rtype;
    use crate::wire::header;

    fn addresses(count: u8) -> Body {
        let mut encoder = BodyEncoder::new(&[0]);
        let rdatas = (0..count).map(|n| [192, 0, 2, n]);
        encoder.rrset(Section::Answer, Owner::Question, rtype::A, 30, rdatas);
        encoder.finish(header::AA, 3).unwrap()
    }

    #[test]
    fn body_round_trips() {
        let mut builder = BodyArenaBuilder::default();
        builder.add(&addresses(1)).unwrap();
        builder.buffer_mut().extend(b"between");
        let two = builder.add(&addresses(2)).unwrap();
        let arena = builder.finish();
        let stored = arena.get(two).unwrap();
        assert_eq!((stored.flags, stored.rcode, stored.counts), (header::AA, 3, [2, 0, 0]));
        assert_eq!(stored.records(), addresses(2).bytes);
        assert!(arena.get(BodyId(1 << 30)).is_none());
    }

    #[test]
    fn signed_version_follows_plain_body() {
        let mut builder = BodyArenaBuilder::default();
        let one = builder.add_signed(&addresses(2), &addresses(3), Proof::Wildcard).unwrap();
        let two = builder.add(&addresses(1)).unwrap();
        let arena = builder.finish();
        let (proof, body) = arena.get(one).unwrap().signed().unwrap();
        assert_eq!((proof, body.counts, body.rcode), (Proof::Wildcard, [3, 0, 0], 3));
        assert!(body.signed().is_none() && arena.get(two).unwrap().signed().is_none());
    }

    #[test]
    fn rotation_is_uniform_for_all_record_sizes() {
        for rdata_length in [4, 16, 7] {
            let mut encoder = BodyEncoder::new(&[0]);
            let rdatas = (0..5_u8).map(|n| vec![n; rdata_length]);
            encoder.rrset(Section::Answer, Owner::Question, rtype::A, 30, rdatas);
            let mut builder = BodyArenaBuilder::default();
            let id = builder.add(&encoder.finish(header::AA, 0).unwrap()).unwrap();
            let arena = builder.finish();
            let (mut out, size) = ([0; 256], 12 + rdata_length);
            let mut firsts = [0; 5];
            for turn in (0..=0xffff).step_by(16) {
                let length = arena.get(id).unwrap().write(&mut out, 1, turn).unwrap();
                assert_eq!(length, 5 * size);
                let order: Vec<u8> = out[..length].chunks(size).map(|r| r[size - 1]).collect();
                let expected: Vec<u8> = (0..5).map(|n| (order[0] + n) % 5).collect();
                assert_eq!(order, expected);
                firsts[usize::from(order[0])] += 1;
            }
            assert!(firsts.iter().all(|n| (818..=820).contains(n)), "{firsts:?}");
        }
    }

    #[test]
    fn write_needs_room_for_whole_body() {
        for count in [1, 3, 5] {
            let mut builder = BodyArenaBuilder::default();
            let id = builder.add(&addresses(count)).unwrap();
            let (arena, length) = (builder.finish(), 16 * usize::from(count));
            let mut out = [0xee; 128];
            let stored = arena.get(id).unwrap();
            assert_eq!(stored.write(&mut out[..length], 1, 0), Some(length));
            assert_eq!(&out[..length], addresses(count).bytes);
            assert_eq!(stored.write(&mut out[..length - 1], 1, 0), None);
        }
    }

    #[test]
    fn pointers_move_with_a_longer_question() {
        let base = name("example.com");
        let mut encoder = BodyEncoder::new(&base);
        encoder.record(Section::Authority, Owner::Name(&base), rtype::NS, 1, &base);
        let mut builder = BodyArenaBuilder::default();
        let id = builder.add(&encoder.finish(0, 0).unwrap()).unwrap();
        let arena = builder.finish();
        let mut out = [0; 64];
        let length = arena.get(id).unwrap().write(&mut out, base.len() + 5, 0).unwrap();
        assert_eq!(&out[..length], b"\xc0\x11\0\x02\0\x01\0\0\0\x01\0\x02\xc0\x11");
    }
}
