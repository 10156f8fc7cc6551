//! The binary formats of snapshots, log entries and feed objects.
//!
//! ```text
//! live types --+-- released: frozen layouts, by position -- old snapshots and entries, checksums, undo records
//!              `-- extensible: with optional fields -------- snapshot (tagged sections), log entries, feed frames
//! ```
//!
//! To add a field to any stored struct, append it with `#[serde(with = "optional")]`. While the field has its default
//! value, the bytes of both encodings stay the same. Any other value needs the extensible encoding, so set it only if
//! the cluster has the field's `Feature`. Readers reject unknown fields, so no node applies only part of a change.
//! Outside the state and the log, write any type that may contain such a field with [`encode_message`].

pub(crate) mod extensible;
pub mod optional;
pub(crate) mod released;

mod snapshot;

#[cfg(test)]
mod tests;

pub(crate) use snapshot::check_generation;

use released::codec::WriteError;
use serde::{Deserialize, Serialize};

/// Error for data that this version cannot decode. The node must stop applying entries and report the error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}; this node must be upgraded before it can follow")]
pub struct UnknownFormat {
    pub message: String,
}

impl UnknownFormat {
    /// Builds the error for an unknown command kind.
    pub(crate) fn of_kind(kind: u16) -> Self {
        Self { message: format!("a log entry holds a command of kind {kind}") }
    }
}

/// Precedes the extensible encoding where a released layout has no version. It is not a valid number, so it starts no
/// released value, and older versions reject it.
const ESCAPE: [u8; 10] = [0xff; 10];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    Released,
    Extensible,
}

impl Encoding {
    /// Returns the encoding that the writer chose, and the bytes of the value.
    pub fn detect(bytes: &[u8]) -> (Self, &[u8]) {
        bytes.strip_prefix(&ESCAPE).map_or((Self::Released, bytes), |rest| (Self::Extensible, rest))
    }

    /// Decodes one value from the start of `bytes`, and advances `bytes` past it.
    pub(crate) fn take<'de, T: Deserialize<'de>>(
        self,
        bytes: &mut &'de [u8],
    ) -> Result<T, UnknownFormat> {
        match self {
            Self::Released => released::take(bytes),
            Self::Extensible => extensible::take(bytes),
        }
    }
}

/// Encodes a value in the oldest encoding that can hold it. The result does not depend on the cluster's generation, so
/// checksums and stored copies stay valid across an upgrade. `released` writes the released layout.
pub(crate) fn oldest<T: Serialize>(
    value: &T,
    released: impl FnOnce(&T, &mut Vec<u8>) -> Result<(), WriteError>,
) -> Vec<u8> {
    let mut bytes = Vec::new();
    if released(value, &mut bytes).is_err() {
        bytes = ESCAPE.to_vec();
        extensible::append(value, &mut bytes);
    }
    bytes
}

/// Encodes a message or file that released versions read with postcard. Its bytes stay the same until an optional field
/// is set, which postcard cannot write.
pub fn encode_message<T: Serialize>(value: &T) -> Vec<u8> {
    oldest(value, released::codec::write)
}

/// Decodes the result of [`encode_message`].
pub fn decode_message<'de, T: Deserialize<'de>>(bytes: &'de [u8]) -> Result<T, UnknownFormat> {
    let (encoding, mut bytes) = Encoding::detect(bytes);
    encoding.take(&mut bytes)
}
