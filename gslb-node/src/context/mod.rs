//! The parts of a running node that every feature uses: the cluster, the identity, the served revision and calls to
//! peers. Request handlers read the replicated state through `consistency`, and change it through `proposals`.
//!
//! ```text
//! request -> extract, caller -> handler of a feature -> consistency: reads the state -> reply, or error
//!                                                   `-> proposals: changes the state
//! other nodes -> peers: one heartbeat each second -> reports -> activation, budget
//! ```
//!
//! The context holds no state of a feature. A feature keeps its state in its own type, next to an `Arc<Context>`.

pub(crate) mod activation;
pub(crate) mod budget;
pub(crate) mod caller;
pub(crate) mod consistency;
pub(crate) mod error;
pub(crate) mod extract;
pub(crate) mod finding;
mod lenient_json;
pub(crate) mod peers;
mod proposals;
pub(crate) mod reads;
pub(crate) mod record_changes;
pub(crate) mod reports;
pub(crate) mod text;

use crate::config::{BudgetConfig, WhenStale};
use gslb_api::{NodeSettings, PendingChange};
use gslb_consensus::raft::Cluster;
use gslb_identity::Identity;
use gslb_listener::Queues;
use gslb_state::Revision;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::Instant;

pub(crate) use caller::{Operator, Principal};
pub(crate) use consistency::now_ms;
pub(crate) use error::{ApiError, Result};
pub(crate) use extract::{Body, Params, Read, Text};

pub(crate) struct Context {
    pub(crate) cluster: Cluster,
    pub(crate) identity: Arc<Identity>,
    /// Revision from which this node answers DNS queries.
    pub(crate) served: watch::Receiver<Revision>,
    /// The progress of this node in building a newer revision that it does not fully serve yet.
    pub(crate) pending: watch::Receiver<PendingChange>,
    pub(crate) when_stale: WhenStale,
    pub(crate) outbound: crate::config::OutboundConfig,
    /// The summary of `node.toml` for the report of this node.
    pub(crate) settings: NodeSettings,
    /// Memory and CPU time limits of this node for large changes.
    pub(crate) budget: BudgetConfig,
    pub(crate) heartbeats: peers::Heartbeats,
    /// Per-caller queues for expensive requests, so that each caller runs only one such request at a time.
    pub(crate) queues: Queues<String>,
    pub(crate) reads: reads::Reads,
    pub(crate) started: Instant,
}

impl Context {
    pub(crate) fn node_id(&self) -> u64 {
        self.identity.node_id
    }

    pub(crate) fn served(&self) -> Revision {
        *self.served.borrow()
    }
}
