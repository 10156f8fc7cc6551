//! The binary delta between two configurations.
//!
//! ```text
//! delta   item ...
//! item    1 | object                         everything except zones, as bytes
//!         2 | apex | object                  a new or changed zone
//!         3 | apex                           a removed zone
//!         4 | length u32 | difference        everything except zones, object by object
//! apex    length u8 | wire form
//! object  part ... | 0 | SHA-256 of the whole object
//! part    1 | length u32 | bytes             new bytes
//!         2 | start u32 | length u32         bytes copied from the object's previous version
//! ```
//!
//! Numbers are little-endian. In an item of type 2, `object` encodes the zone's packed records. In an item of type 1,
//! it encodes the serialized configuration without zones.
//!
//! Version 1 of a staged configuration's body uses item types 1 to 3. From format generation 13 on, type 4 replaces
//! type 1, and its cost is proportional to the size of the change. Any new item or part type requires a new version.

use super::difference::Difference;
use crate::config::chunker::Chunker;
use crate::formats::released::codec::append;
use gslb_model::digest::sha256;
use gslb_model::limits::CONFIG_BYTES_MAX;
use gslb_model::zone::Records;
use gslb_model::{Config, DnsName, Zone};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// Tags of the item types.
const REST: u8 = 1;
const ZONE: u8 = 2;
const ZONE_REMOVED: u8 = 3;
const BY_OBJECT: u8 = 4;
/// Tags of the two kinds of parts in an encoded object: new bytes, and bytes copied from the object's previous version.
const END: u8 = 0;
const NEW: u8 = 1;
const COPY: u8 = 2;

/// Chunk sizes for comparing an object with its previous version.
const DIFF_CHUNKER: Chunker = Chunker { min_len: 512, average_gap: 2048, max_len: 16 << 10 };

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DeltaError(&'static str);

impl fmt::Display for DeltaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

/// Returns the delta that turns `base` into `next`. The delta is empty if they are equal.
pub(crate) fn delta(base: &Config, next: &Config) -> Vec<u8> {
    let mut bytes = Vec::new();
    let (old, new) = (without_zones(base), without_zones(next));
    if old != new {
        bytes.push(REST);
        write_object(&append(&old, Vec::new()), &append(&new, Vec::new()), &mut bytes);
    }
    write_zones(base, next, &mut bytes);
    bytes
}

/// Returns the delta that turns `base` into `next`, using the per-object encoding.
pub(crate) fn delta_by_object(base: &Config, next: &Config) -> Vec<u8> {
    let mut bytes = Vec::new();
    if let Some(difference) = Difference::new(base, next) {
        let difference = append(&difference, Vec::new());
        bytes.push(BY_OBJECT);
        bytes.extend(number(difference.len()));
        bytes.extend(difference);
    }
    write_zones(base, next, &mut bytes);
    bytes
}

fn write_zones(base: &Config, next: &Config, bytes: &mut Vec<u8>) {
    for (name, zone) in &next.zones {
        let before = base.zones.get(name);
        if before != Some(zone) {
            bytes.push(ZONE);
            write_apex(name, bytes);
            let before = before.map(|zone| zone.stored_records()).unwrap_or_default();
            write_object(before.packed(), zone.stored_records().packed(), bytes);
        }
    }
    for name in base.zones.keys().filter(|name| !next.zones.contains_key(*name)) {
        bytes.push(ZONE_REMOVED);
        write_apex(name, bytes);
    }
}

/// Encodes a length or offset. The records of a zone take at most 4 GiB, and the reader would reject anything longer.
fn number(value: usize) -> [u8; 4] {
    u32::try_from(value).unwrap_or(u32::MAX).to_le_bytes()
}

fn without_zones(config: &Config) -> Config {
    Config { zones: BTreeMap::new(), ..config.clone() }
}

fn write_apex(name: &DnsName, bytes: &mut Vec<u8>) {
    // A name has at most 255 bytes.
    bytes.push(u8::try_from(name.wire().len()).unwrap_or(u8::MAX));
    bytes.extend_from_slice(name.wire());
}

fn write_object(before: &[u8], object: &[u8], bytes: &mut Vec<u8>) {
    let mut at = 0;
    let mut known: BTreeMap<&[u8], usize> = BTreeMap::new();
    for piece in DIFF_CHUNKER.pieces(before) {
        known.insert(piece, at);
        at += piece.len();
    }
    let mut parts: Vec<Part> = Vec::new();
    at = 0;
    for piece in DIFF_CHUNKER.pieces(object) {
        let part = match known.get(piece) {
            Some(start) => Part::Copied(*start, piece.len()),
            None => Part::New(at, piece.len()),
        };
        at += piece.len();
        match (parts.last_mut(), part) {
            (Some(Part::New(start, length)), Part::New(next, more))
            | (Some(Part::Copied(start, length)), Part::Copied(next, more))
                if *start + *length == next =>
            {
                *length += more;
            }
            (_, part) => parts.push(part),
        }
    }
    for part in parts {
        match part {
            Part::New(start, length) => {
                bytes.push(NEW);
                bytes.extend(number(length));
                bytes.extend_from_slice(object.get(start..start + length).unwrap_or_default());
            }
            Part::Copied(start, length) => {
                bytes.push(COPY);
                bytes.extend(number(start));
                bytes.extend(number(length));
            }
        }
    }
    bytes.push(END);
    bytes.extend(sha256(object));
}

/// Offset and length of a byte range, either in the new object or in its previous version.
enum Part {
    New(usize, usize),
    Copied(usize, usize),
}

/// Applies a delta, given as consecutive pieces, to `base` and returns the resulting configuration.
///
/// # Errors
/// Fails if the delta is malformed or was computed from another base.
pub(crate) fn apply_delta<'d>(
    base: &Config,
    pieces: impl Iterator<Item = &'d [u8]>,
) -> Result<Config, DeltaError> {
    let mut reader = Reader { piece: &[], pieces, remaining: CONFIG_BYTES_MAX };
    let mut next = base.clone();
    while let Some(item) = reader.item() {
        match item {
            REST => {
                let before = append(&without_zones(base), Vec::new());
                let bytes = reader.object(&before)?;
                let rest: Config = match postcard::take_from_bytes(&bytes) {
                    Ok((rest, [])) => rest,
                    _ => return Err(DeltaError("what stands beside the zones cannot be read")),
                };
                if !rest.zones.is_empty() {
                    return Err(DeltaError("zones stand where there should be none"));
                }
                next = Config { zones: next.zones, ..rest };
            }
            BY_OBJECT => {
                let length = reader.number()?;
                reader.spend(length)?;
                let mut bytes = Vec::new();
                reader.take(length, &mut bytes)?;
                let Ok((difference, [])) = postcard::take_from_bytes::<Difference>(&bytes) else {
                    return Err(DeltaError("what changed beside the zones cannot be read"));
                };
                difference.apply_to(&mut next);
            }
            ZONE => {
                let name = reader.apex()?;
                let before =
                    base.zones.get(&name).map(|zone| zone.stored_records()).unwrap_or_default();
                let records = Records::from_packed(reader.object(before.packed())?)
                    .map_err(|_| DeltaError("the records of a zone cannot be read"))?;
                next.zones.insert(name.clone(), Arc::new(Zone::from_stored(name, records)));
            }
            ZONE_REMOVED => drop(next.zones.remove(&reader.apex()?)),
            _ => return Err(DeltaError("it holds something that is not known")),
        }
    }
    Ok(next)
}

/// Reads a delta across the boundaries of its pieces.
struct Reader<'d, I> {
    piece: &'d [u8],
    pieces: I,
    /// Remaining size allowance for decoded objects, in bytes.
    remaining: usize,
}

impl<'d, I: Iterator<Item = &'d [u8]>> Reader<'d, I> {
    const SHORT: DeltaError = DeltaError("it ends early");

    /// Reads the next byte, or returns `None` at the end of the delta.
    fn item(&mut self) -> Option<u8> {
        while self.piece.is_empty() {
            self.piece = self.pieces.next()?;
        }
        let (first, rest) = self.piece.split_first()?;
        self.piece = rest;
        Some(*first)
    }

    fn byte(&mut self) -> Result<u8, DeltaError> {
        self.item().ok_or(Self::SHORT)
    }

    fn bytes<const N: usize>(&mut self) -> Result<[u8; N], DeltaError> {
        let mut bytes = [0; N];
        for byte in &mut bytes {
            *byte = self.byte()?;
        }
        Ok(bytes)
    }

    fn number(&mut self) -> Result<usize, DeltaError> {
        Ok(u32::from_le_bytes(self.bytes()?) as usize)
    }

    /// Reads `count` bytes and appends them to `into`.
    fn take(&mut self, mut count: usize, into: &mut Vec<u8>) -> Result<(), DeltaError> {
        while count > 0 {
            if self.piece.is_empty() {
                self.piece = self.pieces.next().ok_or(Self::SHORT)?;
            }
            let (taken, rest) = self.piece.split_at(count.min(self.piece.len()));
            into.extend_from_slice(taken);
            (self.piece, count) = (rest, count - taken.len());
        }
        Ok(())
    }

    fn apex(&mut self) -> Result<DnsName, DeltaError> {
        let length = usize::from(self.byte()?);
        let mut wire = Vec::new();
        self.take(length, &mut wire)?;
        DnsName::from_wire(&wire).map_err(|_| DeltaError("a zone has no name"))
    }

    fn object(&mut self, before: &[u8]) -> Result<Vec<u8>, DeltaError> {
        let mut object = Vec::new();
        loop {
            match self.byte()? {
                END => break,
                NEW => {
                    let length = self.number()?;
                    self.spend(length)?;
                    self.take(length, &mut object)?;
                }
                COPY => {
                    let (start, length) = (self.number()?, self.number()?);
                    self.spend(length)?;
                    let copied = before.get(start..).and_then(|rest| rest.get(..length));
                    object.extend_from_slice(copied.ok_or(WRONG_BASE)?);
                }
                _ => return Err(DeltaError("it holds something that is not known")),
            }
        }
        if self.bytes::<32>()? == sha256(&object) { Ok(object) } else { Err(WRONG_BASE) }
    }

    fn spend(&mut self, bytes: usize) -> Result<(), DeltaError> {
        let left = self.remaining.checked_sub(bytes);
        self.remaining = left.ok_or(DeltaError("the configuration is too large"))?;
        Ok(())
    }
}

const WRONG_BASE: DeltaError = DeltaError("it was made from another configuration");

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_model::zone;
    use gslb_test_traffic::TrafficFile;

    fn config(records: impl IntoIterator<Item = u32>, weight: &str) -> Config {
        let mut text = "$TTL 60\n@ SOA ns h 1 2 3 4 5\n@ NS ns\nns A 192.0.2.1\n".to_owned();
        for n in records {
            text.push_str(&format!("r{n} A 10.1.{}.{}\n", n / 256, n % 256));
        }
        let mut file = TrafficFile::default();
        file.region("fra").value("weight", weight);
        let mut config =
            gslb_model::document::read(&file.finish(), None, &|_| Err(String::new())).unwrap();
        for apex in ["a.example.", "b.example."] {
            let zone = zone::read::read(&apex.parse().unwrap(), &text).unwrap();
            config.zones.insert(zone.name.clone(), Arc::new(zone));
        }
        config
    }

    fn apply_in_pieces(base: &Config, bytes: &[u8]) -> Result<Config, DeltaError> {
        apply_delta(base, bytes.chunks(7))
    }

    #[test]
    fn delta_contains_only_changed_bytes() {
        let (nothing, base) = (Config::default(), config(0..5_000, "1"));
        let first = delta(&nothing, &base);
        assert_eq!(apply_in_pieces(&nothing, &first).unwrap(), base);
        assert!(first.len() > 2 * 5_000 * 20, "{}", first.len());
        assert!(delta(&base, &base).is_empty());
        assert_eq!(apply_in_pieces(&base, &[]).unwrap(), base);
        // Add one record to each of the two zones, far from the unchanged SOA record.
        let next = config(0..5_001, "1");
        let small = delta(&base, &next);
        assert!(small.len() < 2 * 40_000, "{}", small.len());
        assert_eq!(apply_in_pieces(&base, &small).unwrap(), next);
        let mut fewer = config(0..5_000, "2");
        fewer.zones.pop_first();
        let gone = delta(&base, &fewer);
        assert!(gone.len() < 200, "{}", gone.len());
        let read = apply_in_pieces(&base, &gone).unwrap();
        assert_eq!(read, fewer);
        let name = read.zones.keys().next().unwrap();
        assert!(Arc::ptr_eq(&read.zones[name], &base.zones[name]), "a zone that stays is shared");
    }

    #[test]
    fn corrupt_or_mismatched_delta_is_rejected() {
        let (base, next) = (config(0..60, "1"), config(5..65, "2"));
        let good = delta(&base, &next);
        assert_eq!(apply_in_pieces(&base, &good).unwrap(), next);
        for end in 1..good.len() {
            // A delta that is truncated between two items can be applied, but must not produce the complete new
            // configuration.
            if let Ok(less) = apply_in_pieces(&base, &good[..end]) {
                assert_ne!(less, next, "cut at {end}");
            }
        }
        let mut corrupted = good.clone();
        for at in 0..good.len() {
            corrupted[at] ^= 0x41;
            if let Ok(other) = apply_in_pieces(&base, &corrupted) {
                assert_ne!(other, next, "byte {at}");
            }
            corrupted[at] = good[at];
        }
        let (many, more) = (config(0..900, "1"), config(0..901, "1"));
        assert_eq!(apply_in_pieces(&config(0..200, "1"), &delta(&many, &more)), Err(WRONG_BASE));
        assert!(apply_in_pieces(&base, &[9]).is_err());
        let huge = [&[REST, COPY, 0, 0, 0, 0][..], &[0xff; 4]].concat();
        assert_eq!(
            apply_in_pieces(&base, &huge),
            Err(DeltaError("the configuration is too large"))
        );
    }

    #[test]
    fn the_bytes_of_a_delta_are_golden() {
        let base = Config::default();
        let mut next = Config::default();
        let text = "$TTL 60\n@ SOA . . 1 2 3 4 5\n";
        let zone = zone::read::read(&"x.".parse().unwrap(), text).unwrap();
        next.zones.insert(zone.name.clone(), Arc::new(zone));
        let object = b"\x03\x01x\x00\x00\x06\x00\x00\x00\x3c\x00\x16\x00\x00\
            \x00\x00\x00\x01\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00\x04\x00\x00\x00\x05";
        let mut golden = b"\x02\x03\x01x\x00\x01\x22\x00\x00\x00".to_vec();
        golden.extend_from_slice(object);
        golden.push(0);
        golden.extend(sha256(object));
        assert_eq!(delta(&base, &next), golden);
        assert_eq!(delta(&next, &base), b"\x03\x03\x01x\x00");
        assert_eq!(apply_in_pieces(&base, &golden).unwrap(), next);
    }
}
