//! The cluster's role as a secondary for other DNS servers.
//!
//! ```text
//! notify, at any member --+
//! timers of the SOA ------+-> leader -> refresh: SOA, then IXFR or AXFR over a connection -> received -> Raft
//! ```

mod connection;
pub(crate) mod leader;
pub(crate) mod notify;
mod received;
mod refresh;
