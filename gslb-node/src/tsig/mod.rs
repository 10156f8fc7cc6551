//! TSIG keys (RFC 8945), which authenticate DNS updates, zone transfers and NOTIFY messages. Their secrets are
//! encrypted with the cluster key in the replicated state, and the API lists the keys without their secrets.
//!
//! ```text
//! secret -> keys: encrypted with the cluster key -> replicated state -> keys: a signer -> zones
//!                                                                   `-> routes: the keys without their secrets
//! ```

pub(crate) mod keys;
pub(crate) mod routes;
