//! DNSSEC tests.
//!
//! Nodes sign a zone, and third-party validators check the answers during failovers and key rollovers. `signed_zone`
//! has the shared zone and resolver.

mod key_rollovers;
pub(crate) mod signed_zone;
mod restore;
mod signing;
mod takeover;
mod validators;
