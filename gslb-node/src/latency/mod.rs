//! The latency table, which is made from the RTTs that load balancers report.
//!
//! The leader estimates a table from the samples of all nodes, checks its cost in a trial build, and commits it as
//! pending. Each node builds the pending table and reports its progress, and the leader then activates the table.
//!
//! ```text
//! routes -> rtt: samples on each node -> leader: estimates a table, runs a trial -> Raft
//!        -> builds: each node builds the pending table -> node report -> leader: activates it
//! ```

mod builds;
pub(crate) mod leader;
pub(crate) mod routes;
pub(crate) mod rtt;

use crate::context::Context;
use crate::geoip::Geoip;
use std::sync::Arc;

pub(crate) struct LatencyTables {
    context: Arc<Context>,
    geoip: Arc<Geoip>,
    samples: rtt::RttSamples,
    pub(crate) builds: builds::BuildProgress,
}

impl LatencyTables {
    pub(crate) fn new(context: Arc<Context>, geoip: Arc<Geoip>) -> Self {
        Self {
            context,
            geoip,
            samples: rtt::RttSamples::default(),
            builds: builds::BuildProgress::default(),
        }
    }
}
