//! Converts the RDATA of any record type between text and wire format.

use super::kind::{FieldError, FormatError, Input};
use super::types::{Type, by_number, mnemonic_of};
use crate::encoding::UTF_8;
use crate::zone::read::{Lexer, Word};
use data_encoding::{HEXLOWER, HEXUPPER_PERMISSIVE};
use std::fmt::Write as _;

/// Parses the words that follow the record type, and appends the RDATA in wire format.
pub(in crate::zone) fn read(
    rtype: u16,
    mut input: Input<'_, '_>,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    if input.words.first().is_some_and(|word| word.raw == b"\\#" && !word.is_quoted) {
        return read_generic(rtype, &input, out);
    }
    let Some(known) = by_number(rtype) else {
        let type_name = mnemonic_of(rtype);
        return Err(format!(
            "{type_name} records have no text form here: write {type_name} \\# LENGTH HEX"
        ));
    };
    for (name, kind) in known.fields {
        (kind.read)(&mut input, out).map_err(|error| {
            let message = match error {
                FieldError::Missing => format!("{name} is missing"),
                FieldError::Invalid(message) => message,
            };
            format!("{message} ({})", shape(known))
        })?;
    }
    match input.words.first() {
        None => Ok(()),
        Some(word) => {
            let shape = shape(known);
            Err(format!("{word} is one value too many ({shape}); a comment starts with ';'"))
        }
    }
}

/// Returns a record type's syntax for error messages: its mnemonic followed by its field names.
fn shape(record_type: &Type) -> String {
    let names: Vec<&str> = record_type.fields.iter().map(|(name, _)| *name).collect();
    format!("{} {}", record_type.mnemonic, names.join(" "))
}

/// Parses the generic form `\# LENGTH HEX...` (RFC 3597 5), and appends the RDATA.
fn read_generic(rtype: u16, input: &Input<'_, '_>, out: &mut Vec<u8>) -> Result<(), String> {
    let length = input.words.get(1).and_then(|w| std::str::from_utf8(w.raw).ok()?.parse().ok());
    let length: usize = length.ok_or("expected a length after \\#")?;
    let digits = input.words.get(2..).unwrap_or_default();
    let digits: Vec<u8> = digits.iter().flat_map(|word| word.raw).copied().collect();
    let octets = HEXUPPER_PERMISSIVE.decode(&digits);
    let octets = octets.map_err(|_| "expected hexadecimal digits after the length")?;
    if octets.len() != length {
        return Err(format!("the length after \\# is {length} bytes, but {} follow", octets.len()));
    }
    let mut text = String::new();
    match write_fields(rtype, &octets, &mut text) {
        // If the type has its own presentation format, parse the RDATA again from that text. The generic form and the
        // type's own format then produce the same bytes.
        Ok(()) => read_text(rtype, &text, out),
        Err(FormatError::Unrepresentable) => {
            out.extend(octets);
            Ok(())
        }
        Err(FormatError::Malformed) => {
            Err(format!("these bytes are not valid data for a {} record", mnemonic_of(rtype)))
        }
    }
}

/// Parses RDATA in zone file format, with fully qualified names, into wire format.
pub fn parse_rdata(rtype: u16, text: &str) -> Result<Vec<u8>, String> {
    let (mut lexer, mut words, mut data) = (Lexer::new(text.as_bytes()), Vec::new(), Vec::new());
    match lexer.next(&mut words) {
        Ok(Some(_)) => {}
        Ok(None) => return Err("expected the data of a record".to_owned()),
        Err(open) => return Err(format!("a '{}' is not closed", open.mark)),
    }
    read(rtype, Input { words: &words, origin: &[0], encoding: UTF_8 }, &mut data)?;
    match lexer.next(&mut Vec::new()) {
        Ok(None) => Ok(data),
        _ => Err("expected one record on one line".to_owned()),
    }
}

/// Parses RDATA text that this module formatted, and appends the wire format.
fn read_text(rtype: u16, text: &str, out: &mut Vec<u8>) -> Result<(), String> {
    let mut words: Vec<Word<'_>> = Vec::new();
    // The text is a single line without an owner, so lexing cannot fail.
    let _ = Lexer::new(text.as_bytes()).next(&mut words);
    read(rtype, Input { words: &words, origin: &[0], encoding: UTF_8 }, out)
}

/// Appends the RDATA fields in their type's presentation format.
fn write_fields(rtype: u16, rdata: &[u8], text: &mut String) -> Result<(), FormatError> {
    let known = by_number(rtype).ok_or(FormatError::Unrepresentable)?;
    let (mut rest, start) = (rdata, text.len());
    for (_, kind) in known.fields {
        if text.len() > start && !text.ends_with(' ') {
            text.push(' ');
        }
        (kind.write)(&mut rest, text)?;
    }
    text.truncate(text.trim_end_matches(' ').len());
    if rest.is_empty() { Ok(()) } else { Err(FormatError::Malformed) }
}

/// Appends the type and RDATA as text, such as `MX 10 mail.example.com.`. Falls back to the generic form, such as
/// `TYPE731 \# 2 0A0B`.
pub(in crate::zone) fn write(rtype: u16, rdata: &[u8], text: &mut String) {
    let start = text.len();
    text.push_str(&mnemonic_of(rtype));
    text.push(' ');
    if write_fields(rtype, rdata, text).is_err() {
        text.truncate(start);
        write_generic(rtype, rdata, text);
    }
}

/// Appends the type and RDATA in the generic form, which works for every type (RFC 3597 5).
pub(in crate::zone) fn write_generic(rtype: u16, rdata: &[u8], text: &mut String) {
    let _ = write!(text, "TYPE{rtype} \\# {}", rdata.len());
    if !rdata.is_empty() {
        text.push(' ');
    }
    HEXLOWER.encode_append(rdata, text);
}
