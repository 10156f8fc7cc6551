//! The DNS data path: compiles the committed state into a serving set, and answers queries from it.
//!
//! ```text
//! state --[steer: which region a client is led to]--> compile --> Published
//! packet --[wire]--> answer: name, class of the client, row, copy of a prepared body --> packet
//! demand: what is asked for, and where it would go after a change
//! ```
//!
//! The whole crate is pure: it uses no clock, socket, file, thread or random source. Each module may use only the
//! modules to its left in `wire < steer < compile < demand < answer`.

pub mod answer;
pub mod compile;
pub mod demand;
pub mod protobuf;
pub mod steer;
pub mod wire;

#[cfg(test)]
mod tests;
