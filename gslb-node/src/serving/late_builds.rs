//! Nodes that are late in building a latency table or GeoIP data.

use crate::context::words::{heard_reports, span_words};
use gslb_api::{NodeReport, NodeStatus};
use gslb_state::State;

/// A build that takes longer than this is late.
const LATE_MS: u64 = 30_000;

pub(crate) fn late_warnings(state: &State, members: &[NodeStatus], now_ms: u64) -> Vec<String> {
    heard_reports(members).flat_map(|report| warnings_for(report, state, now_ms)).collect()
}

fn warnings_for(report: &NodeReport, state: &State, now_ms: u64) -> Vec<String> {
    let building = report.building.unwrap_or_default();
    // Covers nodes whose attempts fail, and older releases, which report only the rollout that they have loaded.
    let unloaded = state.places.next.as_ref().filter(|next| report.places.next != Some(next.index));
    let geoip_ms = building.geoip_ms.max(unloaded.map(|next| now_ms.saturating_sub(next.at_ms)));
    let builds = [
        ("latency table", building.latency_ms, state.latency.next.is_some()),
        ("GeoIP data", geoip_ms, state.places.next.is_some()),
    ];
    let warnings = builds.into_iter().filter_map(|(change, elapsed_ms, is_pending)| {
        let elapsed = span_words(elapsed_ms.filter(|ms| *ms > LATE_MS)? / 1_000);
        let effect = match is_pending {
            true => "which delays its activation",
            false => "and may answer differently from the other nodes",
        };
        Some(format!(
            "node {} is late: it has not built the new {change} after {elapsed}, {effect}. Check its CPU, memory and log",
            report.name
        ))
    });
    warnings.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::PendingBuilds;
    use gslb_state::places::Rollout;
    use std::sync::Arc;

    #[test]
    fn a_late_node_is_named_before_and_after_the_activation() {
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
    fn a_node_of_an_older_release_is_late_until_it_has_loaded_the_rollout() {
        let (mut state, mut node) = (State::default(), NodeReport::default());
        Arc::make_mut(&mut state.places).next = Some(Rollout { index: 7, ..Rollout::default() });
        assert!(warnings_for(&node, &state, LATE_MS).is_empty());
        assert!(warnings_for(&node, &state, LATE_MS + 1).concat().contains("GeoIP data"));
        node.places.next = Some(7);
        assert!(warnings_for(&node, &state, LATE_MS + 1).is_empty());
    }
}
