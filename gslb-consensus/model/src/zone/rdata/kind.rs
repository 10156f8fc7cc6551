//! What a field of a record is: how it is read from words and written as text.

use crate::dns::name::NameError;
use crate::dns::wire_name;
use crate::encoding::Encoding;
use crate::zone::read::Word;

/// A kind of field. Most types of records are a few of these in a row.
pub(in crate::zone) struct Kind {
    /// Appends the bytes that the next words mean.
    pub(super) read: fn(&mut Input<'_, '_>, &mut Vec<u8>) -> Result<(), Flaw>,
    /// Takes the field off the RDATA and appends its text, which read again gives the same bytes.
    pub(super) write: fn(&mut &[u8], &mut String) -> Result<(), NoText>,
}

/// The words of a record behind its type.
pub(in crate::zone) struct Input<'a, 't> {
    pub(in crate::zone) words: &'a [Word<'t>],
    /// What relative names lie below: wire form.
    pub(in crate::zone) origin: &'a [u8],
    pub(in crate::zone) encoding: Encoding,
}

#[derive(Debug, PartialEq, Eq)]
pub(in crate::zone) enum Flaw {
    Missing,
    Wrong(String),
}

/// Why RDATA has no text of its type's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::zone) enum NoText {
    /// The bytes are not what the type holds.
    Malformed,
    /// They are, but the text would be read as other bytes.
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

    /// Appends the name that the next word means.
    pub(super) fn name(&mut self, out: &mut Vec<u8>) -> Result<(), Flaw> {
        let word = self.word()?;
        name(word, self.origin, self.encoding, out)
            .map_err(|error| Flaw::Wrong(format!("{word}: {error}")))
    }
}

/// Appends the name that a word means, in lower case, so that equal zones are equal bytes; `@` is the origin.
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
