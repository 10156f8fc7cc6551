//! Requests that change users, tokens and audit retention.
//!
//! Each file validates the fields of a request and converts them into a command for the replicated state.

pub(super) mod audit_retention;
pub(super) mod provider;
pub(super) mod token;
pub(super) mod user;
