//! Rollovers of the key-signing key (KSK), which is the key that a zone's DS record refers to.
//!
//! The commands in `start_rollover` and `change_algorithm` begin a rollover, and the module `rollover` defines its
//! stages. The leader advances the rollover with `step_rollover` as cached records expire. `confirm_ds` records that
//! the parent zone has switched to the new DS record. `plan_rollovers` sets the interval of automatic rollovers.

pub(super) mod abandon_rollover;
pub(super) mod change_algorithm;
pub(super) mod confirm_ds;
pub(super) mod plan_rollovers;
pub mod rollover;
pub(super) mod start_rollover;
pub(super) mod step_rollover;
