//! The cluster's certificate authority (CA).
//!
//! `authority` creates the CA and signs certificates, which `issued` writes to files. `issuing_key` lets the nodes
//! sign the certificates of joining nodes. `rotation` replaces the CA while both the old and the new one are trusted.

pub(crate) mod authority;
pub(crate) mod issued;
pub(crate) mod issuing_key;
mod reissue;
mod rotation;
pub(crate) mod validity;

#[cfg(test)]
mod issuing_tests;
