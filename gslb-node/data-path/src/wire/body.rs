//! Encodes the body of a response, which is the part after the question, once at compile time.
//!
//! ```text
//! | header 12 | question: any.thing.BASE. type class | BODY ...                    | OPT |
//!               ^ 12         ^ 12 + delta            ^ 16 + base + delta
//! ```
//!
//! A body is encoded as if the query name were exactly `base`, but it can serve any name that ends in `base`. Each
//! compression pointer is then shifted by `delta`, the difference in length, and `fixups` lists the positions of those
//! pointers. An owner that *is* the query name is a pointer to offset 12 and never shifts.
//!
//! The question has the letter case that the client chose. To keep its own case, a name with capitals therefore never
//! points into the question, directly or through another name (RFC 4343 4.1).

use super::code::{class, rtype};
use super::{header, name};
use std::collections::HashMap;

/// Highest offset that a compression pointer can address (14 bits). The limit also applies after shifting.
pub const POINTER_MAX: usize = 0x3fff;

/// Maximum length of a body: a TCP message minus the header, the longest question and an OPT record.
pub const MAX_LENGTH: usize = 65_535 - 12 - 259 - 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner<'a> {
    /// The query name, whatever its length.
    Question,
    /// A name in wire format.
    Name(&'a [u8]),
}

/// A section of a DNS message. Sections must be written in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    Answer,
    Authority,
    Additional,
}

/// Consecutive records of equal size whose order may be rotated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rotation {
    /// Offset of the first record in the body.
    pub start: u16,
    /// Number of records, or 0 if there is nothing to rotate.
    pub count: u16,
    pub size: u16,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Body {
    /// The AA flag or 0, for the first flags byte of the DNS header.
    pub flags: u8,
    pub rcode: u8,
    /// Records in the answer, authority and additional sections.
    pub counts: [u16; 3],
    /// Length of the query name that the body was encoded for.
    pub base_length: u8,
    pub rotation: Rotation,
    /// Positions of the compression pointers that shift with the length of the query name.
    pub fixups: Vec<u16>,
    pub bytes: Vec<u8>,
}

#[derive(Debug, Default)]
pub struct BodyEncoder<'b> {
    base: &'b [u8],
    bytes: Vec<u8>,
    fixups: Vec<u16>,
    counts: [u16; 3],
    rotation: Rotation,
    /// The message offset of each name already in the body, assuming that the query name is `base`.
    known: HashMap<Vec<u8>, usize>,
    /// Like `known`, for the names with capitals and their suffixes.
    known_with_capitals: HashMap<Vec<u8>, usize>,
    too_large: bool,
    /// Whether names in RDATA are written without compression.
    is_plain: bool,
}

impl<'b> BodyEncoder<'b> {
    /// Creates an encoder for a body that fits any query name. The only compression pointers in that body refer to the
    /// query name, so its records can be signed and moved unchanged.
    pub fn plain() -> Self {
        Self { base: &[0], is_plain: true, ..Self::default() }
    }

    /// Creates an encoder for queries whose name is `base` or ends in `base`.
    pub fn new(base: &'b [u8]) -> Self {
        Self { base, ..Self::default() }
    }

    /// Writes a whole RRset. An answer-section RRset with equal-sized records is marked as rotatable.
    pub fn rrset<D: AsRef<[u8]>>(
        &mut self,
        section: Section,
        owner: Owner<'_>,
        rtype: u16,
        ttl: u32,
        rdatas: impl IntoIterator<Item = D>,
    ) {
        let start = self.bytes.len();
        let known = self.known_count();
        let mut size = 0;
        let mut equal = true;
        let mut count: u16 = 0;
        for rdata in rdatas {
            let before = self.bytes.len();
            self.record(section, owner, rtype, ttl, rdata.as_ref());
            let this = self.bytes.len() - before;
            equal &= count == 0 || this == size;
            size = this;
            count = count.saturating_add(1);
        }
        // Allow rotation only if no name first appears inside the RRset. Compression pointers may refer to such a name,
        // and rotation would move it.
        if section == Section::Answer && equal && count > 1 && self.known_count() == known {
            let fits = (u16::try_from(start), u16::try_from(size));
            if let (Ok(start), Ok(size)) = fits {
                self.rotation = Rotation { start, count, size };
            }
        }
    }

    pub fn record(
        &mut self,
        section: Section,
        owner: Owner<'_>,
        rtype: u16,
        ttl: u32,
        rdata: &[u8],
    ) {
        if self.too_large {
            return;
        }
        match owner {
            Owner::Question => self.bytes.extend([0xc0, header::LENGTH as u8]),
            Owner::Name(name) => self.name(name),
        }
        self.bytes.extend(rtype.to_be_bytes());
        self.bytes.extend(class::IN.to_be_bytes());
        self.bytes.extend(ttl.to_be_bytes());
        let length_at = self.bytes.len();
        self.bytes.extend([0, 0]);
        self.rdata(rtype, rdata);
        let length = self.bytes.len() - length_at - 2;
        let to = self.bytes.get_mut(length_at..).and_then(|rest| rest.first_chunk_mut::<2>());
        match (to, u16::try_from(length)) {
            (Some(to), Ok(length)) => *to = length.to_be_bytes(),
            _ => self.too_large = true,
        }
        let count = match (section, &mut self.counts) {
            (Section::Answer, [count, _, _])
            | (Section::Authority, [_, count, _])
            | (Section::Additional, [_, _, count]) => count,
        };
        *count = count.saturating_add(1);
        self.too_large |= self.bytes.len() > MAX_LENGTH;
    }

    /// Returns the encoded body, or `None` if the records do not fit in one DNS message.
    pub fn finish(self, flags: u8, rcode: u8) -> Option<Body> {
        // If no compression pointer depends on the length of the query name, the body fits any query name. Use a base
        // length of 0, so that such bodies compare equal whichever name they were encoded for.
        let base_length = if self.fixups.is_empty() { 0 } else { self.base.len() };
        let base_length = u8::try_from(base_length).ok()?;
        if self.too_large {
            return None;
        }
        Some(Body {
            flags,
            rcode,
            counts: self.counts,
            base_length,
            rotation: self.rotation,
            fixups: self.fixups,
            bytes: self.bytes,
        })
    }

    fn rdata(&mut self, rtype: u16, rdata: &[u8]) {
        let (plain, names) = if self.is_plain { (0, 0) } else { compressed_names(rtype) };
        let (head, mut rest) = rdata.split_at_checked(plain).unwrap_or((rdata, &[]));
        self.bytes.extend(head);
        for _ in 0..names {
            let length = name::length_at_start(rest).map_or(0, |(length, _)| length);
            let (name, after) = rest.split_at_checked(length).unwrap_or((&[], rest));
            if !name.is_empty() {
                self.name(name);
            }
            rest = after;
        }
        self.bytes.extend(rest);
    }

    fn known_count(&self) -> usize {
        self.known.len() + self.known_with_capitals.len()
    }

    /// Returns the message offset of an earlier occurrence of `suffix`, in the question or in the body.
    fn target(&self, suffix: &[u8], has_capitals: bool) -> Option<usize> {
        if has_capitals {
            return self.known_with_capitals.get(suffix).copied();
        }
        if name::is_at_or_under(self.base, suffix) {
            return Some(header::LENGTH + self.base.len() - suffix.len());
        }
        if self.known.is_empty() { None } else { self.known.get(suffix).copied() }
    }

    /// Writes a name, compressing its longest known suffix.
    fn name(&mut self, name: &[u8]) {
        let body_at = header::LENGTH + self.base.len() + 4;
        let has_capitals = name.iter().any(u8::is_ascii_uppercase);
        for suffix in name::ancestry(name) {
            let Some((length, labels)) = suffix.split_first() else { return };
            if *length == 0 {
                self.bytes.push(0);
                return;
            }
            if let Some(target) = self.target(suffix, has_capitals) {
                self.fixups.push(u16::try_from(self.bytes.len()).unwrap_or(u16::MAX));
                self.bytes.extend((0xc000 | (target & POINTER_MAX) as u16).to_be_bytes());
                return;
            }
            let at = body_at + self.bytes.len();
            if at + name::MAX_LENGTH - self.base.len() <= POINTER_MAX {
                let known =
                    if has_capitals { &mut self.known_with_capitals } else { &mut self.known };
                known.insert(suffix.to_vec(), at);
            }
            self.bytes.push(*length);
            self.bytes.extend(labels.iter().take(usize::from(*length)));
        }
    }
}

/// Returns where the RDATA of a record type has compressible names: the offset of the first name, and the number of
/// names (RFC 3597 4).
pub fn compressed_names(rtype: u16) -> (usize, usize) {
    match rtype {
        rtype::NS | rtype::CNAME | rtype::PTR => (0, 1),
        rtype::MX => (2, 1),
        rtype::SOA => (0, 2),
        _ => (0, 0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::name;

    #[test]
    fn names_are_compressed_against_question_and_body() {
        let base = name("example.com");
        let mut encoder = BodyEncoder::new(&base);
        let targets = [name("ns1.example.com"), name("ns2.ns1.example.com")];
        encoder.rrset(Section::Answer, Owner::Question, rtype::NS, 60, &targets);
        let body = encoder.finish(header::AA, 0).unwrap();
        let expected: &[u8] = b"\xc0\x0c\0\x02\0\x01\0\0\0\x3c\0\x06\x03ns1\xc0\x0c\
                                \xc0\x0c\0\x02\0\x01\0\0\0\x3c\0\x06\x03ns2\xc0\x29";
        assert_eq!(body.bytes, expected);
        assert_eq!(body.fixups, [16, 34]);
        assert_eq!(body.counts, [2, 0, 0]);
        assert_eq!(
            body.rotation,
            Rotation::default(),
            "an RRset that pointers refer to is not rotated"
        );
    }

    #[test]
    fn names_with_capitals_point_only_to_the_same_spelling() {
        let base = name("a.b");
        let mut encoder = BodyEncoder::new(&base);
        let targets: [&[u8]; 3] =
            [b"\x01x\x01a\x01b\0", b"\x01Y\x01x\x01a\x01b\0", b"\x01Z\x01a\x01b\0"];
        encoder.rrset(Section::Answer, Owner::Question, rtype::NS, 60, targets);
        let expected: &[u8] = b"\xc0\x0c\0\x02\0\x01\0\0\0\x3c\0\x04\x01x\xc0\x0c\
                                \xc0\x0c\0\x02\0\x01\0\0\0\x3c\0\x09\x01Y\x01x\x01a\x01b\0\
                                \xc0\x0c\0\x02\0\x01\0\0\0\x3c\0\x04\x01Z\xc0\x35";
        assert_eq!(encoder.finish(0, 0).unwrap().bytes, expected);
    }

    #[test]
    fn addresses_rotate() {
        let base = name("example.com");
        let mut encoder = BodyEncoder::new(&base);
        encoder.rrset(Section::Answer, Owner::Question, rtype::A, 60, [[1, 2, 3, 4], [5, 6, 7, 8]]);
        assert_eq!(
            encoder.finish(0, 0).unwrap().rotation,
            Rotation { start: 0, count: 2, size: 16 }
        );
    }

    #[test]
    fn names_beyond_pointer_range_are_uncompressed() {
        let base = name("example.com");
        let mut encoder = BodyEncoder::new(&base);
        let text = [255; 200];
        for _ in 0..90 {
            encoder.record(Section::Answer, Owner::Question, rtype::TXT, 1, &text);
        }
        for _ in 0..2 {
            encoder.record(
                Section::Additional,
                Owner::Name(&name("a.other")),
                rtype::TXT,
                1,
                &text,
            );
        }
        let body = encoder.finish(0, 0).unwrap();
        let written = body.bytes.windows(9).filter(|w| *w == b"\x01a\x05other\0").count();
        assert_eq!((written, body.fixups.len()), (2, 0));
    }

    #[test]
    fn oversized_body_is_rejected() {
        let base = name("example.com");
        let mut encoder = BodyEncoder::new(&base);
        for _ in 0..400 {
            encoder.record(Section::Answer, Owner::Question, rtype::TXT, 1, &[9; 200]);
        }
        assert_eq!(encoder.finish(0, 0), None);
    }
}
