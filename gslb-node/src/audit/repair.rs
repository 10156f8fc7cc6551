//! Fetches missing audit records from the other nodes and deletes expired ones, in the background.
//!
//! ```text
//!  startup or Raft snapshot --> gaps? --> request the newest missing page from a node --> verify, write
//!                 ^               |            | missing, unreachable or forged: try the next node
//!                 +--- later -----+------------+ no node has it: log a warning, retry later
//! ```

use super::AuditTrail;
use crate::context::words::node_name;
use gslb_consensus::trail::{FillError, Gap};
use gslb_model::digest::hex;
use gslb_sync::IgnorePoison;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::sleep;

/// Initial and maximum delay before missing records are requested again.
const AGAIN: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(60));

/// Interval between deletions of expired records. They are also deleted after each change of the retention.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct AuditRepair(Mutex<Option<Open>>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Open {
    /// Message that names the missing records and the reason why they have not been fetched.
    pub(crate) says: String,
    /// Whether the gap deserves a warning. It does not if only the oldest records are missing and no other node has
    /// them.
    pub(crate) matters: bool,
}

impl AuditRepair {
    /// Returns the gap that is not repaired yet, or `None` if the trail files have no known gap.
    pub(crate) fn open(&self) -> Option<Open> {
        self.0.lock().ignore_poison().clone()
    }

    fn set(&self, open: Option<Open>) {
        *self.0.lock().ignore_poison() = open;
    }
}

impl AuditTrail {
    /// Repairs the audit trail and deletes expired records until the node stops. One task does both jobs, because both
    /// move records within the files.
    pub(crate) async fn mend_trail(self: Arc<Self>) {
        let (mut gaps, mut states) = (self.trail.watch_gaps(), self.context.cluster.watch());
        let (mut needs_repair, mut again) = (true, AGAIN.0);
        loop {
            let retention = states.borrow().audit_retention;
            if needs_repair {
                gaps.mark_unchanged();
                let open = self.mend().await;
                needs_repair = open.is_some();
                self.repair.set(open);
            }
            let cutoff = self.context.cluster.state().audit_cutoff();
            if let Err(error) = self.trail.delete_expired(cutoff).await {
                tracing::error!(%error, "cannot delete expired audit records; retrying");
            }
            let pause = if needs_repair { again } else { EXPIRY_INTERVAL };
            again = if needs_repair { (again * 2).min(AGAIN.1) } else { AGAIN.0 };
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

    /// Tries once to fill every gap in the audit trail. Returns the first gap that remains.
    async fn mend(&self) -> Option<Open> {
        let cutoff = self.context.cluster.state().audit_cutoff();
        let found = match self.trail.gaps(cutoff).await {
            Ok(found) => found,
            Err(error) => {
                let says = format!("cannot read its files: {error}");
                return Some(Open { says, matters: true });
            }
        };
        let mut left = None;
        for gap in found {
            let says = format!("{gap} are missing; fetching them from the other nodes");
            self.repair.set(Some(Open { says, matters: true }));
            left = left.or(self.mend_gap(gap).await);
        }
        left
    }

    /// Requests the missing records from one node after another, the leader last. Returns `None` once the gap is
    /// filled.
    async fn mend_gap(&self, mut gap: Gap) -> Option<Open> {
        let leader = self.context.cluster.status().leader;
        let mut others = self.context.others();
        others.sort_by_key(|id| Some(*id) == leader);
        let is_between = gap.first > 1;
        let mut failed = Vec::new();
        let all = gap.to_string();
        for id in others {
            match self.fetch(id, &mut gap).await {
                Ok(true) => {
                    tracing::info!(records = all, "missing audit records fetched");
                    return None;
                }
                Ok(false) => {}
                Err(why) => {
                    let name = node_name(&self.context.cluster.state(), id);
                    failed.push(format!("{name}: {why}"));
                }
            }
        }
        let why = match failed.is_empty() {
            true => "no other node has them".to_owned(),
            false => failed.join("; "),
        };
        let matters = is_between || !failed.is_empty();
        tracing::warn!(records = %gap, why, "audit records are missing");
        Some(Open { says: format!("{gap} are missing: {why}"), matters })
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
                (404, _) => return Err("its version does not support this".to_owned()),
                (status, body) => {
                    let says = String::from_utf8_lossy(&body);
                    return Err(format!("it answered {status}: {says}"));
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
