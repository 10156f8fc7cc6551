//! `gslbctl zone check-delegation`: what the parent says, what the zone says, what the nodes answer.
//!
//! ```text
//! parent: find the parent's servers --> ask NS, glue, DS --\
//! nodes:  NS and SOA from every name server and node -------+--> judge (pure) --> findings --> report
//! zone:   its apex NS, as the nodes have them -------------/
//! ```

mod check;
mod evidence;
mod findings;
mod judge;
mod served;
mod signatures;

pub(crate) use check::CheckDelegation;
pub(crate) use check::{dns_addresses, examine, server_address};
pub(crate) use findings::{Check, Finding, Findings, Level, Obstacle, table};
pub(crate) use served::Served;
