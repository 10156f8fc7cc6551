//! Warnings and metrics about the members and observers of the cluster.
//!
//! ```text
//! node reports, Raft status -> alarms: quorum, unreachable, upgrade, self_checks -> status
//!                          `-> observers -> status;  Raft status -> metrics
//! ```

pub(crate) mod alarms;
pub(crate) mod quorum;
mod self_checks;
mod unreachable;
mod upgrade;
