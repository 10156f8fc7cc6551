//! Finds the end of a DNS message's question, and computes a fingerprint of the question.

pub const HEADER: usize = 12;

/// Returns the offset of the end of a message's first question, or `None` if the question is truncated or compressed.
pub fn end(message: &[u8]) -> Option<usize> {
    let mut at = HEADER;
    loop {
        let length = usize::from(*message.get(at)?);
        at += 1 + length;
        match length {
            0 => break,
            1..=63 => {}
            _ => return None,
        }
    }
    (at + 4 <= message.len()).then_some(at + 4)
}

/// Returns an FNV-1a hash of a message's question. A response has the same fingerprint as its query.
pub fn fingerprint(message: &[u8]) -> Option<u64> {
    let question = message.get(HEADER..end(message)?)?;
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    Some(question.iter().fold(0xcbf2_9ce4_8422_2325, step))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(question: &[u8]) -> Vec<u8> {
        [&[0; HEADER][..], question].concat()
    }

    #[test]
    fn the_question_ends_after_its_class() {
        let whole = message(b"\x01a\x02bc\x00\x00\x01\x00\x01and more");
        assert_eq!(end(&whole), Some(HEADER + 10));
        assert_eq!(end(&message(b"\x00\x00\x01\x00\x01")), Some(HEADER + 5));
        for bad in [&b"\x01a\x00\x00\x01\x00"[..], b"\x01", b"", b"\xc0\x0c\x00\x01\x00\x01"] {
            assert_eq!(end(&message(bad)), None, "{bad:?}");
        }
        assert_eq!(end(&[]), None);
    }

    #[test]
    fn different_questions_have_different_fingerprints() {
        let fingerprints = [&b"\x01a\x00\x00\x01\x00\x01"[..], b"\x01b\x00\x00\x01\x00\x01"]
            .map(|question| fingerprint(&message(question)));
        assert!(fingerprints[0].is_some() && fingerprints[0] != fingerprints[1]);
        assert_eq!(fingerprint(&message(b"\x01a\x00\x00\x01\x00\x01more")), fingerprints[0]);
    }
}
