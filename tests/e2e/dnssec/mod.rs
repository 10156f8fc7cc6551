//! DNSSEC tests.
//!
//! Nodes sign a zone, and third-party validators check the answers during failovers and key rollovers. `signed_zone`
//! has the shared zone and resolver.

mod key_rollovers;
mod restore;
pub(crate) mod signed_zone;
mod signing;
mod takeover;
mod validators;
