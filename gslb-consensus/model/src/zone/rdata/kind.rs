//! The kinds of RDATA fields, each with a parser and a formatter.

use crate::dns::name::NameError;
use crate::dns::wire_name;
use crate::encoding::Encoding;
use crate::zone::read::Word;

/// A kind of RDATA field. Most record types are a short sequence of such fields.
pub(in crate::zone) struct Kind {
    /// Parses the field from the next words and appends its wire format.
    pub(super) read: fn(&mut Input<'_, '_>, &mut Vec<u8>) -> Result<(), Flaw>,
    /// Consumes the field from the RDATA and appends its text, which parses back to the same bytes.
    pub(super) write: fn(&mut &[u8], &mut String) -> Result<(), NoText>,
}

/// The input for parsing RDATA: the words that follow the record type.
pub(in crate::zone) struct Input<'a, 't> {
    pub(in crate::zone) words: &'a [Word<'t>],
    /// The origin for relative names, in wire format.
    pub(in crate::zone) origin: &'a [u8],
    pub(in crate::zone) encoding: Encoding,
}

#[derive(Debug, PartialEq, Eq)]
pub(in crate::zone) enum Flaw {
    Missing,
    Wrong(String),
}

/// The reason why RDATA cannot be written in its type's presentation format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::zone) enum NoText {
    /// The bytes are not valid for the record type.
    Malformed,
    /// The bytes are valid, but no text in the type's format would parse back to them.
    Unusual,
}

impl<'a, 't> Input<'a, 't> {
    pub(super) fn word(&mut self) -> Result<&'a Word<'t>, Flaw> {
        let (first, rest) = self.words.split_first().ok_or(Flaw::Missing)?;
        self.words = rest;
        Ok(first)
    }

    pub(super) fn rest(&mut self) -> &'a [Word<'t>] {
        std::mem::take(&mut self.words)
    }

    /// Parses the next word as a domain name and appends its wire format.
    pub(super) fn name(&mut self, out: &mut Vec<u8>) -> Result<(), Flaw> {
        let word = self.word()?;
        name(word, self.origin, self.encoding, out)
            .map_err(|error| Flaw::Wrong(format!("{word}: {error}")))
    }
}

/// Parses a word as a domain name and appends it in lower case, so that equal zones have equal bytes. `@` means the
/// origin.
pub(in crate::zone) fn name(
    word: &Word<'_>,
    origin: &[u8],
    encoding: Encoding,
    out: &mut Vec<u8>,
) -> Result<(), NameError> {
    if word.raw == b"@" {
        out.extend_from_slice(origin);
        return Ok(());
    }
    wire_name::read_below(&encoding.letters(word.raw), origin, out)
}

pub(super) fn wrong(word: &Word<'_>, what: &str) -> Flaw {
    Flaw::Wrong(format!("{word} {what}"))
}

pub(super) fn take<'r>(rdata: &mut &'r [u8], length: usize) -> Result<&'r [u8], NoText> {
    let (taken, rest) = rdata.split_at_checked(length).ok_or(NoText::Malformed)?;
    *rdata = rest;
    Ok(taken)
}

pub(super) fn take_array<const N: usize>(rdata: &mut &[u8]) -> Result<[u8; N], NoText> {
    let (taken, rest) = rdata.split_first_chunk::<N>().ok_or(NoText::Malformed)?;
    *rdata = rest;
    Ok(*taken)
}
