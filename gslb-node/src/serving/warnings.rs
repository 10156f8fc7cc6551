//! Warnings about nodes that crashed twice while building a change, or whose build is late.

use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use crate::context::text::format_span;
use gslb_api::{NodeReport, NodeStatus, ServingPart, WarningCode};
use gslb_state::State;

/// `nodes` holds the members and the observers.
pub(crate) fn findings(
    state: &State,
    nodes: &[NodeStatus],
    members: &[NodeStatus],
    now_ms: u64,
) -> Vec<Finding> {
    let failed = reachable_reports(nodes).filter_map(failed_build_warning);
    let serving = reachable_reports(members).filter(|report| !state.is_witness(report.id));
    let late = serving.flat_map(|report| late_warnings(report, state, now_ms));
    failed.chain(late).collect()
}

/// Returns whether the node has stopped building a change that crashed it. Such a node serves an older revision.
pub(crate) fn has_failed_build(report: &NodeReport) -> bool {
    report.pending.as_ref().is_some_and(|pending| !pending.failed.is_empty())
}

fn failed_build_warning(report: &NodeReport) -> Option<Finding> {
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

    let (name, parts, remedies) = (&report.name, parts.join(" and "), remedies.join("; "));
    let problem = format!(
        "node {name} died twice while it built {parts}, probably for lack of memory. {meanwhile}"
    );
    let advice =
        format!("Go back ({remedies}), or give the node more memory and restart it{regions}");
    Some(Finding::warning(WarningCode::BuildFailed, "died", problem).node(name).advice(advice))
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

fn late_warnings(report: &NodeReport, state: &State, now_ms: u64) -> Vec<Finding> {
    let building = report.building.unwrap_or_default();
    // If the node has not loaded the pending GeoIP rollout, assume that it has been building since the rollout began.
    // This covers nodes that fail to load the files.
    let unloaded = state.places.next.as_ref().filter(|next| report.places.next != Some(next.index));
    let geoip_ms = building.geoip_ms.max(unloaded.map(|next| now_ms.saturating_sub(next.at_ms)));
    let builds = [
        ("latency", "latency table", building.latency_ms, state.latency.next.is_some()),
        ("geoip", "GeoIP data", geoip_ms, state.places.next.is_some()),
    ];

    let mut warnings = Vec::new();
    for (topic, change, elapsed_ms, is_pending) in builds {
        let Some(elapsed_ms) = elapsed_ms.filter(|ms| *ms > LATE_MS) else { continue };
        let elapsed = format_span(elapsed_ms / 1_000);
        let effect = if is_pending {
            "which delays its activation"
        } else {
            "and may answer differently from the other nodes"
        };
        let name = &report.name;
        let problem = format!(
            "node {name} is late: it has not built the new {change} after {elapsed}, {effect}"
        );
        let warning = Finding::warning(WarningCode::LateBuild, topic, problem).node(name);
        warnings.push(warning.advice("Check its CPU, memory and log"));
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
        assert!(late_warnings(&node(LATE_MS), &state, 0).is_empty());
        let active = late_warnings(&node(LATE_MS + 1), &state, 0)[0].text();
        assert!(
            active.starts_with("node n2 is late") && active.contains("differently"),
            "{active}"
        );
        Arc::make_mut(&mut state.latency).next = Some(Arc::default());
        let pending = late_warnings(&node(LATE_MS + 1), &state, 0)[0].text();
        assert!(pending.contains("latency table") && pending.contains("delays"), "{pending}");
    }

    #[test]
    fn node_is_late_until_rollout_is_loaded() {
        let (mut state, mut node) = (State::default(), NodeReport::default());
        Arc::make_mut(&mut state.places).next = Some(Rollout { index: 7, ..Rollout::default() });
        assert!(late_warnings(&node, &state, LATE_MS).is_empty());
        assert!(late_warnings(&node, &state, LATE_MS + 1)[0].text().contains("GeoIP data"));
        node.places.next = Some(7);
        assert!(late_warnings(&node, &state, LATE_MS + 1).is_empty());
    }
}
