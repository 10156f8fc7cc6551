//! End-to-end tests that run the real binaries, from the command line to the DNS answer.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, reason = "tests")]

use gslb_tests::traffic;

mod ageing;
mod anycast;
mod cli;
mod cluster;
mod config;
mod deploy;
mod dns;
mod dnssec;
mod docs;
mod failures;
mod health;
mod import;
mod released;
mod rfc;
mod signer;
mod steering;
mod updates;
