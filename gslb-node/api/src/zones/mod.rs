//! JSON types for zones, dynamic records, zone transfers and DNSSEC.
//!
//! A node builds these replies from the replicated state. The requests that modify zones are in `changes`.

mod dnssec;
mod list;
mod records;
mod secondaries;

pub use dnssec::*;
pub use list::*;
pub use records::*;
pub use secondaries::*;
