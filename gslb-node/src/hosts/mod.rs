//! Resolves the host names of endpoints to addresses.
//!
//! ```text
//! resolver --(per TTL)--> result on each node --(polled by the leader)--> committed addresses --> answers, probes
//! new configuration --(its new names, looked up on every node)--> addresses, committed with the configuration
//! ```
//!
//! A DNS query never waits for a lookup. A wrong or missing answer from one node's resolver does not change the
//! addresses.

pub(crate) mod leader;
mod lookup;
mod merge;
mod new_names;
pub(crate) mod peers;
mod resolver;
mod results;
pub(crate) mod warnings;

pub use lookup::run_lookups;
pub(crate) use merge::merge_lookups;
pub(crate) use new_names::{LOOKUP_TIMEOUT, Lookups, resolve_new};
pub use results::{HostNames, LookupResult};
