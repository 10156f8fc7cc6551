//! The budget for zone transfers.
//!
//! The trial build of a transfer covers only the transferred zone, but a node compiles all zones together from time to
//! time. The memory for that full compilation must fit into the budget too. It is estimated from the records of all
//! secondary zones.

use gslb_budget::{Cost, Share, Stop, memory_in_use};
use gslb_model::limits::{RECORDS_MAX, TRANSFER_BYTES_MAX};
use gslb_model::{DnsName, Zone};
use gslb_serve::release_free_memory;
use gslb_state::{Reply, State};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use super::Trials;
use super::compare::Comparison;
use super::refusal::Overrun;
use super::runner::{LargeChange, Purpose, Subject};

/// Peak memory for compiling one record, excluding its name and data, in bytes.
const RECORD_BYTES: u64 = 220;

/// Time after which an admitted transfer that has not been committed counts as failed.
const PENDING_TIMEOUT: Duration = Duration::from_secs(120);

/// The leader's record of admitted and forced transfers.
#[derive(Default)]
pub(super) struct Transfers {
    /// Admitted transfers that may not be committed yet. They count towards the budget, because several zones are
    /// transferred concurrently.
    pending: Mutex<BTreeMap<DnsName, Pending>>,
    /// The zones whose next transfer an admin has forced.
    forced: Mutex<BTreeSet<DnsName>>,
}

struct Pending {
    /// The log index of the zone's version before the transfer.
    base: u64,
    growth_bytes: u64,
    since: Instant,
}

impl Transfers {
    pub(super) fn force_next(&self, apex: &DnsName) {
        self.forced.lock().insert(apex.clone());
    }
}

impl Trials {
    pub(super) fn check_transfer(
        &self,
        before: &State,
        next: State,
        apex: &DnsName,
    ) -> Result<(), Reply> {
        let growth_bytes =
            transferred_bytes(&next, apex).saturating_sub(transferred_bytes(before, apex));
        let is_forced = self.transfers.forced.lock().remove(apex);
        let (subject, is_exempt) = match next.is_catalog(apex) {
            true => (Subject::Catalog(apex.clone()), is_forced),
            false => (Subject::Transfer(apex.clone()), is_forced || growth_bytes == 0),
        };
        let before = before.clone();
        let change = LargeChange { subject, before, next, purpose: Purpose::Commit, is_exempt };
        if !is_exempt && growth_bytes > 0 {
            self.admit(&change, apex, growth_bytes)?;
        }
        self.check(&change).inspect_err(|_| _ = self.transfers.pending.lock().remove(apex))
    }

    /// Refuses a transfer if compiling all secondary zones together would exceed the budget afterwards.
    fn admit(&self, change: &LargeChange, apex: &DnsName, growth_bytes: u64) -> Result<(), Reply> {
        let (budget, zones) = (self.budget(), &change.before.secondary_zones);
        let fits = |bytes: u64| memory_in_use().saturating_add(bytes) <= budget.memory_bytes;
        if fits(estimate(RECORDS_MAX, TRANSFER_BYTES_MAX)) {
            return Ok(());
        }
        let stored = estimate(zones.total().records, zones.total().bytes);
        let mut pending = self.transfers.pending.lock();
        pending.retain(|other, transfer| {
            let is_due = zones.get(other).is_some_and(|zone| zone.index == transfer.base);
            other != apex && is_due && transfer.since.elapsed() < PENDING_TIMEOUT
        });
        let arriving: u64 = pending.values().map(|transfer| transfer.growth_bytes).sum();
        let peak_bytes = stored + arriving + growth_bytes;
        if !fits(peak_bytes) {
            release_free_memory();
        }
        if fits(peak_bytes) {
            let base = zones.get(apex).map_or(0, |zone| zone.index);
            pending.insert(apex.clone(), Pending { base, growth_bytes, since: gslb_clock::now() });
            return Ok(());
        }
        let own = transferred_bytes(&change.next, apex);
        let share = |bytes: u64| Share { bytes: bytes as i64, ..Share::default() };
        let others = ("the other secondary zones".to_owned(), share(peak_bytes - own));
        let objects = [(format!("zone {apex}"), share(own)), others].into();
        let cost = Cost { peak_bytes, objects, ..Cost::default() };
        let overrun = Overrun { stop: Stop::MemoryLimit, in_use_bytes: memory_in_use(), cost };
        Err(overrun.refusal(change, &budget, &Comparison::default()))
    }
}

fn transferred_bytes(state: &State, apex: &DnsName) -> u64 {
    state.secondary_zones.get(apex).and_then(|known| known.zone.as_deref()).map_or(0, zone_bytes)
}

pub(super) fn zone_bytes(zone: &Zone) -> u64 {
    estimate(zone.records.len(), zone.records.packed().len())
}

/// Estimates the peak memory for compiling records. Their bytes count twice, because they are copied into a vector that
/// grows by doubling.
fn estimate(records: usize, packed_bytes: usize) -> u64 {
    records as u64 * RECORD_BYTES + 2 * packed_bytes as u64
}
