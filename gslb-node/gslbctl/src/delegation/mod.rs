//! The `gslbctl zone check-delegation` command, which compares the parent's delegation, the zone's configuration and
//! the nodes' answers.
//!
//! ```text
//! parent: find the parent's servers --> get NS, glue, DS --\
//! nodes:  NS, SOA, IDs and keys from servers and nodes -----+--> evaluate (pure) --> findings --> report
//! zone:   its apex NS, as the nodes have them -------------/
//! ```

mod check;
mod ds;
mod evidence;
mod findings;
mod identity;
mod judge;
mod served;
mod signatures;
mod steering;

pub(crate) use check::CheckDelegation;
pub(crate) use check::{dns_addresses, examine, is_local, parse_dnskey, server_address};
pub(crate) use findings::{Check, Finding, Findings, Level, Obstacle, table};
pub(crate) use served::Served;
pub(crate) use steering::STEERING_CHECK;
