//! The messages of the feed, and their bytes.
//!
//! ```text
//! length u32 (little endian) | Frame, as postcard writes it
//! ```

use super::difference::FRAME_BYTES;
use super::object::{Key, Object};
use super::sum::Sum;
use crate::Revision;
use gslb_model::EndpointId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Longest frame: the largest zone with room to spare.
pub(super) const FRAME_MAX: usize = 256 << 20;

/// Only the last object of a frame reaches beyond this.
const HEAD_BYTES: usize = 2 * FRAME_BYTES;
/// The first bytes of a [`Frame::Objects`] that removes nothing.
const PUT_PREFIX: [u8; 2] = [2, 0];
/// The first byte of an [`Object::Pool`].
const POOL_TAG: u8 = 3;

/// A message of the feed. The order is part of the format: add at the end only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Frame {
    Hello(Hello),
    /// Objects follow: what changed since a revision, or all of them.
    Begin {
        /// The revision that they lead on from; none: they are all that there is.
        from: Option<Revision>,
    },
    /// Objects that are no more, and objects as they are now.
    Objects {
        gone: Vec<Key>,
        put: Vec<Object>,
    },
    /// The objects are complete; they lead to this.
    Commit(Mark),
    /// Each second.
    Beat(Beat),
    /// Which place data the sender decides by, with every change of it.
    Places(Places),
    /// What the sender's own probes say of endpoints, up or down, as far as it answers by that: it cannot agree on it
    /// with the others. With every change. Since version 5 of the feed.
    Probes(BTreeMap<EndpointId, bool>),
}

/// Who feeds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    pub cluster_uuid: String,
    pub version: String,
}

/// Where the sender is, each second.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Beat {
    pub mark: Mark,
    /// How long ago it knew of a quorum, ms; none: not since it started.
    pub quorum_age_ms: Option<u64>,
    /// The nodes that the feed went through, a member first, the sender last.
    pub path: Vec<Station>,
}

/// A node that the feed went through.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Station {
    pub id: u64,
    pub name: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Places {
    pub edition: String,
    pub label: String,
    /// Its files, in their order; none: the built-in table.
    pub files: Vec<PlaceFile>,
}

/// One file of place data, named by its content.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PlaceFile {
    /// SHA-256 of its content.
    pub sha256: [u8; 32],
    pub bytes: u64,
    pub name: String,
}

impl Frame {
    /// Its bytes, behind those that are there already.
    pub fn append(&self, bytes: &mut Vec<u8>) {
        let at = bytes.len();
        bytes.extend_from_slice(&[0; 4]);
        // Only a value without a length of its own could fail, and there is none.
        let body = postcard::to_stdvec(self).unwrap_or_default();
        bytes.extend_from_slice(&body);
        let length = u32::try_from(body.len()).unwrap_or(u32::MAX);
        if let Some(head) = bytes.get_mut(at..at + 4) {
            head.copy_from_slice(&length.to_le_bytes());
        }
    }

    /// The bytes of several, one behind the other.
    pub fn encode_all(frames: &[Self]) -> Vec<u8> {
        let mut bytes = Vec::new();
        frames.iter().for_each(|frame| frame.append(&mut bytes));
        bytes
    }
}

/// Cuts a stream of bytes into frames.
#[derive(Debug, Default)]
pub struct Frames {
    bytes: Vec<u8>,
    /// Bytes at the front that were read already.
    read: usize,
    skips_large: bool,
    /// The bytes of a skipped object that have not arrived yet.
    to_discard: usize,
}

impl Frames {
    /// Returns a cutter that discards very large objects as they arrive, except for pools.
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

    /// The next frame, once all of it is there.
    ///
    /// # Errors
    /// It is longer than any frame is, or nothing of this version.
    pub fn cut(&mut self) -> Result<Option<Frame>, String> {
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
        let frame = match postcard::take_from_bytes(body) {
            Ok((frame, [])) => frame,
            Ok(_) => return Err("a frame has extra bytes".to_owned()),
            Err(error) => return Err(format!("cannot read a frame: {error}")),
        };
        self.read += 4 + length;
        Ok(Some(frame))
    }
}

/// Decodes the objects before the last one from the head of a frame. Returns `None` if the whole frame is needed.
fn all_but_last(head: &[u8]) -> Option<Vec<Object>> {
    let (count, mut rest) =
        postcard::take_from_bytes::<u32>(head.strip_prefix(&PUT_PREFIX)?).ok()?;
    let mut put = Vec::new();
    for _ in 1..count {
        let (object, behind) = postcard::take_from_bytes::<Object>(rest).ok()?;
        put.push(object);
        rest = behind;
    }
    (*rest.first()? != POOL_TAG).then_some(put)
}

/// Where a serving state stands: its revision, and a hash of all that it holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    pub revision: Revision,
    /// Log index at which the configuration last changed.
    pub config_index: u64,
    pub time_ms: u64,
    pub sum: Sum,
}
