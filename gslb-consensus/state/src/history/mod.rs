//! The history of recent changes, which allows each to be undone.
//!
//! ```text
//!  PutConfig --> AppliedConfig: time, actor, reason, and an UndoRecord with the reverse delta
//!
//!  current configuration --UndoRecord--> previous --UndoRecord--> ... --> predecessor of the oldest entry
//!
//!  Revert (undo, apply --from-revision) --> the resulting PutConfig --> applied as usual
//! ```
//!
//! Authorization, drills, safety rules and the audit trail treat the result of a [`Revert`] as if it had been sent as a
//! file. No changes are recorded before format generation 13, because older members do not record them.
//!
//! A change of a weight, an override, a rule, a schedule or a user is undone by an [`Inverse`], which is the command
//! that restores the previous value. `rollback` undoes a configuration that was not confirmed in time.
//!
//! [`RecentChanges`] finds the changes after which answers got worse. It only reads the state.

mod applied;
mod dropped;
mod inverse;
mod recent;
mod reverse_delta;
mod revert;
mod rollback;
mod summary;
mod suspects;

#[cfg(test)]
mod suspect_tests;
#[cfg(test)]
mod tests;

pub use applied::{AppliedConfig, AppliedConfigs, AppliedExport};
pub use inverse::{Inverse, Inverses};
pub use recent::RecentChanges;
pub(crate) use reverse_delta::ReverseDelta;
pub use revert::{Revert, RevertTarget};
pub use rollback::{ConfirmConfig, PendingRollback, Rollback};
pub use suspects::{Suspect, Symptom};
