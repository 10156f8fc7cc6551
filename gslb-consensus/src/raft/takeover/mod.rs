//! Takeovers: a member without a quorum starts a new Raft log, and every other member moves to that log once it is safe.
//!
//! ```text
//!  take_over, choose_side --> coordinator: survey, freeze the survivors, fetch the newest log --+
//!                                                                                               +--> switch
//!  exchange: poll absent nodes --> standing: judge their side --> rejoin: pause, judge again ---+
//!                                       |
//!                                       +--> conflict, until an admin chooses a side
//! ```
//!
//! Each takeover starts a `branch`, which is a Raft log of its own. Nodes refuse Raft messages from other branches. The
//! coordinator is the only voter of the new branch at first, so the takeover consists of one atomic file write. The
//! survivors and the lost nodes then download the branch's state, and the leader adds them like new nodes.
//!
//! A node leaves its branch only while Raft is paused (`pause`), after it has checked its final log including the
//! uncommitted entries (`tail`). It never returns to a branch that it has left, so it breaks no promise to a leader.

mod branch;
mod choice;
mod coordinator;
pub(in crate::raft) mod exchange;
mod methods;
mod pause;
pub(in crate::raft) mod rejoin;
mod reports;
pub(in crate::raft) mod routes;
mod standing;
mod switch;
mod tail;

#[cfg(test)]
mod tests;

pub(crate) use branch::{BRANCH_HEADER, Branch};
pub use reports::{
    ChoicePlan, SideConflict, Survivor, TakeoverError, TakeoverPlan, TakeoverStatus,
};
pub(in crate::raft) use tail::{advance, apply_all};

/// The takeover state of one member. None of it is stored.
#[derive(Default)]
pub(crate) struct TakeoverPart {
    pause: pause::Pause,
    sightings: standing::Sightings,
    replayed: tail::ReplayCache,
    /// Set once this node has stopped Raft because it was removed.
    removal: std::sync::OnceLock<rejoin::Removal>,
}
