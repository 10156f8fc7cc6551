//! Heartbeats between nodes: the last report of each peer, and the state of the link to it.

use super::Context;
use bytes::Bytes;
use futures::future::join_all;
use gslb_api::{Miss, NodeReport, Way};
use gslb_consensus::raft::PeerError;
use gslb_sync::IgnorePoison;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

/// Time without a response after which a node counts as silent. Requests do not wait for silent nodes.
pub(crate) const SILENT_AFTER: Duration = Duration::from_secs(5);
/// Interval at which each member requests the reports of the other members.
const EVERY: Duration = Duration::from_secs(1);
/// Timeout of a request for a peer's report.
pub(crate) const ASK_WITHIN: Duration = Duration::from_millis(1500);

/// Shorter timeout for a peer that did not answer the previous request, used while an API caller is waiting.
const ASK_MISSING_WITHIN: Duration = Duration::from_millis(100);

const HEARTBEAT_PATH: &str = "/v1/node";

#[derive(Clone)]
pub(crate) struct LastReport {
    pub(crate) at: Instant,
    pub(crate) report: NodeReport,
}

/// Number of RTT samples kept for each peer. The minimum is reported, because the other samples include delays.
const ROUND_TRIPS: usize = 5;

struct PeerLink {
    since: Instant,
    missed: Option<(Miss, Option<String>)>,
    trips: VecDeque<Duration>,
}

#[derive(Default)]
pub(crate) struct Heartbeats {
    reports: Mutex<BTreeMap<u64, LastReport>>,
    links: Mutex<BTreeMap<u64, PeerLink>>,
}

impl Heartbeats {
    fn note(&self, id: u64, report: NodeReport) {
        let last = LastReport { at: Instant::now(), report };
        self.reports.lock().ignore_poison().insert(id, last);
    }

    /// Records the outcome of a request to a peer. A success includes the RTT if the request was a plain heartbeat.
    ///
    /// Returns true for a new trust failure: a failed authentication, or a reply that this node was removed.
    fn travelled(&self, id: u64, trip: Result<Option<Duration>, (Miss, Option<String>)>) -> bool {
        let mut links = self.links.lock().ignore_poison();
        let new = || PeerLink { since: Instant::now(), missed: None, trips: VecDeque::new() };
        let link = links.entry(id).or_insert_with(new);
        match trip {
            Ok(took) => {
                link.missed = None;
                link.trips.extend(took);
                if link.trips.len() > ROUND_TRIPS {
                    link.trips.pop_front();
                }
                false
            }
            Err(missed) => {
                let is_news = link.missed.as_ref() != Some(&missed);
                let distrusts = matches!(missed.0, Miss::Distrust | Miss::Removed);
                link.missed = Some(missed);
                is_news && distrusts
            }
        }
    }

    /// Returns the timeout for a request to a peer while an API caller is waiting. It is short if the previous request
    /// failed.
    pub(crate) fn patience(&self, id: u64) -> Duration {
        let links = self.links.lock().ignore_poison();
        match links.get(&id).is_some_and(|link| link.missed.is_some()) {
            true => ASK_MISSING_WITHIN,
            false => ASK_WITHIN,
        }
    }

    /// Returns the link state for each of `nodes` that this node has tried to contact.
    pub(crate) fn ways(&self, nodes: impl Iterator<Item = u64>) -> BTreeMap<u64, Way> {
        let links = self.links.lock().ignore_poison();
        let way = |id: u64| {
            let link = links.get(&id)?;
            let heard = self.last(id).is_some_and(|s| s.at.elapsed() < SILENT_AFTER);
            let (missed, why) = link.missed.clone().unzip();
            let whole = link.trips.len() == ROUND_TRIPS;
            let shortest = link.trips.iter().min().filter(|_| whole);
            let rtt_ms = shortest.and_then(|trip| u64::try_from(trip.as_millis()).ok());
            Some((id, Way { heard, missed, why: why.flatten(), rtt_ms }))
        };
        nodes.filter_map(way).collect()
    }

    pub(crate) fn last(&self, id: u64) -> Option<LastReport> {
        self.reports.lock().ignore_poison().get(&id).cloned()
    }

    /// Returns whether a node has not responded for `SILENT_AFTER`. A node that has never been polled is not silent.
    pub(crate) fn is_silent(&self, id: u64) -> bool {
        let asked = || {
            let links = self.links.lock().ignore_poison();
            links.get(&id).map(|link| link.since)
        };
        let heard = self.last(id).map(|last| last.at).or_else(asked);
        heard.is_some_and(|at| at.elapsed() >= SILENT_AFTER)
    }
}

impl Context {
    /// Requests the reports of the other members every second until the node stops. Spawn this task once.
    pub(crate) async fn send_heartbeats(self: Arc<Self>) {
        let mut tick = interval(EVERY);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tick.tick().await;
            // There may be hundreds of observers, so an observer polls the members only to answer an API request.
            if !self.cluster.is_observer() {
                self.ask_each(HEARTBEAT_PATH, |_| ASK_WITHIN).await;
            }
        }
    }

    /// Requests the report of every other member, with the timeouts for a waiting API caller.
    pub(crate) async fn ask_all(&self, path: &str) {
        self.ask_each(path, |id| self.heartbeats.patience(id)).await;
    }

    async fn ask_each(&self, path: &str, within: impl Fn(u64) -> Duration) {
        join_all(self.others().into_iter().map(|id| self.ask(id, path, within(id)))).await;
    }

    pub(crate) fn others(&self) -> Vec<u64> {
        let (state, own) = (self.cluster.state(), self.node_id());
        state.nodes.keys().copied().filter(|id| *id != own).collect()
    }

    /// Sends a GET request to another member and returns the body. Returns `None` on a timeout, an error or a status
    /// other than 200.
    pub(crate) async fn got_from(&self, id: u64, path: &str) -> Option<Bytes> {
        let got = timeout(self.heartbeats.patience(id), self.cluster.peer(id).get(path)).await;
        got.ok()?.ok().filter(|(status, _)| *status == 200).map(|(_, body)| body)
    }

    /// Fetches a JSON list from `path` on every other member, and concatenates the lists.
    pub(crate) async fn listed_by_others<T: DeserializeOwned>(&self, path: &str) -> Vec<T> {
        let got = join_all(self.others().into_iter().map(|id| self.got_from(id, path))).await;
        let lists = got.iter().flatten().filter_map(|body| serde_json::from_slice(body).ok());
        lists.flat_map(|list: Vec<T>| list).collect()
    }

    /// Requests the report of one node through its peer API, and records the report and the link state.
    pub(crate) async fn ask(&self, id: u64, path: &str, within: Duration) -> Option<NodeReport> {
        let (peer, asked) = (self.cluster.peer(id), Instant::now());
        let answer = timeout(within, peer.get(path)).await;
        let trip = match &answer {
            // Only plain heartbeats yield an RTT sample, because other requests may wait on the peer.
            Ok(Ok((403, _))) => Err((Miss::Removed, None)),
            Ok(Ok(_)) => Ok((path == HEARTBEAT_PATH).then(|| asked.elapsed())),
            Ok(Err(error)) => Err(miss(error)),
            Err(_) => Err((Miss::Silence, None)),
        };
        // A failure under the short timeout is no evidence of a broken link, so it is not recorded.
        let missed = trip.as_ref().err().cloned();
        if (missed.is_none() || within >= ASK_WITHIN) && self.heartbeats.travelled(id, trip) {
            let name = self.cluster.state().nodes.get(&id).map(|node| node.name.clone());
            let why = match missed {
                Some((Miss::Removed, _)) => "the peer reports that this node was removed".to_owned(),
                missed => missed.and_then(|(_, why)| why).unwrap_or_default(),
            };
            tracing::warn!(node = name, why, "no contact with another node");
        }
        let (200, body) = answer.ok()?.ok()? else { return None };
        let report: NodeReport = serde_json::from_slice(&body).ok()?;
        self.heartbeats.note(id, report.clone());
        Some(report)
    }
}

fn miss(error: &PeerError) -> (Miss, Option<String>) {
    match error {
        PeerError::Refused(_) => (Miss::Refused, None),
        PeerError::Distrusted(why) => (Miss::Distrust, Some(why.clone())),
        PeerError::Unreachable(_) | PeerError::Unanswered(_) => (Miss::Silence, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    #[test]
    fn the_shortest_of_the_last_round_trips_tells_how_long_a_way_is() {
        let roll = Heartbeats::default();
        let way = || roll.ways([2, 3].into_iter()).get(&2).cloned();
        assert_eq!(way(), None, "never polled");
        for took in [90, 95, 91, 92] {
            roll.travelled(2, Ok(Some(ms(took))));
        }
        assert_eq!(way().unwrap().rtt_ms, None, "too few samples");
        // A request that waited on the peer yields no RTT sample.
        roll.travelled(2, Ok(None));
        roll.travelled(2, Ok(Some(ms(99))));
        assert_eq!(way().unwrap().rtt_ms, Some(90));
        for _ in 0..4 {
            roll.travelled(2, Ok(Some(ms(97))));
        }
        assert_eq!(way().unwrap().rtt_ms, Some(97));
        roll.travelled(2, Err((Miss::Refused, None)));
        let missed = way().unwrap();
        assert_eq!((missed.heard, missed.missed, missed.why), (false, Some(Miss::Refused), None));
        roll.travelled(2, Ok(Some(ms(1))));
        assert_eq!(way().unwrap().missed, None);
    }

    #[test]
    fn errors_tell_machines_without_a_node_from_machines_that_are_silent() {
        let why = || "why".to_owned();
        assert_eq!(miss(&PeerError::Refused(why())), (Miss::Refused, None));
        assert_eq!(miss(&PeerError::Unreachable(why())), (Miss::Silence, None));
        assert_eq!(miss(&PeerError::Unanswered(why())), (Miss::Silence, None));
        assert_eq!(miss(&PeerError::Distrusted(why())), (Miss::Distrust, Some(why())));
    }
}
