//! The feed for observers, which carries the part of the replicated state that DNS answers depend on.
//!
//! ```text
//! State (a member's) --[Difference]--> Objects, Commit --[Frame]--> FrameDecoder ------> Assembly
//!                                                                                          |
//!   Serving: the state without users, tokens, votes, audit, sessions; its Sum  <-----------+
//! ```
//!
//! An **object** is one input to DNS answers, such as a zone, a region, a weight or an endpoint's health. The **sum**
//! is an incremental checksum over all objects, so both ends can compare whole states at a cost proportional to the
//! change. A **full** transfer contains all objects, and a **delta** only the changed objects. Every second, a
//! **heartbeat** reports the sender's revision, its checksum and the time since its last confirmed quorum. A checksum
//! mismatch or a missed change triggers a full transfer.
//!
//! This module uses no clock, socket or file, so the same frames always produce the same state.

mod assembly;
mod changed_fields;
mod difference;
mod effects;
mod frame;
mod object;
mod serving;
mod sum;
mod version;

pub use assembly::{Assembly, FeedError, FeedEvent};
pub use difference::Difference;
pub use frame::{
    FeedHeartbeat, FeedHop, Frame, FrameDecoder, GeoIpEdition, GeoIpFileInfo, Hello, Mark,
};
pub use object::{Key, Object};
pub use serving::Serving;
pub use sum::Sum;
pub use version::{VERSIONS, Versions};

#[cfg(test)]
mod tests;
