//! The warnings of `status` about the lookups of host names, from the results of all nodes.

use super::alias_targets;
use super::merge::{FamilyLookups, Verdict};
use super::own_names::own_name_warnings;
use super::report::{Outcome, Reports, results_for};
use super::resolver::{NO_ADDRESSES, NO_AGREEMENT, NO_SUCH_NAME};
use super::warnings::{endpoints_by_name, host_warning, waiting};
use crate::context::finding::Finding;
use crate::context::text::{first_and_more, format_span, node_name};
use gslb_model::DnsName;
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long the loss of one address family is reported. After that, the name counts as having only the other family.
const LOSS_REPORTED_FOR: Duration = Duration::from_secs(3600);
/// Maximum number of warnings about single names.
const WARNINGS_MAX: usize = 20;

/// A problem with one address family of a name that has addresses, the most severe first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Problem {
    Lost,
    Kept,
    Failing { nodes: Vec<u64>, duration: Duration, reason: String, has_addresses: bool },
    PrivateDisagreement,
    Union,
}

/// The record type and the IP version of a family.
type Labels = (&'static str, &'static str);

/// The problems that the lookups of all nodes reveal.
#[derive(Default)]
struct Survey<'s> {
    /// The reason why each name has no addresses.
    unresolved: BTreeMap<&'s DnsName, String>,
    problems: Vec<(Problem, &'s DnsName, Labels)>,
    /// The names that only some nodes cannot look up, and one of the errors, by node.
    by_node: BTreeMap<u64, (BTreeSet<&'s DnsName>, String)>,
}

pub(crate) fn findings(state: &State, reports: &Reports) -> Vec<Finding> {
    let mut findings = lookup_warnings(reports, state);
    findings.extend(alias_targets::warnings(state));
    findings
}

fn lookup_warnings(reports: &Reports, state: &State) -> Vec<Finding> {
    let reported = reports.values().flat_map(|report| report.0.keys());
    let names: BTreeSet<&DnsName> = reported.chain(state.hosts.keys()).collect();
    let mut survey = Survey::default();
    for name in names {
        survey.examine(name, reports, state);
    }

    let mut warnings = waiting(state, &|name| survey.unresolved.get(name).map(String::as_str));
    warnings.extend(own_name_warnings(state));
    if !(survey.unresolved.is_empty() && survey.problems.is_empty() && survey.by_node.is_empty()) {
        survey.problems.sort_unstable();
        warnings.extend(survey.warnings(state));
    }
    warnings
}

impl<'s> Survey<'s> {
    fn examine(&mut self, name: &'s DnsName, reports: &Reports, state: &State) {
        let (results, committed) = (results_for(reports, name), state.hosts.get(name));
        let both = FamilyLookups::both(&results, committed, reports.len());
        if !state.resolves(name) {
            // An observer has no results, only the committed state.
            let is_gone = committed.map(|_| format!("{NO_SUCH_NAME} or has no addresses"));
            self.unresolved.extend(unresolved_reason(&both).or(is_gone).map(|it| (name, it)));
            return;
        }
        for (lookups, labels) in both.iter().zip([("A", "IPv4"), ("AAAA", "IPv6")]) {
            let mut failures = Vec::new();
            for (node, result) in reports.keys().zip(lookups.results) {
                if let Outcome::Failed { duration, reason } = &result.outcome {
                    failures.push((*node, *duration, reason));
                }
            }
            let verdict = lookups.verdict();
            let latest = failures.iter().min_by_key(|(_, duration, _)| *duration);
            if let (Verdict::Undecided, Some(&(_, duration, reason))) = (&verdict, latest) {
                let nodes = failures.iter().map(|(node, ..)| *node).collect();
                let (reason, has_addresses) = (reason.clone(), !lookups.committed.is_empty());
                let problem = Problem::Failing { nodes, duration, reason, has_addresses };
                self.problems.push((problem, name, labels));
                continue;
            }
            for (node, _, reason) in failures {
                let entry = self.by_node.entry(node);
                entry.or_insert_with(|| (BTreeSet::new(), reason.clone())).0.insert(name);
            }
            let is_complete = reports.len() >= state.serving_members().count();
            self.problems.extend(
                problem(lookups, &verdict)
                    .filter(|it| !(is_complete && *it == Problem::Kept))
                    .map(|it| (it, name, labels)),
            );
        }
    }

    /// Returns the warnings about names that are in use.
    fn warnings(&self, state: &State) -> Vec<Finding> {
        let by_name = endpoints_by_name(state);
        let endpoints = |name: &DnsName| {
            Some(by_name.get(name)?.iter().copied().collect::<Vec<_>>().join(", "))
        };
        let unresolved = self.unresolved.iter().filter_map(|(name, reason)| {
            let endpoints = endpoints(name)?;
            let problem = format!(
                "no address of {name} is known ({reason}): no client is sent to {endpoints}"
            );
            Some(host_warning("unresolved", problem).object(name))
        });
        let problems = self.problems.iter().filter_map(|(problem, name, labels)| {
            let description = problem.describe(name, *labels, &endpoints(name)?, state);
            let (rtype, _) = labels;
            Some(host_warning(problem.topic(), description).object(format!("{name} {rtype}")))
        });
        let mut warnings: Vec<Finding> = unresolved.chain(problems).collect();
        if let Some(more) = warnings.len().checked_sub(WARNINGS_MAX).filter(|more| *more > 0) {
            warnings.truncate(WARNINGS_MAX);
            warnings.push(host_warning("more", format!("more warnings about host names: {more}")));
        }

        for (node, (names, reason)) in &self.by_node {
            let in_use: Vec<_> = names.iter().filter(|name| by_name.contains_key(**name)).collect();
            if !in_use.is_empty() {
                let (node, names) = (node_name(state, *node), first_and_more(&in_use));
                let problem = format!(
                    "node {node} cannot look up {names} ({reason}): the results of the other nodes are used"
                );
                let warning = host_warning("resolvers", problem).node(node);
                warnings.push(warning.advice("Check the node's resolvers"));
            }
        }
        warnings
    }
}

/// Returns the reason why a name has no addresses, or `None` while the first lookups are in progress.
fn unresolved_reason(both: &[FamilyLookups<'_>; 2]) -> Option<String> {
    let verdicts = both.each_ref().map(FamilyLookups::verdict);
    let outcomes = || both.iter().flat_map(|lookups| lookups.results).map(|it| &it.outcome);
    let is_nx_domain = |it: &Outcome| matches!(it, Outcome::Absent { is_nx_domain: true, .. });
    let negative = if outcomes().any(is_nx_domain) { NO_SUCH_NAME } else { NO_ADDRESSES };
    if verdicts.iter().all(|verdict| *verdict == Verdict::Absent) {
        return Some(negative.to_owned());
    }
    for outcome in outcomes() {
        if let Outcome::Failed { reason, .. } = outcome {
            return Some(reason.clone());
        }
    }
    let is_witnessed = verdicts.iter().any(|verdict| matches!(verdict, Verdict::Witnessed(_)));
    if is_witnessed || both.iter().any(FamilyLookups::is_pending) {
        return None;
    }
    match outcomes().any(|outcome| *outcome == Outcome::Addresses) {
        true => Some(NO_AGREEMENT.to_owned()),
        false => outcomes().any(|it| *it != Outcome::Unknown).then(|| negative.to_owned()),
    }
}

/// Returns the problem of a family, other than failed lookups.
fn problem(lookups: &FamilyLookups<'_>, verdict: &Verdict) -> Option<Problem> {
    match verdict {
        Verdict::Absent if !lookups.committed.is_empty() => Some(Problem::Kept),
        Verdict::Absent => {
            let losses = lookups.count(is_recent_loss);
            (losses >= lookups.witnesses()).then_some(Problem::Lost)
        }
        Verdict::Witnessed(_) => None,
        Verdict::Union(_) => (!lookups.committed.is_empty()).then_some(Problem::Union),
        Verdict::Undecided => {
            let answers = lookups.count(|outcome| *outcome == Outcome::Addresses);
            (answers >= 2 && !lookups.is_pending()).then_some(Problem::PrivateDisagreement)
        }
    }
}

fn is_recent_loss(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Absent { lost_for: Some(time), .. } if *time < LOSS_REPORTED_FOR)
}

impl Problem {
    fn topic(&self) -> &'static str {
        match self {
            Self::Lost => "family-lost",
            Self::Kept => "family-kept",
            Self::Failing { .. } => "lookups-fail",
            Self::PrivateDisagreement => "no-agreement",
            Self::Union => "union",
        }
    }

    fn describe(&self, name: &DnsName, labels: Labels, endpoints: &str, state: &State) -> String {
        let (rtype, version) = labels;
        match self {
            Self::Kept => format!(
                "the remaining nodes find no {rtype} records for {name}: {endpoints} keeps its {version} addresses \
                 until they fail, or the other sites return"
            ),
            Self::Lost => format!(
                "{name} no longer has {rtype} records (NODATA on most nodes): the {version} addresses of {endpoints} \
                 were removed"
            ),
            Self::Failing { nodes, duration, reason, has_addresses } => {
                let nodes: Vec<String> = nodes.iter().map(|id| node_name(state, *id)).collect();
                let span = format_span(duration.as_secs());
                let kept = if *has_addresses { "its last" } else { "no" };
                format!(
                    "the {rtype} records of {name} could not be looked up for {span} on {} ({reason}): clients of \
                     {endpoints} get {kept} {version} addresses",
                    nodes.join(", ")
                )
            }
            Self::PrivateDisagreement => format!(
                "no two nodes get the same {rtype} record for {name}, and none of the addresses is public: no new \
                 {version} address is used for {endpoints}"
            ),
            Self::Union => format!(
                "no two nodes get the same {rtype} record for {name}, as is usual for a CDN: the union of the nodes' \
                 public {version} addresses is used for {endpoints}"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::merge_tests::{addresses, name, reports};
    use crate::probe::parse_config;
    use gslb_state::{Hosts, NodeRecord};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    /// Returns a cluster of three nodes, with one endpoint for each name.
    fn state(hosts: Hosts) -> State {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.monitor("m", "icmp");
        file.pool("web").monitor("m");
        for (n, name) in hosts.keys().enumerate() {
            file.endpoint(format!("e{n}"), "fra").alias(name);
        }
        let config = parse_config(&file.finish());
        let node = |id: u64| {
            (id, NodeRecord { name: format!("n{id}"), raft: String::new(), api: String::new() })
        };
        let nodes = Arc::new((1..=3).map(node).collect());
        State { config, nodes, hosts: Arc::new(hosts), ..State::default() }
    }

    #[test]
    fn each_situation_has_one_warning() {
        for (committed, nodes, expected) in [
            ("", "failing | failing", "is known (REFUSED): no client is sent to e0"),
            ("", " | | failing", "is known (it has no addresses)"),
            ("", "p1 | p2 | p3", "is known (no two nodes got the same address)"),
            (
                "1 v1",
                "failing v1 | failing v1",
                "n1, n2 (REFUSED): clients of e0 get its last IPv4",
            ),
            ("v1", "failing v1 | failing v1", "clients of e0 get no IPv4 addresses"),
            ("1", "1 / v1 | 1 / v1 | 1", "no longer has AAAA records (NODATA on most nodes)"),
            ("1", "1 | 1 | failing", "node n3 cannot look up lb.example.net. (REFUSED)"),
            ("1 2 3", "1 | 2 | 3", "the union of the nodes' public IPv4 addresses is used for e0"),
            ("p1", "p1 | p2 | p3", "none of the addresses is public"),
        ] {
            let state = state([(name(), addresses(committed))].into());
            let lines = lookup_warnings(&reports(nodes), &state);
            assert!(lines.len() == 1 && lines[0].problem.contains(expected), "{nodes}: {lines:?}");
        }
    }

    #[test]
    fn name_with_one_family_has_no_warning() {
        let state = state([(name(), addresses("1"))].into());
        assert!(lookup_warnings(&reports("1 | 1 | 1"), &state).is_empty());
        for (time, warnings) in [(LOSS_REPORTED_FOR / 2, 1), (LOSS_REPORTED_FOR, 0)] {
            let mut reports = reports("1 | 1 | 1");
            for (_, [_, v6]) in reports.values_mut().flat_map(|report| report.0.values_mut()) {
                *v6 = Outcome::Absent { is_nx_domain: false, lost_for: Some(time) };
            }
            assert_eq!(lookup_warnings(&reports, &state).len(), warnings);
        }
    }

    #[test]
    fn number_of_warnings_is_limited() {
        for (count, last) in [(WARNINGS_MAX, "no address of"), (WARNINGS_MAX + 1, "more warnings")]
        {
            let gone = |n| (format!("h{n}.example.net").parse().unwrap(), Vec::new());
            let lines = lookup_warnings(&Reports::new(), &state((0..count).map(gone).collect()));
            assert!(
                lines.len() == count && lines[count - 1].problem.starts_with(last),
                "{lines:?}"
            );
        }
    }
}
