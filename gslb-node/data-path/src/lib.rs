//! The DNS data path: compiles the committed state into a serving set, and answers queries from it.
//!
//! ```text
//! state --[steer: chooses the region for each client]--> compile --> Published
//! packet --[wire]--> answer: look up name, client class and row, then copy a pre-encoded body --> packet
//! demand: samples queries and predicts the load per region after a change
//! compare: finds the answers that a change would alter or lose
//! ```
//!
//! The whole crate is pure: it uses no clock, socket, file, thread or random source. The modules are layered in the
//! order `wire`, `steer`, `compile`, `demand`, then `answer` and `compare`. Each module may use only the modules before
//! it.

pub mod answer;
pub mod compare;
pub mod compile;
pub mod demand;
pub mod outlook;
pub mod protobuf;
pub mod steer;
pub mod wire;

#[cfg(test)]
mod tests;
