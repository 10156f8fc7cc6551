//! Automatic rollbacks: `apply --rollback-after` is undone at a deadline unless an operator confirms the change.
//!
//! ```text
//!  PutConfig with Rollback::After --> PendingRollback --+-- ConfirmConfig ---------------> the change stays
//!                                                       +-- Revert with Rollback::Now ---> previous configuration
//!                                                           (by the leader at the deadline, or by `undo`)
//! ```
//!
//! The deadline is replicated and counts in cluster time, so every leader can carry out the rollback. The rollback is a
//! log entry of its own, because members prepare a large configuration in the background before they apply it.

mod confirm;
mod pending;
mod revert;

#[cfg(test)]
mod tests;

pub use confirm::ConfirmConfig;
pub use pending::{PendingRollback, Rollback};
