//! The cluster's role as a secondary for other DNS servers.
//!
//! ```text
//! notify, at any member --+
//! timers of the SOA ------+-> leader -> refresh: survey of all serials, then IXFR or AXFR of the highest -> received
//!                             `-> commit: judge the harm -> Raft: served or held
//! ```
//!
//! `client` sends each request over a `connection` from one of the node's `sources`. `hidden` reports the names that a
//! transferred zone hides, and `export` returns the zone as a file.

mod client;
mod commit;
mod connection;
pub(crate) mod export;
mod harm;
pub(crate) mod hidden;
pub(crate) mod leader;
pub(crate) mod notify;
mod received;
mod refresh;
pub(crate) mod sources;
mod survey;

#[cfg(test)]
mod harm_tests;
#[cfg(test)]
mod refresh_tests;
