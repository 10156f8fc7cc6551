//! Self-service joining of nodes: invites and the CA key that signs node certificates.
//!
//! A node redeems an invite with its public key and receives an ID. Until the invite expires, a retry with the same key
//! returns the same ID.
//!
//! ```text
//!  PutInvite --> waits ---- SpendInvite (key) --> spent: the node has its ID
//!                  |                                |  the same key again: the same ID
//!                  +---- the invite has expired ----+--> gone
//! ```
//!
//! The state holds only the SHA-256 hash of an invite's secret, and the signing key is encrypted. Reading the state, a
//! backup or the log is therefore not enough to join.

mod grant_certificate;
mod invites;
mod put_invite;
mod remove_invite;
mod seal_issuer;
mod spend_invite;

#[cfg(test)]
mod tests;

pub use grant_certificate::GrantCertificate;
pub use invites::{Granted, Invite, Joining, SealedIssuer, Spent};
pub use put_invite::PutInvite;
pub use remove_invite::RemoveInvite;
pub use seal_issuer::SealIssuer;
pub use spend_invite::SpendInvite;
