//! Determines the format generation that observers support, from their reports of the last hour.
//!
//! An observer that switches to another member leaves a stale report on the previous member. The newest report of each
//! observer therefore counts, whichever member holds it.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use reqwest::StatusCode;
use serde::{Deserialize, Serialize};

use crate::raft::core::{Core, Metrics};
use gslb_state::{Generation, State};

/// Time after startup by which a node has received reports from its observers. Observers report every 5 s once they
/// have reconnected.
const SETTLED: Duration = Duration::from_secs(30);

#[derive(Deserialize)]
struct ObserverReads {
    #[serde(default)]
    reads_generation: Generation,
}

/// The format generations that observers have reported to one member, directly or through relays.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::raft) struct Heard {
    /// Whether the member has run long enough to have received reports from all observers that it feeds.
    settled: bool,
    /// For each observer ID, the age of its report in ms and the generation that it supports.
    observers: BTreeMap<u64, (u64, Generation)>,
}

impl Core {
    pub(in crate::raft) fn heard_of_observers(&self) -> Heard {
        let heard = self.feed_server.observer_reports.all();
        let line = |observer: &crate::follow::ObserverReport| {
            (observer.id, (observer.age_ms, read_by(&observer.said)))
        };
        Heard {
            settled: self.started.elapsed() >= SETTLED,
            observers: heard.iter().map(line).collect(),
        }
    }

    /// Returns the newest generation that all observers support, and a message for each reason that blocks a newer
    /// generation.
    pub(in crate::raft) async fn ask_of_observers(
        &self,
        metrics: &Metrics,
    ) -> (Generation, Vec<String>) {
        let state = self.view.state();
        if state.observers.is_empty() {
            return (Generation::NEWEST, Vec::new());
        }
        let ask = async |id: u64| {
            let own = (id == metrics.id).then(|| self.heard_of_observers());
            (id, if own.is_some() { own } else { self.ask_heard(id).await })
        };
        let members = metrics.membership_config.nodes().map(|(id, _)| ask(*id));
        judge(&join_all(members).await.into_iter().collect(), &state)
    }

    async fn ask_heard(&self, id: u64) -> Option<Heard> {
        let (status, body) = self.ask(id, "/cluster/v1/observers").await?;
        (status == StatusCode::OK).then(|| serde_json::from_slice(&body).ok())?
    }
}

/// Returns the generation that an observer supports according to its report. A report without that field means the
/// first generation.
fn read_by(report: &[u8]) -> Generation {
    let reads = serde_json::from_slice::<ObserverReads>(report).map(|told| told.reads_generation);
    reads.unwrap_or_default().min(Generation::NEWEST)
}

/// Returns the newest generation that all observers support according to their newest reports, and a message for each
/// blocking node. Returns the current generation while any member has not reported its observers.
fn judge(told: &BTreeMap<u64, Option<Heard>>, state: &State) -> (Generation, Vec<String>) {
    let silent = told.iter().filter(|(_, heard)| heard.as_ref().is_none_or(|h| !h.settled));
    let silent: Vec<String> = silent
        .map(|(id, _)| {
            let name = state.nodes.get(id).map_or_else(|| id.to_string(), |r| r.name.clone());
            format!("{name} has not reported its observers yet")
        })
        .collect();
    let mut newest: BTreeMap<u64, (u64, Generation)> = BTreeMap::new();
    for (id, word) in told.values().flatten().flat_map(|heard| &heard.observers) {
        let known = newest.entry(*id).or_insert(*word);
        *known = (*known).min(*word);
    }
    // Ignore removed observers, because they no longer follow the feed.
    let counted = newest.iter().filter_map(|(id, word)| Some((state.observers.get(id)?, word.1)));
    let to = counted.clone().map(|(_, reads)| reads).min().unwrap_or(Generation::NEWEST);
    let late = counted.filter(|(_, reads)| *reads < Generation::NEWEST);
    let late = late.map(|(of, reads)| {
        format!("observer {} runs an older version (format generation {reads})", of.name)
    });
    let to = if silent.is_empty() { to } else { state.generation };
    (to, silent.iter().cloned().chain(late).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::test_cluster::knowing;
    use gslb_state::ObserverRecord;
    use std::sync::Arc;

    #[test]
    fn an_observer_reads_what_its_report_tells_and_at_most_what_this_version_does() {
        let newest = Generation::NEWEST.to_string();
        for (report, reads) in [
            (r#"{"id":9,"reads_generation":2,"version":"0.1.0"}"#, "2"),
            (r#"{"id":9,"reads_generation":999}"#, &newest),
            (r#"{"id":9}"#, "1"),
            ("of another form", "1"),
        ] {
            assert_eq!(read_by(report.as_bytes()).to_string(), reads, "{report}");
        }
    }

    #[test]
    fn the_newest_word_of_each_observer_counts_once_every_member_has_told() {
        let [first, second, newest] = [Generation::FIRST, Generation::SECOND, Generation::NEWEST];
        let record = |name: &str| ObserverRecord { name: name.into(), ..ObserverRecord::default() };
        let state = State {
            generation: second,
            observers: Arc::new([(8, record("edge")), (9, record("far"))].into()),
            ..knowing([2])
        };
        let heard = |settled, observers: &[(u64, (u64, Generation))]| {
            Some(Heard { settled, observers: observers.iter().copied().collect() })
        };
        let all = || heard(true, &[(8, (5, newest)), (9, (5, newest))]);
        let edge = |age_ms, reads| heard(true, &[(8, (age_ms, reads))]);
        let old = "observer edge runs an older version (format generation 2)";
        let silent = "n2 has not reported its observers yet";
        type Case<'a> = (&'a str, [Option<Heard>; 2], Generation, &'a [&'a str]);
        let cases: [Case; 7] = [
            ("none was heard", [heard(true, &[]), heard(true, &[])], newest, &[]),
            ("all read it", [all(), heard(true, &[])], newest, &[]),
            ("one was upgraded and moved on", [edge(60_000, second), all()], newest, &[]),
            ("one went back", [edge(5_000, second), edge(60_000, newest)], second, &[old]),
            ("one was removed", [heard(true, &[(7, (5, first))]), all()], newest, &[]),
            ("a member just started", [all(), heard(false, &[])], second, &[silent]),
            ("a member is silent", [all(), None], second, &[silent]),
        ];
        for (what, told, to, behind) in cases {
            let behind = behind.iter().map(|text| (*text).to_owned()).collect();
            assert_eq!(judge(&(1..).zip(told).collect(), &state), (to, behind), "{what}");
        }
    }
}
