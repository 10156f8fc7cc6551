//! Detects that a node has caught up since a status was collected.
//!
//! `--wait` returns as soon as the last node serves a change, which is no change of the state. A status that shows a
//! node behind is therefore reused only while the nodes confirm that they are still at the same point.

use super::shared::SharedViews;
use crate::context::Result;
use crate::context::reports::{Reports, known_nodes, reachable_reports};
use gslb_api::{NodeReport, NodeStatus};
use gslb_state::{Revision, ServedState};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The parts of a node's report for which `--wait` waits.
#[derive(Debug, PartialEq, Eq)]
struct Position {
    served: Revision,
    traffic_served: Option<Revision>,
    lacks_geoip_rollout: bool,
}

impl Position {
    fn of(report: &NodeReport) -> Self {
        Self {
            served: report.served,
            traffic_served: report.pending.as_ref().map(|pending| pending.traffic_served),
            lacks_geoip_rollout: report.places.lacks_rollout,
        }
    }

    fn is_behind(&self, revision: Revision) -> bool {
        self.served < revision || self.lacks_geoip_rollout
    }
}

/// The positions of some reachable nodes, by node ID.
pub(super) struct Positions(BTreeMap<u64, Position>);

impl Positions {
    fn of(members: &[NodeStatus], observers: &[NodeStatus]) -> Self {
        let reports = reachable_reports(members).chain(reachable_reports(observers));
        Self(reports.map(|report| (report.id, Position::of(report))).collect())
    }

    /// Returns the positions of the nodes that do not serve all of `revision` yet.
    pub(super) fn behind(
        revision: Revision,
        members: &[NodeStatus],
        observers: &[NodeStatus],
    ) -> Self {
        let mut positions = Self::of(members, observers);
        positions.0.retain(|_, position| position.is_behind(revision));
        positions
    }

    fn have_moved(&self, now: &Self) -> bool {
        self.0.iter().any(|(id, earlier)| now.0.get(id).is_some_and(|current| current != earlier))
    }
}

/// Polls the positions of all nodes. Concurrent readers share a poll.
pub(super) struct Progress(SharedViews<(), Positions>);

impl Default for Progress {
    fn default() -> Self {
        Self(SharedViews::without_reuse())
    }
}

impl Progress {
    /// Returns whether a node has left its `earlier` position. Without such nodes, no request is sent.
    pub(super) async fn is_past(
        &self,
        earlier: &Positions,
        reports: &Arc<Reports>,
    ) -> Result<bool> {
        if earlier.0.is_empty() {
            return Ok(false);
        }

        let served = || reports.context.cluster.served_state();
        let now = self.0.get((), served, |state| poll(Arc::clone(reports), state)).await?;
        Ok(earlier.have_moved(&now.value))
    }
}

async fn poll(reports: Arc<Reports>, state: ServedState) -> Result<Positions> {
    let context = &reports.context;
    context.poll_all("/v1/node").await;
    let (members, observers) = known_nodes(&reports, &state, &context.cluster.status()).await;
    Ok(Positions::of(&members, &observers))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::members::alarms::tests::node;
    use gslb_api::PendingChange;

    fn revision(index: u64) -> Revision {
        Revision { history: 1, index }
    }

    fn serving(id: u64, index: u64) -> NodeStatus {
        let mut status = node(id, BTreeMap::new());
        status.report.as_mut().unwrap().served = revision(index);
        status
    }

    #[test]
    fn progress_of_a_member_or_an_observer_outdates_a_status() {
        let behind =
            Positions::behind(revision(9), &[serving(1, 9), serving(2, 7)], &[serving(3, 7)]);
        let has_moved = |member: NodeStatus, observer: NodeStatus| {
            behind.have_moved(&Positions::of(&[serving(1, 9), member], &[observer]))
        };
        assert!(!has_moved(serving(2, 7), serving(3, 7)));
        assert!(has_moved(serving(2, 9), serving(3, 7)));
        assert!(has_moved(serving(2, 7), serving(3, 9)));

        let mut serves_a_drain_early = serving(2, 7);
        serves_a_drain_early.report.as_mut().unwrap().pending =
            Some(PendingChange { traffic_served: revision(9), ..PendingChange::default() });
        assert!(has_moved(serves_a_drain_early, serving(3, 7)));
    }

    #[test]
    fn only_reachable_nodes_that_are_behind_need_a_poll() {
        let silent = NodeStatus { heard: false, ..serving(2, 7) };
        let mut loads_geoip = serving(3, 9);
        loads_geoip.report.as_mut().unwrap().places.lacks_rollout = true;

        let behind = Positions::behind(revision(9), &[serving(1, 9), silent, loads_geoip], &[]);
        assert_eq!(Vec::from_iter(behind.0.into_keys()), [3]);
    }
}
