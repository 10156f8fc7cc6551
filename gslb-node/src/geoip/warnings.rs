//! Warnings about GeoIP data that differs between nodes, was rejected, or is missing.

use super::fence_data;
use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use gslb_api::{NodeReport, NodeStatus, WarningCode};
use gslb_model::Filter;
use gslb_state::State;
use gslb_state::geoip::names;
use std::collections::BTreeSet;

/// `serving` has those of the `nodes` that answer DNS queries.
pub(crate) fn findings(
    state: &State,
    nodes: &[NodeStatus],
    serving: &[NodeStatus],
) -> Vec<Finding> {
    let lacking = reachable_reports(serving).filter(|report| report.places.lacks_rollout);
    let mut findings = Vec::from_iter(lacking.map(|report| missing_warning(state, report)));
    findings.extend(reachable_reports(nodes).filter_map(refused_warning));
    findings.extend(fence_data::findings(&state.config, serving));
    findings.extend(differing_warning(serving));
    findings
}

fn differing_warning(nodes: &[NodeStatus]) -> Option<Finding> {
    let editions: BTreeSet<&str> =
        reachable_reports(nodes).map(|report| report.places.id.as_str()).collect();
    if editions.len() < 2 {
        return None;
    }

    let label = |report: &NodeReport| format!("{} on {}", report.places.label, report.name);
    let list = reachable_reports(nodes).map(label).collect::<Vec<_>>().join(", ");
    let problem =
        format!("the nodes use different GeoIP data and may give different answers: {list}");
    let warning = Finding::warning(WarningCode::PlacesDiffer, "editions", problem);
    Some(warning.advice("Install the same files on all"))
}

fn refused_warning(report: &NodeReport) -> Option<Finding> {
    let reason = report.places.refused.as_ref().filter(|_| !report.places.lacks_rollout)?;
    let (name, label) = (&report.name, &report.places.label);

    let (topic, problem) = if has_no_files(report) {
        ("no-data", format!("node {name} cannot load its GeoIP files, and uses {label}: {reason}"))
    } else {
        let problem =
            format!("node {name} rejected its new GeoIP data and still uses {label}: {reason}");
        ("old-data", problem)
    };
    Some(Finding::warning(WarningCode::PlacesRefused, topic, problem).node(name))
}

/// Returns whether a node lacks the GeoIP data by which some name is steered.
pub(crate) fn lacks_needed_data(state: &State, nodes: &[NodeStatus]) -> bool {
    let config = &state.config;
    let policies = config.names.values().filter_map(|it| config.policies.get(it.policy.as_ref()?));
    reachable_reports(nodes).any(has_no_files)
        && policies.flat_map(|policy| &policy.filters).any(Filter::depends_on_location)
}

/// Returns whether a node has rejected the GeoIP files with which it started.
fn has_no_files(report: &NodeReport) -> bool {
    report.places.refused.is_some() && report.places.coarse && !report.places.lacks_rollout
}

/// Returns the warning for a node that steers by data other than the active rollout.
fn missing_warning(state: &State, report: &NodeReport) -> Finding {
    let files = names(&state.places.active.files);
    let (name, label) = (&report.name, &report.places.label);
    let warning = |topic: &'static str, reason: &str| {
        let problem = format!(
            "node {name} steers by {label} instead of the rolled-out GeoIP files ({files}): {reason}"
        );
        Finding::warning(WarningCode::PlacesMissing, topic, problem).node(name)
    };

    match &report.places.refused {
        None => warning("loading", "it is still loading them"),
        Some(error) => {
            warning("refused", error).change("Roll out these or newer files", "gslbctl geo rollout")
        }
    }
}
