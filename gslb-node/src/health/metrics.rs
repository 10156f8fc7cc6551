//! The metrics of probes and of the committed health.

use super::Probes;
use crate::probe::{Measured, probed_endpoints};
use crate::telemetry::{Exposition, Labels, Metrics, by};
use gslb_api::{DegradedCause, ProbeTiming};
use gslb_model::limits::TIMEOUT_MS_MAX;
use gslb_model::{Endpoint, EndpointId, Monitor, MonitorId, Pool};
use gslb_state::{CheckResult, Checks, ProbingNodes, State};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

pub(crate) fn write_probes(probes: &Probes, out: &mut Exposition<'_>) -> fmt::Result {
    let measured = probes.measures.all();

    let times = measured.iter().flat_map(|(target, stats)| {
        let kinds =
            [("ewma", stats.rtt_us_ewma), ("p50", stats.rtt_us_p50), ("p99", stats.rtt_us_p99)];
        kinds.map(|(kind, us)| {
            let mut labels = probe_labels(target);
            labels.push(("of", kind.to_owned()));
            (labels, f64::from(us) / 1e6)
        })
    });
    let help = "Response time of the latest successful probes, average and percentiles";
    out.gauges("probe_response_seconds", help, times)?;

    let error_ratio = |stats: &Measured| f64::from(stats.errors_permille) / 1_000.0;
    let errors = measured.iter().map(|(target, stats)| (probe_labels(target), error_ratio(stats)));
    out.gauges("probe_error_ratio", "Failures among the last 64 probes", errors)?;

    let flaps =
        measured.iter().map(|(target, stats)| (probe_labels(target), f64::from(stats.flaps)));
    let help = "How often this node's verdict went down again before it was stable";
    out.gauges("probe_flaps", help, flaps)?;

    let warned = measured.iter().filter(|(_, stats)| stats.warning.is_some());
    let warned = warned.map(|(target, _)| (probe_labels(target), 1.0));
    let help = "1 if a probe passed with a warning, such as a certificate that expires soon";
    out.gauges("probe_warning", help, warned)?;

    let ProbeTiming { delay_ms, detection_ms } = probes.measures.timing().current();
    out.gauge(
        "probe_delay_seconds",
        "Time that late probes and stalls of this node add to the detection of a failure",
        delay_ms as f64 / 1e3,
    )?;
    let help =
        "Time that this node needs to detect a silent endpoint, including the delay of its probes";
    out.gauge("probe_detection_seconds", help, detection_ms as f64 / 1e3)?;

    write_brakes(&probes.context.cluster.state(), out)
}

pub(crate) fn write_brakes(state: &State, out: &mut Exposition<'_>) -> fmt::Result {
    let pools = state.config.pools.values().filter(|pool| pool.monitor.is_some());
    let frozen = pools.map(|pool| (&pool.id, f64::from(state.brakes.since(&pool.id).is_some())));
    let help = "1 while the mass-failure brake freezes the health of a pool";
    out.gauges("health_frozen", help, by("pool", frozen))
}

pub(crate) fn write_health(state: &State, out: &mut Exposition<'_>) -> fmt::Result {
    super::move_metrics::write(state, out)?;

    let checks = Checks::from_state(state);
    let checked = state.config.pools.values().filter(|pool| pool.monitor.is_some());
    let regions = checked.flat_map(|pool| {
        let checks = &checks;
        pool.endpoints_by_region().into_iter().map(move |(region, endpoints)| {
            let labels = vec![("pool", pool.id.to_string()), ("region", region.to_string())];
            let needs = pool.required_endpoints(endpoints.len());
            let works =
                |endpoint: &&Endpoint| checks.result(pool, endpoint) != CheckResult::Failing;
            (labels, f64::from(endpoints.into_iter().filter(works).count() >= needs))
        })
    });
    let help = "1 while enough endpoints of a pool pass their health checks in a region, by the committed health and \
         regardless of overrides";
    out.gauges("region_up", help, regions)?;

    let endpoints = state.config.endpoints().filter(|(pool, endpoint)| pool.is_monitored(endpoint));
    let endpoints = endpoints.map(|(pool, endpoint)| {
        (endpoint_labels(pool, endpoint), f64::from(state.health.is_up(&endpoint.id)))
    });
    out.gauges("endpoint_up", "Committed health of an endpoint: 1 up, 0 down", endpoints)?;

    let degraded = state.config.endpoints().filter_map(|(pool, endpoint)| {
        let cause = DegradedCause::from(state.degraded(pool, endpoint)?.cause);
        let mut labels = endpoint_labels(pool, endpoint);
        labels.push(("cause", cause.to_string()));
        Some((labels, 1.0))
    });
    out.gauges(
        "endpoint_degraded",
        "1 while an endpoint is up but degraded; other endpoints have no series",
        degraded,
    )
}

fn probe_labels((endpoint, monitor): &(EndpointId, MonitorId)) -> Labels {
    vec![("endpoint", endpoint.to_string()), ("monitor", monitor.to_string())]
}

fn endpoint_labels(pool: &Pool, endpoint: &Endpoint) -> Labels {
    vec![
        ("endpoint", endpoint.id.to_string()),
        ("pool", pool.id.to_string()),
        ("region", endpoint.region.to_string()),
    ]
}

/// Removes the probe metrics of endpoints that this node no longer probes. Runs until the node stops.
pub(crate) async fn prune_probe_metrics(
    metrics: Metrics,
    node: u64,
    mut states: watch::Receiver<Arc<State>>,
) {
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        let config = Arc::clone(&state.config);
        let probing_nodes = ProbingNodes::from_state(&state);
        let is_assigned =
            |id: &EndpointId, monitor: &Monitor| probing_nodes.probes(node, id, monitor);
        let probed = probed_endpoints(&state, &is_assigned);
        metrics.retain_probes(&probed);

        let is_unchanged = |state: &State| {
            Arc::ptr_eq(&state.config, &config) && ProbingNodes::from_state(state) == probing_nodes
        };
        // A probe that was in flight can recreate the metrics of its endpoint, so prune again after the probe timeout.
        let grace_period = Duration::from_millis(2 * TIMEOUT_MS_MAX);
        let has_changed =
            timeout(grace_period, states.wait_for(|state| !is_unchanged(state))).await.is_ok();
        if !has_changed {
            metrics.retain_probes(&probed);
        }
        if states.wait_for(|state| !is_unchanged(state)).await.is_err() {
            return;
        }
    }
}
