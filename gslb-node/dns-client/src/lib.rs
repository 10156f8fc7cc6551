//! Sends DNS queries to other servers.
//!
//! [`transport`] exchanges one message over UDP or TCP. [`exchange`] adds timeouts, a retry and TCP fallback.
//! [`parent`] uses these queries to look up a zone's delegation and DS records.

mod error;
pub mod exchange;
pub mod parent;
pub mod transport;

pub use error::{QueryError, QueryErrorKind};
