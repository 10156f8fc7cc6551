//! Combines the SERVFAIL reports of all nodes, for the warnings and the first line of `status`.

use crate::context::reports::reachable_reports;
use crate::context::text::{first_and_more, format_span};
use gslb_api::{NodeStatus, ServfailLine, percent};
use gslb_data_path::compile::shortage::all_down_names;
use gslb_data_path::demand::SERVFAIL_WINDOW_S;
use gslb_model::DnsName;
use gslb_state::State;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of zones and names that get a warning of their own.
const WARNINGS_MAX: usize = 5;

/// The zones and names that answer real queries with SERVFAIL on any reachable node.
#[derive(Default)]
pub(crate) struct ClusterServfail {
    /// Zones before names, and then the most queries first.
    pub(crate) failures: Vec<ClusterFailure>,
    /// Number of recent queries on all nodes.
    queries: u64,
}

pub(crate) struct ClusterFailure {
    /// The failure, with the queries of all nodes.
    pub(crate) line: ServfailLine,
    /// The names of the nodes that report the failure.
    nodes: Vec<String>,
}

impl ClusterServfail {
    pub(crate) fn new(nodes: &[NodeStatus]) -> Self {
        let (mut merged, mut queries) = (BTreeMap::new(), 0_u64);
        for report in reachable_reports(nodes) {
            queries = queries.saturating_add(report.recent_queries.unwrap_or_default());
            for line in &report.servfail {
                let failure = merged.entry((line.whole_zone, &line.name)).or_insert_with(|| {
                    let line = ServfailLine { queries: 0, ..line.clone() };
                    ClusterFailure { line, nodes: Vec::new() }
                });
                failure.line.queries = failure.line.queries.saturating_add(line.queries);
                failure.nodes.push(report.name.clone());
            }
        }
        let mut failures: Vec<ClusterFailure> = merged.into_values().collect();
        failures.sort_by_key(|failure| Reverse((failure.line.whole_zone, failure.line.queries)));
        Self { failures, queries }
    }

    /// Returns the fraction of all recent queries that the failures affected.
    pub(crate) fn share(&self) -> f64 {
        let failed: f64 = self.failures.iter().map(|failure| failure.line.queries as f64).sum();
        (failed / self.queries.max(1) as f64).min(1.0)
    }

    pub(crate) fn has_zones(&self) -> bool {
        self.failures.first().is_some_and(|failure| failure.line.whole_zone)
    }

    /// Describes the worst failure and the share of all failures in one sentence. Returns `None` if there is none.
    pub(crate) fn summary(&self) -> Option<String> {
        let (first, others) = self.failures.split_first()?;
        let others = match others.len() {
            0 => String::new(),
            _ => " Other names fail too: gslbctl names.".to_owned(),
        };
        Some(format!(
            "Queries for {} get {}: {} of all queries failed in the last {}.{others}",
            first.subject(),
            first.response(),
            percent((self.share() * 1_000.0).round().max(1.0) / 10.0),
            format_span(SERVFAIL_WINDOW_S)
        ))
    }

    /// Returns a warning for each failure. Omits names whose pool is down, because the pool has its own warning.
    pub(crate) fn warnings(&self, state: &State) -> Vec<String> {
        if self.failures.is_empty() {
            return Vec::new();
        }
        let down = all_down_names(state);
        let down: BTreeSet<&DnsName> =
            down.iter().flat_map(|group| &group.names).map(|name| &name.name).collect();
        let is_new = |failure: &&ClusterFailure| {
            failure.line.whole_zone || !down.contains(&failure.line.name)
        };
        let mut failures = self.failures.iter().filter(is_new);
        let warning = |failure: &ClusterFailure| {
            let (queries, window) = (failure.line.queries, format_span(SERVFAIL_WINDOW_S));
            let noun = if queries == 1 { "query" } else { "queries" };
            let (subject, answer) = (failure.subject(), failure.describe());
            format!("{subject} answers {answer}: {queries} {noun} in the last {window}")
        };
        let mut warnings: Vec<String> = failures.by_ref().take(WARNINGS_MAX).map(warning).collect();
        if failures.next().is_some() {
            warnings.push("more zones or names answer SERVFAIL: gslbctl names --problems".into());
        }
        warnings
    }
}

impl ClusterFailure {
    /// Describes the response and the nodes that send it, such as `SERVFAIL (no key to sign with) on node fra-1`.
    pub(crate) fn describe(&self) -> String {
        format!("{} on node {}", self.response(), first_and_more(&self.nodes))
    }

    fn response(&self) -> String {
        describe_servfail(&self.line.reason)
    }

    fn subject(&self) -> String {
        let name = self.line.name.to_string();
        let name = name.strip_suffix('.').filter(|name| !name.is_empty()).unwrap_or(&name);
        if self.line.whole_zone { format!("zone {name}") } else { name.to_owned() }
    }
}

/// Returns `SERVFAIL`, followed by the reason in parentheses if there is one.
pub(crate) fn describe_servfail(reason: &str) -> String {
    if reason.is_empty() { "SERVFAIL".to_owned() } else { format!("SERVFAIL ({reason})") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{NodeLine, NodeReport};

    fn node(name: &str, heard: bool, failing_zones: usize) -> NodeStatus {
        let line = |n| {
            let zone: DnsName = format!("z{n}.example").parse().unwrap();
            let reason = "expired".to_owned();
            ServfailLine { name: zone.clone(), zone, whole_zone: true, queries: 15, reason }
        };
        let report = NodeReport {
            name: name.to_owned(),
            servfail: (0..failing_zones).map(line).collect(),
            recent_queries: Some(40),
            ..NodeReport::default()
        };
        NodeStatus { node: NodeLine::default(), heard, heard_ms_ago: None, report: Some(report) }
    }

    #[test]
    fn failures_of_reachable_nodes_are_added() {
        let nodes =
            [node("a", true, 1), node("b", true, 1), node("c", true, 0), node("d", false, 2)];
        let servfail = ClusterServfail::new(&nodes);
        let summary = "Queries for zone z0.example get SERVFAIL (expired): 25 % of all queries failed in \
                       the last 2 minutes.";
        assert_eq!(servfail.summary().as_deref(), Some(summary));
        let warning = "zone z0.example answers SERVFAIL (expired) on node a and 1 more: 30 queries in \
                       the last 2 minutes";
        assert_eq!(servfail.warnings(&State::default()), [warning]);
        assert_eq!(ClusterServfail::new(&nodes[2..]).summary(), None);
    }

    #[test]
    fn number_of_warnings_is_limited() {
        for (zones, warnings) in [(WARNINGS_MAX, WARNINGS_MAX), (50, WARNINGS_MAX + 1)] {
            let servfail = ClusterServfail::new(&[node("a", true, zones)]);
            assert_eq!(servfail.warnings(&State::default()).len(), warnings);
        }
    }
}
