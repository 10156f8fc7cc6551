//! The cluster's role as a secondary for other DNS servers.
//!
//! ```text
//! notify, at any member --+
//! timers of the SOA ------+-> leader -> refresh: SOA, then IXFR or AXFR over a connection -> received
//!                             `-> commit: judge the harm -> Raft: served or held
//! ```

mod commit;
mod connection;
mod harm;
pub(crate) mod leader;
pub(crate) mod notify;
mod received;
mod refresh;

#[cfg(test)]
mod harm_tests;
