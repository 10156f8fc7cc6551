//! Warnings about observers.

use crate::context::Context;
use crate::context::finding::Finding;
use crate::serving::warnings::has_failed_build;
use gslb_api::{NodeReport, NodeStatus, WarningCode};
use gslb_state::Revision;

/// How long the warning is shown after an observer had to fetch the whole state again, in ms.
const RESYNC_RECENT_MS: u64 = 10 * 60 * 1_000;

/// Returns a warning if this node is an observer without an upstream node.
pub(super) fn disconnected_warning(context: &Context) -> Option<Finding> {
    let feed = context.cluster.feed_status().filter(|feed| feed.upstream.is_none())?;
    let attempt = feed.failed.map(|reason| format!(". Last attempt: {reason}")).unwrap_or_default();
    let problem = format!(
        "this observer is not connected to any node and answers from revision {}{attempt}",
        context.served()
    );
    let advice = "Check that a node in its [observe] from is running and reachable";
    Some(Finding::warning(WarningCode::Node, "disconnected", problem).advice(advice))
}

/// Returns the warnings about observers. `revision` is the revision of the replicated state.
pub(super) fn warnings(observers: &[NodeStatus], revision: Revision) -> Vec<Finding> {
    observers.iter().flat_map(|status| warnings_for(status, revision)).collect()
}

fn observer_warning(name: &str, topic: &'static str, problem: String) -> Finding {
    Finding::warning(WarningCode::Observer, topic, problem).node(name)
}

fn warnings_for(status: &NodeStatus, revision: Revision) -> Vec<Finding> {
    let name = &status.node.name;
    if status.node.too_old {
        let problem = format!(
            "observer {name} is too old for the cluster: it keeps its last answers, and receives no health \
             changes or drains"
        );
        return vec![observer_warning(name, "too_old", problem).advice("Upgrade it")];
    }

    let Some(report) = &status.report else {
        let problem = format!("observer {name} is not connected");
        let advice = "Check that it is running. If it is, its log shows the reason, such as a firewall or a version \
                      that is too old";
        return vec![observer_warning(name, "not_connected", problem).advice(advice)];
    };

    let heard_ms_ago = status.heard_ms_ago.unwrap_or(0);
    if !status.heard {
        let problem = format!(
            "observer {name} has been unreachable for {} s: it is down, or answers from revision {}",
            heard_ms_ago / 1_000,
            report.served
        );
        let advice = "Check that it is running and reaches a node in its [observe] from";
        return vec![observer_warning(name, "unreachable", problem).advice(advice)];
    }

    let warnings = [
        behind(name, report, revision),
        disk_space(name, report),
        resynced(name, report, heard_ms_ago),
        different_geoip(name, report),
    ];
    warnings.into_iter().flatten().collect()
}

fn behind(name: &str, report: &NodeReport, revision: Revision) -> Option<Finding> {
    let served = report.served;
    if served >= revision || has_failed_build(report) {
        return None;
    }

    let cause = match &report.pending {
        Some(pending) if pending.traffic_served >= revision => {
            ". It is receiving or building a large change; its health, drains and weights are current"
        }
        _ => "",
    };
    let problem = format!(
        "observer {name} is behind: it serves revision {served}, the cluster is at {revision}{cause}"
    );
    Some(observer_warning(name, "behind", problem))
}

fn disk_space(name: &str, report: &NodeReport) -> Option<Finding> {
    let problem = format!("observer {name}: {}", report.space.problem()?);
    Some(observer_warning(name, "disk_space", problem).advice(report.space.remedy()))
}

fn resynced(name: &str, report: &NodeReport, heard_ms_ago: u64) -> Option<Finding> {
    let feed = report.feed.as_ref()?;
    let ms_ago = feed.resynced_ms_ago?.saturating_add(heard_ms_ago);
    if ms_ago >= RESYNC_RECENT_MS {
        return None;
    }

    let (times, seconds) = (feed.resyncs, ms_ago / 1_000);
    let problem = format!(
        "observer {name} had to fetch the whole state again {seconds} s ago ({times} times since its start)"
    );
    Some(observer_warning(name, "resynced", problem).advice("Its log says why"))
}

fn different_geoip(name: &str, report: &NodeReport) -> Option<Finding> {
    let upstream = report.feed.as_ref()?.places.as_ref()?;
    if *upstream == report.places.id {
        return None;
    }

    let problem =
        format!("observer {name} uses different GeoIP data than the node that it follows");
    let advice = "Give it the same files, or remove [place] from its node.toml";
    Some(observer_warning(name, "geoip_differs", problem).advice(advice))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{FeedLine, NodeLine};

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
                    assert!(actual.len() == 1 && actual[0].text().contains(expected), "{actual:?}")
                }
                None => assert!(actual.is_empty(), "{actual:?}"),
            }
        }
    }
}
