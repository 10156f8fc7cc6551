//! Determines the format generation that observers support, from their reports of the last hour.
//!
//! If an observer switches to another member, the previous member still holds a stale report from it. The leader
//! therefore compares the reports on all members, and uses the newest report of each observer.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use reqwest::StatusCode;
use serde::{Deserialize, Serialize};

use crate::raft::core::{Core, Metrics};
use gslb_state::{Generation, State};

/// How long after startup a node can expect to have reports from all its observers. Observers report every 5 s once
/// they have reconnected.
const SETTLE_TIME: Duration = Duration::from_secs(30);

#[derive(Deserialize)]
struct ReportedGeneration {
    reads_generation: Generation,
}

/// The format generations that observers have reported to one member, directly or through relays.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::raft) struct ObserverGenerations {
    /// Whether the member has run long enough to have received reports from all observers that it feeds.
    settled: bool,
    /// For each observer ID, the age of its report in ms and the format generation that it supports.
    observers: BTreeMap<u64, (u64, Generation)>,
}

impl Core {
    pub(in crate::raft) fn observer_generations(&self) -> ObserverGenerations {
        let reports = self.feed_server.observer_reports.all();
        let entry = |observer: &crate::follow::ObserverReport| {
            (observer.id, (observer.age_ms, supported_generation(&observer.payload)))
        };
        ObserverGenerations {
            settled: self.started.elapsed() >= SETTLE_TIME,
            observers: reports.iter().map(entry).collect(),
        }
    }

    /// Returns the newest format generation that all observers support, and a message for each node that blocks an
    /// upgrade.
    pub(in crate::raft) async fn common_observer_generation(
        &self,
        metrics: &Metrics,
    ) -> (Generation, Vec<String>) {
        let state = self.view.state();
        if state.observers.is_empty() {
            return (Generation::NEWEST, Vec::new());
        }
        let query = async |id: u64| {
            let own = (id == metrics.id).then(|| self.observer_generations());
            (id, if own.is_some() { own } else { self.query_observer_generations(id).await })
        };
        let members = metrics.membership_config.nodes().map(|(id, _)| query(*id));
        common_generation(&join_all(members).await.into_iter().collect(), &state)
    }

    async fn query_observer_generations(&self, id: u64) -> Option<ObserverGenerations> {
        let (status, body) = self.query_member(id, "/cluster/v1/observers").await?;
        (status == StatusCode::OK).then(|| serde_json::from_slice(&body).ok())?
    }
}

/// Returns the format generation that an observer supports according to its report. An unreadable report counts
/// as generation 1, so that it blocks the upgrade.
fn supported_generation(report: &[u8]) -> Generation {
    let generation =
        serde_json::from_slice::<ReportedGeneration>(report).map(|parsed| parsed.reads_generation);
    generation.unwrap_or_default().min(Generation::NEWEST)
}

/// Returns the newest format generation that all observers support according to their latest reports, and a message for
/// each node that blocks an upgrade. Returns the cluster's current generation until every member has reported its
/// observers.
fn common_generation(
    by_member: &BTreeMap<u64, Option<ObserverGenerations>>,
    state: &State,
) -> (Generation, Vec<String>) {
    let silent =
        by_member.iter().filter(|(_, reports)| reports.as_ref().is_none_or(|h| !h.settled));
    let silent: Vec<String> = silent
        .map(|(id, _)| {
            let name = state.nodes.get(id).map_or_else(|| id.to_string(), |r| r.name.clone());
            format!("{name} has not reported its observers yet")
        })
        .collect();
    let mut newest: BTreeMap<u64, (u64, Generation)> = BTreeMap::new();
    for (id, report) in by_member.values().flatten().flat_map(|reports| &reports.observers) {
        let known = newest.entry(*id).or_insert(*report);
        *known = (*known).min(*report);
    }
    // Ignore removed observers, because they no longer follow the feed.
    let counted =
        newest.iter().filter_map(|(id, report)| Some((state.observers.get(id)?, report.1)));
    let to = counted.clone().map(|(_, generation)| generation).min().unwrap_or(Generation::NEWEST);
    let late = counted.filter(|(_, generation)| *generation < Generation::LAST_AUTOMATIC);
    let late = late.map(|(observer, generation)| {
        format!("observer {} runs an older version (format generation {generation})", observer.name)
    });
    let to = if silent.is_empty() { to } else { state.generation };
    (to, silent.iter().cloned().chain(late).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::test_cluster::state_with_nodes;
    use gslb_state::ObserverRecord;
    use std::sync::Arc;

    #[test]
    fn reported_generation_is_parsed_and_capped() {
        let newest = Generation::NEWEST.to_string();
        for (report, generation) in [
            (r#"{"id":9,"reads_generation":2,"version":"0.1.0"}"#, "2"),
            (r#"{"id":9,"reads_generation":999}"#, &newest),
            ("of another form", "1"),
        ] {
            assert_eq!(supported_generation(report.as_bytes()).to_string(), generation, "{report}");
        }
    }

    #[test]
    fn newest_observer_report_limits_generation() {
        let [first, second, newest] = [Generation::FIRST, Generation::SECOND, Generation::NEWEST];
        let record = |name: &str| ObserverRecord { name: name.into(), ..ObserverRecord::default() };
        let state = State {
            generation: second,
            observers: Arc::new([(8, record("edge")), (9, record("far"))].into()),
            ..state_with_nodes([2])
        };
        let reports = |settled, observers: &[(u64, (u64, Generation))]| {
            Some(ObserverGenerations { settled, observers: observers.iter().copied().collect() })
        };
        let all = || reports(true, &[(8, (5, newest)), (9, (5, newest))]);
        let edge = |age_ms, generation| reports(true, &[(8, (age_ms, generation))]);
        let old = "observer edge runs an older version (format generation 2)";
        let silent = "n2 has not reported its observers yet";
        type Case<'a> = (&'a str, [Option<ObserverGenerations>; 2], Generation, &'a [&'a str]);
        let cases: [Case; 7] = [
            ("none was heard", [reports(true, &[]), reports(true, &[])], newest, &[]),
            ("all read it", [all(), reports(true, &[])], newest, &[]),
            ("one was upgraded and moved on", [edge(60_000, second), all()], newest, &[]),
            ("one went back", [edge(5_000, second), edge(60_000, newest)], second, &[old]),
            ("one was removed", [reports(true, &[(7, (5, first))]), all()], newest, &[]),
            ("a member just started", [all(), reports(false, &[])], second, &[silent]),
            ("a member is silent", [all(), None], second, &[silent]),
        ];
        for (case, by_member, to, behind) in cases {
            let behind = behind.iter().map(|text| (*text).to_owned()).collect();
            assert_eq!(
                common_generation(&(1..).zip(by_member).collect(), &state),
                (to, behind),
                "{case}"
            );
        }
    }
}
