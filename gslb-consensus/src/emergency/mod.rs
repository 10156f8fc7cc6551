//! The emergency changes that a node holds until they are committed. [`gslb_state::emergency`] defines their effect, and
//! `raft::emergency` passes them between nodes.
//!
//! ```text
//! accepted here, or received --> store --> file in the data directory
//!                                  `-----> held changes + committed state --> effective state --> DNS answers
//!                                                                  receipt <-- serving reporter <--'
//! ```

mod file;
mod held;
mod receipt;
mod reporter;
mod store;

#[cfg(test)]
mod tests;

pub use held::HeldChanges;
pub use receipt::{Delivery, EmergencyError, EmergencyPlan, EmergencyReceipt, NodeDelivery};
pub use reporter::ServingReporter;

pub(crate) use store::EmergencyStore;
