//! The certificates of this node: loading, renewal, and signing for other nodes.
//!
//! ```text
//! renewal -> issuing, on a member -> identity directory -> files -> report -> warnings, metrics
//! files of [dns.tls] -> dns_over_tls -------------------------^
//! ```

pub(crate) mod dns_over_tls;
pub(crate) mod files;
pub(crate) mod issuing;
pub(crate) mod renewal;
pub(crate) mod warnings;
