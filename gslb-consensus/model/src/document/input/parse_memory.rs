//! Estimates the memory needed to parse a document. The parser cannot be interrupted, so the estimate is checked before
//! parsing.

/// Estimated parser memory per byte of input. The parser allocates its token vector in proportion to the length of the
/// text, and copies each string that contains escapes.
const PER_BYTE: u64 = 8;
/// Memory per table, in bytes. Each table allocates at least one B-tree node.
const PER_TABLE: u64 = 1_200;
const PER_VALUE: u64 = 250;
const PER_SPACE: u64 = 70;

/// Returns an estimate of the peak memory for a TOML or JSON text, in bytes.
pub(super) fn estimate(text: &str) -> u64 {
    let (mut bytes, mut rest) = (text.len() as u64 * PER_BYTE, text.as_bytes());
    let mut previous = b'\n';
    while let [byte, after @ ..] = rest {
        bytes += match byte {
            b'[' if previous == b'[' => PER_VALUE,
            b'{' | b'[' | b'.' => PER_TABLE,
            b'=' | b':' | b',' => PER_VALUE,
            b'\n' | b' ' | b'\t' if previous != *byte || *byte == b'\n' => PER_SPACE,
            _ => 0,
        };
        previous = *byte;
        rest = match rest {
            [b'"', b'"', b'"', inside @ ..] => after_end(inside, b"\"\"\""),
            [b'\'', b'\'', b'\'', inside @ ..] => after_end(inside, b"'''"),
            [b'"' | b'\'', ..] => after_end(after, &[*byte]),
            [b'#', ..] => after_end(after, b"\n"),
            _ => after,
        };
    }
    bytes
}

/// Skips a string or a comment. Only strings in triple quotes go beyond the end of their line.
fn after_end<'t>(mut rest: &'t [u8], end: &[u8]) -> &'t [u8] {
    loop {
        rest = match rest {
            [] => return rest,
            [b'\n', ..] if end.len() == 1 => return rest,
            [b'\\', _, after @ ..] if end.first() == Some(&b'"') => after,
            [first, after @ ..] if Some(first) != end.first() => after,
            [_, after @ ..] => match rest.strip_prefix(end) {
                Some(after_end) => return after_end,
                None => after,
            },
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn punctuation_counts_only_outside_of_strings_and_comments() {
        let structure = |text: &str| estimate(text) - text.len() as u64 * PER_BYTE;
        for text in ["a=\"{,\\\"=\"", "a='{,\\'", "a='''{\n,'.'''", "a=\"\"\"\n{\"\"\"", "a=1#{,"] {
            assert_eq!(structure(text), PER_VALUE, "{text}");
        }
        assert_eq!(structure("a={}"), PER_VALUE + PER_TABLE);
    }
}
