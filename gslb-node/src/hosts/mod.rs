//! Resolves the host names of endpoints to addresses.
//!
//! ```text
//! resolver --(per TTL)--> result on each node --(polled by the leader)--> committed addresses --> answers, probes
//! ```
//!
//! A DNS query never waits for a lookup. A wrong or missing answer from one node's resolver does not change the
//! addresses.

pub(crate) mod leader;
mod lookup;
mod merge;
pub(crate) mod peers;
mod results;
pub(crate) mod warnings;

pub(crate) use lookup::foreign_names;
pub use lookup::run_lookups;
pub(crate) use merge::merge_lookups;
pub use results::{HostNames, LookupResult};
