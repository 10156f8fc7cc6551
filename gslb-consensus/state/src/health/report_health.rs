//! A node reports probe results that changed.

use super::{Degradation, ProbingNode, ProbingNodes, Vote};
use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::EndpointId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub node: u64,
    /// The node's incarnation, a number that increases with each start. Reports from an earlier incarnation are
    /// refused.
    pub incarnation: u64,
    /// Sequence number of the report since the node started.
    pub seq: u64,
    /// The changed verdicts: the endpoint, whether it is up, and the reason.
    pub changes: Vec<(EndpointId, bool, String)>,
}

impl Change for Report {
    fn summary(&self, _: Generation) -> String {
        format!("vantage {} reports {} verdicts", self.node, self.changes.len())
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.report_health(self, &BTreeSet::new(), &BTreeMap::new())?;
        Ok(None)
    }
}

impl State {
    /// Records the verdicts of a probing node. `confirmed` lists the failures that the node's own network cannot have
    /// caused.
    pub(super) fn report_health(
        &mut self,
        report: &Report,
        confirmed: &BTreeSet<EndpointId>,
        degraded: &BTreeMap<EndpointId, Degradation>,
    ) -> Result<(), Reply> {
        if !self.nodes.contains_key(&report.node) {
            refuse!(NotFound, "there is no node {}", report.node);
        }
        if self.is_witness(report.node) {
            refuse!(Invalid, "node {} is a witness, which runs no probes", report.node);
        }
        let now_ms = self.time_ms;
        let config = self.config.clone();
        let table = Arc::make_mut(&mut self.health);
        match table.probing_nodes.get(&report.node) {
            Some(known) if known.incarnation > report.incarnation => {
                refuse!(Conflict, "this vantage has started anew since");
            }
            Some(known) if known.incarnation == report.incarnation && known.seq >= report.seq => {
                return Ok(());
            }
            // After a node restarts, its old vote on an endpoint remains until it reports on that endpoint again.
            _ => {}
        }
        let probing_node = ProbingNode {
            incarnation: report.incarnation,
            seq: report.seq,
            live: true,
            is_silent: false,
        };
        let was_live =
            table.probing_nodes.insert(report.node, probing_node).is_some_and(|v| v.live);
        let among = ProbingNodes::from_state(self);
        let is_assigned = |endpoint: &EndpointId| {
            let monitor = config.monitor_by_endpoint(endpoint);
            monitor.is_some_and(|monitor| among.probes(report.node, endpoint, monitor))
        };
        let table = Arc::make_mut(&mut self.health);
        let mut touched: BTreeSet<EndpointId> = BTreeSet::new();
        for (endpoint, up, reason) in &report.changes {
            // Skip endpoints that were removed from the configuration or reassigned to other nodes.
            if !is_assigned(endpoint) {
                continue;
            }
            let mut votes = table.votes.get(endpoint).cloned().unwrap_or_default();
            let degraded = degraded.get(endpoint).copied().filter(|it| it.fits(*up));
            let same = votes.get(&report.node).filter(|v| (v.up, v.degraded) == (*up, degraded));
            let since_ms = same.map_or(now_ms, |v| v.since_ms);
            let (reason, is_confirmed) = (reason.clone(), !up && confirmed.contains(endpoint));
            votes.insert(
                report.node,
                Vote { up: *up, since_ms, reason, is_confirmed, is_old: false, degraded },
            );
            table.votes.insert(endpoint.clone(), votes);
            touched.insert(endpoint.clone());
        }
        if !was_live {
            touched.extend(
                table
                    .votes
                    .iter()
                    .filter(|(_, v)| v.contains_key(&report.node))
                    .map(|(id, _)| id.clone()),
            );
            touched.extend(self.drop_unassigned(BTreeSet::new()));
        }
        self.recompute_health(&touched);
        Ok(())
    }
}
