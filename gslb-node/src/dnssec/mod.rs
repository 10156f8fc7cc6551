//! DNSSEC: the keys of signed zones, their rollovers, and the signatures that this node serves.
//!
//! Private keys are stored encrypted in the replicated state, and members decrypt them to sign. Each node reports the
//! keys that it serves. The leader uses these reports and the DS records at the parent zones to decide when a rollover
//! may advance.
//!
//! ```text
//! key_generation -> replicated state, encrypted -> keyring -> signatures -> serving -> served_keys -> node report
//!                         ^                                                                               |
//!                         `-- leader: takes the next step once all nodes serve the keys <-----------------'
//!                               ^-- parent_watch: the DS records at the parents -> routes, warnings
//! ```

mod clock_jumps;
pub(crate) mod cluster_key;
pub(crate) mod disable;
mod kept_keys;
pub(crate) mod key_generation;
pub(crate) mod keyring;
pub(crate) mod leader;
pub(crate) mod parent_watch;
pub(crate) mod routes;
mod served_keys;
pub(crate) mod signatures;
pub(crate) mod steps;
pub(crate) mod warnings;

use crate::context::Context;
use crate::telemetry::Exposition;
use clock_jumps::ClockJumps;
use gslb_state::State;
use keyring::Keyring;
use parent_watch::ParentRecords;
use parking_lot::Mutex;
use std::fmt;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::Instant;

pub(crate) struct Dnssec {
    context: Arc<Context>,
    pub(crate) keys: Keyring,
    /// The DS records at the parents of the zones.
    pub(crate) parent_records: watch::Sender<ParentRecords>,
    clock_jumps: Mutex<ClockJumps>,
}

impl Dnssec {
    pub(crate) fn new(context: Arc<Context>, keys: Keyring) -> Self {
        let clock_jumps = ClockJumps::new(context.cluster.time_ms(), Instant::now()).into();
        Self { context, keys, clock_jumps, parent_records: watch::Sender::default() }
    }

    /// Returns the DS records at the parents of the zones. The map is empty unless this node watches the parents.
    pub(crate) fn parents(&self) -> ParentRecords {
        Arc::clone(&self.parent_records.borrow())
    }

    /// Returns the number of served zones that are answered with SERVFAIL because their key is missing. Returns `None`
    /// instead of 0.
    pub(crate) fn zones_without_key(&self, state: &State) -> Option<usize> {
        let without = self.keys.zones_without_key();
        let served = without.iter().filter(|zone| state.config.zones.contains_key(*zone)).count();
        (served > 0).then_some(served)
    }

    pub(crate) fn write_metrics(&self, state: &State, out: &mut Exposition<'_>) -> fmt::Result {
        let left = self.keys.report().map(|report| report.ends_in_s as f64);
        // A zone without its key has no signatures, and the report does not cover that zone.
        let left = self.zones_without_key(state).map(|_| 0.0).or(left);
        let help = "Time until the first signatures of signed zones expire; they are renewed every 3 days. 0 if a zone \
                    cannot be signed";
        out.gauge("dnssec_signatures_left_seconds", help, left)
    }
}
