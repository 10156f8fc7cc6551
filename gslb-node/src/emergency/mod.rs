//! Emergency changes as operators see them. `gslb-consensus` stores, exchanges and commits these changes.
//!
//! ```text
//! control::changes -> submit: no quorum? -> cluster -> the nodes that serve the change
//! cluster: uncommitted and dropped changes -> lines -> routes, warnings, metrics
//! cluster: unconfirmed changes, secondary servers -> caveats -> replies, warnings
//! ```

pub(crate) mod caveats;
pub(crate) mod lines;
pub(crate) mod routes;
pub(crate) mod submit;
pub(crate) mod warnings;
