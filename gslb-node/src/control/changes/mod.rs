//! The changes that operators request. Each request becomes one command, which is checked and then committed through
//! Raft. The reply describes its effect. A plan runs the same checks on a copy of the state, and returns a preview.
//!
//! ```text
//! routes, drill -> make -> admission -> Raft -> summaries: effect, staying, notes -> reply
//!                          `-> without a quorum, to the reachable nodes instead of Raft
//! plan ----------> admission -> preview
//! ```

mod accepted_errors;
mod address_overrides;
mod already_removed;
pub(crate) mod cautions;
pub(crate) mod drill;
pub(crate) mod effect;
pub(crate) mod ended_splits;
mod failing_requests;
pub(crate) mod forcing;
pub(crate) mod harm;
pub(crate) mod make;
pub(crate) mod node_names;
pub(crate) mod plan;
mod prior_state;
pub(crate) mod routes;
pub(crate) mod safety_rule;
mod shared_addresses;
mod shift_notes;
mod site_change;
mod site_notes;
pub(crate) mod split_notes;
mod static_records;
pub(crate) mod staying;
pub(crate) mod summaries;
mod weights_and_overrides;

use crate::context::{Context, Principal};
use crate::control::config::plain_undo::FailedApplies;
use crate::features::Features;
use gslb_model::document::parts::PartChecksums;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::OwnedMutexGuard;

/// The components of the node that are needed to make a change, and the limits on concurrent changes.
pub(crate) struct Changes {
    pub(super) context: Arc<Context>,
    pub(super) features: Arc<Features>,
    pub(super) summaries: summaries::Summaries,
    /// Lock that lets only one memory-intensive request run at a time.
    large_request_lock: Arc<tokio::sync::Mutex<()>>,
    /// Cached checksums of the parts into which the configuration is split. API clients compare the checksums to find
    /// the parts of a large configuration that differ.
    pub(super) sums: Mutex<PartChecksums>,
    pub(super) failed_applies: FailedApplies,
}

/// The lock guards that a caller holds while its request processes a whole configuration.
pub(crate) type Turn = (OwnedMutexGuard<()>, OwnedMutexGuard<()>);

impl Changes {
    pub(super) fn new(features: &Arc<Features>) -> Self {
        Self {
            context: Arc::clone(&features.context),
            features: Arc::clone(features),
            summaries: summaries::Summaries::default(),
            large_request_lock: Arc::default(),
            sums: Mutex::default(),
            failed_applies: FailedApplies::default(),
        }
    }

    /// Waits for a caller's turn to process a whole configuration. These requests run one at a time to limit memory
    /// use. Each caller has at most one request in the shared queue, so that hundreds of requests from one caller
    /// cannot starve the others. All previews count as one caller, so a change waits for at most one of them.
    pub(crate) async fn turn(&self, principal: &Principal, is_preview: bool) -> Turn {
        let caller = if is_preview { "large previews".to_owned() } else { principal.key() };
        let own = self.context.queues.turn(caller).await;
        (own, Arc::clone(&self.large_request_lock).lock_owned().await)
    }
}
