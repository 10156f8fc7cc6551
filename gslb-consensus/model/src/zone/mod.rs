//! Zones and their static records (RFC 1035).
//!
//! [`mod@read`] parses zone files, and [`mod@write`] writes them in a canonical form. `rdata` defines the record types,
//! `check` validates zones, and [`Records`] describes the memory layout.

pub mod read;
pub mod write;

pub(super) mod check;

mod builder;
mod declared;
mod digests;
mod expected;
mod primaries;
mod rdata;
mod records;
mod targets;

pub use builder::{PackError, RecordsBuilder};
pub use declared::{Soa, Zone, is_newer};
pub use digests::fault_of_digest;
pub use expected::is_meant;
pub use primaries::Primaries;
pub use rdata::{data_of, type_number, type_word};
pub use records::Records;
