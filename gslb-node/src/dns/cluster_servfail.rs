//! Combines the SERVFAIL reports of all nodes, for the warnings and the first line of `status`.

use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use crate::context::text::{first_and_more, format_span};
use gslb_api::{NodeStatus, ServfailLine, WarningCode, percent};
use gslb_data_path::demand::{QueryRates, SERVFAIL_WINDOW_S};
use gslb_data_path::outlook::shortage::all_down_names;
use gslb_model::{DnsName, SteeredName};
use gslb_state::{ServedState, State};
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
    /// Number of recent queries on these nodes, for any name.
    node_queries: u64,
}

impl ClusterServfail {
    /// Keeps only the failures that affect the steered names of a state.
    pub(crate) fn retain_names_of(&mut self, state: &State) {
        let names = &state.config.names;
        self.failures.retain(|ClusterFailure { line, .. }| match line.whole_zone {
            true => names.keys().any(|name| name.is_in(&line.zone)),
            false => names.contains_key(&line.name),
        });
    }

    pub(crate) fn new(nodes: &[NodeStatus]) -> Self {
        let (mut merged, mut queries) = (BTreeMap::new(), 0_u64);
        for report in reachable_reports(nodes) {
            let recent = report.recent_queries;
            queries = queries.saturating_add(recent);
            for line in &report.servfail {
                let failure = merged.entry((line.whole_zone, &line.name)).or_insert_with(|| {
                    let line = ServfailLine { queries: 0, ..line.clone() };
                    ClusterFailure { line, nodes: Vec::new(), node_queries: 0 }
                });
                failure.line.queries = failure.line.queries.saturating_add(line.queries);
                failure.node_queries = failure.node_queries.saturating_add(recent);
                failure.nodes.push(report.name.clone());
            }
        }
        let mut failures: Vec<ClusterFailure> = merged.into_values().collect();
        failures.sort_by_key(|failure| Reverse((failure.line.whole_zone, failure.line.queries)));
        Self { failures, queries }
    }

    /// Returns the fraction of all recent queries that the failures affected.
    fn share(&self) -> f64 {
        let failed: f64 = self.failures.iter().map(|failure| failure.line.queries as f64).sum();
        (failed / self.queries.max(1) as f64).min(1.0)
    }

    /// Estimates the fraction of the queries that fail now. A failing steered name counts with its whole demand on the
    /// nodes that report the failure, however recently the failure began. The result is at least the fraction of all
    /// recent queries that failed.
    pub(crate) fn current_share(&self, state: &State, rates: &QueryRates) -> f64 {
        if self.failures.is_empty() {
            return 0.0;
        }
        // A failure without a reason, like a failure behind a fence, affects only some of the name's clients.
        let general = self.failures.iter().filter(|failure| !failure.line.reason.is_empty());
        let node_shares: BTreeMap<(bool, &DnsName), f64> = general
            .map(|failure| {
                let share = failure.node_queries as f64 / self.queries.max(1) as f64;
                ((failure.line.whole_zone, &failure.line.name), share)
            })
            .collect();
        let (mut failed, mut all) = (0.0_f64, 0.0_f64);
        for steered in state.config.names.values() {
            let (name, rate) = (&steered.name, rates.name_rate(&steered.name));
            let zone = state.config.zone_of(name).map_or(name, |zone| &zone.name);
            let of_zone = node_shares.get(&(true, zone)).map_or(0.0, |share| share * rate);
            let of_name = node_shares.get(&(false, name)).filter(|_| !is_fenced(state, steered));
            let of_name = of_name.map_or(0.0, |share| share * rates.failed_types_rate(name));
            failed += f64::max(of_zone, of_name);
            all += rate;
        }
        (failed / all.max(f64::MIN_POSITIVE)).clamp(self.share(), 1.0)
    }

    pub(crate) fn has_zones(&self) -> bool {
        self.failures.first().is_some_and(|failure| failure.line.whole_zone)
    }

    /// Describes the worst failure and the share of all failures in one sentence. Returns `None` if there is none.
    pub(crate) fn summary(&self) -> Option<String> {
        let (first, others) = self.failures.split_first()?;
        let others = if others.is_empty() { "" } else { " Other names fail too: gslbctl names." };
        Some(format!(
            "Queries for {} get {}: {} of all queries failed in the last {}.{others}",
            first.subject(),
            first.response(),
            percent((self.share() * 1_000.0).round().max(1.0) / 10.0),
            format_span(SERVFAIL_WINDOW_S)
        ))
    }

    /// Returns a warning for each failure. Omits names whose pool is down, because the pool has its own warning.
    pub(super) fn warnings(&self, state: &ServedState) -> Vec<Finding> {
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
            let problem =
                format!("{subject} answers {answer}: {queries} {noun} in the last {window}");
            Finding::warning(WarningCode::Servfail, "queries", problem).object(subject)
        };
        let mut warnings: Vec<Finding> =
            failures.by_ref().take(WARNINGS_MAX).map(warning).collect();
        if failures.next().is_some() {
            let problem = "more zones or names answer SERVFAIL";
            let more = Finding::warning(WarningCode::Servfail, "more", problem);
            warnings.push(more.command("To list them", "gslbctl names --problems"));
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

/// Returns whether the policy of a name has a `fence` filter.
pub(crate) fn is_fenced(state: &State, name: &SteeredName) -> bool {
    let policy = name.policy.as_ref().and_then(|id| state.config.policies.get(id));
    policy.is_some_and(|policy| policy.has_fence())
}

/// Returns `SERVFAIL`, followed by the reason in parentheses if there is one.
pub(crate) fn describe_servfail(reason: &str) -> String {
    if reason.is_empty() { "SERVFAIL".to_owned() } else { format!("SERVFAIL ({reason})") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::texts;
    use crate::control::live::test_node::{declared, traffic_file};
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
            recent_queries: 40,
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
        assert_eq!(texts(&servfail.warnings(&ServedState::default())), [warning]);
        assert_eq!(ClusterServfail::new(&nodes[2..]).summary(), None);
    }

    #[test]
    fn failed_zone_counts_with_its_whole_demand_on_the_failing_nodes() {
        let state = declared(&traffic_file().replace("g.example", "z0.example"));
        let name: DnsName = "www.z0.example".parse().unwrap();
        let rates: QueryRates = [(name, 1, 8.0)].into_iter().collect();
        let share = |failing_zones: [usize; 2], rates: &QueryRates| {
            let nodes = failing_zones.map(|zones| node("a", true, zones));
            ClusterServfail::new(&nodes).current_share(&state, rates)
        };
        assert_eq!([[1, 1], [1, 0], [0, 0]].map(|zones| share(zones, &rates)), [1.0, 0.5, 0.0]);
        assert_eq!(share([1, 1], &QueryRates::default()), 30.0 / 80.0);
    }

    #[test]
    fn number_of_warnings_is_limited() {
        for (zones, warnings) in [(WARNINGS_MAX, WARNINGS_MAX), (50, WARNINGS_MAX + 1)] {
            let servfail = ClusterServfail::new(&[node("a", true, zones)]);
            assert_eq!(servfail.warnings(&ServedState::default()).len(), warnings);
        }
    }
}
