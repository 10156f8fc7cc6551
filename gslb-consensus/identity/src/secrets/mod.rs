//! Secrets other than TLS keys.
//!
//! `zone_key` generates DNSSEC keys, and `cluster_key` seals secrets before they enter the replicated state. `token`
//! generates bearer tokens, of which the cluster stores only a hash.

pub(crate) mod cluster_key;
pub mod token;
pub(crate) mod zone_key;
