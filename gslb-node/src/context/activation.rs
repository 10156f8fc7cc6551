//! Decides when a pending latency table or GeoIP rollout becomes active: once all reachable members report that they have
//! built it, or after a timeout.

use super::reports::Reports;
use gslb_api::NodeReport;
use gslb_state::State;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long members that are still building can delay the activation.
const TIMEOUT: Duration = Duration::from_secs(120);

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A change that members build before it becomes active.
pub(crate) trait Pending {
    /// Name of the change in log messages.
    const NAME: &'static str;

    /// Returns whether `state` still has this change pending.
    fn is_pending(&self, state: &State) -> bool;

    /// Returns whether a member has built the change.
    fn is_built(&self, report: &NodeReport) -> bool;

    /// Returns whether the change may be activated after the timeout even if no member has built it.
    fn is_usable_unbuilt(&self) -> bool;
}

/// Waits until `change` should be activated. Returns false if it was replaced or withdrawn meanwhile.
pub(crate) async fn wait<P: Pending>(reports: &Reports, change: &P) -> bool {
    let start = Instant::now();
    while change.is_pending(&reports.context.cluster.state()) {
        let (members, waited) = (reports.reachable_members(), start.elapsed());
        if let Some(late) = activation(change, &members, waited) {
            if late > 0 {
                tracing::warn!(change = P::NAME, late, "activating before all nodes have built it");
            }
            return true;
        }
        sleep(POLL_INTERVAL).await;
    }
    false
}

/// Decides whether to activate `change` now. If so, returns the number of members that have not built it yet. Returns
/// `None` to keep waiting.
fn activation(
    change: &impl Pending,
    reports: &[Option<NodeReport>],
    waited: Duration,
) -> Option<usize> {
    let built = reports.iter().flatten().filter(|report| change.is_built(report)).count();
    let late = reports.len() - built;
    let is_overdue = waited >= TIMEOUT && (built > 0 || change.is_usable_unbuilt());
    (late == 0 || is_overdue).then_some(late)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::latency::leader::PendingTable;
    use gslb_api::PendingBuilds;
    use gslb_state::Revision;
    use gslb_state::feed::GeoIpFileInfo;
    use gslb_state::geoip::Rollout;
    use std::sync::Arc;

    const SECOND: Duration = Duration::from_secs(1);

    fn table() -> PendingTable {
        let seen_at = Revision { history: 0, index: 7 };
        PendingTable { table: Arc::default(), seen_at }
    }

    fn member(index: u64, latency_ms: Option<u64>) -> NodeReport {
        let building = Some(PendingBuilds { latency_ms, geoip_ms: None });
        NodeReport { revision: Revision { history: 0, index }, building, ..NodeReport::default() }
    }

    #[test]
    fn latency_table_waits_for_members_until_timeout() {
        let built = Some(member(7, None));
        assert_eq!(activation(&table(), &[built.clone(), built.clone()], Duration::ZERO), Some(0));
        // The activation waits until the timeout if the second member is still building, has not received the latency
        // table, or has not reported yet.
        for other in [Some(member(8, Some(0))), Some(member(6, None)), None] {
            let reports = [built.clone(), other];
            assert_eq!(activation(&table(), &reports, TIMEOUT - SECOND), None);
            assert_eq!(activation(&table(), &reports, TIMEOUT), Some(1));
        }
        assert_eq!(activation(&table(), &[Some(member(7, Some(9)))], TIMEOUT), Some(1));
    }

    #[test]
    fn geoip_timeout_needs_one_loaded_member() {
        let file = GeoIpFileInfo { sha256: [1; 32], bytes: 1, name: "city.mmdb".to_owned() };
        let rollout = Rollout { index: 7, files: vec![file], ..Rollout::default() };
        let loaded = |next| {
            let mut report = member(7, None);
            report.places.next = next;
            Some(report)
        };
        assert_eq!(activation(&rollout, &[loaded(Some(7))], Duration::ZERO), Some(0));
        let one_late = [loaded(Some(7)), loaded(Some(3))];
        assert_eq!(activation(&rollout, &one_late, TIMEOUT - SECOND), None);
        assert_eq!(activation(&rollout, &one_late, TIMEOUT), Some(1));
        assert_eq!(activation(&rollout, &[loaded(None), loaded(None)], 9 * TIMEOUT), None);
    }
}
