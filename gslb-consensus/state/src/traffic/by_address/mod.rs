//! Overrides for every endpoint that has an address, or an address within a prefix.
//!
//! ```text
//! AddressRange --> matching endpoints --> OverrideAddresses --> one override for each endpoint
//! ```
//!
//! The result is ordinary endpoint overrides, so answers, observers and backups need no knowledge of address ranges.

mod command;
mod range;
#[cfg(test)]
mod tests;

pub use command::{AddressAction, OverrideAddresses, SavedOverride};
pub use range::{AddressMatch, AddressRange};
