//! The steps that every request passes before its handler.
//!
//! ```text
//! listener (TLS) -> removed -> authenticate: certificate or token, limits -> repeats -> handler
//! ```

pub(crate) mod authenticate;
pub(crate) mod limits;
pub(crate) mod listener;
pub(crate) mod removed;
pub(crate) mod repeats;
pub(crate) mod token;
