//! Requests that run drills and set safety rules.
//!
//! Each file validates the fields of a request and converts them into a command for the replicated state.

pub(super) mod drill;
pub(super) mod rule;
pub(super) mod schedule;
pub(super) mod stop_drill;
