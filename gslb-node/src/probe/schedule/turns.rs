//! Gives each check a fixed slot in its interval. The checks are spread over the slots, and the sites take turns.
//!
//! Slots follow the wall clock, so the nodes need no messages to agree on them. A wrong clock only loses the order.

use gslb_state::State;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::time::Duration;
use tokio::time::Instant;

/// The probes of a slot start together, because waking a thread costs more than a probe.
const SLOTS: u64 = 256;

/// Returns the time between regular probes. The margin leaves time for the report, and avoids probing in step with
/// periodic jobs.
pub(super) fn period(interval: Duration) -> Duration {
    interval - interval / 16
}

/// Returns a hash that is the same on all nodes of one version.
pub(super) fn shared_hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

pub(super) struct Turns {
    node: u64,
    /// A reading of the monotonic clock, and of the wall clock.
    origin: (Instant, Duration),
    /// The number of slots by which this node follows the first one.
    offset: u64,
}

impl Turns {
    pub(super) fn new(node: u64, unix_ms: u64) -> Self {
        Self { node, origin: (Instant::now(), Duration::from_millis(unix_ms)), offset: 0 }
    }

    pub(super) fn started_ms(&self) -> u64 {
        self.origin.1.as_millis() as u64
    }

    /// Divides the slots among the sites, and those of each site among its nodes.
    pub(super) fn follow(&mut self, state: &State) {
        let mut sites = BTreeMap::<_, Vec<u64>>::new();
        for (id, _) in state.serving_members() {
            sites.entry(state.sites.get(&id).ok_or(id)).or_default().push(id);
        }
        for (site, nodes) in sites.values().enumerate() {
            if let Some(own) = nodes.iter().position(|id| *id == self.node) {
                self.offset =
                    SLOTS * (site * nodes.len() + own) as u64 / (sites.len() * nodes.len()) as u64;
            }
        }
    }

    /// Returns the time of the next regular probe. It follows `last` by at least `gap`, and at most the period.
    pub(super) fn next(
        &self,
        hash: u64,
        period: Duration,
        last: Instant,
        gap: Duration,
    ) -> Instant {
        let (slot, whole) =
            (hash.wrapping_add(self.offset) % SLOTS, period.as_micros().max(1) as u64);
        let at = (self.origin.1 + (last - self.origin.0)).as_micros() as u64;
        let wait = Duration::from_micros(whole - (at + whole - whole * slot / SLOTS) % whole);
        // If the slot is too near, the probe after the next one returns to it.
        last + if wait >= gap { wait } else { (period + wait).saturating_sub(gap * 2).max(gap) }
    }
}
