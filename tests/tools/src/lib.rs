//! Code that `cargo verify` shares with the tests.
//!
//! ```text
//! tree       the files of the project
//! programs   builds gslb-node and gslbctl once, finds the other programs
//! old        the same programs of released versions
//! ```

#![allow(clippy::expect_used, reason = "test code: what it does not expect ends the test")]

pub mod old;
pub mod programs;
pub mod tree;
