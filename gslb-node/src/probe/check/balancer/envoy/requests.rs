//! Selects the admin pages that a probe requests. `/stats` has about a hundred lines per cluster, so it is filtered.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::metrics::CLUSTER_STATISTICS;

const MUST_ENCODE: &AsciiSet = &NON_ALPHANUMERIC.remove(b'_').remove(b'.');
/// Matches the statistics that show whether Envoy accepts clients, and since when it runs. In every format, a filter
/// sees the dotted names.
const STATE: &str = "server.(state|live|hot_restart_epoch|uptime)|listener_manager.(listener_stopped|total_listeners_active)";
const CONNECTIONS: &str = "server.total_connections|listener.*downstream_cx_active";
/// Matches the counters of final responses and of requests without one. `/clusters` counts attempts instead, and misses
/// the requests that a circuit breaker rejects.
const RESPONSES: [&str; 7] = [
    "membership_total",
    "upstream_rq_completed",
    "upstream_rq_5xx",
    "upstream_rq_total",
    "upstream_rq_active",
    "upstream_rq_retry",
    "upstream_internal_redirect_succeeded_total",
];

/// Returns the path to request for a monitor's `path`, and the paths of the pages that add Envoy's state and counters.
pub(in super::super) fn paths(path: &str, backend: Option<&str>) -> (String, Vec<String>) {
    let (page, query) = path.split_once('?').unwrap_or((path, ""));
    let filter = |names: &str| {
        format!("filter={}", utf8_percent_encode(&format!("^({names})$"), MUST_ENCODE))
    };
    let (root, name) = split_page(page);
    let state = format!("{root}/stats?{}", filter(STATE));
    let has_filter = query.split('&').any(|parameter| parameter.starts_with("filter="));
    match name {
        "stats" if !has_filter => {
            let names =
                format!("{STATE}|{CONNECTIONS}|{}", cluster_names(backend, &CLUSTER_STATISTICS));
            let separator = if query.is_empty() { "" } else { "&" };
            (format!("{page}?{query}{separator}{}", filter(&names)), Vec::new())
        }
        "clusters" => {
            let responses = format!("{root}/stats?{}", filter(&cluster_names(backend, &RESPONSES)));
            (path.into(), vec![format!("{root}/ready"), state, responses])
        }
        "ready" | "server_info" => (path.into(), vec![state]),
        _ => (path.into(), Vec::new()),
    }
}

/// Returns the path of `/server_info`, if the monitor's `path` is an admin page with counters.
pub(in super::super) fn age_path(path: &str) -> Option<String> {
    let (page, _) = path.split_once('?').unwrap_or((path, ""));
    let (root, name) = split_page(page);
    matches!(name, "stats" | "clusters").then(|| format!("{root}/server_info"))
}

/// Splits a path without a query into the root of the admin interface and the name of the page.
fn split_page(page: &str) -> (&str, &str) {
    page.trim_end_matches("/prometheus").rsplit_once('/').unwrap_or_default()
}

/// Returns a pattern for some statistics of one cluster, or of all clusters. The pattern is loose, because
/// statistics replace punctuation in names, and a Prometheus label may be only a part of the dotted name.
fn cluster_names(backend: Option<&str>, statistics: &[&str]) -> String {
    let name = backend.unwrap_or_default().replace(|c: char| !c.is_ascii_alphanumeric(), ".");
    let statistics = Vec::from_iter(statistics.iter().map(|it| it.trim_end_matches("_sum")));
    format!("cluster.*{name}.*({})", statistics.join("|"))
}
