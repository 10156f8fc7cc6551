//! Invariants that must hold under all faults, one per file. The table lists the files by subject. Two more health
//! invariants are in `converge.rs`, and `acknowledged` is checked only at the end of a run.
//!
//! ```text
//! Raft          election_safety  log_matching  leader_completeness  commit_monotonic
//! state         equal_state  observers  cluster_time  committed_health  feed  safety_rules
//! health        lone_probing_node  flap_storm (and two in converge.rs)
//! clients       acknowledged (at the end)
//! ```

mod acknowledged;
mod cluster_time;
mod commit_monotonic;
mod committed_health;
mod election_safety;
mod equal_state;
mod feed;
mod flap_storm;
mod invariant;
mod leader_completeness;
mod log_matching;
mod lone_probing_node;
mod observers;
mod safety_rules;

pub(crate) use invariant::{Invariant, all};
