//! Resolves the host names of endpoints to addresses.
//!
//! ```text
//! resolver --(per TTL)--> result on each node --(polled by the leader)--> committed addresses --> answers, probes
//! ```
//!
//! A DNS query never waits for a lookup. A wrong or missing answer from one node's resolver does not change the
//! addresses.

mod agree;
mod found;
pub(crate) mod leader;
mod lookup;
pub(crate) mod peers;
pub(crate) mod warnings;

pub(crate) use agree::merge_lookups;
pub use found::{HostNames, LookupResult};
pub(crate) use lookup::foreign_names;
pub use lookup::run_lookups;
