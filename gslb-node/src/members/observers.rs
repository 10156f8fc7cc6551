//! Warnings about observers.

use crate::context::finding::Finding;
use crate::serving::warnings::has_failed_build;
use gslb_api::{NodeStatus, SpaceLevel};
use gslb_state::Revision;

/// How long the warning is shown after an observer had to fetch the whole state again, in ms.
const RESYNC_RECENT_MS: u64 = 10 * 60 * 1_000;

/// Returns the warnings about observers. `revision` is the revision of the replicated state.
pub(crate) fn warnings(observers: &[NodeStatus], revision: Revision) -> Vec<Finding> {
    let findings = observers.iter().flat_map(|status| {
        problems(status, revision).into_iter().map(|it| Finding::of_node(&status.node.name, it))
    });
    findings.collect()
}

fn problems(status: &NodeStatus, revision: Revision) -> Vec<String> {
    let mut warnings = Vec::new();
    let name = &status.node.name;
    if status.node.too_old {
        warnings.push(format!(
                "observer {name} is too old for the cluster: it keeps its last answers, and receives no health \
                 changes or drains. Upgrade it"
            ));
        return warnings;
    }
    let Some(report) = &status.report else {
        warnings.push(format!(
            "observer {name} is not connected: check that it is running. If it is, its log \
                 shows the reason, such as a firewall or a version that is too old"
        ));
        return warnings;
    };
    if !status.heard {
        let seconds = status.heard_ms_ago.unwrap_or(0) / 1_000;
        warnings.push(format!(
            "observer {name} has been unreachable for {seconds} s: it is down, or answers from \
                 revision {}. Check that it is running and reaches a node in its [observe] from",
            report.served
        ));
        return warnings;
    }
    if report.served < revision && !has_failed_build(report) {
        let served = report.served;
        let note = match &report.pending {
            Some(pending) if pending.traffic_served >= revision => {
                ". It is receiving or building a large change; its health, drains and weights are current"
            }
            _ => "",
        };
        warnings.push(format!(
                "observer {name} is behind: it serves revision {served}, the cluster is at {revision}{note}"
            ));
    }
    if report.space.level != SpaceLevel::Roomy {
        warnings.push(format!("observer {name}: {}", report.space));
    }
    let Some(feed) = &report.feed else { return warnings };
    let ago = |ms: u64| ms.saturating_add(status.heard_ms_ago.unwrap_or(0));
    if let Some(ago) = feed.resynced_ms_ago.map(ago).filter(|ago| *ago < RESYNC_RECENT_MS) {
        let (times, seconds) = (feed.resyncs, ago / 1_000);
        warnings.push(format!(
            "observer {name} had to fetch the whole state again {seconds} s ago ({times} times \
                 since its start): its log says why"
        ));
    }
    if feed.places.as_ref().is_some_and(|upstream| *upstream != report.places.id) {
        warnings.push(format!(
            "observer {name} uses different GeoIP data than the node that it follows: give it the \
                 same files, or set [place] from = \"feed\""
        ));
    }
    warnings
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::FeedLine;
    use gslb_api::{NodeLine, NodeReport};

    fn status(heard: bool, report: Option<NodeReport>) -> NodeStatus {
        let node = NodeLine { id: 9, name: "edge".into(), ..NodeLine::default() };
        NodeStatus { node, heard, heard_ms_ago: Some(90_000), report }
    }

    fn report(feed: FeedLine) -> NodeReport {
        let mut report =
            NodeReport { id: 9, name: "edge".into(), feed: Some(feed), ..NodeReport::default() };
        report.served = "0.7".parse().unwrap();
        report.revision = report.served;
        report.places.id = "a".into();
        report
    }

    #[test]
    fn observer_problems_cause_warnings() {
        let feed_with =
            |places: &str| FeedLine { places: Some(places.into()), ..FeedLine::default() };
        let resynced = |resynced_ms_ago| {
            status(true, Some(report(FeedLine { resyncs: 2, resynced_ms_ago, ..feed_with("a") })))
        };
        let cases = [
            (status(false, None), Some("is not connected")),
            (
                status(false, Some(report(feed_with("a")))),
                Some("has been unreachable for 90 s: it is down, or answers from revision 0.7"),
            ),
            (status(true, Some(report(feed_with("b")))), Some("different GeoIP data")),
            (resynced(Some(0)), Some("had to fetch the whole state again 90 s ago")),
            (resynced(Some(RESYNC_RECENT_MS - 90_001)), Some("(2 times since its start)")),
            (resynced(Some(RESYNC_RECENT_MS - 90_000)), None),
            (resynced(None), None),
            (status(true, Some(report(feed_with("a")))), None),
        ];
        for (status, expected) in cases {
            let actual = warnings(std::slice::from_ref(&status), Revision { history: 0, index: 7 });
            match expected {
                Some(expected) => {
                    assert!(actual.len() == 1 && actual[0].contains(expected), "{actual:?}")
                }
                None => assert!(actual.is_empty(), "{actual:?}"),
            }
        }
    }
}
