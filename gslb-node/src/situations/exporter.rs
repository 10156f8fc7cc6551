//! The part of a node between its probes and its metrics: the real request rates, incidents, outcomes and exposition.
//!
//! The node always has a quorum, and it assumes equal demand from every country, as without sampled queries.

use super::cluster::{Cluster, POLL_INTERVAL_S};
use crate::capacity::balancers::ProbeResult;
use crate::control::status::clients::CurrentAnswers;
use crate::control::status::metrics::write_clients;
use crate::control::status::traffic_metrics;
use crate::health::metrics::{write_brakes, write_health};
use crate::incidents::history::recorder::Recorder;
use crate::outcomes::balancers::Balancers;
use crate::telemetry::{Exposition, Metrics, Source};
use gslb_data_path::demand::Cells;
use gslb_model::EndpointId;
use gslb_state::ServedState;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// The time for which a restart stops a node.
const RESTART_S: u64 = 10;

#[derive(Default)]
pub(super) struct Exporter {
    node: usize,
    runs_from_s: u64,
    served: ServedState,
    balancers: Balancers,
    recorder: Recorder,
}

impl Exporter {
    pub(super) fn new(node: usize) -> Self {
        Self { node, ..Self::default() }
    }

    /// Stops the node for a few seconds, and discards everything in its memory.
    pub(super) fn restart(&mut self, second: u64) {
        *self = Self { runs_from_s: second + RESTART_S, ..Self::new(self.node) };
    }

    /// Measures the requests and examines the state, as the tasks of a node do in one second.
    pub(super) fn advance(&mut self, cluster: &Cluster<'_>, second: u64) {
        if second < self.runs_from_s {
            return;
        }
        if self.served.index != cluster.writes() {
            self.served = ServedState::without_additions(cluster.state().clone());
        }

        let now_ms = second * 1_000;
        if second.is_multiple_of(POLL_INTERVAL_S) {
            let probes = self.counters(cluster, second);
            let rates = self.balancers.rates(&self.served, &probes, now_ms);
            self.recorder.balancer_rates = Arc::new(rates);
        }
        self.recorder.examine(&self.served, now_ms, &BTreeMap::<EndpointId, u64>::new);
    }

    /// Returns the node's own readings, or those of all nodes if it cannot read a load balancer.
    fn counters(&self, cluster: &Cluster<'_>, second: u64) -> Vec<ProbeResult> {
        let mut probes = cluster.balancer_probes(second);
        let is_own = |probe: &ProbeResult| probe.node == self.node as u64;
        let read: BTreeSet<&EndpointId> =
            probes.iter().filter(|probe| is_own(probe)).map(|probe| &probe.endpoint).collect();
        let reads_all = probes.iter().all(|probe| read.contains(&probe.endpoint));
        if reads_all {
            probes.retain(is_own);
        }
        probes
    }

    /// Returns the metrics about clients and health. Returns `None` while the node is stopped.
    pub(super) fn scrape(&self, uniform_demand: &Arc<Cells>, second: u64) -> Option<String> {
        if second < self.runs_from_s {
            return None;
        }
        let served = self.served.clone();
        let answers =
            CurrentAnswers::simulated(served, &self.recorder, uniform_demand, second * 1_000);
        let metrics = Metrics::default();
        metrics.attach(Box::new(TrafficMetrics(answers)));
        Some(metrics.encode())
    }
}

struct TrafficMetrics(CurrentAnswers);

impl Source for TrafficMetrics {
    fn read(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let answers = &self.0;
        write_clients(answers, out)?;
        traffic_metrics::write(&answers.state, out)?;
        write_health(&answers.state, out)?;
        write_brakes(&answers.state, out)
    }
}
