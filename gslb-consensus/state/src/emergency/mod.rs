//! Emergency changes: drains, forces, weights and clears that a node accepts without a quorum.
//!
//! ```text
//! proposal --> accept: rights, safety rules, own probes --> EmergencyChange --> stored and passed between nodes
//!                                                              |                       |
//!           committed state + changes --> overlay --> effective state       commit: settled, audited
//!                                            `----------- merge: one verdict ----------'
//! ```
//!
//! The overlay and the commit apply a change with the same function (`merge`), so the answers stay the same when a change
//! is committed. A change leaves the overlay only when the committed state records its ID as settled (`ledger`).

mod accept;
mod acknowledge;
mod change;
mod commit;
mod expiry;
mod ledger;
mod merge;
mod outcome;
mod overlay;

#[cfg(test)]
mod tests;

pub use accept::{Submission, check_emergency_proposal};
pub use acknowledge::AcknowledgeEmergency;
pub use change::{EmergencyChange, EmergencyId, EmergencyTarget, RequestTag};
pub use commit::CommitEmergency;
pub use ledger::{AuditedChange, DroppedChange, Emergencies, SettledChanges, TargetHistory};
pub use outcome::{DropCause, Outcome};
pub use overlay::{EmergencyView, PendingChange};
