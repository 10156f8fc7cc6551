//! The model test of steering. It runs the state, the compiler and the query engine in simulated time.
//!
//! ```text
//! promises   whole services against the promises of the manual; also plays the files in `examples/`
//! one_pool   the exact shares within one pool
//! shares     the shares that IPv4 and dual-stack clients get, against the weights
//! recorded   logs of each released generation, with the results of `State::apply`
//! states     a replicated state to which tests apply commands
//! wire       queries and responses
//! ```

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, reason = "tests")]

#[cfg(test)]
mod one_pool;
pub mod promises;
#[cfg(test)]
mod recorded;
pub mod shares;
pub mod states;
pub mod wire;
