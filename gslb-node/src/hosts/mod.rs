//! The addresses behind host names of endpoints.
//!
//! ```text
//! resolver --(by its TTL)--> Found, on each node --(asked by the leader)--> agreed addresses --> answers, probes
//! ```
//!
//! No query ever waits for a lookup. What one resolver says, or fails to say, changes nothing alone.

mod agree;
mod found;
pub(crate) mod leader;
mod lookup;
pub(crate) mod peers;
pub(crate) mod warnings;

pub(crate) use agree::agreed;
pub use found::{Found, HostNames};
pub use lookup::follow;
pub(crate) use lookup::foreign_names;
