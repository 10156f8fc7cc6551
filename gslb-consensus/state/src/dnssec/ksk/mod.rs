//! Rollovers of the key that a zone's DS record refers to (KSK).
//!
//! `start_rollover` or `change_algorithm` begins a `rollover`. The leader advances it with `step_rollover` as cached
//! records expire, and `confirm_ds` records that the parent zone has switched to the new DS record. `plan_rollovers`
//! sets the interval of automatic rollovers.

pub(super) mod abandon_rollover;
pub(super) mod change_algorithm;
pub(super) mod confirm_ds;
pub(super) mod plan_rollovers;
pub mod rollover;
pub(super) mod start_rollover;
pub(super) mod step_rollover;
