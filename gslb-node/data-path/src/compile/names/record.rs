//! The memory layout of a lookup record: the entry of one name in the name table, which maps each query type to an
//! answer.

use super::slot::Slot;
use crate::wire::name::NameBuffer;

const HEADER_LENGTH: usize = 16;
/// Byte offset of the field in a lookup record that points to the name's wildcard child.
pub(super) const WILDCARD_OFFSET: usize = 8;
/// Length of one entry in a record's type list: the type and its answer slot.
const TYPE_ENTRY_LENGTH: usize = 6;
pub(super) const NONE: u32 = u32::MAX;

/// The kind of a name's lookup record, which determines how queries for the name's descendants are answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A name with data, or an empty non-terminal.
    Name,
    /// The name and all its descendants have one answer: a referral at a zone cut, or a DNAME redirect.
    Cut,
}

#[derive(Clone, Copy)]
pub(super) struct Record<'a> {
    pub(super) zone: u32,
    pub(super) default: u32,
    pub(super) wildcard: u32,
    pub(super) kind: Kind,
    name_length: u8,
    types: u16,
    /// The name, zero-padded to a multiple of eight bytes, followed by the type list.
    rest: &'a [u8],
}

impl<'a> Record<'a> {
    #[inline]
    pub(super) fn at(bytes: &'a [u8]) -> Option<Self> {
        let (head, rest) = bytes.split_first_chunk::<HEADER_LENGTH>()?;
        let [z0, z1, z2, z3, d0, d1, d2, d3, w0, w1, w2, w3, kind, name_length, t0, t1] = *head;
        Some(Self {
            zone: u32::from_le_bytes([z0, z1, z2, z3]),
            default: u32::from_le_bytes([d0, d1, d2, d3]),
            wildcard: u32::from_le_bytes([w0, w1, w2, w3]),
            kind: if kind == 0 { Kind::Name } else { Kind::Cut },
            name_length,
            types: u16::from_le_bytes([t0, t1]),
            rest,
        })
    }

    /// Returns whether this record's name equals the name in the buffer. Both are zero-padded.
    #[inline]
    pub(super) fn has_name(&self, name: &NameBuffer, length: u8) -> bool {
        let words = usize::from(length).div_ceil(8);
        let (own, _) = self.rest.as_chunks::<8>();
        let (wanted, _) = name.as_chunks::<8>();
        let (Some(own), Some(wanted)) = (own.get(..words), wanted.get(..words)) else {
            return false;
        };
        // Compare eight bytes at a time. Names are short, so a call to `memcmp` would cost more than the comparison.
        let equal = |(a, b): (&[u8; 8], &[u8; 8])| u64::from_le_bytes(*a) == u64::from_le_bytes(*b);
        self.name_length == length && own.iter().zip(wanted).all(equal)
    }

    /// Returns whether this record is a tombstone for a removed name.
    pub(super) fn is_tombstone(&self) -> bool {
        self.zone == NONE
    }

    pub(super) fn name(&self) -> Option<&'a [u8]> {
        self.rest.get(..self.name_length.into())
    }

    #[inline]
    pub(super) fn slot(&self, qtype: u16) -> Slot {
        let [q0, q1] = qtype.to_le_bytes();
        let start = usize::from(self.name_length).next_multiple_of(8);
        let (types, _) =
            self.rest.get(start..).unwrap_or_default().as_chunks::<TYPE_ENTRY_LENGTH>();
        for [t0, t1, s0, s1, s2, s3] in types.iter().take(self.types.into()) {
            if (*t0, *t1) == (q0, q1) {
                return Slot::from_number(u32::from_le_bytes([*s0, *s1, *s2, *s3]));
            }
        }
        Slot::from_number(self.default)
    }
}

#[derive(Debug)]
pub struct NameDraft<'a> {
    /// The owner name, in lowercase wire format.
    pub owner: &'a [u8],
    pub kind: Kind,
    /// The number of the name's zone, as returned by [`NamesBuilder::add_zone`](super::NamesBuilder::add_zone).
    pub zone: u32,
    /// The answer for each record type that the name has.
    pub types: Vec<(u16, Slot)>,
    /// The answer for all other types.
    pub default: Slot,
}

impl<'a> NameDraft<'a> {
    pub(super) fn tombstone(owner: &'a [u8]) -> Self {
        Self { owner, kind: Kind::Name, zone: NONE, types: Vec::new(), default: Slot::NO_KEY }
    }

    /// Appends the encoded record to `records`. Returns `None` if the name is too long or has too many types.
    pub(super) fn write(&self, records: &mut Vec<u8>) -> Option<()> {
        records.extend(self.zone.to_le_bytes());
        records.extend(self.default.number().to_le_bytes());
        records.extend(NONE.to_le_bytes());
        records.push(u8::from(self.kind == Kind::Cut));
        records.push(u8::try_from(self.owner.len()).ok()?);
        records.extend(u16::try_from(self.types.len()).ok()?.to_le_bytes());
        records.extend(self.owner);
        records.resize(records.len() + self.owner.len().next_multiple_of(8) - self.owner.len(), 0);
        for (rtype, slot) in &self.types {
            records.extend(rtype.to_le_bytes());
            records.extend(slot.number().to_le_bytes());
        }
        Some(())
    }
}
