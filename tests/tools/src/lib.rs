//! Code that `cargo verify` shares with the tests.
//!
//! ```text
//! tree       paths of the project's files
//! programs   builds gslb-node and gslbctl once, finds the other programs
//! random     seeded random numbers
//! old        the binaries of released versions
//! ```

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::indexing_slicing,
    reason = "test code: a panic on unexpected input fails the test"
)]

pub mod old;
pub mod programs;
pub mod random;
pub mod tree;
