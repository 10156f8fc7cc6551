//! Text fields in RDATA: the character strings of RFC 1035 3.3, and the variants that newer types use.

use super::kind::{FieldError, FormatError, Kind, invalid, take, take_array};
use crate::dns::wire_name::escaped;
use crate::zone::read::Word;
use std::fmt::Write as _;

/// A character string of at most 255 octets.
pub(super) const STRING: Kind = Kind {
    read: |input, out| string(input.word()?, out),
    write: |rdata, text| {
        let [length] = take_array(rdata)?;
        write_quoted(take(rdata, length.into())?, text);
        Ok(())
    },
};

/// One or more character strings.
pub(super) const STRINGS: Kind = Kind {
    read: |input, out| {
        string(input.word()?, out)?;
        input.rest().iter().try_for_each(|word| string(word, out))
    },
    write: |rdata, text| {
        (STRING.write)(rdata, text)?;
        while !rdata.is_empty() {
            text.push(' ');
            (STRING.write)(rdata, text)?;
        }
        Ok(())
    },
};

/// A string of any length that takes up the rest of the RDATA.
pub(super) const LONG_STRING: Kind = Kind {
    read: |input, out| unescape(input.word()?, out),
    write: |rdata, text| {
        write_quoted(std::mem::take(rdata), text);
        Ok(())
    },
};

/// The alphanumeric property tag of a CAA record (RFC 8659 4.1).
pub(super) const TAG: Kind = Kind {
    read: |input, out| {
        let word = input.word()?;
        let length = u8::try_from(word.raw.len()).unwrap_or_default();
        if length == 0 || !word.raw.iter().all(u8::is_ascii_alphanumeric) {
            return Err(invalid(word, "is not a word of letters and digits"));
        }
        out.push(length);
        out.extend_from_slice(word.raw);
        Ok(())
    },
    write: |rdata, text| {
        let [length] = take_array(rdata)?;
        let tag = take(rdata, length.into())?;
        let plain = std::str::from_utf8(tag).ok();
        let plain = plain.filter(|t| !t.is_empty() && t.bytes().all(|b| b.is_ascii_alphanumeric()));
        text.push_str(plain.ok_or(FormatError::Unrepresentable)?);
        Ok(())
    },
};

/// Appends a word as a length-prefixed character string.
fn string(word: &Word<'_>, out: &mut Vec<u8>) -> Result<(), FieldError> {
    let at = out.len();
    out.push(0);
    unescape(word, out)?;
    let length = out.len() - at - 1;
    let fits = u8::try_from(length).map_err(|_| {
        invalid(word, "has more than 255 octets: split it into several quoted strings")
    })?;
    out.get_mut(at).into_iter().for_each(|head| *head = fits);
    Ok(())
}

/// Decodes the escapes in a word and appends the resulting octets.
pub(super) fn unescape(word: &Word<'_>, out: &mut Vec<u8>) -> Result<(), FieldError> {
    let mut rest = word.raw;
    while let Some(at) = rest.iter().position(|byte| *byte == b'\\') {
        let (plain, tail) = rest.split_at(at);
        out.extend_from_slice(plain);
        let escape = tail.get(1..).and_then(escaped).ok_or_else(|| {
            invalid(
                word,
                "has a backslash that is not followed by a character or by three digits up to 255",
            )
        })?;
        out.push(escape.0);
        rest = escape.1;
    }
    out.extend_from_slice(rest);
    Ok(())
}

/// Writes octets as a quoted string. Printable ASCII and the letters and digits of any language stay readable. Other
/// bytes, which could mislead a reader, become `\DDD`.
pub(super) fn write_quoted(octets: &[u8], text: &mut String) {
    text.push('"');
    write_octets(octets, text);
    text.push('"');
}

/// Writes octets with escapes, for use inside a quoted string. The caller adds the quotes.
pub(super) fn write_octets(octets: &[u8], text: &mut String) {
    for chunk in octets.utf8_chunks() {
        for c in chunk.valid().chars() {
            match c {
                '"' | '\\' => text.extend(['\\', c]),
                ' '..='~' => text.push(c),
                c if !c.is_ascii() && c.is_alphanumeric() => text.push(c),
                c => c.encode_utf8(&mut [0; 4]).bytes().for_each(|byte| decimal(byte, text)),
            }
        }
        chunk.invalid().iter().for_each(|byte| decimal(*byte, text));
    }
}

fn decimal(byte: u8, text: &mut String) {
    let _ = write!(text, "\\{byte:03}");
}
