//! Tests of configuration changes.
//!
//! The tests preview, apply and undo changes, and check that all nodes serve them or that the cluster refuses them.

mod apps;
mod budgets;
mod changes;
mod delegations;
mod mistaken_apply;
mod mistakes;
mod ordinary_mistakes;
mod plans;
mod probe_first;
mod rollback;
mod suspect_changes;
