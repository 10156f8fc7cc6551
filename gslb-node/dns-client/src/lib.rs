//! Sends DNS queries to other servers.
//!
//! [`transport`] exchanges one message over UDP or TCP. [`exchange`] adds timeouts, a retry and TCP fallback.
//! [`parent`] uses these queries to look up a zone's delegation and DS records, and [`keys`] compares DS records
//! with the zone's keys. [`identity`] finds out which node answers at an address. [`stub`] looks up the addresses of
//! host names as the system resolver does.

mod error;
pub mod exchange;
pub mod identity;
pub mod keys;
pub mod parent;
pub mod stub;
pub mod transport;

pub use error::{QueryError, QueryErrorKind, look_up_route, shortage, shortage_towards};
