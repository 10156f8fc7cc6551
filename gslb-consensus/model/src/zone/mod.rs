//! Zones and their static records (RFC 1035).
//!
//! [`mod@read`] parses zone files, and [`mod@write`] writes them in a canonical form. `rdata` defines the record types,
//! `check` validates zones, and [`Records`] describes the memory layout.

pub mod read;
pub mod write;

pub(super) mod check;
pub(super) mod naptr;

mod builder;
mod declared;
mod digests;
mod expected;
mod letter_case;
mod primaries;
mod rdata;
mod records;
mod targets;

pub use builder::{PackError, RecordsBuilder};
pub use check::hidden_records;
pub use declared::{Soa, Zone, is_newer};
pub use digests::digest_error;
pub use expected::rdata_matches;
pub use letter_case::{is_same_rdata, lowercase_names};
pub use primaries::Primaries;
pub use rdata::{parse_rdata, type_mnemonic, type_number};
pub use records::Records;
