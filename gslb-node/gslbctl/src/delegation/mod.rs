//! The `gslbctl zone check-delegation` command, which compares the parent's delegation, the zone's configuration and
//! the nodes' answers.
//!
//! ```text
//! parent: find the parent's servers --> get NS, glue, DS --\
//! nodes:  NS and SOA from every name server and node -------+--> evaluate (pure) --> findings --> report
//! zone:   its apex NS, as the nodes have them -------------/
//! ```

mod check;
mod evidence;
mod findings;
mod judge;
mod served;
mod signatures;

pub(crate) use check::CheckDelegation;
pub(crate) use check::{dns_addresses, examine, is_local, server_address};
pub(crate) use findings::{Check, Finding, Findings, Level, Obstacle, table};
pub(crate) use served::Served;
