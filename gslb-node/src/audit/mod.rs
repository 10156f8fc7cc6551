//! The audit trail of this node. Committed audit records are appended to files, from which the API routes read them.
//! Gaps in the files are filled with records from other nodes.
//!
//! ```text
//! committed state -> trail files -> routes: list and verify records, send them to other nodes
//! other nodes -> repair: fills gaps --^
//! ```

mod repair;
pub(crate) mod routes;

use crate::context::Context;
use gslb_consensus::trail::Trail;
use std::sync::Arc;

pub(crate) struct AuditTrail {
    context: Arc<Context>,
    pub(crate) trail: Trail,
    pub(crate) repair: repair::AuditRepair,
}

impl AuditTrail {
    pub(crate) fn new(context: Arc<Context>, trail: Trail) -> Self {
        Self { context, trail, repair: repair::AuditRepair::default() }
    }

    /// Returns a task that appends new audit records from the replicated state to the trail files.
    pub(crate) fn write_trail(&self) -> impl Future<Output = ()> + Send + use<> {
        self.trail.clone().follow(self.context.cluster.watch())
    }
}
