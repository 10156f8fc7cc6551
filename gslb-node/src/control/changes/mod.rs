//! The changes that operators request. Each request becomes one command, and the reply describes its effect.
//!
//! ```text
//! routes, drill -> make: role, capacity, trial -> Raft -> summaries: effect, staying, notes -> reply
//! plan ----------> the same checks on a copy of the state -> preview
//! ```

mod already_removed;
pub(crate) mod drill;
pub(crate) mod effect;
pub(crate) mod make;
pub(crate) mod plan;
mod prior_state;
pub(crate) mod routes;
pub(crate) mod safety_rule;
mod shared_addresses;
pub(crate) mod staying;
pub(crate) mod summaries;
mod weights_and_overrides;

use crate::audit::AuditTrail;
use crate::capacity::Capacity;
use crate::context::{Context, Who};
use crate::dnssec::Dnssec;
use crate::features::Features;
use crate::geoip::Geoip;
use crate::trial::admission::Admission;
use gslb_model::document::parts::Sums;
use std::sync::{Arc, Mutex};
use tokio::sync::OwnedMutexGuard;

/// The features that a change passes through, and the limits on concurrent changes.
pub(crate) struct Changes {
    pub(super) context: Arc<Context>,
    pub(super) admission: Arc<Admission>,
    pub(super) audit: Arc<AuditTrail>,
    pub(super) capacity: Arc<Capacity>,
    pub(super) dnssec: Arc<Dnssec>,
    pub(super) geoip: Arc<Geoip>,
    pub(super) summaries: summaries::Summaries,
    /// For what takes much memory, too: one at a time.
    large: Arc<tokio::sync::Mutex<()>>,
    /// By which callers find out what differs of a large configuration.
    pub(super) sums: Mutex<Sums>,
}

/// That of a caller who may look into whole configurations, until it is dropped.
pub(crate) type Turn = (OwnedMutexGuard<()>, OwnedMutexGuard<()>);

impl Changes {
    pub(super) fn new(features: &Features) -> Self {
        Self {
            context: Arc::clone(&features.context),
            admission: Arc::clone(&features.admission),
            audit: Arc::clone(&features.audit),
            capacity: Arc::clone(&features.capacity),
            dnssec: Arc::clone(&features.dnssec),
            geoip: Arc::clone(&features.geoip),
            summaries: summaries::Summaries::default(),
            large: Arc::default(),
            sums: Mutex::default(),
        }
    }

    /// Waits for a caller's turn: whole configurations are looked into one after the other, so that ten of them take
    /// the memory of one. Of each caller only one is in the line, so that nobody stands behind hundreds of another.
    pub(crate) async fn turn(&self, who: &Who) -> Turn {
        let own = self.context.queues.turn(who.key()).await;
        (own, Arc::clone(&self.large).lock_owned().await)
    }
}
