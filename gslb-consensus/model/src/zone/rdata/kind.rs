//! The kinds of RDATA fields, each with a parser and a formatter.

use crate::dns::name::NameError;
use crate::dns::wire_name;
use crate::encoding::Encoding;
use crate::zone::read::Word;

/// A kind of RDATA field. Most record types are a short sequence of such fields.
pub(in crate::zone) struct Kind {
    /// Parses the field from the next words and appends its wire format.
    pub(super) read: fn(&mut Input<'_, '_>, &mut Vec<u8>) -> Result<(), FieldError>,
    /// Consumes the field from the RDATA and appends its text, which parses back to the same bytes.
    pub(super) write: fn(&mut &[u8], &mut String) -> Result<(), FormatError>,
}

/// The input for parsing RDATA: the words that follow the record type.
pub(in crate::zone) struct Input<'a, 't> {
    pub(in crate::zone) words: &'a [Word<'t>],
    /// The origin for relative names, in wire format.
    pub(in crate::zone) origin: &'a [u8],
    /// The encoding of the letters in names.
    pub(in crate::zone) encoding: &'static Encoding,
}

#[derive(Debug, PartialEq, Eq)]
pub(in crate::zone) enum FieldError {
    Missing,
    Invalid(String),
}

/// The reason why RDATA cannot be written in its type's presentation format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::zone) enum FormatError {
    /// The bytes are not valid for the record type.
    Malformed,
    /// The bytes are valid, but no text in the type's format would parse back to them.
    Unrepresentable,
}

impl<'a, 't> Input<'a, 't> {
    pub(super) fn word(&mut self) -> Result<&'a Word<'t>, FieldError> {
        let (first, rest) = self.words.split_first().ok_or(FieldError::Missing)?;
        self.words = rest;
        Ok(first)
    }

    pub(super) fn rest(&mut self) -> &'a [Word<'t>] {
        std::mem::take(&mut self.words)
    }

    /// Parses the next word as a domain name and appends its wire format.
    pub(super) fn name(&mut self, out: &mut Vec<u8>) -> Result<(), FieldError> {
        let word = self.word()?;
        name(word, self.origin, self.encoding, out)
            .map_err(|error| FieldError::Invalid(format!("{word}: {error}")))
    }
}

/// Parses a word as a domain name and appends it in its own letter case. `@` means the origin.
pub(in crate::zone) fn name(
    word: &Word<'_>,
    origin: &[u8],
    encoding: &'static Encoding,
    out: &mut Vec<u8>,
) -> Result<(), NameError> {
    if word.raw == b"@" {
        out.extend_from_slice(origin);
        return Ok(());
    }
    let (text, _) = encoding.decode_without_bom_handling(word.raw);
    wire_name::read_relative(text.as_bytes(), origin, out)
}

pub(super) fn invalid(word: &Word<'_>, message: &str) -> FieldError {
    FieldError::Invalid(format!("{word} {message}"))
}

pub(super) fn take<'r>(rdata: &mut &'r [u8], length: usize) -> Result<&'r [u8], FormatError> {
    let (taken, rest) = rdata.split_at_checked(length).ok_or(FormatError::Malformed)?;
    *rdata = rest;
    Ok(taken)
}

pub(super) fn take_array<const N: usize>(rdata: &mut &[u8]) -> Result<[u8; N], FormatError> {
    let (taken, rest) = rdata.split_first_chunk::<N>().ok_or(FormatError::Malformed)?;
    *rdata = rest;
    Ok(*taken)
}
