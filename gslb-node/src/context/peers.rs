//! Heartbeats between nodes: the last report of each peer, and the state of the link to it.

use super::Context;
use super::consistency::has_lost_quorum;
use bytes::Bytes;
use futures::future::{OptionFuture, join_all};
use gslb_api::{Miss, NodeReport, Silence, Way};
use gslb_consensus::raft::PeerError;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

/// Time without a response after which a node counts as silent. Requests do not wait for silent nodes.
pub(crate) const SILENT_AFTER: Duration = Duration::from_secs(5);
/// Interval at which each member requests the reports of the other members.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout of a request for a peer's report.
pub(crate) const PEER_TIMEOUT: Duration = Duration::from_millis(1500);

/// Shorter timeout for a peer that did not answer the previous request, used while an API caller is waiting.
const UNRESPONSIVE_PEER_TIMEOUT: Duration = Duration::from_millis(100);

const HEARTBEAT_PATH: &str = "/v1/node";

#[derive(Clone)]
pub(crate) struct LastReport {
    pub(crate) at: Instant,
    pub(crate) report: NodeReport,
}

/// Number of RTT samples kept for each peer. The minimum is reported, because the other samples include delays.
const RTT_SAMPLES: usize = 5;

struct PeerLink {
    since: Instant,
    last_failure: Option<(Miss, Option<String>)>,
    rtt_samples: VecDeque<Duration>,
    /// The time of the last response.
    answered: Option<Instant>,
    last_silence: Option<Silence>,
    /// Whether the peer has been silent without a drain since its last response.
    has_failed_undrained: bool,
}

impl PeerLink {
    fn new() -> Self {
        Self {
            since: Instant::now(),
            last_failure: None,
            rtt_samples: VecDeque::new(),
            answered: None,
            last_silence: None,
            has_failed_undrained: false,
        }
    }

    /// Notes a response, and the silence that it ends. An observer polls rarely, so only failed requests show a silence.
    fn note_response(&mut self) {
        let pause = self.answered.replace(Instant::now()).map(|answered| answered.elapsed());
        if let Some(pause) = pause
            && pause >= SILENT_AFTER
            && self.last_failure.is_some()
        {
            let until_ms = gslb_clock::unix_ms();
            let pause_ms = u64::try_from(pause.as_millis()).unwrap_or(u64::MAX);
            self.last_silence =
                Some(Silence { from_ms: until_ms.saturating_sub(pause_ms), until_ms });
        }
        self.last_failure = None;
        self.has_failed_undrained = false;
    }
}

#[derive(Default)]
pub(crate) struct Heartbeats {
    reports: Mutex<BTreeMap<u64, LastReport>>,
    links: Mutex<BTreeMap<u64, PeerLink>>,
}

impl Heartbeats {
    fn record_report(&self, id: u64, report: NodeReport) {
        let last = LastReport { at: Instant::now(), report };
        self.reports.lock().insert(id, last);
    }

    /// Records the outcome of a request to a peer. A success includes the RTT if the request was a plain heartbeat.
    ///
    /// Returns true if the outcome is a new trust failure. A trust failure means that authentication failed, or that
    /// the peer replied that this node was removed.
    fn record_outcome(
        &self,
        id: u64,
        outcome: Result<Option<Duration>, (Miss, Option<String>)>,
    ) -> bool {
        let mut links = self.links.lock();
        let link = links.entry(id).or_insert_with(PeerLink::new);
        match outcome {
            Ok(rtt) => {
                link.note_response();
                link.rtt_samples.extend(rtt);
                if link.rtt_samples.len() > RTT_SAMPLES {
                    link.rtt_samples.pop_front();
                }
                false
            }
            Err(failure) => {
                let is_new = link.last_failure.as_ref() != Some(&failure);
                let is_trust_failure = matches!(failure.0, Miss::Distrust | Miss::Removed);
                link.last_failure = Some(failure);
                is_new && is_trust_failure
            }
        }
    }

    /// Returns the timeout for a request to a peer while an API caller is waiting. It is short if the previous request
    /// failed.
    pub(crate) fn timeout_for(&self, id: u64) -> Duration {
        let links = self.links.lock();
        match links.get(&id).is_some_and(|link| link.last_failure.is_some()) {
            true => UNRESPONSIVE_PEER_TIMEOUT,
            false => PEER_TIMEOUT,
        }
    }

    /// Returns the link state for each of `nodes` that this node has tried to contact.
    pub(crate) fn link_states(&self, nodes: impl Iterator<Item = u64>) -> BTreeMap<u64, Way> {
        let links = self.links.lock();
        let link_state = |id: u64| {
            let link = links.get(&id)?;
            let is_reachable = self.last(id).is_some_and(|last| last.at.elapsed() < SILENT_AFTER);
            let (missed, reason) = link.last_failure.clone().unzip();
            let has_all_samples = link.rtt_samples.len() == RTT_SAMPLES;
            let shortest = link.rtt_samples.iter().min().filter(|_| has_all_samples);
            let rtt_ms = shortest.and_then(|rtt| u64::try_from(rtt.as_millis()).ok());
            Some((
                id,
                Way {
                    heard: is_reachable,
                    missed,
                    why: reason.flatten(),
                    rtt_ms,
                    last_silence: link.last_silence,
                    ..Way::default()
                },
            ))
        };
        nodes.filter_map(link_state).collect()
    }

    pub(crate) fn last(&self, id: u64) -> Option<LastReport> {
        self.reports.lock().get(&id).cloned()
    }

    /// Returns whether a node has not responded for `SILENT_AFTER`. A node that has never been polled is not silent.
    pub(crate) fn is_silent(&self, id: u64) -> bool {
        let first_polled = || {
            let links = self.links.lock();
            links.get(&id).map(|link| link.since)
        };
        let last_contact = self.last(id).map(|last| last.at).or_else(first_polled);
        last_contact.is_some_and(|at| at.elapsed() >= SILENT_AFTER)
    }

    /// Notes that a peer is not drained. If it is silent, a later drain does not turn that failure into planned work.
    fn note_undrained(&self, id: u64) {
        if self.is_silent(id)
            && let Some(link) = self.links.lock().get_mut(&id)
        {
            link.has_failed_undrained = true;
        }
    }

    /// Returns whether the current silence of a peer began before its drain, or has outlasted a drain.
    pub(crate) fn has_failed_undrained(&self, id: u64) -> bool {
        self.links.lock().get(&id).is_some_and(|link| link.has_failed_undrained)
    }
}

impl Context {
    /// Requests the reports of the other members every second until the node stops. Spawn this task once.
    pub(crate) async fn send_heartbeats(self: Arc<Self>) {
        let mut tick = interval(HEARTBEAT_INTERVAL);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tick.tick().await;
            // There may be hundreds of observers, so an observer polls the members only to answer an API request.
            if !self.cluster.is_observer() {
                self.poll_each(HEARTBEAT_PATH, |_| PEER_TIMEOUT).await;
                self.note_undrained_members();
            }
        }
    }

    fn note_undrained_members(&self) {
        // Without a quorum, this node may have missed a drain.
        if has_lost_quorum(&self.cluster.status()) {
            return;
        }

        let state = self.cluster.state();
        for id in self.other_members() {
            if !state.desired_roles.role(id).drained {
                self.heartbeats.note_undrained(id);
            }
        }
    }

    /// Requests the report of every other member, with the timeouts for a waiting API caller.
    pub(crate) async fn poll_all(&self, path: &str) {
        self.poll_each(path, |id| self.heartbeats.timeout_for(id)).await;
    }

    async fn poll_each(&self, path: &str, timeout_for: impl Fn(u64) -> Duration) {
        // Poll lost nodes too, so that `status` shows whether they run.
        let lost = Vec::from_iter(self.cluster.state().takeovers.lost.iter().copied());
        let nodes = self.other_members().into_iter().chain(lost);
        join_all(nodes.map(|id| self.fetch_report(id, path, timeout_for(id)))).await;
    }

    /// Returns the IDs of the other members, except those that are lost since a takeover.
    pub(crate) fn other_members(&self) -> Vec<u64> {
        let (state, own) = (self.cluster.state(), self.node_id());
        state.nodes.keys().copied().filter(|id| *id != own && !state.is_lost(*id)).collect()
    }

    /// Returns the state of the direct link to each other member. A link counts as broken while it is bypassed.
    pub(crate) fn direct_links(&self) -> BTreeMap<u64, Way> {
        let mut links = self.heartbeats.link_states(self.other_members().into_iter());
        for (id, link) in &mut links {
            if let Some(via) = self.cluster.relay_to(*id) {
                *link = Way { missed: Some(Miss::Silence), via: Some(via), ..Way::default() };
            } else if link.missed == Some(Miss::Silence) && self.cluster.is_alive(*id) {
                link.pings = true;
            }
        }
        links
    }

    /// Returns the other members that answer queries and run probes.
    pub(crate) fn other_serving_members(&self) -> Vec<u64> {
        let (state, own) = (self.cluster.state(), self.node_id());
        state.serving_members().map(|(id, _)| id).filter(|id| *id != own).collect()
    }

    /// Sends a GET request to another member and returns the body. Returns `None` on a timeout, an error or a status
    /// other than 200.
    pub(crate) async fn get_from_peer(&self, id: u64, path: &str) -> Option<Bytes> {
        let response =
            timeout(self.heartbeats.timeout_for(id), self.cluster.peer(id).get(path)).await;
        response.ok()?.ok().filter(|(status, _)| *status == 200).map(|(_, body)| body)
    }

    /// Fetches a JSON list from `path` on every other serving member, and concatenates the lists.
    pub(crate) async fn collect_from_peers<T: DeserializeOwned>(&self, path: &str) -> Vec<T> {
        let bodies = join_all(
            self.other_serving_members().into_iter().map(|id| self.get_from_peer(id, path)),
        )
        .await;
        let lists = bodies.iter().flatten().filter_map(|body| serde_json::from_slice(body).ok());
        lists.flat_map(|list: Vec<T>| list).collect()
    }

    /// Requests the report of one node through its peer API, and records the report and the link state.
    pub(crate) async fn fetch_report(
        &self,
        id: u64,
        path: &str,
        time_limit: Duration,
    ) -> Option<NodeReport> {
        let (peer, start) = (self.cluster.peer(id), Instant::now());
        // An API caller relies on the revision in the report, which means nothing if the logs differ.
        let comparison =
            OptionFuture::from((path != HEARTBEAT_PATH).then(|| self.cluster.compare_logs(id)));
        let (response, _) =
            tokio::join!(timeout(time_limit, peer.get(path)), timeout(time_limit, comparison));
        let outcome = match &response {
            Ok(Ok((403, _))) => Err((Miss::Removed, None)),
            // Only plain heartbeats yield an RTT sample, because the peer may delay its response to other requests.
            Ok(Ok(_)) => Ok((path == HEARTBEAT_PATH).then(|| start.elapsed())),
            Ok(Err(error)) => Err(classify_error(error)),
            Err(_) => Err((Miss::Silence, None)),
        };
        // A failure under the short timeout is no evidence of a broken link, so it is not recorded.
        let failure = outcome.as_ref().err().cloned();
        if (failure.is_none() || time_limit >= PEER_TIMEOUT)
            && self.heartbeats.record_outcome(id, outcome)
        {
            let name = self.cluster.state().nodes.get(&id).map(|node| node.name.clone());
            let reason = match failure {
                Some((Miss::Removed, _)) => {
                    "the peer reports that this node was removed".to_owned()
                }
                failure => failure.and_then(|(_, reason)| reason).unwrap_or_default(),
            };
            tracing::warn!(node = name, reason, "no contact with another node");
        }
        let (200, body) = response.ok()?.ok()? else { return None };
        let report: NodeReport = serde_json::from_slice(&body).ok()?;
        self.heartbeats.record_report(id, report.clone());
        Some(report)
    }
}

fn classify_error(error: &PeerError) -> (Miss, Option<String>) {
    match error {
        PeerError::Refused(_) => (Miss::Refused, None),
        PeerError::Distrusted(reason) => (Miss::Distrust, Some(reason.clone())),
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
    fn rtt_is_minimum_of_recent_samples() {
        let heartbeats = Heartbeats::default();
        let link = || heartbeats.link_states([2, 3].into_iter()).get(&2).cloned();
        assert_eq!(link(), None, "never polled");
        for rtt_ms in [90, 95, 91, 92] {
            heartbeats.record_outcome(2, Ok(Some(ms(rtt_ms))));
        }
        assert_eq!(link().unwrap().rtt_ms, None, "too few samples");
        // A request that is not a plain heartbeat yields no RTT sample.
        heartbeats.record_outcome(2, Ok(None));
        heartbeats.record_outcome(2, Ok(Some(ms(99))));
        assert_eq!(link().unwrap().rtt_ms, Some(90));
        for _ in 0..4 {
            heartbeats.record_outcome(2, Ok(Some(ms(97))));
        }
        assert_eq!(link().unwrap().rtt_ms, Some(97));
        heartbeats.record_outcome(2, Err((Miss::Refused, None)));
        let failed = link().unwrap();
        assert_eq!((failed.heard, failed.missed, failed.why), (false, Some(Miss::Refused), None));
        heartbeats.record_outcome(2, Ok(Some(ms(1))));
        assert_eq!(link().unwrap().missed, None);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_long_pause_with_failed_requests_is_a_silence() {
        for (pause, has_failed, expected_ms) in [
            (SILENT_AFTER, true, Some(5_000)),
            (SILENT_AFTER - ms(1), true, None),
            (SILENT_AFTER, false, None),
        ] {
            let heartbeats = Heartbeats::default();
            heartbeats.record_outcome(2, Ok(None));
            if has_failed {
                heartbeats.record_outcome(2, Err((Miss::Silence, None)));
            }
            tokio::time::advance(pause).await;
            heartbeats.record_outcome(2, Ok(None));

            let silence = heartbeats.link_states([2].into_iter())[&2].last_silence;
            assert_eq!(silence.map(|silence| silence.until_ms - silence.from_ms), expected_ms);
        }
    }

    #[test]
    fn peer_errors_are_classified() {
        let reason = || "why".to_owned();
        assert_eq!(classify_error(&PeerError::Refused(reason())), (Miss::Refused, None));
        assert_eq!(classify_error(&PeerError::Unreachable(reason())), (Miss::Silence, None));
        assert_eq!(classify_error(&PeerError::Unanswered(reason())), (Miss::Silence, None));
        assert_eq!(
            classify_error(&PeerError::Distrusted(reason())),
            (Miss::Distrust, Some(reason()))
        );
    }

    #[tokio::test(start_paused = true)]
    async fn silence_without_a_drain_is_a_failure_until_the_peer_responds() {
        let heartbeats = Heartbeats::default();
        heartbeats.record_outcome(2, Err((Miss::Refused, None)));
        heartbeats.note_undrained(2);
        assert!(!heartbeats.has_failed_undrained(2));

        tokio::time::advance(SILENT_AFTER).await;
        heartbeats.note_undrained(2);
        assert!(heartbeats.has_failed_undrained(2));

        heartbeats.record_outcome(2, Ok(None));
        assert!(!heartbeats.has_failed_undrained(2));
    }
}
