//! The table of RTTs measured by load balancers, which the nodes use for latency steering.
//!
//! The state holds up to three tables: the active table (`measured`), the upcoming table (`next`) and the previous
//! table (`before`). These commands move tables between them:
//!
//! ```text
//! PutMeasured: new table -> next                                every 10 minutes at most, by the leader
//! UseMeasured: measured -> before, next -> measured             once the nodes have built their lookup structures
//! HoldLatency: before -> measured, and no new table is taken    until an operator releases the rollback
//! ForceLatency: ends a rollback                                 and the next table may exceed the budget
//! ```

mod force_latency;
mod hold_latency;
mod put_measured;
mod use_measured;

pub use force_latency::ForceLatency;
pub use hold_latency::HoldLatency;
pub use put_measured::PutMeasured;
pub use use_measured::UseMeasured;

use crate::formats::optional;
use gslb_model::latency::Measured;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Latency {
    pub measured: Arc<Measured>,
    /// The next table. Nodes build their lookup structures for it before it becomes active.
    pub next: Option<Arc<Measured>>,
    /// The previous table, kept for a rollback.
    pub before: Arc<Measured>,
    /// Time at which the active table was last replaced, in ms of cluster time.
    pub at_ms: u64,
    pub held: Option<LatencyHold>,
    /// Time of the last rollback in ms of cluster time, or 0. Nodes discard the samples that they received before it.
    /// It is set from generation 15 on.
    #[serde(with = "optional")]
    pub rolled_back_ms: u64,
}

/// A rollback that pins the RTT table, so that no new table is accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LatencyHold {
    pub by: String,
    pub reason: String,
}
