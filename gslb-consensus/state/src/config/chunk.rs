//! A piece of a large object in the log, identified by its hash.

use gslb_model::digest::sha256;
use serde::de::Visitor;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::sync::Arc;

/// The identifier of a chunk: the SHA-256 hash of its bytes.
pub type ChunkName = [u8; 32];

/// The bytes of a chunk, shared between clones.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ChunkBytes(pub Arc<[u8]>);

impl ChunkBytes {
    pub fn name(&self) -> ChunkName {
        sha256(&self.0)
    }

    pub fn as_slice(&self) -> &[u8] {
        &self.0
    }
}

impl From<&[u8]> for ChunkBytes {
    fn from(bytes: &[u8]) -> Self {
        Self(bytes.into())
    }
}

impl fmt::Debug for ChunkBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "chunk of {} bytes", self.0.len())
    }
}

impl Serialize for ChunkBytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for ChunkBytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_bytes(BytesVisitor)
    }
}

/// A serde visitor that reads the bytes as one slice instead of one by one.
struct BytesVisitor;

impl Visitor<'_> for BytesVisitor {
    type Value = ChunkBytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("bytes")
    }

    fn visit_bytes<E>(self, bytes: &[u8]) -> Result<ChunkBytes, E> {
        Ok(bytes.into())
    }
}
