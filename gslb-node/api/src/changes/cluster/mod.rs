//! Requests that change nodes, their roles and anycast sites.
//!
//! Each file validates the fields of a request and converts them into a command for the replicated state.

pub(super) mod autopilot;
pub(super) mod invite;
pub(super) mod min_sites;
pub(super) mod node;
pub(super) mod node_role;
pub(super) mod site_route;
pub(super) mod webhook;
