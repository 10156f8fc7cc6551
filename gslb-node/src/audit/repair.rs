//! Fetches missing audit records from the other nodes and deletes expired records, in the background. If one node
//! cannot supply valid records, the next node is tried. If no node can, the repair is retried later.
//!
//! ```text
//!  startup or Raft snapshot --> gaps? --> request the newest missing page from a node --> verify, write
//!                 ^               |            | missing, unreachable or forged: try the next node
//!                 +--- later -----+------------+ no node has it: log a warning, retry later
//! ```

use super::AuditTrail;
use crate::age_guard::AgeGuard;
use crate::context::now_ms;
use crate::context::text::node_name;
use gslb_consensus::trail::{FillError, Gap};
use gslb_model::digest::hex;
use gslb_state::audit_retention::Cutoff;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

/// Initial and maximum delay before missing records are requested again.
const RETRY_DELAYS: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(60));

/// Interval between deletions of expired records. They are also deleted after each change of the retention.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct AuditRepair(Mutex<Option<UnrepairedGap>>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UnrepairedGap {
    /// Message that names the missing records and the reason why they have not been fetched.
    pub(crate) message: String,
    /// Whether operators are warned about the gap. There is no warning if the gap is at the start of the trail and all
    /// other members replied that they lack the records too.
    pub(crate) needs_warning: bool,
}

impl AuditRepair {
    /// Returns the gap that is not repaired yet, or `None` if the trail files have no known gap.
    pub(crate) fn unrepaired_gap(&self) -> Option<UnrepairedGap> {
        self.0.lock().clone()
    }

    fn set(&self, gap: Option<UnrepairedGap>) {
        *self.0.lock() = gap;
    }
}

impl AuditTrail {
    /// Repairs the audit trail and deletes expired records until the node stops. One task does both jobs, because both
    /// move records within the files.
    pub(crate) async fn maintain_trail(self: Arc<Self>) {
        let (mut gaps, mut states) = (self.trail.watch_gaps(), self.context.cluster.watch());
        let (mut needs_repair, mut retry_delay) = (true, RETRY_DELAYS.0);
        let guard = Arc::new(Mutex::new(AgeGuard::new(self.trail.dir())));
        loop {
            let retention = states.borrow().audit_retention;
            if needs_repair {
                gaps.mark_unchanged();
                let unrepaired = self.fill_gaps().await;
                needs_repair = unrepaired.is_some();
                self.repair.set(unrepaired);
            }
            let cutoff = self.deletable(&guard).await;
            if let Err(error) = self.trail.delete_expired(cutoff).await {
                tracing::error!(%error, "cannot delete expired audit records; retrying");
            }
            let pause = if needs_repair { retry_delay } else { EXPIRY_INTERVAL };
            retry_delay =
                if needs_repair { (retry_delay * 2).min(RETRY_DELAYS.1) } else { RETRY_DELAYS.0 };
            tokio::select! {
                Ok(()) = gaps.changed() => needs_repair = true,
                changed = states.wait_for(|state| state.audit_retention != retention) => {
                    if changed.is_err() {
                        return;
                    }
                }
                () = sleep(pause) => {}
            }
        }
    }

    /// Returns the cutoff up to which records may be deleted now.
    async fn deletable(&self, guard: &Arc<Mutex<AgeGuard>>) -> Cutoff {
        let (state, guard) = (self.context.cluster.state(), Arc::clone(guard));
        let (cutoff, now_ms) = (state.audit_cutoff(), state.record_ms(now_ms(&state)));
        match spawn_blocking(move || guard.lock().permits(now_ms)).await {
            Ok(true) => cutoff,
            _ => Cutoff { through: cutoff.through, ..Cutoff::default() },
        }
    }

    /// Tries once to fill every gap in the audit trail. Returns the first gap that remains.
    async fn fill_gaps(&self) -> Option<UnrepairedGap> {
        let cutoff = self.context.cluster.state().audit_cutoff();
        let found = match self.trail.gaps(cutoff).await {
            Ok(found) => found,
            Err(error) => {
                let message = format!("cannot read its files: {error}");
                return Some(UnrepairedGap { message, needs_warning: true });
            }
        };
        let mut unrepaired = None;
        for gap in found {
            let message = format!("{gap} are missing; fetching them from the other nodes");
            self.repair.set(Some(UnrepairedGap { message, needs_warning: true }));
            unrepaired = unrepaired.or(self.fill_gap(gap).await);
        }
        unrepaired
    }

    /// Requests the missing records from one node after another, the leader last. Returns `None` once the gap is
    /// filled.
    async fn fill_gap(&self, mut gap: Gap) -> Option<UnrepairedGap> {
        let leader = self.context.cluster.status().leader;
        let mut others = self.context.other_members();
        others.sort_by_key(|id| Some(*id) == leader);
        let is_interior = gap.first > 1;
        let mut failed = Vec::new();
        let whole_gap = gap.to_string();
        for id in others {
            match self.fetch(id, &mut gap).await {
                Ok(true) => {
                    tracing::info!(records = whole_gap, "missing audit records fetched");
                    return None;
                }
                Ok(false) => {}
                Err(reason) => {
                    let name = node_name(&self.context.cluster.state(), id);
                    failed.push(format!("{name}: {reason}"));
                }
            }
        }
        let reason = match failed.is_empty() {
            true => "no other node has them".to_owned(),
            false => failed.join("; "),
        };
        let needs_warning = is_interior || !failed.is_empty();
        tracing::warn!(records = %gap, reason, "audit records are missing");
        Some(UnrepairedGap { message: format!("{gap} are missing: {reason}"), needs_warning })
    }

    /// Fetches pages of records from one node, and shrinks `gap` to the records that are still missing. Returns whether
    /// the gap is filled.
    async fn fetch(&self, id: u64, gap: &mut Gap) -> Result<bool, String> {
        let peer = self.context.cluster.peer(id);
        loop {
            let (first, last, hash) = (gap.first, gap.last, hex(&gap.hash));
            let path = format!("/v1/audit/records?first={first}&last={last}&hash={hash}");
            let page = match peer.get(&path).await.map_err(|error| error.to_string())? {
                (200, page) if page.is_empty() => return Ok(false),
                (200, page) => page,
                (status, body) => {
                    let message = String::from_utf8_lossy(&body);
                    return Err(format!("it answered {status}: {message}"));
                }
            };
            match self.trail.fill(gap.clone(), page.into()).await {
                Ok(None) => return Ok(true),
                Ok(Some(rest)) => *gap = rest,
                Err(error) => {
                    if matches!(error, FillError::Forged(_)) {
                        tracing::error!(node = id, %error, "rejected audit records from a node");
                    }
                    return Err(error.to_string());
                }
            }
        }
    }
}
