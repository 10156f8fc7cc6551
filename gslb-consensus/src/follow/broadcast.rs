//! Encodes each state change once and broadcasts it to all followers of the feed.

use gslb_sync::IgnorePoison;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Notify, broadcast, watch};
use tokio::task::spawn_blocking;
use tokio::time::{MissedTickBehavior, interval};

use gslb_model::EndpointId;
use gslb_state::State;
use gslb_state::feed::{
    Beat, Difference, Frame, Hello, Mark, PROBES, Places, Station, Sum, VERSIONS,
};

const BEAT: Duration = Duration::from_secs(1);

/// Number of messages that a follower may lag behind. A slower follower receives a single catch-up delta instead.
const QUEUE: usize = 64;

const PIECE_BYTES: usize = 256 << 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Standing {
    pub(crate) quorum_age_ms: Option<u64>,
    /// The nodes through which this node's state was relayed, ending with this node.
    pub(crate) path: Vec<Station>,
}

/// A callback that returns the node's quorum age and upstream path. It returns `None` if the node has no state to feed,
/// or is too many hops from a member.
pub(crate) type StandingSource = Arc<dyn Fn() -> Option<Standing> + Send + Sync>;

/// The results of a node's own probes, for the endpoints where the node bases its answers on them.
pub(crate) type Probes = BTreeMap<EndpointId, bool>;

#[derive(Clone, Debug)]
pub(super) struct Told {
    pub(super) bytes: Bytes,
    /// The first feed protocol version that supports this message.
    pub(super) since: u16,
    /// The follower's state after it receives this message. `None` if the message does not change the state.
    pub(super) has: Option<Has>,
}

impl Told {
    fn of(bytes: Bytes) -> Self {
        Self { bytes, since: VERSIONS.min, has: None }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Has {
    state: Arc<State>,
    sum: Sum,
}

pub(crate) struct FeedBroadcast {
    sent: Mutex<Sent>,
    sender: broadcast::Sender<Told>,
    /// The encoded full state at one revision, cached for as long as a follower is receiving it.
    full: tokio::sync::Mutex<(Mark, Weak<Vec<Bytes>>)>,
    standing: OnceLock<StandingSource>,
    /// Whether the node was able to feed followers at the last heartbeat.
    feeds: AtomicBool,
    hello: Bytes,
    places: watch::Receiver<Places>,
    probes: watch::Receiver<Probes>,
    wanted: Notify,
    reckoned: watch::Sender<bool>,
}

/// The state and messages that were last sent to followers.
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
    pub(super) messages: broadcast::Receiver<Told>,
    pub(super) first: Vec<Bytes>,
    /// The probe results, sent before the initial messages if the follower supports protocol version [`PROBES`].
    pub(super) probes: Bytes,
    pub(super) has: Has,
}

impl FeedBroadcast {
    pub(crate) fn new(
        cluster_uuid: &str,
        places: watch::Receiver<Places>,
        probes: watch::Receiver<Probes>,
    ) -> Arc<Self> {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        let hello = Frame::Hello(Hello { cluster_uuid: cluster_uuid.to_owned(), version });
        Arc::new(Self {
            sent: Mutex::default(),
            sender: broadcast::Sender::new(QUEUE),
            full: tokio::sync::Mutex::new((Mark::default(), Weak::new())),
            standing: OnceLock::new(),
            feeds: AtomicBool::new(false),
            hello: bytes_of(&[hello]),
            places,
            probes,
            wanted: Notify::new(),
            reckoned: watch::Sender::new(false),
        })
    }

    /// Sets the source of the quorum age and upstream path. Later calls are ignored.
    pub(crate) fn stand(&self, standing: StandingSource) {
        let _ = self.standing.set(standing);
    }

    pub(super) fn standing(&self) -> Option<Standing> {
        let standing = self.standing.get().and_then(|standing| standing());
        self.feeds.store(standing.is_some(), Ordering::Relaxed);
        standing
    }

    pub(super) fn feeds(&self) -> bool {
        self.feeds.load(Ordering::Relaxed)
    }

    pub(crate) fn followers(&self) -> usize {
        self.sender.receiver_count()
    }

    pub(super) fn state(&self) -> Arc<State> {
        Arc::clone(&self.sent().state)
    }

    pub(crate) async fn run(self: Arc<Self>, mut states: watch::Receiver<Arc<State>>) {
        let mut beats = interval(BEAT);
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
                        self.tell_change(state).await;
                    }
                    Err(_) => return,
                },
                Ok(()) = places.changed() => {
                    let now = places.borrow_and_update().clone();
                    let bytes = bytes_of(&[Frame::Places(now)]);
                    let mut sent = self.sent();
                    sent.places = bytes.clone();
                    let _ = self.sender.send(Told::of(bytes));
                }
                Ok(()) = probes.changed() => {
                    let now = probes.borrow_and_update().clone();
                    let bytes = bytes_of(&[Frame::Probes(now)]);
                    let mut sent = self.sent();
                    sent.probes = bytes.clone();
                    let _ = self.sender.send(Told { since: PROBES, ..Told::of(bytes) });
                }
                () = self.wanted.notified() => self.reckon().await,
                _ = beats.tick() => self.beat(),
            }
        }
    }

    fn beat(&self) {
        let sent = self.sent();
        // Skip the heartbeat if there is no checksum: either there are no followers, or they get the full state once
        // the checksum is ready.
        let Some(mark) = sent.mark() else { return };
        // If the node cannot feed, send an empty message. It wakes the follower streams so that they can end.
        let _ = self.sender.send(Told::of(self.beat_at(mark).unwrap_or_default()));
    }

    fn beat_at(&self, mark: Mark) -> Option<Bytes> {
        let Standing { quorum_age_ms, path } = self.standing()?;
        Some(bytes_of(&[Frame::Beat(Beat { mark, quorum_age_ms, path })]))
    }

    /// Computes the checksum of the whole state and wakes the followers that are waiting to join.
    async fn reckon(&self) {
        let Sent { state, sum, .. } = self.sent().clone();
        if sum.is_none() {
            let Ok(sum) = spawn_blocking(move || sum_of(&state)).await else {
                tracing::error!("cannot compute the checksum of the serving state");
                return;
            };
            self.sent().sum = Some(sum);
        }
        self.reckoned.send_replace(true);
    }

    async fn tell_change(&self, state: Arc<State>) {
        let (old, sum) = {
            let mut sent = self.sent();
            // No follower can join while this lock is held.
            match sent.sum.filter(|_| self.followers() > 0) {
                Some(sum) => (Arc::clone(&sent.state), sum),
                None => {
                    (sent.state, sent.sum) = (state, None);
                    self.reckoned.send_replace(false);
                    if self.followers() > 0 {
                        self.wanted.notify_one();
                    }
                    return;
                }
            }
        };
        let work = {
            let (old, state) = (Arc::clone(&old), Arc::clone(&state));
            move || change(&old, &state, sum)
        };
        // Encode configuration changes on the blocking pool, because a large configuration would stall other tasks on
        // this thread.
        let told = if Arc::ptr_eq(&old.config, &state.config) {
            Ok(work())
        } else {
            spawn_blocking(work).await
        };
        let Ok((bytes, sum)) = told else {
            tracing::error!("cannot send a change to followers; they get it with the next one");
            return;
        };
        let mut sent = self.sent();
        (sent.state, sent.sum) = (Arc::clone(&state), Some(sum));
        let _ = self.sender.send(Told { has: Some(Has { state, sum }), ..Told::of(bytes) });
    }

    /// Subscribes a new follower. `have` identifies the state that the follower already has, if any.
    pub(super) async fn join(&self, have: Option<Mark>) -> Joined {
        // Count as a follower while waiting, so that the checksum is not discarded once it is computed.
        let waits = self.sender.subscribe();
        let (messages, sent, mark) = loop {
            {
                let sent = self.sent();
                if let Some(mark) = sent.mark() {
                    break (self.sender.subscribe(), sent.clone(), mark);
                }
            }
            self.wanted.notify_one();
            let mut reckoned = self.reckoned.subscribe();
            // The broadcast task ends only when the node stops, which also cancels this wait.
            let _ = reckoned.wait_for(|known| *known).await;
        };
        drop(waits);
        let mut first = vec![self.hello.clone(), sent.places.clone()];
        let is_current =
            have.is_some_and(|have| have.revision == mark.revision && have.sum == mark.sum);
        if !is_current {
            let all = self.full(&sent.state, mark).await;
            first.extend(all.iter().cloned());
        }
        first.extend(self.beat_at(mark));
        let has = Has { state: sent.state, sum: mark.sum };
        Joined { messages, first, probes: sent.probes, has }
    }

    /// Resubscribes a follower that has missed messages, and sends it one delta from its last state. Resending the full
    /// state would take as long as before, so the follower would fall behind again.
    pub(super) async fn join_again(&self, last: Has) -> Joined {
        let (messages, sent) = {
            let sent = self.sent();
            (self.sender.subscribe(), sent.clone())
        };
        let Some(mark) = sent.mark() else { return self.join(None).await };
        let now = Arc::clone(&sent.state);
        let told = spawn_blocking(move || change(&last.state, &now, last.sum)).await;
        let Ok((changes, _)) = told else { return self.join(None).await };
        let mut first = vec![sent.places.clone(), changes];
        first.extend(self.beat_at(mark));
        let has = Has { state: sent.state, sum: mark.sum };
        Joined { messages, first, probes: sent.probes, has }
    }

    /// Returns the encoded full state. Followers that need the same revision at the same time share one encoding.
    async fn full(&self, state: &Arc<State>, mark: Mark) -> Arc<Vec<Bytes>> {
        let mut known = self.full.lock().await;
        if known.0 == mark
            && let Some(all) = known.1.upgrade()
        {
            return all;
        }
        let state = Arc::clone(state);
        let all = spawn_blocking(move || all_of(&state, mark)).await.unwrap_or_default();
        let all = Arc::new(all);
        *known = (mark, Arc::downgrade(&all));
        all
    }

    #[cfg(test)]
    pub(super) fn has_sum(&self) -> bool {
        self.sent().sum.is_some()
    }

    /// Returns the checksum of a state, encoded as in a `Mark`.
    #[cfg(test)]
    pub(super) fn sum_for_test(state: &State) -> Vec<u8> {
        postcard::to_stdvec(&sum_of(state)).unwrap()
    }

    fn sent(&self) -> MutexGuard<'_, Sent> {
        self.sent.lock().ignore_poison()
    }
}

fn change(old: &State, new: &State, mut sum: Sum) -> (Bytes, Sum) {
    let found = Difference::between(old, new, &mut sum);
    let begin = Frame::Begin { from: Some(old.revision()) };
    (bytes_of(&found.frames(begin, mark_of(new, sum))), sum)
}

fn sum_of(state: &State) -> Sum {
    let mut sum = Sum::default();
    let _ = Difference::between(&State::default(), state, &mut sum);
    sum
}

fn all_of(state: &State, mark: Mark) -> Vec<Bytes> {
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

fn bytes_of(frames: &[Frame]) -> Bytes {
    Bytes::from(Frame::encode_all(frames))
}
