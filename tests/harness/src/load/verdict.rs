//! Checks a response against the expected kind of answer.

use super::question;

/// The kind of answer that all queries of a scenario must get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expected {
    /// NOERROR with at least one answer record.
    Records,
    /// NXDOMAIN with no answer record.
    NoSuchName,
    /// NOERROR with one A record, which is one of these addresses.
    OneOf(&'static [[u8; 4]]),
}

impl Expected {
    /// Returns whether a message is an authoritative, untruncated response of the expected kind. The caller checks the
    /// question separately.
    pub fn matches(self, message: &[u8]) -> bool {
        let Some(&[high, low, _, _, an_high, an_low]) = message.get(2..8) else { return false };
        // The QR and AA bits must be set, and the TC bit clear.
        let whole = high & 0b1000_0110 == 0b1000_0100;
        let records = u16::from_be_bytes([an_high, an_low]);
        whole
            && match self {
                Self::Records => low & 15 == 0 && records > 0,
                Self::NoSuchName => low & 15 == 3 && records == 0,
                Self::OneOf(all) => {
                    low & 15 == 0
                        && records == 1
                        && address(message).is_some_and(|a| all.contains(&a))
                }
            }
    }
}

/// Returns the address in the first answer record, if it is an A record for the name in the question.
fn address(message: &[u8]) -> Option<[u8; 4]> {
    let record = message.get(question::end(message)?..)?;
    let (head, data) = record.split_first_chunk::<12>()?;
    // Check the compressed owner name (RFC 1035 section 4.1.4), type, class and RDLENGTH. Ignore the TTL.
    let is_a = head.starts_with(&[0xc0, 12, 0, 1, 0, 1]) && head.ends_with(&[0, 4]);
    data.first_chunk().copied().filter(|_| is_a)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matching_checks_flags_and_record_count() {
        let message = |high: u8, low: u8, records: u8| [0, 1, high, low, 0, 1, 0, records];
        for (high, low, records, has_records, no_name) in [
            (0x84, 0, 1, true, false),
            (0x85, 0x80, 4, true, false),
            (0x84, 3, 0, false, true),
            (0x84, 0, 0, false, false),
            (0x84, 3, 1, false, false),
            (0x84, 2, 0, false, false),
            (0x86, 0, 1, false, false),
            (0x80, 0, 1, false, false),
            (0x04, 0, 1, false, false),
        ] {
            let message = message(high, low, records);
            assert_eq!(Expected::Records.matches(&message), has_records, "{message:?}");
            assert_eq!(Expected::NoSuchName.matches(&message), no_name, "{message:?}");
        }
        assert!(!Expected::Records.matches(&[0, 1, 0x84]));
    }

    #[test]
    fn one_of_matches_only_listed_addresses() {
        let answer = |kind: u8, address: [u8; 4]| {
            let head = [0, 1, 0x84, 0, 0, 1, 0, 1, 0, 0, 0, 0, 1, b'a', 0, 0, 1, 0, 1];
            let record = [0xc0, 12, 0, kind, 0, 1, 0, 0, 0, 30, 0, 4];
            [&head[..], &record, &address].concat()
        };
        let expected = Expected::OneOf(&[[192, 0, 2, 1], [192, 0, 2, 2]]);
        assert!(expected.matches(&answer(1, [192, 0, 2, 2])));
        assert!(!expected.matches(&answer(1, [192, 0, 2, 3])));
        assert!(!expected.matches(&answer(16, [192, 0, 2, 2])));
        let whole = answer(1, [192, 0, 2, 2]);
        assert!(!expected.matches(&whole[..whole.len() - 1]));
        let mut servfail = whole;
        servfail[3] = 2;
        assert!(!expected.matches(&servfail));
    }
}
