//! Read-only commands that show the cluster's state: status, names, health, events, explanations, queries and the audit
//! trail.

pub(crate) mod audit;
mod audit_retention;
mod audit_verify;
mod endpoints;
pub(crate) mod events;
pub(crate) mod explain;
pub(crate) mod health;
pub(crate) mod names;
mod period;
pub(crate) mod queries;
pub(crate) mod region_loss;
pub(crate) mod report;
pub(crate) mod status;
pub(crate) mod status_check;
pub(crate) mod status_tables;
mod transitions;
mod watch;
