//! The `gslbctl compare` command, which checks that the current name servers and the cluster give the same answers.
//!
//! Each name and type is queried on both the old servers and the cluster, from simulated client subnets. If the answers
//! vary, a statistical test decides whether a difference is real or due to chance.
//!
//! ```text
//! questions: names and types --\                  /--> servers: rate limit, retry on timeout ----> old, new
//!                               +--> judge: query+                                                   |
//! clients: ECS subnets --------/       |          \<-- outcome: the normalized answer <--------------'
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
