//! Takeovers, in which the surviving members of a cluster continue without the lost majority, and the return of the
//! lost nodes.
//!
//! ```text
//! State::taken_over --> a second side, with a longer lineage; the other members are lost; key rollovers pause
//!
//! a node meets the other side: judge --> Rejoin ------------------------------------> Rejoin: serials and keys
//!                                   '--> Conflict: NoteConflict --> ChooseSide --> GiveWay: save the changes
//!                                                                                     '--> Rejoin: also removals
//! ```
//!
//! A side is a set of nodes with the same [`Lineage`]. They share one Raft log. `changes` and `revocations` record
//! what a later comparison of two sides needs, because the audit records in the state do not reach back far enough.

mod changes;
mod choose_side;
mod conflict;
mod handover;
mod lineage;
mod node_ids;
mod record;
mod rejoin;
mod revocations;
mod start;
mod verdict;

pub use changes::{ChangeRecord, DiscardedChanges, RecentChanges};
pub use choose_side::{Choice, ChooseSide};
pub use conflict::{Conflict, ConflictReason, NoteConflict};
pub use handover::Handover;
pub use lineage::{Lineage, TakeoverId};
pub use record::{Author, Takeover, Takeovers};
pub use rejoin::Rejoin;
pub use revocations::Revocations;
pub use start::TakeoverRequest;
pub use verdict::{Side, Verdict};

#[cfg(test)]
mod tests;
