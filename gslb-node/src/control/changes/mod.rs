//! What operators change: each request becomes one command, and the reply says what it did.

pub(crate) mod access;
mod already_removed;
pub(crate) mod config;
pub(crate) mod config_diff;
pub(crate) mod drill;
pub(crate) mod drill_schedule;
pub(crate) mod effect;
pub(crate) mod history;
pub(crate) mod make;
pub(crate) mod plan;
mod prior_state;
pub(crate) mod removal;
pub(super) mod routes;
pub(crate) mod safety_rule;
pub(crate) mod shared_addresses;
mod single_records;
pub(crate) mod staying;
pub(crate) mod summaries;
pub(crate) mod taken_back;
pub(crate) mod weights_and_overrides;
