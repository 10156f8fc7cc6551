//! Follows the feed of one upstream node at a time, failing over to the next, for as long as the observer runs.
//!
//! The observer tries its configured upstream nodes first and then the members. It pauses if it could follow none of
//! them. After a checksum mismatch or a gap in the feed, it requests the full state once from the same node. It returns
//! to an earlier configured node as soon as that node is usable; see `preferred`. If its node loses the quorum, the
//! observer keeps that feed until it has found a node with a quorum.
//!
//! ```text
//!  order: configured nodes, then members --> dial --> Hello, Full or nothing --> beats, deltas --+
//!    ^   ^                                    | none   | unsuitable, cut off, behind             |
//!    |   +-------------- next node <----------+--------+<--- lost, or silent for 5 s ------------+
//!    +---- back off after a full round        checksum mismatch or gap: retry once with the full state
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use reqwest::Response;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::blocks::BlockDecoder;
use super::broadcast::Probes;
use super::deaths::{Attempt, Deaths};
use super::dialer::Dialer;
use super::error::FollowError;
use super::preferred::{ReturnDelay, any_usable, first_usable};
use super::round::Round;
use super::traffic::Feed;
use crate::dial::with_causes;
use crate::pieces::ENCODED;
use gslb_identity::Identity;
use gslb_state::feed::{
    Assembly, FeedError, FeedEvent, FeedHeartbeat, FeedHop, FrameDecoder, GeoIpEdition, Serving,
    VERSIONS,
};
use gslb_state::{Revision, State};

/// A feed stream that delivers no data for this long is considered lost.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum time since an upstream node last knew of a quorum, in ms. Beyond it, the observer switches to a node that
/// has a quorum.
const MAX_QUORUM_AGE_MS: u64 = 10_000;

const QUORUM_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum number of nodes that the feed may pass through before it reaches this node.
const HOPS_MAX: usize = 2;

/// Number of received bytes above which a change counts as large. If the observer dies while it receives a large
/// change, the crash counter is increased.
const LARGE_BYTES: usize = 256 << 10;

/// The current status of an observer's feed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FeedStatus {
    /// Address of the upstream node. `None` while no node is being followed.
    pub upstream: Option<String>,
    /// The nodes that the feed last passed through, starting with a member.
    pub path: Vec<FeedHop>,
    /// The reason why the last attempt to follow a node failed.
    pub failed: Option<String>,
    /// Number of times that the full state was requested again because of a checksum mismatch or a gap.
    pub resyncs: u64,
    /// Time since the full state was last requested again because of a checksum mismatch or a gap.
    pub resynced: Option<Duration>,
}

/// The feed status, with the instants from which its ages are computed.
#[derive(Clone, Debug, Default)]
pub(crate) struct FeedProgress {
    pub(crate) status: FeedStatus,
    /// Arrival time of the last heartbeat that carried a quorum age (the time since the sender last knew of a quorum),
    /// and that age.
    quorum: Option<(Instant, Duration)>,
    resynced: Option<Instant>,
}

impl FeedProgress {
    pub(crate) fn quorum_age(&self) -> Option<Duration> {
        self.quorum.map(|(received, age)| received.elapsed().saturating_add(age))
    }

    pub(crate) fn status(&self) -> FeedStatus {
        let resynced = self.resynced.map(|instant| instant.elapsed());
        FeedStatus { resynced, ..self.status.clone() }
    }
}

pub(crate) struct Follower {
    pub(crate) feed: Feed,
    pub(crate) identity: Arc<Identity>,
    pub(crate) dialer: Arc<Dialer>,
    /// The configured upstream nodes, in order of preference.
    pub(crate) upstreams: Vec<String>,
    pub(crate) assembly: Assembly,
    pub(crate) blocks: BlockDecoder,
    pub(crate) deaths: Deaths,
    pub(crate) states: watch::Sender<Arc<State>>,
    pub(crate) to_store: watch::Sender<Option<Arc<Serving>>>,
    pub(crate) progress: Arc<watch::Sender<FeedProgress>>,
    pub(crate) places: watch::Sender<GeoIpEdition>,
    /// The upstream node's local changes, with the revision at which they last changed.
    pub(crate) probes: watch::Sender<(Revision, Probes)>,
    /// The last logged failure reason for each upstream node.
    pub(crate) logged_failures: BTreeMap<String, String>,
}

/// The end of an attempt to follow a node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    Followed,
    /// The node was not followed, because it has no quorum.
    CutOff,
    Failed,
}

impl Follower {
    pub(crate) async fn run(mut self) {
        let (mut round, mut delay) = (Round::default(), ReturnDelay::default());
        loop {
            let members = self.dialer.member_addresses(&self.identity, &self.states.borrow());
            let order = Round::order(&self.upstreams, &members);
            let mut followed = false;
            // Follow a node that is itself cut off from the quorum only if no other node is available.
            for is_last_resort in [false, true] {
                followed |= self.try_all(&order, is_last_resort, &mut delay).await;
                if followed {
                    break;
                }
            }
            if followed {
                round.succeeded();
            } else {
                sleep(round.pause()).await;
            }
        }
    }

    /// Follows each node of `order` until its feed fails, or until an earlier configured node is usable again. Returns
    /// whether any node was followed.
    async fn try_all(
        &mut self,
        order: &[String],
        is_last_resort: bool,
        delay: &mut ReturnDelay,
    ) -> bool {
        let (dialer, states) = (Arc::clone(&self.dialer), self.states.subscribe());
        let (own_id, configured) = (self.identity.node_id, self.upstreams.clone());
        let is_usable = |beat: &FeedHeartbeat| {
            beat.mark.revision >= states.borrow().revision()
                && check_upstream(beat, own_id, false).is_ok()
        };
        let progress = Arc::clone(&self.progress);
        let (mut position, mut followed, mut last_resort) = (0, false, None);
        while let Some(upstream) = order.get(position) {
            let earlier = order.iter().take(position).take_while(|node| configured.contains(node));
            let preferred = Vec::from_iter(earlier.cloned());
            tokio::select! {
                biased;
                end = self.try_one(upstream, is_last_resort || last_resort == Some(position)) => {
                    followed |= end == End::Followed;
                    // Trying silent nodes one after another would leave the observer without a feed for long.
                    let later = order.get(position + 1..).unwrap_or_default();
                    if end == End::CutOff && any_usable(&dialer, later, is_usable).await.is_none() {
                        last_resort = Some(position);
                    } else {
                        position += 1;
                    }
                }
                index = find_quorum(&dialer, order, &progress, delay.after_return(), is_usable) => {
                    tracing::info!(upstream = order.get(index), "switching to a node with a quorum");
                    delay.record_return();
                    (position, followed) = (index, true);
                }
                index = first_usable(&dialer, &preferred, delay.get(), is_usable) => {
                    tracing::info!(upstream = preferred.get(index), "returning to a preferred node");
                    delay.record_return();
                    (position, followed) = (index, true);
                }
            }
        }
        followed
    }

    /// Follows one node until its feed fails.
    async fn try_one(&mut self, at: &str, is_last_resort: bool) -> End {
        let mut followed = false;
        let mut force_full = false;
        loop {
            let reason = self.follow(at, force_full, is_last_resort, &mut followed).await;
            if reason == FollowError::Partial {
                tracing::info!(upstream = at, "fetching the complete state");
                continue;
            }
            let needs_resync = match &reason {
                FollowError::Assembly(FeedError::Older { .. }) => false,
                other => matches!(other, FollowError::Assembly(_)),
            };
            self.progress.send_modify(|current| {
                current.status.upstream = None;
                current.status.failed = Some(format!("{at}: {reason}"));
                if needs_resync {
                    current.status.resyncs += 1;
                    current.resynced = Some(Instant::now());
                }
            });
            let end = match reason {
                _ if followed => End::Followed,
                FollowError::CutOff => End::CutOff,
                _ => End::Failed,
            };
            if reason == FollowError::OtherConfiguration {
                tracing::debug!(upstream = at, %reason, "skipping this node");
                return end;
            }
            let reason = reason.to_string();
            if followed {
                tracing::warn!(upstream = at, reason, "feed disconnected");
                self.logged_failures.clear();
            } else if self.logged_failures.get(at) != Some(&reason) {
                // Log each reason only once, because the node may be retried for days.
                tracing::warn!(upstream = at, reason, "cannot follow this node");
                self.logged_failures.insert(at.to_owned(), reason.clone());
            }
            // Retry once with the full state. If that is inconsistent too, move on to the next node.
            if !needs_resync || force_full {
                return end;
            }
            tracing::warn!(upstream = at, reason, "fetching the whole state again");
            force_full = true;
        }
    }

    /// Requests the feed. The feed starts with the full state if `force_full` is set.
    async fn open(&mut self, upstream: &str, force_full: bool) -> Result<Stream, FollowError> {
        let skips_large = self.deaths.skips_large();
        let is_partial = self.assembly.serving().is_some_and(|serving| serving.state().is_partial);
        // An observer that is short of memory cannot keep pieces.
        let mut query = format!("versions={VERSIONS}&blocks={}", !skips_large);
        if let Some(mark) =
            self.assembly.mark().filter(|_| !(force_full || skips_large || is_partial))
        {
            query = format!("{query}&revision={}&sum={}", mark.revision, mark.sum);
        }
        self.assembly.restart();
        self.assembly.skip_large(skips_large);
        Ok(Stream {
            response: self
                .dialer
                .follow(self.feed, upstream, &query, self.blocks.restart())
                .await?,
            decoder: if skips_large {
                FrameDecoder::skipping_large()
            } else {
                FrameDecoder::default()
            },
            deaths: (!skips_large).then(|| self.deaths.clone()),
            received_bytes: 0,
            attempt: None,
        })
    }

    /// Follows a node until its feed ends, and returns the reason.
    async fn follow(
        &mut self,
        upstream: &str,
        force_full: bool,
        is_last_resort: bool,
        followed: &mut bool,
    ) -> FollowError {
        let mut stream = match self.open(upstream, force_full).await {
            Ok(stream) => stream,
            Err(error) => return error,
        };
        // Do not use the node's probe results until a heartbeat has shown that it is a suitable upstream.
        let mut local = Probes::default();
        let mut is_fed = false;
        loop {
            let got = match stream.next(&mut self.assembly, &mut self.blocks).await {
                Ok(got) => got,
                Err(error) => return error,
            };
            match got {
                FeedEvent::Nothing => {}
                FeedEvent::Hello(hello) if hello.cluster_uuid == self.identity.cluster_uuid => {}
                FeedEvent::Hello(_) => {
                    return FollowError::Unsuitable("it belongs to another cluster".to_owned());
                }
                FeedEvent::State(state) => {
                    if state.is_partial && self.deaths.should_retry(state.config_index) {
                        return FollowError::Partial;
                    }
                    self.states.send_replace(state);
                    self.to_store.send_replace(self.assembly.serving().cloned().map(Arc::new));
                }
                FeedEvent::Places(places) => {
                    self.places.send_if_modified(|current| {
                        let changed = *current != places;
                        *current = places;
                        changed
                    });
                }
                FeedEvent::Beat(beat) => {
                    let allow_cut_off = is_last_resort || *followed;
                    if let Err(error) =
                        self.handle_heartbeat(upstream, beat, allow_cut_off, followed)
                    {
                        return error;
                    }
                    is_fed = true;
                }
                FeedEvent::Local(changes) => local = changes,
            }
            if is_fed && self.probes.borrow().1 != local {
                let revision = self.assembly.mark().unwrap_or_default().revision;
                self.probes.send_replace((revision, Arc::clone(&local)));
            }
        }
    }

    /// Processes a heartbeat. Fails if its sender is not a suitable upstream node.
    fn handle_heartbeat(
        &self,
        at: &str,
        beat: FeedHeartbeat,
        allow_cut_off: bool,
        followed: &mut bool,
    ) -> Result<(), FollowError> {
        check_upstream(&beat, self.identity.node_id, allow_cut_off)?;
        if !*followed {
            let names: Vec<&str> = beat.path.iter().map(|s| s.name.as_str()).collect();
            tracing::info!(upstream = at, path = names.join(" > "), "following");
        }
        *followed = true;
        self.progress.send_modify(|current| {
            current.status.upstream = Some(at.to_owned());
            current.status.path = beat.path;
            current.status.failed = None;
            if let Some(age) = beat.quorum_age_ms {
                current.quorum = Some((Instant::now(), Duration::from_millis(age)));
            }
        });
        Ok(())
    }
}

/// Waits until the followed node has no quorum while one of `nodes` is usable, and returns the index of that node.
async fn find_quorum(
    dialer: &Dialer,
    nodes: &[String],
    progress: &watch::Sender<FeedProgress>,
    delay: Duration,
    is_usable: impl Fn(&FeedHeartbeat) -> bool + Copy,
) -> usize {
    let is_cut_off = || {
        let current = progress.borrow();
        current.status.upstream.is_some()
            && current.quorum_age().is_none_or(|age| age > Duration::from_millis(MAX_QUORUM_AGE_MS))
    };
    sleep(delay).await;
    loop {
        sleep(QUORUM_POLL_INTERVAL).await;
        if is_cut_off()
            && let Some(index) = any_usable(dialer, nodes, is_usable).await
            && is_cut_off()
        {
            return index;
        }
    }
}

/// Fails if the sender of a heartbeat is not a suitable upstream node for the observer `own_id`.
fn check_upstream(
    beat: &FeedHeartbeat,
    own_id: u64,
    allow_cut_off: bool,
) -> Result<(), FollowError> {
    if beat.path.iter().any(|station| station.id == own_id) {
        return Err(FollowError::Unsuitable("it follows this node".to_owned()));
    }
    if beat.path.len() > HOPS_MAX {
        let reason = format!("it is {} hops away from a member", beat.path.len() - 1);
        return Err(FollowError::Unsuitable(reason));
    }
    if beat.quorum_age_ms.is_none_or(|age| age > MAX_QUORUM_AGE_MS) && !allow_cut_off {
        return Err(FollowError::CutOff);
    }
    Ok(())
}

struct Stream {
    response: Response,
    decoder: FrameDecoder,
    /// The counter of crashes that happen while a large change is received. `None` if this stream skips large objects,
    /// such as large zones.
    deaths: Option<Deaths>,
    /// Number of bytes received since the last complete state or heartbeat.
    received_bytes: usize,
    attempt: Option<Attempt>,
}

impl Stream {
    async fn next(
        &mut self,
        assembly: &mut Assembly,
        blocks: &mut BlockDecoder,
    ) -> Result<FeedEvent, FollowError> {
        loop {
            match self.decoder.next_frame() {
                Ok(Some(frame)) => {
                    let got = assembly.take(frame).map_err(FollowError::Assembly)?;
                    if matches!(got, FeedEvent::State(_) | FeedEvent::Beat(_)) {
                        (self.received_bytes, self.attempt) = (0, None);
                        blocks.forget_pieces();
                    }
                    return Ok(got);
                }
                Ok(None) => {}
                Err(reason) => return Err(FollowError::Lost(reason)),
            }
            let bytes = self.next_bytes(blocks).await.map_err(FollowError::Lost)?;
            self.received_bytes += bytes.len();
            if self.received_bytes > LARGE_BYTES && self.attempt.is_none() {
                self.attempt = self.deaths.as_ref().map(Deaths::attempt);
            }
            self.decoder.feed(&bytes);
        }
    }

    async fn next_bytes(&mut self, blocks: &mut BlockDecoder) -> Result<Bytes, String> {
        loop {
            if let Some(bytes) = blocks.next().map_err(|error| error.to_string())? {
                return Ok(bytes);
            }
            let received = timeout(IDLE_TIMEOUT, self.response.chunk()).await;
            let received = received.map_err(|_| "it was silent for 5 s")?;
            let bytes = received.map_err(|error| with_causes(&error))?;
            let bytes = bytes.ok_or("it closed the connection")?;
            if self.response.status() != ENCODED {
                return Ok(bytes);
            }
            blocks.feed(&bytes);
        }
    }
}
