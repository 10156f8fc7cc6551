//! Proposing changes to the Raft log, and linearizable reads of the state.

pub(in crate::raft) mod distribute;
pub(in crate::raft) mod large_config;
pub(in crate::raft) mod majority_guard;
mod prepare;
pub(in crate::raft) mod propose;
pub(in crate::raft) mod reads;

#[cfg(test)]
pub(in crate::raft) mod large_config_tests;
#[cfg(test)]
pub(in crate::raft) mod propose_tests;
