//! The latency table, which is made from the RTTs that load balancers report.
//!
//! ```text
//! routes -> rtt: samples on each node -> leader: estimates a table, runs a trial -> Raft
//!        -> builds: each node builds the pending table -> node report -> leader: activates it
//! ```

pub(crate) mod builds;
pub(crate) mod leader;
pub(crate) mod routes;
pub(crate) mod rtt;
