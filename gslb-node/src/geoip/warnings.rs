//! Warnings about GeoIP data that differs between nodes, was rejected, or is missing.

use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use gslb_api::{NodeReport, NodeStatus};
use gslb_model::Filter;
use gslb_state::State;
use gslb_state::geoip::names;
use std::collections::BTreeSet;

pub(crate) fn differing_warnings(nodes: &[NodeStatus]) -> Vec<String> {
    let editions: BTreeSet<&str> = reachable_reports(nodes).map(|r| r.places.id.as_str()).collect();
    if editions.len() < 2 {
        return Vec::new();
    }
    let label = |r: &NodeReport| format!("{} on {}", r.places.label, r.name);
    let list = reachable_reports(nodes).map(label).collect::<Vec<_>>().join(", ");
    vec![format!(
        "the nodes use different GeoIP data and may give different answers: {list}. Install the same files on all"
    )]
}

pub(crate) fn refused_warnings(nodes: &[NodeStatus]) -> Vec<Finding> {
    let serving = reachable_reports(nodes).filter(|report| !report.places.lacks_rollout);
    let refused = serving.filter_map(|r| Some((r, r.places.refused.as_ref()?)));
    refused
        .map(|(r, reason)| {
            let (name, label) = (&r.name, &r.places.label);
            if has_no_data(r) {
                return Finding::of_node(
                    name,
                    format!("node {name} has no GeoIP data to locate clients: {reason}"),
                );
            }
            Finding::of_node(
                name,
                format!("node {name} rejected its new GeoIP data and still uses {label}: {reason}"),
            )
        })
        .collect()
}

/// Returns whether a node lacks the GeoIP data by which some name is steered.
pub(crate) fn lacks_needed_data(state: &State, nodes: &[NodeStatus]) -> bool {
    let config = &state.config;
    let policies = config.names.values().filter_map(|it| config.policies.get(it.policy.as_ref()?));
    reachable_reports(nodes).any(has_no_data)
        && policies.flat_map(|policy| &policy.filters).any(Filter::depends_on_location)
}

/// Returns whether a node has rejected the GeoIP files with which it started.
fn has_no_data(report: &NodeReport) -> bool {
    report.places.refused.is_some() && report.places.built_s == 0
}

/// Returns a warning for each node that steers by data other than the active rollout.
pub(crate) fn missing_warnings(state: &State, nodes: &[NodeStatus]) -> Vec<Finding> {
    let files = names(&state.places.active.files);
    let warning = |report: &NodeReport| {
        let (name, label) = (&report.name, &report.places.label);
        let reason = match &report.places.refused {
            None => "it is still loading them".to_owned().into(),
            Some(error) => Finding::with_change(
                format!("{error}. Roll out these or newer files:"),
                "geo rollout",
            ),
        };
        Finding::of_node(name, reason).after(format!(
            "node {name} steers by {label} instead of the rolled-out GeoIP files ({files}):"
        ))
    };
    reachable_reports(nodes).filter(|report| report.places.lacks_rollout).map(warning).collect()
}
