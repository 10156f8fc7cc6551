//! Reads and writes the parts of released layouts with postcard.

use crate::UnknownFormat;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::convert::Infallible;

/// The reason why a value has no released layout. Appending to a vector never fails.
pub(crate) type WriteError = postcard::SerializerError<Infallible, Infallible>;

/// Appends the postcard encoding of `value` to `bytes`. Panics if the value has an optional field that is set.
pub(crate) fn append<T: Serialize>(value: &T, bytes: Vec<u8>) -> Vec<u8> {
    #[expect(
        clippy::expect_used,
        reason = "postcard fails only on types without a length, which the model has not"
    )]
    postcard::serialize_with_flavor(value, bytes)
        .expect("every part of the model has a serial form")
}

/// Appends the postcard encoding of `value` to `bytes`. Fails if the value has an optional field that is set.
pub(crate) fn write<T: Serialize>(value: &T, bytes: &mut Vec<u8>) -> Result<(), WriteError> {
    postcard::serialize_with_flavor(value, bytes)
}

/// Decodes a command body, refusing trailing bytes.
pub(crate) fn from_bytes<T: DeserializeOwned>(kind: u16, body: &[u8]) -> Result<T, UnknownFormat> {
    let (value, rest) = postcard::take_from_bytes(body).map_err(|error| UnknownFormat {
        message: format!("a command of kind {kind} cannot be read: {error}"),
    })?;
    if rest.is_empty() {
        Ok(value)
    } else {
        Err(UnknownFormat {
            message: format!("a command of kind {kind} has {} bytes too many", rest.len()),
        })
    }
}

/// Decodes a value that is followed by a command. Returns the value, the command's kind and its body.
pub(crate) fn with_command<T: DeserializeOwned>(
    body: &[u8],
) -> Result<(T, u16, &[u8]), UnknownFormat> {
    let bad =
        |problem: String| UnknownFormat { message: format!("a command around another {problem}") };
    let (value, rest) =
        postcard::take_from_bytes(body).map_err(|error| bad(format!("cannot be read: {error}")))?;
    let (kind, rest) = rest.split_first_chunk::<2>().ok_or_else(|| bad("ends early".to_owned()))?;
    Ok((value, u16::from_le_bytes(*kind), rest))
}

#[cfg(test)]
pub(crate) fn is_known_kind(kind: u16) -> bool {
    let read = crate::Proposal::read(kind, &[]);
    read.err() != Some(UnknownFormat::of_kind(kind))
}
