//! Overrides for every endpoint that has an address, or an address within a prefix.
//!
//! ```text
//! AddressRange --> matching endpoints --> OverrideAddresses --> one override for each endpoint
//! ```
//!
//! The result is ordinary endpoint overrides, so answers, observers and backups need no knowledge of address ranges.
//! Each override records its `AddressSelection`, by which a check finds the endpoints that a later file adds to it.

mod command;
mod range;
mod selection;
#[cfg(test)]
mod tests;

pub use command::{AddressAction, OverrideAddresses, SavedOverride};
pub use range::{AddressMatch, AddressRange};
pub use selection::AddressSelection;
