//! A node's storage: the Raft log, snapshots, and the handling of low disk space.

pub(in crate::raft) mod barrier;
pub(in crate::raft) mod followed;
pub(in crate::raft) mod from_memory;
pub(in crate::raft) mod log;
pub(in crate::raft) mod log_age;
mod replay;
pub(in crate::raft) mod restore;
pub(in crate::raft) mod snapshots;
pub(in crate::raft) mod space;
pub(in crate::raft) mod space_keeper;
pub(in crate::raft) mod write_latency;

#[cfg(test)]
mod followed_tests;
#[cfg(test)]
pub(in crate::raft) mod restore_tests;
#[cfg(test)]
pub(in crate::raft) mod tests;
