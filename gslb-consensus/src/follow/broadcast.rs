//! Encodes each state change once and broadcasts it to all followers of the feed.

use parking_lot::{Mutex, MutexGuard};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Notify, broadcast, watch};
use tokio::time::{MissedTickBehavior, interval};

use crate::background::in_background;
use gslb_state::State;
use gslb_state::feed::{Difference, FeedHeartbeat, FeedHop, Frame, GeoIpEdition, Hello, Mark, Sum};
use gslb_state::served::LocalChanges;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

/// Number of messages that a follower may lag behind. A slower follower receives a single catch-up delta instead.
const QUEUE_LEN: usize = 64;

const PIECE_BYTES: usize = 256 << 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FeederStatus {
    pub(crate) quorum_age_ms: Option<u64>,
    /// The nodes through which this node's state was relayed, ending with this node.
    pub(crate) path: Vec<FeedHop>,
}

/// A callback that returns two values: the time since this node last knew of a quorum, and the nodes that relayed its
/// state. It returns `None` if the node has no state to send to followers, or is too many hops from a member.
pub(crate) type FeederStatusSource = Arc<dyn Fn() -> Option<FeederStatus> + Send + Sync>;

/// The effect of a node's own probes on its answers.
pub(crate) type Probes = Arc<LocalChanges>;

#[derive(Clone, Debug)]
pub(super) struct FeedMessage {
    pub(super) bytes: Bytes,
    /// The follower's state after it receives this message. `None` if the message does not change the state.
    pub(super) follower_state: Option<FollowerState>,
}

impl FeedMessage {
    fn new(bytes: Bytes) -> Self {
        Self { bytes, follower_state: None }
    }
}

#[derive(Clone, Debug)]
pub(super) struct FollowerState {
    state: Arc<State>,
    sum: Sum,
}

pub(crate) struct FeedBroadcast {
    sent: Mutex<Sent>,
    sender: broadcast::Sender<FeedMessage>,
    /// The encoded full state at one revision, cached for as long as a follower is receiving it.
    full: tokio::sync::Mutex<(Mark, Weak<Vec<Bytes>>)>,
    status_source: OnceLock<FeederStatusSource>,
    /// Whether the node was able to feed followers at the last heartbeat.
    can_feed: AtomicBool,
    hello: Bytes,
    places: watch::Receiver<GeoIpEdition>,
    probes: watch::Receiver<Probes>,
    sum_requested: Notify,
    sum_ready: watch::Sender<bool>,
}

/// The state and messages that were last sent to followers.
///
/// The state's checksum ("sum") is computed in full when the first follower joins, and is then updated with each
/// change. It is discarded if the state changes while there are no followers.
///
/// ```text
///  no sum ---- follower joins: compute in full ---> sum -- change: update the sum -+
///    ^                                              | ^----------------------------+
///    +--------- a change, with no followers --------+
/// ```
#[derive(Clone, Default)]
struct Sent {
    state: Arc<State>,
    /// Checksum of the state's objects. `None` while there are no followers, because most nodes never have any.
    sum: Option<Sum>,
    places: Bytes,
    probes: Bytes,
}

impl Sent {
    fn mark(&self) -> Option<Mark> {
        self.sum.map(|sum| mark_of(&self.state, sum))
    }
}

/// The subscription and the initial messages for a new follower.
pub(super) struct Joined {
    pub(super) messages: broadcast::Receiver<FeedMessage>,
    pub(super) first: Vec<Bytes>,
    pub(super) follower_state: FollowerState,
}

impl FeedBroadcast {
    pub(crate) fn new(
        cluster_uuid: &str,
        places: watch::Receiver<GeoIpEdition>,
        probes: watch::Receiver<Probes>,
    ) -> Arc<Self> {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        let hello = Frame::Hello(Hello { cluster_uuid: cluster_uuid.to_owned(), version });
        Arc::new(Self {
            sent: Mutex::default(),
            sender: broadcast::Sender::new(QUEUE_LEN),
            full: tokio::sync::Mutex::new((Mark::default(), Weak::new())),
            status_source: OnceLock::new(),
            can_feed: AtomicBool::new(false),
            hello: encode_frames(&[hello]),
            places,
            probes,
            sum_requested: Notify::new(),
            sum_ready: watch::Sender::new(false),
        })
    }

    /// Sets the callback that returns the time since the node last knew of a quorum, and the nodes that relayed its
    /// state. Later calls are ignored.
    pub(crate) fn set_status_source(&self, source: FeederStatusSource) {
        let _ = self.status_source.set(source);
    }

    pub(super) fn status(&self) -> Option<FeederStatus> {
        let status = self.status_source.get().and_then(|source| source());
        self.can_feed.store(status.is_some(), Ordering::Relaxed);
        status
    }

    pub(super) fn can_feed(&self) -> bool {
        self.can_feed.load(Ordering::Relaxed)
    }

    pub(crate) fn followers(&self) -> usize {
        self.sender.receiver_count()
    }

    pub(super) fn state(&self) -> Arc<State> {
        Arc::clone(&self.sent().state)
    }

    pub(crate) async fn run(self: Arc<Self>, mut states: watch::Receiver<Arc<State>>) {
        let mut beats = interval(HEARTBEAT_INTERVAL);
        beats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut places = self.places.clone();
        places.mark_changed();
        let mut probes = self.probes.clone();
        probes.mark_changed();
        states.mark_changed();
        loop {
            tokio::select! {
                biased;
                changed = states.changed() => match changed {
                    Ok(()) => {
                        let state = Arc::clone(&states.borrow_and_update());
                        self.broadcast_change(state).await;
                    }
                    Err(_) => return,
                },
                Ok(()) = places.changed() => {
                    let current = places.borrow_and_update().clone();
                    let bytes = encode_frames(&[Frame::Places(current)]);
                    let mut sent = self.sent();
                    sent.places = bytes.clone();
                    let _ = self.sender.send(FeedMessage::new(bytes));
                }
                Ok(()) = probes.changed() => {
                    let current = probes.borrow_and_update().clone();
                    self.broadcast_probes(&current);
                }
                () = self.sum_requested.notified() => self.compute_sum().await,
                _ = beats.tick() => self.beat(),
            }
        }
    }

    fn broadcast_probes(&self, changes: &LocalChanges) {
        let bytes = encode_frames(&[Frame::Local(Arc::new(changes.for_observers()))]);
        let mut sent = self.sent();
        sent.probes = bytes.clone();
        let _ = self.sender.send(FeedMessage::new(bytes));
    }

    fn beat(&self) {
        let sent = self.sent();
        // Skip the heartbeat if there is no state checksum. In that case there are no followers, or the followers are
        // waiting for the checksum and will then get the full state.
        let Some(mark) = sent.mark() else { return };
        // If the node cannot serve the feed, send an empty message. It wakes the follower streams so that they can end.
        let _ = self.sender.send(FeedMessage::new(self.beat_at(mark).unwrap_or_default()));
    }

    fn beat_at(&self, mark: Mark) -> Option<Bytes> {
        Some(encode_frames(&[Frame::Beat(self.heartbeat(mark)?)]))
    }

    /// Returns `None` if this node cannot send the feed.
    pub(super) fn heartbeat(&self, mark: Mark) -> Option<FeedHeartbeat> {
        let FeederStatus { quorum_age_ms, path } = self.status()?;
        Some(FeedHeartbeat { mark, quorum_age_ms, path })
    }

    /// Computes the checksum of the whole state and wakes the followers that are waiting to join.
    async fn compute_sum(&self) {
        let Sent { state, sum, .. } = self.sent().clone();
        if sum.is_none() {
            let Ok(sum) = in_background(move || Ok(sum_of(&state))).await else {
                tracing::error!("cannot compute the checksum of the serving state");
                return;
            };
            self.sent().sum = Some(sum);
        }
        self.sum_ready.send_replace(true);
    }

    async fn broadcast_change(&self, state: Arc<State>) {
        let (old, sum) = {
            let mut sent = self.sent();
            // Holding this lock keeps a follower from joining between the count of followers and the discarding of the
            // checksum.
            match sent.sum.filter(|_| self.followers() > 0) {
                Some(sum) => (Arc::clone(&sent.state), sum),
                None => {
                    (sent.state, sent.sum) = (state, None);
                    self.sum_ready.send_replace(false);
                    if self.followers() > 0 {
                        self.sum_requested.notify_one();
                    }
                    return;
                }
            }
        };
        let work = {
            let (old, state) = (Arc::clone(&old), Arc::clone(&state));
            move || encode_change(&old, &state, sum)
        };
        // Encode configuration changes on the blocking pool, because a large configuration would stall other tasks on
        // this thread.
        let encoded = if Arc::ptr_eq(&old.config, &state.config) {
            Ok(work())
        } else {
            in_background(move || Ok(work())).await
        };
        let Ok((bytes, sum)) = encoded else {
            tracing::error!("cannot send a change to followers; they get it with the next one");
            return;
        };
        let mut sent = self.sent();
        (sent.state, sent.sum) = (Arc::clone(&state), Some(sum));
        let _ = self.sender.send(FeedMessage {
            follower_state: Some(FollowerState { state, sum }),
            ..FeedMessage::new(bytes)
        });
    }

    /// Subscribes a new follower. `have` identifies the state that the follower already has, if any.
    pub(super) async fn join(&self, have: Option<Mark>) -> Joined {
        // Take a placeholder subscription while waiting for the state checksum. The placeholder counts as a follower,
        // so a state change does not discard the checksum once it is computed.
        let placeholder = self.sender.subscribe();
        let (messages, sent, mark) = loop {
            {
                let sent = self.sent();
                if let Some(mark) = sent.mark() {
                    break (self.sender.subscribe(), sent.clone(), mark);
                }
            }
            self.sum_requested.notify_one();
            let mut sum_ready = self.sum_ready.subscribe();
            // The broadcast task ends only when the node stops, which also cancels this wait.
            let _ = sum_ready.wait_for(|known| *known).await;
        };
        drop(placeholder);
        let mut first = vec![self.hello.clone(), sent.probes.clone(), sent.places.clone()];
        let is_current =
            have.is_some_and(|have| have.revision == mark.revision && have.sum == mark.sum);
        if !is_current {
            let all = self.full(&sent.state, mark).await;
            first.extend(all.iter().cloned());
        }
        first.extend(self.beat_at(mark));
        let follower_state = FollowerState { state: sent.state, sum: mark.sum };
        Joined { messages, first, follower_state }
    }

    /// Resubscribes a follower that has missed messages, and sends it one delta from its last state. The full state is
    /// not resent, because the follower would fall behind again during that transfer.
    pub(super) async fn rejoin(&self, last: FollowerState) -> Joined {
        let (messages, sent) = {
            let sent = self.sent();
            (self.sender.subscribe(), sent.clone())
        };
        let Some(mark) = sent.mark() else { return self.join(None).await };
        let current = Arc::clone(&sent.state);
        let encoded =
            in_background(move || Ok(encode_change(&last.state, &current, last.sum))).await;
        let Ok((changes, _)) = encoded else { return self.join(None).await };
        let mut first = vec![sent.probes.clone(), sent.places.clone(), changes];
        first.extend(self.beat_at(mark));
        let follower_state = FollowerState { state: sent.state, sum: mark.sum };
        Joined { messages, first, follower_state }
    }

    /// Returns the encoded full state. Followers that need the same revision at the same time share one encoding.
    async fn full(&self, state: &Arc<State>, mark: Mark) -> Arc<Vec<Bytes>> {
        let mut cached = self.full.lock().await;
        if cached.0 == mark
            && let Some(all) = cached.1.upgrade()
        {
            return all;
        }
        let state = Arc::clone(state);
        let all =
            in_background(move || Ok(encode_full_state(&state, mark))).await.unwrap_or_default();
        let all = Arc::new(all);
        *cached = (mark, Arc::downgrade(&all));
        all
    }

    #[cfg(test)]
    pub(super) fn has_sum(&self) -> bool {
        self.sent().sum.is_some()
    }

    /// Returns the checksum of a state, encoded as in a `Mark`.
    #[cfg(test)]
    pub(super) fn sum_for_test(state: &State) -> Vec<u8> {
        postcard::to_vec(&sum_of(state)).unwrap()
    }

    fn sent(&self) -> MutexGuard<'_, Sent> {
        self.sent.lock()
    }
}

fn encode_change(old: &State, new: &State, mut sum: Sum) -> (Bytes, Sum) {
    let difference = Difference::between(old, new, &mut sum);
    let begin = Frame::Begin { from: Some(old.revision()) };
    (encode_frames(&difference.frames(begin, mark_of(new, sum))), sum)
}

fn sum_of(state: &State) -> Sum {
    let mut sum = Sum::default();
    let _ = Difference::between(&State::default(), state, &mut sum);
    sum
}

fn encode_full_state(state: &State, mark: Mark) -> Vec<Bytes> {
    let all = Difference::between(&State::default(), state, &mut Sum::default());
    let mut pieces = Vec::new();
    let mut piece = Vec::new();
    for frame in all.frames(Frame::Begin { from: None }, mark) {
        frame.append(&mut piece);
        if piece.len() >= PIECE_BYTES {
            pieces.push(Bytes::from(std::mem::take(&mut piece)));
        }
    }
    pieces.push(Bytes::from(piece));
    pieces
}

fn mark_of(state: &State, sum: Sum) -> Mark {
    let (revision, config_index) = (state.revision(), state.config_index);
    Mark { revision, config_index, time_ms: state.time_ms, sum }
}

fn encode_frames(frames: &[Frame]) -> Bytes {
    Bytes::from(Frame::encode_all(frames))
}
