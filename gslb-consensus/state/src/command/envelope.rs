//! The log entry that wraps a command with its sender, timestamp and sequence number.

use crate::formats::{UnknownFormat, extensible};
use crate::{Caller, Proposal};
use serde::{Deserialize, Serialize};

/// The entry format that is followed by the extensible encoding of the envelope.
const EXTENSIBLE: u8 = 3;

/// A command with its sender, the leader's timestamp and a unique sequence number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// The sender's session ID. A retry uses the same ID, so that the command is not applied twice.
    pub client: u128,
    /// Sequence number that increases with each command of a sender.
    pub seq: u64,
    pub actor: String,
    /// The caller's authentication method and source address. `None` for log entries of format 1, which do not record
    /// them.
    pub caller: Option<Caller>,
    /// The leader's clock, in ms since 1970. The largest value seen becomes the cluster time.
    pub stamp_ms: u64,
    pub proposal: Proposal,
}

impl Envelope {
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![EXTENSIBLE];
        extensible::append(self, &mut bytes);
        bytes
    }

    /// Decodes an entry of any format.
    ///
    /// # Errors
    /// Fails if the format, the command or a field is unknown, or if the bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, UnknownFormat> {
        let Some(mut body) = bytes.strip_prefix(&[EXTENSIBLE]) else {
            return Self::decode_released(bytes);
        };
        let reason = match extensible::take(&mut body) {
            Ok(envelope) if body.is_empty() => return Ok(envelope),
            Ok(_) => format!("it has {} bytes too many", body.len()),
            Err(error) => error.message,
        };
        Err(UnknownFormat { message: format!("a log entry cannot be read: {reason}") })
    }
}
