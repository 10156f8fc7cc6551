//! A node reports probe results that changed.

use super::{ProbingNode, ProbingNodes, Vote, VoteCause};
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

/// What a node reports about its verdicts beyond up and down.
#[derive(Clone, Copy)]
pub(super) struct Details<'r> {
    /// The failures that the node's own network cannot have caused.
    pub(super) confirmed: &'r BTreeSet<EndpointId>,
    /// The causes of degraded or unreachable endpoints.
    pub(super) degraded: &'r BTreeMap<EndpointId, VoteCause>,
    /// The failures with a reply that a broken check could explain.
    pub(super) replied: &'r BTreeSet<EndpointId>,
}

impl Details<'_> {
    pub(super) const NONE: Self =
        Self { confirmed: &BTreeSet::new(), degraded: &BTreeMap::new(), replied: &BTreeSet::new() };
}

impl Change for Report {
    fn summary(&self, _: Generation) -> String {
        format!("vantage {} reports {} verdicts", self.node, self.changes.len())
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.report_health(self, Details::NONE)?;
        Ok(None)
    }
}

impl State {
    /// Records the verdicts of a probing node, and recomputes the health of their endpoints. Ignores a report whose
    /// sequence number is not new.
    ///
    /// Refuses unknown nodes, witnesses and earlier incarnations.
    pub(super) fn report_health(
        &mut self,
        report: &Report,
        details: Details<'_>,
    ) -> Result<(), Reply> {
        if !self.nodes.contains_key(&report.node) {
            refuse!(NotFound, "there is no node {}", report.node);
        }
        if self.is_witness(report.node) {
            refuse!(Invalid, "node {} is a witness, which runs no probes", report.node);
        }

        let table = Arc::make_mut(&mut self.health);
        if let Some(known) = table.probing_nodes.get(&report.node) {
            if known.incarnation > report.incarnation {
                refuse!(Conflict, "this vantage has started anew since");
            }
            if known.incarnation == report.incarnation && known.seq >= report.seq {
                return Ok(());
            }
        }

        // After a node restarts, its old vote on an endpoint remains until it reports on that endpoint again.
        let was_live = table.is_live(report.node);
        let probing_node = ProbingNode {
            incarnation: report.incarnation,
            seq: report.seq,
            live: true,
            is_silent: false,
        };
        table.probing_nodes.insert(report.node, probing_node);
        let mut touched = self.store_reported_votes(report, details);

        // All votes of a node count once it is live, and it takes over endpoints from other nodes.
        if !was_live {
            touched.extend(self.health.endpoints_voted_on_by(report.node).cloned());
            touched.extend(self.drop_unassigned(BTreeSet::new()));
        }
        self.recompute_health(&touched);
        Ok(())
    }

    /// Stores the verdicts of a report as the votes of its node. Returns the endpoints that got a vote.
    fn store_reported_votes(
        &mut self,
        report: &Report,
        details: Details<'_>,
    ) -> BTreeSet<EndpointId> {
        let probing_nodes = ProbingNodes::from_state(self);
        let table = Arc::make_mut(&mut self.health);
        let mut touched = BTreeSet::new();
        for (endpoint, up, reason) in &report.changes {
            // Skip endpoints that were removed from the configuration or reassigned to other nodes.
            let Some(monitor) = self.config.monitor_by_endpoint(endpoint) else { continue };
            if !probing_nodes.probes(report.node, endpoint, monitor) {
                continue;
            }

            let mut vote = Vote {
                up: *up,
                since_ms: self.time_ms,
                reason: reason.clone(),
                is_confirmed: !up && details.confirmed.contains(endpoint),
                is_old: false,
                degraded: details.degraded.get(endpoint).copied().filter(|cause| cause.fits(*up)),
                has_reply: !up && details.replied.contains(endpoint),
            };

            // A vote keeps its start time while its verdict and its cause of degradation stay the same.
            let mut votes = table.votes.get(endpoint).cloned().unwrap_or_default();
            if let Some(previous) = votes.get(&report.node)
                && previous.up == vote.up
                && previous.degraded == vote.degraded
            {
                vote.since_ms = previous.since_ms;
            }

            votes.insert(report.node, vote);
            table.votes.insert(endpoint.clone(), votes);
            touched.insert(endpoint.clone());
        }
        touched
    }
}
