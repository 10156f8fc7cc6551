//! TLS configuration and peer authentication.
//!
//! `config` builds the client and server settings from a certificate, and `node_tls` holds a node's current settings.
//! After a handshake, `peer` identifies the other end, or `handshake_errors` explains the failure.

pub(crate) mod certificate_files;
pub(crate) mod config;
pub(crate) mod handshake_errors;
pub(crate) mod node_tls;
pub(crate) mod peer;

#[cfg(test)]
mod reload_tests;
