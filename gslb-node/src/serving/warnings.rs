//! Warnings about nodes that crashed twice while building a change, or whose build is late.

use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use crate::context::text::format_span;
use gslb_api::{NodeReport, NodeStatus, ServingPart};
use gslb_state::State;

pub(crate) fn failed_build_warnings(nodes: &[NodeStatus]) -> Vec<Finding> {
    let reports = nodes.iter().filter(|node| node.heard).filter_map(|node| node.report.as_ref());
    reports.filter_map(warning).collect()
}

/// Returns whether the node has stopped building a change that crashed it. Such a node serves an older revision.
pub(crate) fn has_failed_build(report: &NodeReport) -> bool {
    report.pending.as_ref().is_some_and(|pending| !pending.failed.is_empty())
}

fn warning(report: &NodeReport) -> Option<Finding> {
    let failed = &report.pending.as_ref().filter(|_| has_failed_build(report))?.failed;
    let (parts, remedies): (Vec<_>, Vec<_>) = failed.iter().map(|part| describe(*part)).unzip();
    let meanwhile = match report.served.index {
        0 => "It has no earlier state to serve, so it answers no queries",
        _ => "It serves the last version that worked, with current health, drains and weights",
    };
    let lacks_config =
        failed.iter().any(|part| matches!(part, ServingPart::Configuration | ServingPart::Records));
    let regions = match lacks_config {
        true => {
            ". This status lists the regions and pools of the committed configuration, which that node does not serve"
        }
        false => "",
    };
    Some(Finding::of_node(
        &report.name,
        format!(
            "node {} died twice while it built {}, probably for lack of memory. {meanwhile}. Go back ({}), or give the \
         node more memory and restart it{regions}",
            report.name,
            parts.join(" and "),
            remedies.join("; ")
        ),
    ))
}

/// Returns the display name of a part of the state, and advice on how to roll back a change to that part.
fn describe(part: ServingPart) -> (&'static str, &'static str) {
    match part {
        ServingPart::Configuration => ("the configuration", "gslbctl undo"),
        ServingPart::Keys => ("the DNSSEC signatures", "gslbctl dnssec disable ZONE --force"),
        ServingPart::Geoip => ("the GeoIP data", "gslbctl geo rollback"),
        ServingPart::Latency => ("the latency table", "gslbctl latency rollback"),
        ServingPart::Records => {
            ("new records", "remove the zone that has grown from the traffic file, and apply it")
        }
    }
}

/// Duration after which a build counts as late, in ms.
const LATE_MS: u64 = 30_000;

pub(crate) fn late_warnings(state: &State, members: &[NodeStatus], now_ms: u64) -> Vec<Finding> {
    let serving = reachable_reports(members).filter(|report| !state.is_witness(report.id));
    serving.flat_map(|report| warnings_for(report, state, now_ms)).collect()
}

fn warnings_for(report: &NodeReport, state: &State, now_ms: u64) -> Vec<Finding> {
    let building = report.building.unwrap_or_default();
    // If the node has not loaded the pending GeoIP rollout, assume that it has been building since the rollout began.
    // This covers nodes that fail to load the files.
    let unloaded = state.places.next.as_ref().filter(|next| report.places.next != Some(next.index));
    let geoip_ms = building.geoip_ms.max(unloaded.map(|next| now_ms.saturating_sub(next.at_ms)));
    let builds = [
        ("latency table", building.latency_ms, state.latency.next.is_some()),
        ("GeoIP data", geoip_ms, state.places.next.is_some()),
    ];

    let mut warnings = Vec::new();
    for (change, elapsed_ms, is_pending) in builds {
        let Some(elapsed_ms) = elapsed_ms.filter(|ms| *ms > LATE_MS) else { continue };
        let elapsed = format_span(elapsed_ms / 1_000);
        let effect = if is_pending {
            "which delays its activation"
        } else {
            "and may answer differently from the other nodes"
        };
        let text = format!(
            "node {} is late: it has not built the new {change} after {elapsed}, {effect}. Check its CPU, memory and log",
            report.name
        );
        warnings.push(Finding::of_node(&report.name, text));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::PendingBuilds;
    use gslb_state::geoip::Rollout;
    use std::sync::Arc;

    #[test]
    fn late_node_is_reported_before_and_after_activation() {
        let node = |latency_ms| NodeReport {
            name: "n2".to_owned(),
            building: Some(PendingBuilds { latency_ms: Some(latency_ms), geoip_ms: None }),
            ..NodeReport::default()
        };
        let mut state = State::default();
        assert!(warnings_for(&node(LATE_MS), &state, 0).is_empty());
        let active = warnings_for(&node(LATE_MS + 1), &state, 0).concat();
        assert!(
            active.starts_with("node n2 is late") && active.contains("differently"),
            "{active}"
        );
        Arc::make_mut(&mut state.latency).next = Some(Arc::default());
        let pending = warnings_for(&node(LATE_MS + 1), &state, 0).concat();
        assert!(pending.contains("latency table") && pending.contains("delays"), "{pending}");
    }

    #[test]
    fn node_is_late_until_rollout_is_loaded() {
        let (mut state, mut node) = (State::default(), NodeReport::default());
        Arc::make_mut(&mut state.places).next = Some(Rollout { index: 7, ..Rollout::default() });
        assert!(warnings_for(&node, &state, LATE_MS).is_empty());
        assert!(warnings_for(&node, &state, LATE_MS + 1).concat().contains("GeoIP data"));
        node.places.next = Some(7);
        assert!(warnings_for(&node, &state, LATE_MS + 1).is_empty());
    }
}
