//! A node reports changed probe results on endpoints and their addresses, together with the targets that it probed.

use super::report_health::Details;
use super::{Report, VoteCause};
use crate::addresses::AddressReport;
use crate::command::change::{Change, Sender};
use crate::formats::optional;
use crate::{Generation, Reply, State};
use gslb_model::{EndpointId, Monitor, MonitorId, Target};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The destination and the monitor of an endpoint's probes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbedTarget {
    pub host: Target,
    pub port: Option<u16>,
    pub monitor: MonitorId,
}

/// The health report of format generation 15.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportProbes {
    pub report: Report,
    /// The endpoints in the report that are confirmed to be down.
    pub confirmed: BTreeSet<EndpointId>,
    pub addresses: Vec<AddressReport>,
    /// The probed target of each endpoint. A verdict is ignored if the target changed while the report was in flight.
    pub targets: BTreeMap<EndpointId, ProbedTarget>,
    /// The endpoints in the report that are degraded or unreachable.
    #[serde(with = "optional")]
    pub degraded: BTreeMap<EndpointId, VoteCause>,
    /// The endpoints in the report that fail with a reply that a broken check could explain. It must be empty without
    /// [`Feature::RepliesFirst`](crate::Feature::RepliesFirst).
    #[serde(with = "optional")]
    pub replied: BTreeSet<EndpointId>,
}

impl ReportProbes {
    /// Creates a report on the targets that the endpoints have in `state`.
    pub fn new(
        state: &State,
        report: Report,
        confirmed: BTreeSet<EndpointId>,
        addresses: Vec<AddressReport>,
    ) -> Self {
        let of_verdicts = report.changes.iter().map(|(id, _, _)| id);
        let of_addresses = addresses.iter().map(|address| &address.endpoint);

        let mut targets = BTreeMap::new();
        for id in of_verdicts.chain(of_addresses) {
            if let Some(target) = state.probed_target(id) {
                targets.insert(id.clone(), target);
            }
        }
        Self {
            report,
            confirmed,
            addresses,
            targets,
            degraded: BTreeMap::new(),
            replied: BTreeSet::new(),
        }
    }

    /// Returns whether the node has probed the target that an endpoint has in `state`.
    fn has_current_target(&self, state: &State, id: &EndpointId) -> bool {
        self.targets.get(id) == state.probed_target(id).as_ref()
    }
}

impl Change for ReportProbes {
    fn summary(&self, _: Generation) -> String {
        let count = self.report.changes.len() + self.addresses.len();
        format!("vantage {} reports {count} verdicts", self.report.node)
    }

    /// Records the verdicts on the endpoints and addresses whose target has not changed since the probe.
    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let mut report = self.report.clone();
        report.changes.retain(|(id, _, _)| self.has_current_target(state, id));
        let addresses: Vec<&AddressReport> = self
            .addresses
            .iter()
            .filter(|address| self.has_current_target(state, &address.endpoint))
            .collect();

        // A repeated report leaves the node's entry unchanged. Its addresses must be ignored too.
        let node_before = state.health.probing_nodes.get(&report.node).cloned();
        let details = Details {
            confirmed: &self.confirmed,
            degraded: &self.degraded,
            replied: &self.replied,
        };
        state.report_health(&report, details)?;
        let is_repeated = state.health.probing_nodes.get(&report.node) == node_before.as_ref();
        if !is_repeated {
            state.report_addresses(report.node, &addresses);
        }
        Ok(None)
    }
}

impl State {
    /// Returns the target of an endpoint's probes, or `None` if the endpoint does not exist or has no monitor.
    pub fn probed_target(&self, id: &EndpointId) -> Option<ProbedTarget> {
        let monitor = self.monitor_of(id)?;
        let (_, configured) = self.config.endpoint(id)?;
        let endpoint = self.followed(configured);
        let port = endpoint.probe.as_ref().and_then(|probe| probe.port).or(monitor.port());
        Some(ProbedTarget { host: endpoint.probe_target(), port, monitor: monitor.id.clone() })
    }

    /// Returns the monitor of an endpoint.
    pub(crate) fn monitor_of(&self, id: &EndpointId) -> Option<&Monitor> {
        self.config.monitor_by_endpoint(id).map(AsRef::as_ref)
    }
}
