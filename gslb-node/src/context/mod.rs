//! The parts of a running node that every feature uses: the cluster, the identity, the served revision and calls to peers.
//!
//! ```text
//! request -> extract, caller -> handler of a feature -> consistency: reads the state -> reply, or error
//!                                                   `-> proposals: changes the state
//! other nodes -> peers: one heartbeat each second -> reports -> activation, budget
//! ```
//!
//! The context holds no state of a feature. A feature keeps its state in its own type, next to an `Arc<Context>`.

pub(crate) mod activation;
pub(crate) mod budget;
pub(crate) mod caller;
pub(crate) mod consistency;
pub(crate) mod error;
pub(crate) mod extract;
mod lenient_json;
pub(crate) mod peers;
pub(crate) mod reports;
pub(crate) mod words;
