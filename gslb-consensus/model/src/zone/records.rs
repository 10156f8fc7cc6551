//! Compact storage for the records of a zone.

use super::builder::{PackError, RecordsBuilder};
use crate::dns::name::DnsName;
use crate::dns::record::RecordRef;
use crate::dns::wire_name;
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;

/// All static records of a zone, in canonical order and without duplicates.
///
/// The records are packed into one buffer, because a node may hold a million of them. Each takes about 20 bytes in
/// addition to its owner and RDATA. Use a [`RecordsBuilder`] to create the buffer.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Records {
    /// The concatenated records, each as `owner length u8 | owner | type u16 | TTL u32 | RDATA length u16 | RDATA`.
    bytes: Box<[u8]>,
    starts: Box<[u32]>,
}

impl Records {
    /// Wraps a buffer and record offsets that a builder has already put in canonical order.
    pub(super) fn from_ordered(bytes: Vec<u8>, starts: Vec<u32>) -> Self {
        Self { bytes: bytes.into(), starts: starts.into() }
    }

    /// Parses and validates the bytes returned by [`Self::packed`].
    pub fn from_packed(bytes: Vec<u8>) -> Result<Self, PackError> {
        RecordsBuilder::from_packed(bytes)?.finish_ordered()
    }

    /// Returns all records as one byte slice. Equal records produce equal bytes.
    pub fn packed(&self) -> &[u8] {
        &self.bytes
    }

    pub fn len(&self) -> usize {
        self.starts.len()
    }

    pub fn is_empty(&self) -> bool {
        self.starts.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = RecordRef<'_>> + Clone {
        self.all_at(&self.starts)
    }

    /// Returns the records whose owner is `owner` or sorts after it.
    pub fn from_owner<'a>(
        &'a self,
        owner: &DnsName,
    ) -> impl Iterator<Item = RecordRef<'a>> + Clone + use<'a> {
        self.all_at(self.starts.get(self.first_at(owner)..).unwrap_or_default())
    }

    /// Returns the records of one owner, sorted by type.
    pub fn at_owner<'a>(
        &'a self,
        owner: &DnsName,
    ) -> impl Iterator<Item = RecordRef<'a>> + Clone + use<'a> {
        let rest = self.starts.get(self.first_at(owner)..).unwrap_or_default();
        let count = self.all_at(rest).take_while(|r| r.owner == owner.wire()).count();
        self.all_at(rest.get(..count).unwrap_or_default())
    }

    /// Returns the records grouped by owner. No group is empty.
    pub fn by_owner(&self) -> impl Iterator<Item = impl Iterator<Item = RecordRef<'_>> + Clone> {
        let owner = |start: &u32| record_at(&self.bytes, *start).map(|r| r.owner);
        self.starts.chunk_by(move |a, b| owner(a) == owner(b)).map(|starts| self.all_at(starts))
    }

    /// Returns these records merged with `others`.
    pub fn with(&self, others: &Self) -> Result<Self, PackError> {
        let (mut builder, mut others) = (RecordsBuilder::default(), others.iter().peekable());
        for record in self.iter() {
            let is_before = |other: &RecordRef<'_>| other.compare(&record) == Ordering::Less;
            while let Some(other) = others.next_if(is_before) {
                builder.push(other)?;
            }
            builder.push(record)?;
        }
        others.try_for_each(|other| builder.push(other))?;
        Ok(builder.finish())
    }

    /// Returns the records that are missing from `other` or have a different TTL there.
    pub fn missing_in<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = RecordRef<'a>> {
        let mut others = other.iter().peekable();
        self.iter().filter(move |record| {
            while others.next_if(|o| o.compare(record) == Ordering::Less).is_some() {}
            others.peek() != Some(record)
        })
    }

    /// Returns the records that are missing from `other` or have a different TTL there, as a new packed set.
    pub fn without(&self, other: &Self) -> Self {
        let mut builder = RecordsBuilder::default();
        for record in self.missing_in(other) {
            // This cannot fail, because the record was already packed once.
            let _ = builder.push(record);
        }
        builder.finish()
    }

    /// Returns the number of records whose owner sorts before `owner`.
    fn first_at(&self, owner: &DnsName) -> usize {
        self.starts.partition_point(|start| {
            record_at(&self.bytes, *start)
                .is_some_and(|r| wire_name::compare(r.owner, owner.wire()) == Ordering::Less)
        })
    }

    /// Returns the records at the given offsets. Every offset points to a complete record, so each offset yields one
    /// record.
    fn all_at<'a>(
        &'a self,
        starts: &'a [u32],
    ) -> impl Iterator<Item = RecordRef<'a>> + Clone + use<'a> {
        starts.iter().filter_map(|start| record_at(&self.bytes, *start))
    }
}

pub(super) fn record_at(bytes: &[u8], start: u32) -> Option<RecordRef<'_>> {
    let (length, rest) = bytes.get(start as usize..)?.split_first()?;
    let (owner, rest) = rest.split_at_checked(usize::from(*length))?;
    let (rtype, rest) = rest.split_first_chunk::<2>()?;
    let (ttl, rest) = rest.split_first_chunk::<4>()?;
    let (length, rest) = rest.split_first_chunk::<2>()?;
    let rdata = rest.get(..usize::from(u16::from_be_bytes(*length)))?;
    let (rtype, ttl) = (u16::from_be_bytes(*rtype), u32::from_be_bytes(*ttl));
    Some(RecordRef { owner, rtype, ttl, rdata })
}

impl fmt::Debug for Records {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Record")]
struct Row<'a> {
    #[serde(borrow)]
    owner: Cow<'a, str>,
    rtype: u16,
    ttl: u32,
    #[serde(borrow, with = "serde_bytes")]
    rdata: Cow<'a, [u8]>,
}

impl Serialize for Records {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut rows = serializer.serialize_seq(Some(self.len()))?;
        let mut text = String::new();
        for RecordRef { owner, rtype, ttl, rdata } in self.iter() {
            text.clear();
            wire_name::write(owner, &mut text).map_err(serde::ser::Error::custom)?;
            let (owner, rdata) = (Cow::Borrowed(text.as_str()), Cow::Borrowed(rdata));
            rows.serialize_element(&Row { owner, rtype, ttl, rdata })?;
        }
        rows.end()
    }
}

impl<'de> Deserialize<'de> for Records {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(RowsVisitor)
    }
}

/// A serde visitor that packs each record as it is deserialized.
struct RowsVisitor;

impl<'de> Visitor<'de> for RowsVisitor {
    type Value = Records;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("records in canonical order")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut rows: A) -> Result<Records, A::Error> {
        let mut builder = RecordsBuilder::default();
        let mut owner = Vec::new();
        while let Some(row) = rows.next_element::<Row<'de>>()? {
            owner.clear();
            wire_name::read(&row.owner, &mut owner).map_err(A::Error::custom)?;
            let (owner, rdata) = (owner.as_slice(), row.rdata.as_ref());
            let record = RecordRef { owner, rtype: row.rtype, ttl: row.ttl, rdata };
            builder.push(record).map_err(A::Error::custom)?;
        }
        builder.finish_ordered().map_err(A::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dns::record::Record;
    use crate::zone::builder::NOT_CANONICAL;

    fn record(owner: &str, rtype: u16, ttl: u32, rdata: &[u8]) -> Record {
        Record { owner: owner.parse().unwrap(), rtype, ttl, rdata: rdata.to_vec() }
    }

    fn pack(records: &[Record]) -> Records {
        let mut builder = RecordsBuilder::default();
        records.iter().for_each(|r| builder.push(r.as_ref()).unwrap());
        builder.finish()
    }

    fn sample_records() -> Vec<Record> {
        vec![
            record("example.", 6, 60, &[0; 22]),
            record("a.example.", 1, 60, &[192, 0, 2, 1]),
            record("a.example.", 1, 60, &[192, 0, 2, 2]),
            record("a.example.", 16, 5, b"\x01x"),
            record("b.a.example.", 1, 60, &[192, 0, 2, 3]),
            record(r"z\000\.\200.example.", 1, 60, &[192, 0, 2, 3]),
        ]
    }

    /// A record as a standalone struct. Packed records must serialize compatibly with this struct.
    #[derive(Serialize)]
    struct OwnRow {
        owner: DnsName,
        rtype: u16,
        ttl: u32,
        rdata: Vec<u8>,
    }

    fn rows(records: &[Record]) -> Vec<u8> {
        let row = |r: &Record| {
            let Record { owner, rtype, ttl, rdata } = r.clone();
            OwnRow { owner, rtype, ttl, rdata }
        };
        postcard::to_vec(&records.iter().map(row).collect::<Vec<_>>()).unwrap()
    }

    #[test]
    fn builder_sorts_deduplicates_and_unifies_ttls() {
        let in_order = pack(&sample_records());
        let texts: Vec<String> = in_order.iter().map(|r| r.owner_name().to_string()).collect();
        let owners = ["example.", "a.example.", "a.example.", "a.example.", "b.a.example."];
        assert_eq!(texts[..5], owners);
        let mut shuffled = sample_records();
        shuffled.reverse();
        shuffled.push(record("a.example.", 1, 900, &[192, 0, 2, 1]));
        assert_eq!(pack(&shuffled), in_order);
        shuffled.push(record("A.example.", 1, 3, &[192, 0, 2, 1]));
        let ttls: Vec<u32> = pack(&shuffled).iter().map(|r| r.ttl).collect();
        assert_eq!(ttls, [60, 3, 3, 5, 60, 60]);
    }

    #[test]
    fn records_are_found_by_owner() {
        let records = pack(&sample_records());
        let owner = |text: &str| text.parse::<DnsName>().unwrap();
        for (name, own, from) in
            [("a.example.", 3, 5), ("example.", 1, 6), ("aa.example.", 0, 1), ("z.", 0, 0)]
        {
            assert_eq!(records.at_owner(&owner(name)).count(), own, "{name}");
            assert_eq!(records.from_owner(&owner(name)).count(), from, "{name}");
        }
        assert_eq!(Records::default().at_owner(&owner("a.")).count(), 0);
    }

    #[test]
    fn serialized_form_is_stable() {
        let records = pack(&sample_records());
        let ordered: Vec<Record> = records
            .iter()
            .map(|r| record(&r.owner_name().to_string(), r.rtype, r.ttl, r.rdata))
            .collect();
        let bytes = rows(&ordered);
        assert_eq!(postcard::to_vec(&records).unwrap(), bytes);
        assert_eq!(postcard::from_bytes::<Records>(&bytes).unwrap(), records);
        let json = serde_json::to_string(&records).unwrap();
        assert_eq!(serde_json::from_str::<Records>(&json).unwrap(), records);
        let one = pack(&[record("a.b.", 1, 300, &[1, 2, 3, 4])]);
        assert_eq!(
            postcard::to_vec(&one).unwrap(),
            b"\x01\x04a.b.\x01\xac\x02\x04\x01\x02\x03\x04"
        );
    }

    #[test]
    fn packed_bytes_round_trip_and_are_validated() {
        let records = pack(&sample_records());
        let packed = records.packed().to_vec();
        assert_eq!(Records::from_packed(packed.clone()), Ok(records));
        assert_eq!(Records::from_packed(Vec::new()), Ok(Records::default()));
        let ends: Vec<usize> = (1..packed.len())
            .filter(|end| Records::from_packed(packed[..*end].to_vec()).is_ok())
            .collect();
        assert_eq!(ends.len(), sample_records().len() - 1, "only a cut between records is valid");
        let one = pack(&[record("a.b.", 1, 60, &[1, 2, 3, 4])]).packed().to_vec();
        for (at, byte) in [(1, 64), (2, b'A'), (1, 0), (5, 1), (0, 4), (0, 6)] {
            let mut bad = one.clone();
            bad[at] = byte;
            assert!(Records::from_packed(bad).is_err(), "byte {at} is {byte}");
        }
        let twice = [&one[..], &one[..]].concat();
        assert_eq!(Records::from_packed(twice), Err(NOT_CANONICAL));
    }

    #[test]
    fn invalid_serialized_records_are_rejected() {
        let (a, b) = (record("a.", 1, 60, &[1, 2, 3, 4]), record("b.", 1, 60, &[1, 2, 3, 4]));
        let other_ttl = record("a.", 1, 61, &[1, 2, 3, 5]);
        let read = |records: &[Record]| postcard::from_bytes::<Records>(&rows(records));
        assert!(read(&[a.clone(), b.clone()]).is_ok());
        for bad in [[b, a.clone()], [a.clone(), a.clone()], [a.clone(), other_ttl]] {
            assert!(read(&bad).is_err(), "{bad:?}");
        }
        assert!(read(&[record("a.", 1, 60, &[0; 65_536])]).is_err());
        let good = rows(&[a]);
        for end in 0..good.len() {
            assert!(postcard::from_bytes::<Records>(&good[..end]).is_err(), "cut at {end}");
        }
        assert!(postcard::from_bytes::<Records>(b"\x01\x02..\x01\x01\x00").is_err(), "no name");
    }
}
