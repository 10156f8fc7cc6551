//! Parses `/stats` as text, as JSON or in the format of Prometheus. This page has the server state, the load, and the
//! number of hosts by health, but no weights or priorities.

use serde_json::Value;
use std::collections::BTreeMap;

use super::super::counted::BalancerCounters;
use super::super::readings::Age;
use super::super::unanswered::{Unanswered, signed};
use super::super::upstreams::{ServerState, Servers};
use super::{Cluster, Page, STATES, State, items};

/// The statistics of a cluster that are evaluated.
pub(super) const CLUSTER_STATISTICS: [&str; 14] = [
    "membership_total",
    "membership_healthy",
    "membership_degraded",
    "membership_excluded",
    "upstream_cx_active",
    "upstream_rq_pending_active",
    "upstream_rq_completed",
    "upstream_rq_5xx",
    "upstream_rq_xx",
    "upstream_rq_time_sum",
    "upstream_rq_total",
    "upstream_rq_active",
    "upstream_rq_retry",
    "upstream_internal_redirect_succeeded_total",
];

/// The default of `stats_flush_interval`. Envoy updates the gauge `server.uptime` only this often.
const FLUSH_INTERVAL_S: u64 = 5;

#[derive(Default)]
struct Metrics {
    state: Option<u64>,
    live: Option<u64>,
    hot_restart_epoch: u64,
    uptime_s: Option<u64>,
    stopped_listeners: u64,
    active_listeners: u64,
    total_connections: Option<u64>,
    listener_connections: Option<u64>,
    /// The statistics below each prefix. A prefix without hosts, such as `web.external`, is not a cluster.
    scopes: BTreeMap<String, Scope>,
}

#[derive(Default)]
struct Scope {
    values: BTreeMap<&'static str, u64>,
    /// Whether a part of the cluster's name is in the name of the Prometheus metric.
    is_split: bool,
}

/// Parses lines such as `cluster.web.membership_total: 3`, or the format of Prometheus.
pub(super) fn from_text(text: &str) -> Page {
    let mut metrics = Metrics::default();
    for line in text.lines() {
        if let Some(sample) = line.strip_prefix("envoy_") {
            metrics.add_prometheus(sample);
        } else if let Some((name, value)) = line.rsplit_once(": ")
            && let Ok(value) = value.parse()
        {
            metrics.add_dotted(name, value);
        }
    }
    metrics.into_page()
}

pub(super) fn from_json(json: &Value) -> Page {
    let mut metrics = Metrics::default();
    for statistic in items(json, "stats") {
        if let Some(name) = statistic.get("name").and_then(Value::as_str)
            && let Some(value) = statistic.get("value").and_then(Value::as_u64)
        {
            metrics.add_dotted(name, value);
        }
    }
    metrics.into_page()
}

/// Returns the value of a label. Istio names the labels without the prefix `envoy_`.
fn label<'l>(labels: &'l str, name: &str) -> Option<&'l str> {
    labels.split("\",").find_map(|pair| {
        let (key, value) = pair.split_once("=\"")?;
        (key.trim_start_matches("envoy_") == name).then(|| value.trim_end_matches('"'))
    })
}

impl Metrics {
    fn add_dotted(&mut self, name: &str, value: u64) {
        let Some((prefix, statistic)) = name.rsplit_once('.') else { return };
        if prefix == "server" || prefix == "listener_manager" {
            self.add_server(statistic, value);
        } else if let Some(cluster) = prefix.strip_prefix("cluster.")
            && let Some(known) = CLUSTER_STATISTICS.into_iter().find(|known| *known == statistic)
        {
            // Istio ends the name of a cluster with a semicolon.
            self.add_cluster(cluster.trim_end_matches(';').to_owned(), known, value);
        } else if prefix.starts_with("listener.") && statistic == "downstream_cx_active" {
            // Each listener has this gauge again for every thread.
            let is_thread = prefix.contains(".worker_") || prefix.ends_with(".main_thread");
            if !is_thread && prefix != "listener.admin" {
                self.add_listener(value);
            }
        }
    }

    /// Adds a sample such as `cluster_membership_total{envoy_cluster_name="web"} 3`.
    fn add_prometheus(&mut self, sample: &str) -> Option<()> {
        let (name, rest) = sample.split_once(['{', ' '])?;
        let (labels, rest) = rest.rsplit_once('}').unwrap_or(("", rest));
        let value = rest.split_whitespace().next()?.parse::<f64>().ok()? as u64;
        if let Some(statistic) =
            name.strip_prefix("server_").or(name.strip_prefix("listener_manager_"))
        {
            self.add_server(statistic, value);
        } else if name == "listener_downstream_cx_active" {
            self.add_listener(value);
        } else {
            let name = name.strip_prefix("cluster_")?;
            let known = CLUSTER_STATISTICS.into_iter().find(|known| name.ends_with(known))?;
            let class = label(labels, "response_code_class");
            if known == "upstream_rq_xx" && !class?.starts_with('5') {
                return None;
            }
            // The label ends at the first dot of the cluster's name. The remainder becomes part of the metric's name.
            let remainder = name.strip_suffix(known)?.strip_suffix('_');
            let parts: Vec<&str> =
                label(labels, "cluster_name").into_iter().chain(remainder).collect();
            self.add_cluster(parts.join("."), known, value).is_split = remainder.is_some();
        }
        Some(())
    }

    fn add_server(&mut self, statistic: &str, value: u64) {
        match statistic {
            "state" => self.state = Some(value),
            "live" => self.live = Some(value),
            "hot_restart_epoch" => self.hot_restart_epoch = value,
            "uptime" => self.uptime_s = Some(value),
            "listener_stopped" => self.stopped_listeners = value,
            "total_listeners_active" => self.active_listeners = value,
            "total_connections" => self.total_connections = Some(value),
            _ => {}
        }
    }

    fn add_listener(&mut self, connections: u64) {
        let sum = self.listener_connections.get_or_insert(0);
        *sum = sum.saturating_add(connections);
    }

    fn add_cluster(&mut self, name: String, statistic: &'static str, value: u64) -> &mut Scope {
        let scope = self.scopes.entry(name).or_default();
        let sum = scope.values.entry(statistic).or_default();
        *sum = sum.saturating_add(value);
        scope
    }

    fn into_page(self) -> Page {
        let state = self.state.and_then(|number| STATES.get(usize::try_from(number).ok()?));
        // `server.live` changes at once, and `server.state` only when Envoy flushes its statistics.
        let state = match (state.map(|(_, state)| *state), self.live) {
            (None | Some(State::Live), Some(0)) => Some(State::Draining),
            (None, Some(_)) => Some(State::Live),
            (state, _) => state,
        };
        let scopes = self.scopes.into_iter();
        Page {
            state,
            has_only_state: false,
            // A hot restart stops the listeners of the old process, and adds its counters to those of the new one.
            is_drained: self.hot_restart_epoch == 0
                && (1..=self.stopped_listeners).contains(&self.active_listeners),
            client_connections: self.total_connections.or(self.listener_connections),
            age: self.uptime_s.map(|seconds| Age::exact(seconds.saturating_add(FLUSH_INTERVAL_S))),
            clusters: scopes.filter_map(|(name, scope)| Some((name, scope.cluster()?))).collect(),
        }
    }
}

impl Scope {
    fn cluster(&self) -> Option<Cluster> {
        let all = *self.values.get("membership_total")?;
        let value = |statistic: &str| self.values.get(statistic).copied().unwrap_or(0);
        let healthy = value("membership_healthy");
        let mut left = all;
        // Envoy excludes the hosts that drain or await their first health check.
        let hosts = [
            (ServerState::Up, healthy),
            (ServerState::Degraded, value("membership_degraded")),
            (ServerState::Stopped, value("membership_excluded")),
            (ServerState::Failed, all),
        ]
        .map(|(state, count)| {
            let count = count.min(left);
            left -= count;
            Servers { count: count.try_into().unwrap_or(u32::MAX), state, weight: 1, priority: 0 }
        });
        Some(Cluster {
            hosts: hosts.into(),
            is_dynamic: false,
            legacy_share: if self.is_split { (0, 0) } else { (healthy, all) },
            connections: value("upstream_cx_active"),
            queue: value("upstream_rq_pending_active"),
            counters: BalancerCounters {
                requests: value("upstream_rq_completed"),
                errors: value("upstream_rq_xx").max(value("upstream_rq_5xx")),
                time_ms: value("upstream_rq_time_sum"),
                delivered: None,
                unanswered: self.unanswered(),
            },
        })
    }

    /// Returns the figures that show the abandoned requests: the attempts that ended neither with a final response nor
    /// with another attempt.
    fn unanswered(&self) -> Option<Unanswered> {
        let value = |statistic: &str| self.values.get(statistic).copied().map(signed);
        // A TCP proxy counts each connection as an attempt, and never counts a response.
        let answered = value("upstream_rq_completed").filter(|count| *count > 0)?;
        let redirects = value("upstream_internal_redirect_succeeded_total").unwrap_or(0);
        let repeated = value("upstream_rq_retry")?.saturating_add(redirects);
        Some(Unanswered {
            answered,
            requests: value("upstream_rq_total")?.saturating_sub(answered).saturating_sub(repeated),
            in_flight: value("upstream_rq_active")?,
            client_aborts: None,
        })
    }
}
