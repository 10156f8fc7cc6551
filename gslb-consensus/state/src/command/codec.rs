//! The encoding of commands, and the error for unknown ones.

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt;

/// Error for data that this version cannot decode. The node must stop applying entries and report the error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownFormat {
    pub message: String,
}

impl fmt::Display for UnknownFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; this node must be upgraded before it can follow", self.message)
    }
}

impl std::error::Error for UnknownFormat {}

impl UnknownFormat {
    /// Builds the error for an unknown command kind.
    pub(super) fn of_kind(kind: u16) -> Self {
        Self { message: format!("a log entry holds a command of kind {kind}") }
    }
}

/// Appends the postcard encoding of `value` to `bytes`. Panics if postcard cannot serialize the value.
pub(crate) fn append<T: Serialize>(value: &T, bytes: Vec<u8>) -> Vec<u8> {
    #[expect(
        clippy::expect_used,
        reason = "postcard fails only on types without a length, which the model has not"
    )]
    postcard::to_io(value, bytes).expect("every part of the model has a serial form")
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
pub(super) fn with_command<T: DeserializeOwned>(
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
