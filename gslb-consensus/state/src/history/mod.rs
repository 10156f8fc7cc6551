//! The recently applied configurations, so that each can be undone.
//!
//! ```text
//!  PutConfig --> AppliedConfig: when, who, why, and Back: what leads to the configuration before
//!
//!  configuration of now --newest Back--> the one before --Back--> ... --> the one before the oldest kept
//!
//!  Revert (undo, apply --from-revision) --> the PutConfig that it comes to --> applied as ever
//! ```
//!
//! Rights, drills, safety rules and the audit trail judge what a [`Revert`] comes to, as if somebody had sent
//! that file. Nothing is kept below generation 13: members of the version before would not have it.
//!
//! A change of a weight, an override, a rule, a schedule or a user is undone by an [`Inverse`]: the command that
//! puts back what was there.

mod applied;
mod back;
mod inverse;
mod revert;

#[cfg(test)]
mod tests;

pub use applied::{AppliedConfig, AppliedConfigs};
pub(crate) use back::ReverseDelta;
pub use inverse::{Inverse, Inverses};
pub use revert::{Past, Revert};
