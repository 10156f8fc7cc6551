//! The `gslbctl compare` command, which checks that the current name servers and the cluster give the same answers.
//!
//! ```text
//! questions: names and types --\                  /--> servers: within the rate, again if lost --> old, new
//!                               +--> judge: asks +                                                   |
//! clients: subnets of places --/       |          \<-- outcome: what a client makes of an answer <---'
//!                                      +--> shares: chance, or a difference? --> report
//! ```

mod clients;
mod command;
mod judge;
mod outcome;
mod questions;
mod report;
mod servers;
mod shares;

pub(crate) use command::Compare;
