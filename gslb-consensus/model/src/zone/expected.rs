//! Compares the RDATA of a record with an expected value given as text.

use super::read::{Lexer, Word};
use super::{is_same_rdata, rdata};
use crate::dns::record::rtype;
use crate::encoding::UTF_8;

/// Returns whether a record's RDATA matches `expected`, which is in zone file format with optional final dots.
///
/// A TXT record also matches its unquoted text, regardless of how it is split into strings.
pub fn rdata_matches(expected: &str, rtype: u16, data: &[u8]) -> bool {
    let parsed = read(expected, rtype);
    if rtype == rtype::TXT {
        let text = joined(data);
        return text == expected.as_bytes() || parsed.is_some_and(|parsed| joined(&parsed) == text);
    }
    // Normalize the RDATA through its text form, so that alternative encodings do not matter.
    let mut canonical = String::new();
    rdata::write(rtype, data, &mut canonical);
    let (_, canonical) = canonical.split_once(' ').unwrap_or_default();
    parsed
        .zip(read(canonical, rtype))
        .is_some_and(|(one, other)| is_same_rdata(rtype, &one, &other))
}

fn read(text: &str, rtype: u16) -> Option<Vec<u8>> {
    let mut words: Vec<Word<'_>> = Vec::new();
    // Indent the text, because a word at the start of a line would be an owner name.
    let text = format!(" {}", text.trim());
    Lexer::new(text.as_bytes()).next(&mut words).ok()?;
    let input = rdata::Input { words: &words, origin: &[0], encoding: UTF_8 };
    let mut data = Vec::new();
    rdata::read(rtype, input, &mut data).ok()?;
    Some(data)
}

fn joined(mut data: &[u8]) -> Vec<u8> {
    let mut text = Vec::new();
    while let Some((length, rest)) = data.split_first() {
        let (string, rest) = rest.split_at_checked(usize::from(*length)).unwrap_or((rest, &[]));
        text.extend_from_slice(string);
        data = rest;
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rdata_matches_equivalent_spellings() {
        let spf = b"\x06v=spf1\x05 -all";
        for (rtype, data, expected, matches) in [
            (16, &spf[..], "v=spf1 -all", true),
            (16, spf, "\"v=spf1 -all\"", true),
            (16, spf, "\"v=spf1\" \" -all\"", true),
            (16, spf, "v=spf1 ~all", false),
            (16, b"\x03a\"b", "a\"b", true),
            (16, b"\x03a\"b", "\"a\\\"b\"", true),
            (1, &[192, 0, 2, 1], "192.0.2.1", true),
            (1, &[192, 0, 2, 1], "192.0.2.2", false),
            (28, &[32, 1, 13, 184, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1], "2001:DB8:0::1", true),
            (5, b"\x03Www\x07example\0", "www.Example", true),
            (5, b"\x03Www\x07example\0", "www.example.", true),
            (15, b"\0\x0a\x04mail\x07example\0", "10 mail.example", true),
            (15, b"\0\x0a\x04mail\x07example\0", "20 mail.example", false),
            (15, b"\0\x0a\x04mail\x07example\0", "mail.example", false),
        ] {
            assert_eq!(rdata_matches(expected, rtype, data), matches, "{expected}");
        }
    }
}
