//! Sends DNS queries to other servers.
//!
//! [`transport`] exchanges one message over UDP or TCP. [`ask`] adds timeouts, a retry and the fallback to TCP.
//! [`parent`] uses these queries to look up a zone's delegation and DS records.

pub mod ask;
mod error;
pub mod parent;
pub mod transport;

pub use error::{QueryError, QueryErrorKind};
