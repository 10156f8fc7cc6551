//! TSIG keys (RFC 8945), which authenticate DNS updates, zone transfers and NOTIFY messages.
//!
//! ```text
//! secret -> keys: encrypted with the cluster key -> replicated state -> keys: a signer -> zones
//!                                                                   `-> routes: the keys without their secrets
//! ```

pub(crate) mod keys;
pub(crate) mod routes;
