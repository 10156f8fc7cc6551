//! The steps that every request passes before its handler. They check whether this node was removed from the cluster,
//! authenticate and rate-limit the caller, and recognise repeated requests.
//!
//! ```text
//! listener (TLS) -> removed -> authenticate: certificate or token, limits -> repeats -> handler
//! ```

pub(crate) mod authenticate;
pub(crate) mod contract;
pub(crate) mod limits;
pub(crate) mod listener;
pub(crate) mod removed;
pub(crate) mod repeats;
pub(crate) mod token;
