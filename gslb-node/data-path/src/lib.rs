//! From the agreed state to the answer of a query.
//!
//! ```text
//! state --[steer: which region a client is led to]--> compile --> Published
//! packet --[wire]--> answer: name, class of the client, row, copy of a prepared body --> packet
//! demand: what is asked for, and where it would go after a change
//! ```
//!
//! All of it is pure: no clock, socket, file, thread or random source. Each module uses those to its left only:
//! `wire < steer < compile < demand < answer`.

pub mod answer;
pub mod compile;
pub mod demand;
pub mod protobuf;
pub mod steer;
pub mod wire;

#[cfg(test)]
mod tests;
