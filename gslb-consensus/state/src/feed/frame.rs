//! The messages of the observer feed and their encoding.
//!
//! ```text
//! length u32 (little endian) | Frame, in the oldest encoding that can hold it
//! ```

use super::difference::FRAME_BYTES;
use super::object::{Key, Object};
use super::sum::Sum;
use crate::Revision;
use crate::formats::released::codec::write;
use crate::formats::{Encoding, oldest};
use crate::served::LocalChanges;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Maximum frame size in bytes, which is well above the size of the largest zone.
pub(super) const FRAME_MAX: usize = 256 << 20;

/// Number of bytes at the start of a frame that are enough to hold all of its objects except the last.
const HEAD_BYTES: usize = 2 * FRAME_BYTES;
/// The first bytes of a [`Frame::Objects`] that removes nothing.
const PUT_PREFIX: [u8; 2] = [2, 0];
/// The first byte of an [`Object::Pool`].
const POOL_TAG: u8 = 3;

/// A message of the feed. The variant order is part of the wire format, so only append variants.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Frame {
    Hello(Hello),
    /// Starts a transfer of either the changes since a revision or all objects.
    Begin {
        /// The revision that the changes are based on. `None` for a full transfer.
        from: Option<Revision>,
    },
    /// Keys of removed objects, and the new values of added or changed objects.
    Objects {
        gone: Vec<Key>,
        put: Vec<Object>,
    },
    /// Ends a transfer with the resulting revision and checksum.
    Commit(Mark),
    /// A heartbeat, sent every second.
    Beat(FeedHeartbeat),
    /// The GeoIP database that the sender uses. Sent whenever it changes.
    Places(GeoIpEdition),
    /// These two variants reserve their numbers, because the position of a variant is its number.
    Reserved6(NoValue),
    Reserved7(NoValue),
    /// The sender's local changes, on which it bases its answers while it has no quorum. Sent whenever they change.
    Local(Arc<LocalChanges>),
}

/// The content of a frame that can be neither written nor read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NoValue {}

/// The cluster and software version of the sender.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    pub cluster_uuid: String,
    pub version: String,
}

/// A heartbeat with the sender's revision and checksum, sent every second.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedHeartbeat {
    pub mark: Mark,
    /// Time since the sender last knew of a quorum, in ms. `None` if it has seen none since it started.
    pub quorum_age_ms: Option<u64>,
    /// The nodes that relayed the feed, from a cluster member to the sender.
    pub path: Vec<FeedHop>,
}

/// A node that relayed the feed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedHop {
    pub id: u64,
    pub name: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GeoIpEdition {
    pub edition: String,
    pub label: String,
    /// The database files, in order. Empty for the built-in table.
    pub files: Vec<GeoIpFileInfo>,
}

/// A GeoIP database file, identified by its content hash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GeoIpFileInfo {
    /// SHA-256 hash of the file's content.
    pub sha256: [u8; 32],
    pub bytes: u64,
    pub name: String,
}

impl Frame {
    /// Appends the encoded frame to `bytes`.
    pub fn append(&self, bytes: &mut Vec<u8>) {
        let at = bytes.len();
        bytes.extend_from_slice(&[0; 4]);
        let body = oldest(self, write);
        bytes.extend_from_slice(&body);
        let length = u32::try_from(body.len()).unwrap_or(u32::MAX);
        if let Some(head) = bytes.get_mut(at..at + 4) {
            head.copy_from_slice(&length.to_le_bytes());
        }
    }

    /// Encodes several frames into one buffer.
    pub fn encode_all(frames: &[Self]) -> Vec<u8> {
        let mut bytes = Vec::new();
        frames.iter().for_each(|frame| frame.append(&mut bytes));
        bytes
    }
}

/// Splits a byte stream into frames.
#[derive(Debug, Default)]
pub struct FrameDecoder {
    bytes: Vec<u8>,
    /// Number of bytes at the front of the buffer that are already decoded.
    read: usize,
    skips_large: bool,
    /// Number of bytes of a skipped object that have not arrived yet.
    to_discard: usize,
}

impl FrameDecoder {
    /// Returns a decoder that discards very large objects as they arrive, except for pools.
    pub fn skipping_large() -> Self {
        Self { skips_large: true, ..Self::default() }
    }

    pub fn feed(&mut self, bytes: &[u8]) {
        if self.read > 0 {
            self.bytes.drain(..self.read);
            self.read = 0;
            self.bytes.shrink_to(2 * HEAD_BYTES);
        }
        let (discarded, bytes) = bytes.split_at(self.to_discard.min(bytes.len()));
        self.to_discard -= discarded.len();
        self.bytes.extend_from_slice(bytes);
    }

    /// Returns the next frame, or `None` if it has not fully arrived.
    ///
    /// # Errors
    /// Fails if the frame exceeds the size limit or cannot be decoded by this version.
    pub fn next_frame(&mut self) -> Result<Option<Frame>, String> {
        let Some(rest) = self.bytes.get(self.read..) else { return Ok(None) };
        let Some((head, rest)) = rest.split_first_chunk::<4>() else { return Ok(None) };
        let length = u32::from_le_bytes(*head) as usize;
        if length > FRAME_MAX {
            return Err(format!("a frame of {length} bytes exceeds the limit"));
        }
        if self.skips_large
            && length > HEAD_BYTES
            && let Some(put) = rest.get(..HEAD_BYTES).and_then(all_but_last)
        {
            let arrived = rest.len().min(length);
            self.read += 4 + arrived;
            self.to_discard = length - arrived;
            return Ok(Some(Frame::Objects { gone: Vec::new(), put }));
        }
        let Some(body) = rest.get(..length) else { return Ok(None) };
        let (encoding, mut body) = Encoding::detect(body);
        let frame = match encoding.take(&mut body) {
            Ok(frame) if body.is_empty() => frame,
            Ok(_) => return Err("a frame has extra bytes".to_owned()),
            Err(error) => return Err(format!("cannot read a frame: {}", error.message)),
        };
        self.read += 4 + length;
        Ok(Some(frame))
    }
}

/// Decodes all objects of a frame except the last, using only the frame's first bytes. Returns `None` if the last
/// object cannot be skipped, for example because it is a pool.
fn all_but_last(head: &[u8]) -> Option<Vec<Object>> {
    let (encoding, head) = Encoding::detect(head);
    let mut rest = head.strip_prefix(&PUT_PREFIX)?;
    let count: u32 = encoding.take(&mut rest).ok()?;
    let put = (1..count).map(|_| encoding.take(&mut rest).ok()).collect::<Option<_>>()?;
    (*rest.first()? != POOL_TAG).then_some(put)
}

/// The revision of a serving state and the checksum of its content.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    pub revision: Revision,
    /// Log index at which the configuration last changed.
    pub config_index: u64,
    pub time_ms: u64,
    pub sum: Sum,
}
