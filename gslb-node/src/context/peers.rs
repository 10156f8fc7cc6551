//! When each node was last heard, and what it said.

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

/// A node that has not been heard for so long counts as silent: nobody waits for it.
pub(crate) const SILENT_AFTER: Duration = Duration::from_secs(5);
/// How often each node asks the others how they are.
const EVERY: Duration = Duration::from_secs(1);
/// An answer that takes longer counts as none.
pub(crate) const ASK_WITHIN: Duration = Duration::from_millis(1500);

/// The same of a node that did not answer last time, while somebody waits.
const ASK_MISSING_WITHIN: Duration = Duration::from_millis(100);

const HEARTBEAT_PATH: &str = "/v1/node";

#[derive(Clone)]
pub(crate) struct LastReport {
    pub(crate) at: Instant,
    pub(crate) report: NodeReport,
}

/// Round trips to a node of which the shortest tells how long the way is: others were held up.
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

    /// Notes how a question to a node went, and how long the answer took if only that was asked.
    /// Says whether it is news that the two ends do not trust each other.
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

    /// How long who reads waits for a node: only a moment if its last question went unanswered.
    pub(crate) fn patience(&self, id: u64) -> Duration {
        let links = self.links.lock().ignore_poison();
        match links.get(&id).is_some_and(|link| link.missed.is_some()) {
            true => ASK_MISSING_WITHIN,
            false => ASK_WITHIN,
        }
    }

    /// The ways to the nodes that were ever asked, for as long as the cluster has them.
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

    /// Whether a node has been quiet for long enough that nobody waits for it; one that was not asked yet
    /// has not.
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
    /// Asks the other nodes how they are, each second, for as long as the node lives: spawn it once.
    pub(crate) async fn send_heartbeats(self: Arc<Self>) {
        let mut tick = interval(EVERY);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tick.tick().await;
            // An observer asks the members only when it is asked itself: there may be hundreds.
            if !self.cluster.is_observer() {
                self.ask_each(HEARTBEAT_PATH, |_| ASK_WITHIN).await;
            }
        }
    }

    /// Asks every other node of the cluster how it is, for somebody who waits for that.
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

    /// What another member has at a path; nobody who waits for that waits for one that hangs.
    pub(crate) async fn got_from(&self, id: u64, path: &str) -> Option<Bytes> {
        let got = timeout(self.heartbeats.patience(id), self.cluster.peer(id).get(path)).await;
        got.ok()?.ok().filter(|(status, _)| *status == 200).map(|(_, body)| body)
    }

    /// The lists that the other members have at a path, as one.
    pub(crate) async fn listed_by_others<T: DeserializeOwned>(&self, path: &str) -> Vec<T> {
        let got = join_all(self.others().into_iter().map(|id| self.got_from(id, path))).await;
        let lists = got.iter().flatten().filter_map(|body| serde_json::from_slice(body).ok());
        lists.flat_map(|list: Vec<T>| list).collect()
    }

    /// Asks one node by its peers' routes; what it says is noted.
    pub(crate) async fn ask(&self, id: u64, path: &str, within: Duration) -> Option<NodeReport> {
        let (peer, asked) = (self.cluster.peer(id), Instant::now());
        let answer = timeout(within, peer.get(path)).await;
        let trip = match &answer {
            // What has it wait for something says nothing of the way.
            Ok(Ok((403, _))) => Err((Miss::Removed, None)),
            Ok(Ok(_)) => Ok((path == HEARTBEAT_PATH).then(|| asked.elapsed())),
            Ok(Err(error)) => Err(miss(error)),
            Err(_) => Err((Miss::Silence, None)),
        };
        // What was hardly waited for says nothing of the way.
        let missed = trip.as_ref().err().cloned();
        if (missed.is_none() || within >= ASK_WITHIN) && self.heartbeats.travelled(id, trip) {
            let name = self.cluster.state().nodes.get(&id).map(|node| node.name.clone());
            let why = match missed {
                Some((Miss::Removed, _)) => "it says that this node was removed".to_owned(),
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
        assert_eq!(way(), None, "never asked");
        for took in [90, 95, 91, 92] {
            roll.travelled(2, Ok(Some(ms(took))));
        }
        assert_eq!(way().unwrap().rtt_ms, None, "too few to tell");
        // What had to wait for something is no measure.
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
