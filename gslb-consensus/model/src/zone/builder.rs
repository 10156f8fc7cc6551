//! Builds the packed records of a zone.

use super::records::{Records, record_at};
use crate::dns::record::RecordRef;
use crate::dns::wire_name;
use std::cmp::Ordering;

/// Collects records in any order and packs them.
#[derive(Debug, Default)]
pub struct RecordsBuilder {
    bytes: Vec<u8>,
    starts: Vec<u32>,
}

/// The reason why records cannot be packed, or why bytes are not valid packed records.
pub type PackError = &'static str;

const LONG_RDATA: PackError = "RDATA has at most 65,535 bytes";
const LARGE_ZONE: PackError = "the records of a zone take at most 4 GiB";
const NOT_WHOLE: PackError = "the bytes are no whole records";
pub(super) const NOT_CANONICAL: PackError =
    "the records are not in canonical order with one TTL an RRset";

impl RecordsBuilder {
    /// Adds a record, whose owner must be a complete lower-case name. On error, nothing is added.
    pub fn push(&mut self, record: RecordRef<'_>) -> Result<(), PackError> {
        geo::checkpoint::step();
        let rdata_length = u16::try_from(record.rdata.len()).map_err(|_| LONG_RDATA)?;
        let start = u32::try_from(self.bytes.len()).map_err(|_| LARGE_ZONE)?;
        let owner_length = u8::try_from(record.owner.len()).map_err(|_| LARGE_ZONE)?;
        self.bytes.push(owner_length);
        self.bytes.extend_from_slice(record.owner);
        self.bytes.extend_from_slice(&record.rtype.to_be_bytes());
        self.bytes.extend_from_slice(&record.ttl.to_be_bytes());
        self.bytes.extend_from_slice(&rdata_length.to_be_bytes());
        self.bytes.extend_from_slice(record.rdata);
        self.starts.push(start);
        Ok(())
    }

    /// Sorts the records into canonical order, removes duplicates, and gives each RRset its lowest TTL (RFC 2181 5.2).
    pub fn finish(mut self) -> Records {
        if self.is_ordered() {
            return Records::from_ordered(self.bytes, self.starts);
        }
        let Self { bytes, starts } = &mut self;
        let read = |start: &u32| record_at(bytes, *start);
        starts.sort_unstable_by(|a, b| match (read(a), read(b)) {
            (Some(a), Some(b)) => a.compare(&b),
            // Unreachable, because every offset points to a complete record.
            _ => a.cmp(b),
        });
        let mut packed = Self {
            bytes: Vec::with_capacity(bytes.len()),
            starts: Vec::with_capacity(starts.len()),
        };
        let same_rrset =
            |a: &u32, b: &u32| read(a).zip(read(b)).is_some_and(|(a, b)| a.is_same_rrset(&b));
        for set in starts.chunk_by(same_rrset) {
            let ttl = set.iter().filter_map(read).map(|r| r.ttl).min().unwrap_or_default();
            let mut last = None;
            for record in set.iter().filter_map(read) {
                if last.replace(record.rdata) != Some(record.rdata) {
                    // This cannot fail, because the record was already packed once.
                    let _ = packed.push(RecordRef { ttl, ..record });
                }
            }
        }
        Records::from_ordered(packed.bytes, packed.starts)
    }

    pub(super) fn from_packed(bytes: Vec<u8>) -> Result<Self, PackError> {
        let (mut starts, mut at) = (Vec::new(), 0);
        while at < bytes.len() {
            let start = u32::try_from(at).map_err(|_| LARGE_ZONE)?;
            let record = record_at(&bytes, start).ok_or(NOT_WHOLE)?;
            if !wire_name::is_canonical(record.owner) {
                return Err(NOT_WHOLE);
            }
            at += 1 + record.owner.len() + 8 + record.rdata.len();
            starts.push(start);
        }
        Ok(Self { bytes, starts })
    }

    /// Returns the records, or an error if they were not added in canonical order.
    pub fn finish_ordered(self) -> Result<Records, PackError> {
        if self.is_ordered() {
            Ok(Records::from_ordered(self.bytes, self.starts))
        } else {
            Err(NOT_CANONICAL)
        }
    }

    /// Returns whether the records are in canonical order, without duplicates, and with one TTL per RRset.
    fn is_ordered(&self) -> bool {
        let records = || self.starts.iter().filter_map(|start| record_at(&self.bytes, *start));
        records().zip(records().skip(1)).all(|(one, next)| {
            one.compare(&next) == Ordering::Less
                && (one.ttl == next.ttl || !one.is_same_rrset(&next))
        })
    }
}
