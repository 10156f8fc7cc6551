//! Resolves the host names of endpoints to addresses.
//!
//! ```text
//! resolver --(A and AAAA, each per TTL)--> results --> report --(leader: merge, decision)--> committed addresses
//!                                                         `--(any node)--> findings in `status`
//! new configuration --(its new names, looked up on every node)--> addresses, committed with the configuration
//! ```
//!
//! A DNS query never waits for a lookup. A wrong or missing answer from one node's resolver does not change the
//! addresses.

pub(crate) mod alias_targets;
mod decision;
mod findings;
pub(crate) mod leader;
mod lookup;
mod merge;
#[cfg(test)]
mod merge_tests;
mod new_names;
pub(crate) mod own_names;
pub(crate) mod peers;
mod report;
mod resolver;
mod results;
pub(crate) mod warnings;

pub(crate) use findings::findings;
pub(crate) use leader::OwnLookups;
pub use lookup::run_lookups;
pub(crate) use new_names::{LOOKUP_TIMEOUT, Lookups, resolve_new};
pub use report::LookupResult;
pub(crate) use report::Reports;
pub use results::HostNames;
