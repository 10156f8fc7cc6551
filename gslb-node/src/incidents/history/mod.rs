//! The history of incidents, answers and endpoints, for up to 400 days.
//!
//! ```text
//! watch --> recorder: differences between states --> flapping --> store --> excerpt --> timeline, report --> routes
//!                                                                   ^          ^
//!                                                    other members -+- fill ---'
//! ```
//!
//! Each member records what it sees, and copies the periods that it has missed from the other members. Unlike the audit
//! trail, the history does not pass through Raft: the records of a lost site would delay its own failover, and a lost
//! quorum would leave no trace.

mod excerpt;
pub(crate) mod fill;
pub(super) mod flapping;
mod reasons;
pub(super) mod record;
pub(crate) mod recorder;
mod report;
pub(crate) mod routes;
mod spans;
mod store;
#[cfg(test)]
mod tests;
mod timeline;

pub(super) use spans::Span;
pub(super) use store::History;

pub(super) const DAY_MS: u64 = 86_400_000;
