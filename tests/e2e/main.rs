//! Real programs, from the command line to the answer.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, reason = "tests")]

use gslb_tests::traffic;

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
mod steering;
mod updates;
