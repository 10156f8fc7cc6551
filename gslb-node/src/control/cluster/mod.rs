//! The routes for the membership of the cluster: nodes, invites and users.
//!
//! ```text
//! joining: invite -> token -> POST /join -> certificate;  nodes: list, add, remove;  access: users, tokens
//! ```

pub(crate) mod access;
pub(crate) mod joining;
pub(crate) mod nodes;
pub(crate) mod upgrade;
