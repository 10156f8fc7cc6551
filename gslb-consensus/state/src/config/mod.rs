//! Replaces the configuration, whole or in chunks, and computes differences between configurations.

pub(crate) mod changed_objects;
pub(crate) mod changes;
pub(crate) mod chunk;
pub(crate) mod delta;
pub(crate) mod staging;

mod chunker;
mod details;
mod difference;
mod prepared;
mod put_config;
mod put_staged;
pub(crate) mod serials;
mod stage_chunk;

#[cfg(test)]
mod staging_tests;

pub(crate) use changed_objects::ChangedObject;
pub use chunk::{ChunkBytes, ChunkName};
pub use chunker::Chunker;
pub use details::ApplyDetails;
pub use prepared::{PreparedConfig, Replacement};
pub use put_config::PutConfig;
pub use put_staged::PutStaged;
pub use stage_chunk::StageChunk;
pub use staging::{ChunkedConfig, Staged};
