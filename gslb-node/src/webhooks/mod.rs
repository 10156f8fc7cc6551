//! Webhooks, which announce incidents and expiries to chat rooms and other programs.
//!
//! ```text
//! members: sightings --> queue --> message --> Raft: outbox --> leader: deliver --> receiver: signed request
//! members without a quorum: quorum --> message -----------------------------------------'
//! ```

pub(crate) mod deliver;
mod disagreement;
pub(crate) mod expiries;
mod message;
pub(crate) mod queue;
pub(crate) mod quorum;
pub(crate) mod receiver;
pub(crate) mod routes;
