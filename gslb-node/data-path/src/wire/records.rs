//! Reads the records of a DNS message sequentially (RFC 1035 4.1).

use super::header::LENGTH;
use super::name;
use gslb_model::digest::hex;
use gslb_model::zone::parse_rdata;
use gslb_model::{DnsName, RecordRef};

/// A sequential reader for a DNS message. Each method returns `None` if the message is malformed.
#[derive(Debug)]
pub struct Reader<'m> {
    message: &'m [u8],
    at: usize,
    /// The header's counts of questions, answer records, authority records and additional records.
    pub counts: [u16; 4],
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    pub name: DnsName,
    pub rtype: u16,
    pub class: u16,
}

#[derive(Clone, Debug)]
pub struct Record<'m> {
    pub name: DnsName,
    pub rtype: u16,
    pub class: u16,
    pub ttl: u32,
    /// The message, truncated at the end of this record.
    message: &'m [u8],
    data_at: usize,
}

impl<'m> Reader<'m> {
    pub fn new(message: &'m [u8]) -> Option<Self> {
        let (counts, _) = message.get(4..LENGTH)?.as_chunks::<2>();
        let counts: [[u8; 2]; 4] = counts.try_into().ok()?;
        Some(Self { message, at: LENGTH, counts: counts.map(u16::from_be_bytes) })
    }

    pub fn question(&mut self) -> Option<Question> {
        let name = DnsName::from_wire(&name::uncompressed(self.message, self.at)?).ok()?;
        self.at += name::encoded_length(self.message.get(self.at..)?)?;
        Some(Question { name, rtype: self.number()?, class: self.number()? })
    }

    pub fn record(&mut self) -> Option<Record<'m>> {
        let Question { name, rtype, class } = self.question()?;
        let (high, low, length) = (self.number()?, self.number()?, self.number()?);
        let (ttl, data_at) = (u32::from(high) << 16 | u32::from(low), self.at);
        self.at += usize::from(length);
        Some(Record { name, rtype, class, ttl, message: self.message.get(..self.at)?, data_at })
    }

    /// Returns the offset of the next question or record.
    pub fn position(&self) -> usize {
        self.at
    }

    fn number(&mut self) -> Option<u16> {
        let number = self.message.get(self.at..)?.first_chunk()?;
        self.at += 2;
        Some(u16::from_be_bytes(*number))
    }
}

impl Record<'_> {
    pub fn is_empty(&self) -> bool {
        self.data_at == self.message.len()
    }

    /// Returns the validated RDATA, with its names decompressed, as if read from a zone file.
    pub fn data(&self) -> Result<Vec<u8>, String> {
        let data = self.uncompressed().ok_or("its data is cut short")?;
        parse_rdata(self.rtype, &format!("\\# {} {}", data.len(), hex(&data)))
    }

    fn uncompressed(&self) -> Option<Vec<u8>> {
        let skip_string =
            |at: usize, _| Some(at + 1 + usize::from(*self.message.get(self.data_at + at)?));
        // For types whose RDATA may contain compressed names, find the offset of the first name and the number of names
        // (RFC 3597 4).
        let (before, names) = match self.rtype {
            2..=5 | 7..=9 | 12 | 39 => (0, 1),
            6 | 14 | 17 => (0, 2),
            15 | 18 | 21 | 36 => (2, 1),
            26 => (2, 2),
            33 => (6, 1),
            35 => ((0..3).try_fold(4, skip_string)?, 1),
            _ => (0, 0),
        };
        let mut at = self.data_at + before;
        let mut data = self.message.get(self.data_at..at)?.to_vec();
        for _ in 0..names {
            data.extend(name::uncompressed(self.message, at)?);
            at += name::encoded_length(self.message.get(at..)?)?;
        }
        data.extend(self.message.get(at..)?);
        Some(data)
    }
}

/// Returns whether a type is a query type or a meta type, and so cannot be zone data (RFC 6895 3.1).
pub fn is_meta_type(rtype: u16) -> bool {
    matches!(rtype, 0 | 41 | 128..=255)
}

/// Builds a message with one question of class IN. `flags` is the first flags byte of the header.
pub fn request(id: u16, flags: u8, name: &DnsName, rtype: u16) -> Vec<u8> {
    let head = [&id.to_be_bytes()[..], &[flags, 0, 0, 1, 0, 0, 0, 0, 0, 0]].concat();
    [&head, name.wire(), &rtype.to_be_bytes(), &super::code::class::IN.to_be_bytes()].concat()
}

/// Appends a record of class IN. Its owner may be uncompressed or end in a compression pointer.
pub fn put(message: &mut Vec<u8>, record: RecordRef<'_>) {
    message.extend(record.owner);
    message.extend(record.rtype.to_be_bytes());
    message.extend(super::code::class::IN.to_be_bytes());
    message.extend(record.ttl.to_be_bytes());
    // RDATA has at most 65,535 bytes, so the cast is lossless.
    message.extend((record.rdata.len() as u16).to_be_bytes());
    message.extend(record.rdata);
}
