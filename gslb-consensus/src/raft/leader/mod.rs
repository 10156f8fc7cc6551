//! The leader's duties: membership, leadership transfer, cluster time and format upgrades.

pub(in crate::raft) mod autopilot;
pub(in crate::raft) mod clock_check;
pub(in crate::raft) mod cluster_time;
pub(in crate::raft) mod format_upgrade;
pub(in crate::raft) mod membership;
pub(in crate::raft) mod membership_steps;
pub(in crate::raft) mod stalled_log;
pub(in crate::raft) mod tasks;
pub(in crate::raft) mod transfer;
pub(in crate::raft) mod transfer_target;
pub(in crate::raft) mod wall_clock;
pub(in crate::raft) mod witness;

#[cfg(test)]
pub(in crate::raft) mod transfer_tests;
