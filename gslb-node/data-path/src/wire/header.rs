//! The 12-byte header of a DNS message (RFC 1035 4.1.1).

pub const LENGTH: usize = 12;

/// Bits of the first flag byte: response, authoritative answer, truncated, recursion desired, and the opcode.
pub const QR: u8 = 0x80;
pub const AA: u8 = 0x04;
pub const TC: u8 = 0x02;
pub const RD: u8 = 0x01;
pub const OPCODE: u8 = 0x78;
/// Opcodes, shifted to their position in the first flags byte (RFC 1996 3.2, RFC 2136 1.3).
pub const NOTIFY: u8 = 4 << 3;
pub const UPDATE: u8 = 5 << 3;

/// The header fields of a query that affect the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// The first flag byte: QR, opcode, AA, TC, RD.
    pub flags: u8,
    /// The four section counts, from questions in the highest 16 bits to additional records in the lowest.
    counts: u64,
}

/// The section counts of a message with one question and no records.
const ONE_QUESTION: u64 = 1 << 48;
/// The section counts of a message with one additional record and nothing else.
const ONE_ADDITIONAL: u64 = 1;

impl Header {
    /// Parses the header, or returns `None` if the message is too short.
    #[inline]
    pub fn read(message: &[u8]) -> Option<Self> {
        let bytes: &[u8; LENGTH] = message.first_chunk()?;
        let [_, _, flags, _, counts @ ..] = *bytes;
        Some(Self { flags, counts: u64::from_be_bytes(counts) })
    }

    /// Returns whether this is a standard query (RFC 1035 4.1.1) with one question and at most one additional record.
    #[inline]
    pub fn is_plain(self) -> bool {
        self.flags & (QR | OPCODE) == 0 && self.counts & !1 == ONE_QUESTION
    }

    /// Returns whether this is a standard query with no question and one additional record, as used to request a cookie
    /// (RFC 7873 5.4).
    pub fn is_cookie_only(self) -> bool {
        self.flags & (QR | OPCODE) == 0 && self.counts == ONE_ADDITIONAL
    }

    /// Returns whether a standard query has an additional record.
    #[inline]
    pub fn has_additional(self) -> bool {
        self.counts & 1 != 0
    }
}

/// Overwrites the flags and section counts of a query with those of its response. The message ID is unchanged.
///
/// The opcode and RD are kept. RA, Z, AD and CD are cleared (RFC 4035 3.1.6).
#[inline]
pub fn write_answer(message: &mut [u8], flags: u8, rcode: u16, counts: [u16; 4]) {
    let Some(bytes) = message.first_chunk_mut::<LENGTH>() else { return };
    let [_, _, high, low, rest @ ..] = bytes;
    *high = QR | (*high & (OPCODE | RD)) | flags;
    *low = (rcode & 0x0f) as u8;
    let all = counts.into_iter().fold(0, |all, count| all << 16 | u64::from(count));
    *rest = all.to_be_bytes();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_keeps_id_opcode_and_rd() {
        let mut message = [0xab, 0xcd, 0x81 | 0x28, 0xff, 0, 1, 9, 9, 9, 9, 9, 9];
        write_answer(&mut message, AA, 5, [1, 2, 3, 4]);
        assert_eq!(message, [0xab, 0xcd, 0x80 | 0x28 | 0x04 | 0x01, 5, 0, 1, 0, 2, 0, 3, 0, 4]);
    }

    #[test]
    fn short_header_is_rejected() {
        assert_eq!(Header::read(&[0; 11]), None);
        assert!(Header::read(&[0; 12]).is_some());
    }
}
