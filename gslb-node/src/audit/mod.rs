//! The audit trail of this node.
//!
//! ```text
//! committed state -> trail files -> routes: list and verify records, send them to other nodes
//! other nodes -> repair: fills gaps --^
//! ```

pub(crate) mod repair;
pub(crate) mod routes;
